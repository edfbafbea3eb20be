/**
 * Entry point for functions that call a deployment behind AWS IAM: `connect({ url, fetch: signedFetch() })`. It signs
 * with the credentials in the environment, so a bundle needs no AWS SDK.
 */
import { ClientError } from './shared/client-error.ts';
import { headerFields } from './transport/header-fields.ts';
import { isLoopback, REGION } from './transport/hosts.ts';
import { nodeProcess } from './transport/node-types.ts';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

export interface SigningOptions {
  /** Default: the region in the host name, else `AWS_REGION`. */
  readonly region?: string | undefined;
  /** Default: `execute-api` for an API Gateway host name, else `lambda`. */
  readonly service?: string | undefined;
  /** Keys, or a provider that is called for each request. */
  readonly credentials?: Credentials | (() => Promise<Credentials>) | undefined;
  /** Sends the signed request. Default: the global `fetch`. */
  readonly fetch?: typeof fetch | undefined;
}

/** Where the credentials and the region come from if the options and the host name have none. */
export interface SigningDefaults {
  credentials(): Promise<Credentials>;
  region(): Promise<string | undefined>;
  /** Completes the error for missing credentials. */
  readonly remedy: string;
}

const variable = (name: string): string | undefined => nodeProcess()?.env?.[name];

const ENVIRONMENT: SigningDefaults = {
  async credentials() {
    const accessKeyId = variable('AWS_ACCESS_KEY_ID');
    const secretAccessKey = variable('AWS_SECRET_ACCESS_KEY');
    if (!accessKeyId || !secretAccessKey) throw new Error('the environment has no keys');
    return { accessKeyId, secretAccessKey, sessionToken: variable('AWS_SESSION_TOKEN') };
  },
  region: async () => variable('AWS_REGION'),
  remedy:
    'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, pass the credentials option, or import varve/client/aws for profiles and container roles',
};

const AWS_HOST = new RegExp(`\\.(lambda-url|execute-api)\\.(${REGION})\\.`);

/**
 * A `fetch` that signs each request with Signature Version 4. Request bodies are buffered. Without a region or
 * default credentials, it sends requests to a loopback address unsigned.
 */
export function signedFetch(options: SigningOptions = {}, defaults = ENVIRONMENT): typeof fetch {
  const { credentials: source = defaults.credentials } = options;
  let hasSigned = false;
  const loadCredentials = async () => {
    try {
      const credentials = typeof source === 'function' ? await source() : source;
      if (credentials.accessKeyId && credentials.secretAccessKey) return credentials;
      throw new Error('accessKeyId or secretAccessKey is missing');
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause);
      // A failed refresh may be transient; credentials that never worked are a configuration error.
      const details = { cause, retryable: hasSigned };
      throw signingError(`no AWS credentials (${reason}); ${defaults.remedy}`, details);
    }
  };
  const sign = async (outgoing: Outgoing): Promise<Record<string, string>> => {
    const { url } = outgoing;
    const [, hostKind, hostRegion] = AWS_HOST.exec(url.hostname) ?? [];
    const region = options.region || hostRegion || (await defaults.region());
    if (!region) {
      throw signingError(`${url.host} names no region; pass the region option or set AWS_REGION`);
    }
    const service = options.service ?? (hostKind === 'execute-api' ? hostKind : 'lambda');
    const credentials = await loadCredentials();
    const headers = await signHeaders(outgoing, { region, service, credentials });
    hasSigned = true;
    return headers;
  };
  const signThrough =
    (send: typeof fetch | undefined): typeof fetch =>
    async (input, init) => {
      const outgoing = await outgoingOf(input, init);
      const { url, method, body } = outgoing;
      // Verifiers disagree on whether "+" is a space; "%20" is unambiguous.
      url.search = url.search.replaceAll('+', '%20');
      const headers = await sign(outgoing).catch((error: unknown) => {
        // A server on this machine needs no signature, so code for Lambda also runs in development.
        if (!isLoopback(url.hostname) || options.credentials || hasSigned) throw error;
        return outgoing.headers;
      });
      return await (send ?? options.fetch ?? fetch)(url.href, {
        // A copied Request stops forwarding aborts once it is garbage collected.
        ...(typeof input === 'object' && 'signal' in input && { signal: input.signal }),
        // The signature is valid for one URL, and a redirect would pass on the session token.
        redirect: 'manual',
        ...init,
        method,
        headers,
        body,
      });
    };
  return Object.assign(signThrough(undefined), {
    // Lets `connect` sign the requests of another transport.
    ...(options.fetch === undefined && { signThrough }),
    // A provider can return other credentials for each caller, so publishes must not share a request.
    ...(typeof options.credentials !== 'function' && { signsFor: options.fetch }),
  });
}

