/**
 * Signs and sends single requests to AWS services other than the stores. Another SDK client would slow every cold start,
 * and the first use of `fetch` costs more CPU time than a publish.
 */
import { type IncomingMessage, request } from 'node:http';
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { SignatureV4 } from '@smithy/signature-v4';
import { createSystemClock } from '../../../system/system-clock.ts';
import { type ConnectionPool, createConnectionPool } from './connection-pool.ts';
import { SigningHash } from './signing-hash.ts';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface SignerOptions {
  readonly service: string;
  readonly region: string;
  /** Defaults to the SDK's provider chain. */
  readonly credentials?: (() => Promise<Credentials>) | undefined;
}

export interface Post {
  /** Without a query. */
  readonly url: URL;
  readonly headers: Record<string, string>;
  readonly body: Uint8Array | string;
}

export interface PostResponse {
  readonly status: number;
  readonly text: string;
  /** The name of the service's error, or empty. */
  readonly errorType: string;
}

/** Short, because a request to the API waits for the call. */
const TIMEOUT_MS = 2_000;
/** A long call must not spend its whole timeout on an endpoint that it cannot reach. */
const SEND_MS_MAX = 5_000;

let pool: ConnectionPool | undefined;

export function createSigner(options: SignerOptions): (post: Post) => Promise<Post> {
  const { service, region, credentials = defaultProvider() } = options;
  const signer = new SignatureV4({
    service,
    region,
    credentials,
    sha256: SigningHash,
    applyChecksum: false,
  });
  return async ({ url, headers, body }) => {
    const signed = await signer.sign({
      method: 'POST',
      protocol: url.protocol,
      hostname: url.hostname,
      path: url.pathname,
      headers: { ...headers, host: url.host },
      body,
    });
    return { url, headers: signed.headers, body };
  };
}

/** Does not retry. */
export function sendPost(post: Post, timeoutMs = TIMEOUT_MS): Promise<PostResponse> {
  const clock = createSystemClock();
  pool ??= createConnectionPool(clock);
  const { httpAgent, httpsAgent } = pool.agents;
  const agent = post.url.protocol === 'https:' ? httpsAgent : httpAgent;
  return pool.middleware(async ({ url, headers, body }: Post) => {
    const options = { method: 'POST', headers, agent, signal: AbortSignal.timeout(timeoutMs) };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = request(url, options, resolve).on('error', reject);
      const cancel = clock.alarm(SEND_MS_MAX, () =>
        sent.destroy(new Error(`${url.host} took no request within ${SEND_MS_MAX} ms`)),
      );
      sent.on('finish', cancel).on('close', cancel).end(body);
    });
    return {
      status: response.statusCode ?? 0,
      // The name can be followed by a colon and a URL.
      errorType: String(response.headers['x-amzn-errortype'] ?? '').replace(/:.*/, ''),
      text: String(Buffer.concat(await response.toArray())),
    };
  })(post);
}
