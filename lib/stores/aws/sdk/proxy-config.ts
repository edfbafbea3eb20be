/** Sends a command's SDK requests through the proxy. The SDK creates its own agents, which Node's switch does not reach. */
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { proxyUrlProblem, usesProxy } from '../../../core/outgoing-proxy.ts';
import type { ConnectionPool } from './connection-pool.ts';

/** Ends a tunnel that the proxy never opens, which would keep the process running. */
const TUNNEL_MS_MAX = 15_000;

interface ProxyConfig {
  readonly requestHandler?: ConnectionPool['agents'];
  readonly credentials?: ReturnType<typeof defaultProvider>;
}

/** After a refusal such as 407, Node leaves the connection to the proxy open, and the command would not exit. */
class TunnelAgent extends HttpsAgent {
  override createConnection(
    ...[options, done]: Parameters<HttpsAgent['createConnection']>
  ): ReturnType<HttpsAgent['createConnection']> {
    return super.createConnection(options, (error, socket) => {
      done?.(error, socket);
      if (error) socket.destroy();
    });
  }
}

/** Spread this into the configuration of a client. It is empty unless the proxy was chosen. */
export function proxyConfig(env: NodeJS.ProcessEnv, profile?: string): ProxyConfig {
  if (!usesProxy(env)) return {};
  const problem = proxyUrlProblem(env);
  if (problem !== undefined) throw new Error(problem);
  // Like `fetch`, TLS falls back to the proxy for HTTP.
  const proxyEnv = {
    ...env,
    HTTPS_PROXY: env['HTTPS_PROXY'] || env['http_proxy'] || env['HTTP_PROXY'],
  };
  const options = { keepAlive: true, timeout: TUNNEL_MS_MAX, proxyEnv };
  // Given only options, the SDK would make a direct agent for each large upload.
  const requestHandler = {
    httpAgent: new HttpAgent(options),
    httpsAgent: new TunnelAgent(options),
  };
  // SSO reads only the first configuration, and a profile's web identity only the second.
  const credentials = defaultProvider({
    clientConfig: { requestHandler },
    parentClientConfig: { requestHandler },
    ...(profile !== undefined && { profile }),
  });
  return { requestHandler, credentials };
}