type Bytes = Uint8Array<ArrayBuffer>;

interface Outgoing {
  readonly url: URL;
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body: Bytes | null;
}

/** The client's own requests need no `Request`, which is costly to load and to build. */
async function outgoingOf(...[input, init]: Parameters<typeof fetch>): Promise<Outgoing> {
  const { method = 'GET', body = null } = init ?? {};
  const isPlain = typeof input === 'string' && URL.canParse(input) && /^[A-Z]+$/.test(method);
  if (isPlain && (body === null || body instanceof Uint8Array))
    return {
      url: new URL(input),
      method,
      headers: headerFields(init?.headers),
      body: body && new Uint8Array(body),
    };
  const request = new Request(input, init);
  return {
    url: new URL(request.url),
    method: request.method,
    headers: Object.fromEntries(request.headers),
    body: request.body && new Uint8Array(await request.arrayBuffer()),
  };
}

/** Only `host` and `x-amz-*` are signed, because proxies may rewrite other headers. */
async function signHeaders(
  { url, method, headers: given, body }: Outgoing,
  { region, service, credentials }: { region: string; service: string; credentials: Credentials },
): Promise<Record<string, string>> {
  // biome-ignore lint/style/noRestrictedGlobals: a signature includes the time of day.
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const bodyHash = await sha256(body ?? new Uint8Array());
  const headers = {
    ...given,
    'x-amz-content-sha256': bodyHash,
    'x-amz-date': time,
    ...(credentials.sessionToken && { 'x-amz-security-token': credentials.sessionToken }),
  };
  const signed = Object.entries({ ...headers, host: url.host })
    .filter(([name]) => name === 'host' || name.startsWith('x-amz-'))
    .sort(([one], [other]) => (one < other ? -1 : 1));
  const names = signed.map(([name]) => name).join(';');
  const canonical = [
    method,
    // The path is encoded a second time.
    url.pathname.split(/\/+/).map(encode).join('/'),
    canonicalQuery(url.searchParams),
    ...signed.map(([name, value]) => `${name}:${value.replace(/\s+/g, ' ')}`),
    '',
    names,
    bodyHash,
  ].join('\n');

  const scope = [time.slice(0, 8), region, service, 'aws4_request'];
  const text = [ALGORITHM, time, scope.join('/'), await sha256(utf8(canonical))].join('\n');
  const signature = await hmac(await signingKey(credentials.secretAccessKey, scope), text);
  const credential = [credentials.accessKeyId, ...scope].join('/');
  return {
    ...headers,
    authorization: `${ALGORITHM} Credential=${credential}, SignedHeaders=${names}, Signature=${hex(signature)}`,
  };
}

const ALGORITHM = 'AWS4-HMAC-SHA256';

let latestKey: { readonly name: string; readonly key: Bytes } | undefined;

/** It changes only with the day, the region, the service and the secret. */
async function signingKey(secret: string, scope: readonly string[]): Promise<Bytes> {
  const name = JSON.stringify([secret, scope]);
  if (latestKey?.name === name) return latestKey.key;
  let key = utf8(`AWS4${secret}`);
  for (const part of scope) key = await hmac(key, part);
  latestKey = { name, key };
  return key;
}

/** Sorted by name and then by value. The space sorts before every encoded character. */
function canonicalQuery(parameters: URLSearchParams): string {
  const pairs = [...parameters].map((pair) => pair.map(encode).join(' '));
  return pairs.sort().join('&').replaceAll(' ', '=');
}

function encode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

const utf8 = (text: string): Bytes => new TextEncoder().encode(text);

const hex = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');

/** Several times cheaper than Web Crypto, which Node runs on other threads. */
const nodeCrypto = () => nodeProcess()?.getBuiltinModule?.('node:crypto');

async function sha256(bytes: Bytes): Promise<string> {
  const node = nodeCrypto();
  if (node) return hex(node.createHash('sha256').update(bytes).digest());
  return hex(new Uint8Array(await globalThis.crypto.subtle.digest('SHA-256', bytes)));
}

async function hmac(secret: Bytes, text: string): Promise<Bytes> {
  const node = nodeCrypto();
  if (node) return new Uint8Array(node.createHmac('sha256', secret).update(text).digest());
  const { subtle } = globalThis.crypto;
  const algorithm = { name: 'HMAC', hash: 'SHA-256' };
  const key = await subtle.importKey('raw', secret, algorithm, false, ['sign']);
  return new Uint8Array(await subtle.sign(algorithm, key, utf8(text)));
}

function signingError(
  reason: string,
  options?: { cause: unknown; retryable: boolean },
): ClientError {
  return new ClientError(`cannot sign the request: ${reason}`, {
    code: 'signing_failed',
    ...options,
  });
}
