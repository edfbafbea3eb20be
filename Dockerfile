# On a folder:        docker run -p 127.0.0.1:4600:4600 -v varve:/data varve --users /data/users.json
# On S3 and DynamoDB: docker run -p 127.0.0.1:4600:4600 -e AWS_REGION=… -e VARVE_JWT_ISSUER=… -e VARVE_JWT_AUDIENCE=… varve --bucket … --table …
# It starts only with users or tokens (docs/access.md), or with --insecure.
FROM node:26-bookworm-slim AS console
WORKDIR /varve
COPY package.json package-lock.json tsconfig.json ./
COPY bin/require-node.js bin/
COPY scripts/bootstrap.mjs scripts/build-console.ts scripts/
RUN npm run prestart
COPY lib lib
RUN node scripts/build-console.ts > console-page.ts

FROM node:26-bookworm-slim
ENV NODE_ENV=production
# Writable even if the root file system is read-only.
ENV VARVE_ADDRESS_FILE=/dev/shm/varve-address
WORKDIR /varve
COPY package.json package-lock.json LICENSE ./
RUN npm ci --omit=dev --ignore-scripts && npm cache clean --force
COPY lib lib
COPY scripts/container.ts scripts/
COPY --from=console /varve/console-page.ts lib/protocols/http/system/
RUN install -d -o node -m 700 /data
VOLUME /data
# The user node, as a number, which Kubernetes needs for runAsNonRoot.
USER 1000
EXPOSE 4600 5672 1883 5552
HEALTHCHECK --interval=10s --timeout=3s CMD ["node", "scripts/container.ts", "health"]
# On SIGTERM, the server finishes its in-flight requests.
STOPSIGNAL SIGTERM
ENTRYPOINT ["node", "scripts/container.ts"]
