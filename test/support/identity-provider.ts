/** A real OpenID Connect provider on loopback, whose tokens can have the given scopes. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { exportJWK } from 'jose';
import { Provider } from 'oidc-provider';
import { onTestFinished } from 'vitest';
import { KEY } from './tokens.ts';

export async function startProvider(scope: string) {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const issuer = `http://127.0.0.1:${server.address().port}`;
  const provider = new Provider(issuer, {
    jwks: { keys: [await exportJWK(KEY.privateKey)] },
    clients: [
      {
        client_id: 'shop',
        client_secret: 'secret',
        grant_types: ['client_credentials'],
        redirect_uris: [],
        response_types: [],
      },
    ],
    ttl: { ClientCredentials: 600 },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        defaultResource: () => 'urn:varve',
        getResourceServerInfo: () => ({
          scope,
          audience: 'varve',
          accessTokenFormat: 'jwt',
        }),
      },
    },
  });
  server.on('request', provider.callback());
  const stop = () => server.close().closeAllConnections();
  onTestFinished(stop);
  const token = async (requested = scope) => {
    const response = await fetch(`${issuer}/token`, {
      method: 'POST',
      headers: { authorization: `Basic ${btoa('shop:secret')}` },
      body: new URLSearchParams({ grant_type: 'client_credentials', scope: requested }),
    });
    return (await response.json()).access_token;
  };
  const settings = {
    VARVE_JWT_ISSUER: issuer,
    VARVE_JWT_AUDIENCE: 'varve',
    VARVE_RESOURCE_SERVER_ID: 'varve',
  };
  return { settings, token, stop };
}
