/** A signing key and tokens for tests and benchmarks. */
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { openAuthenticator, parseAccessConfig } from '../../lib/server/config/access-config.ts';

export async function createKey(kid, alg = 'RS256') {
  const { publicKey, privateKey } = await generateKeyPair(alg, { extractable: true });
  return { kid, alg, privateKey, jwk: { ...(await exportJWK(publicKey)), kid } };
}

export const KEY = await createKey('first');
export const TOKEN_SETTINGS = {
  VARVE_JWT_ISSUER: 'https://id.example',
  VARVE_JWT_AUDIENCE: 'varve',
  VARVE_JWKS: JSON.stringify({ keys: [KEY.jwk] }),
};

export function sign(claims, { kid, alg, privateKey } = KEY) {
  return new SignJWT({ iss: 'https://id.example', aud: 'varve', sub: 'app', exp: 4e9, ...claims })
    .setProtectedHeader({ alg, kid })
    .sign(privateKey);
}

export const bearer = async (scope, claims = {}) => ({
  authorization: `Bearer ${await sign({ scope, ...claims })}`,
});

/** Turns on token authentication for a prepared in-process API. Returns its audit log. */
export async function requireTokens(
  { http, clock },
  config = { access: parseAccessConfig(TOKEN_SETTINGS) },
) {
  const log = [];
  const authenticator = await openAuthenticator(config, {
    clock,
    telemetry: http.telemetry,
  });
  http.access = { authenticator, audit: (event, details) => log.push({ event, ...details }) };
  return log;
}
