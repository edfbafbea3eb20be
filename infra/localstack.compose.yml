# LocalStack for `npm run local`. This file has never been run: see "What was tested where" in docs/internals/testing.md.
name: varve-localstack

services:
  localstack:
    # Later images require an account and LOCALSTACK_AUTH_TOKEN.
    image: localstack/localstack:4.14.0
    ports:
      - '127.0.0.1:4566:4566'
    environment:
      DISABLE_EVENTS: '1'
      # The functions are declared as arm64, but they are plain JavaScript.
      LAMBDA_IGNORE_ARCHITECTURE: '1'
      # LocalStack refuses the name nodejs26.x, so the functions keep nodejs24.x as a label.
      LAMBDA_RUNTIME_IMAGE_MAPPING: '{"nodejs24.x": "public.ecr.aws/lambda/nodejs:26"}'
    volumes:
      # LocalStack starts a container for each function instance.
      - /var/run/docker.sock:/var/run/docker.sock
