/** Decides where the client's requests go, and which credentials they carry (SPEC LR12). */

import { signedFetch } from '../lambda.ts';
import { invalid } from '../shared/client-error.ts';
import { type Warn, warnOnConsole } from '../shared/options.ts';
import { headerFields } from './header-fields.ts';
import { isAwsEndpoint } from './hosts.ts';
import { nodeTransport } from './node-transport.ts';
import { nodeProcess } from './node-types.ts';
import { mayBypassFetch } from './plain-fetch.ts';
import { loginOf, type TokenSource, withLogin, withToken } from './token.ts';

export interface Endpoint {
  /** Without a trailing slash. */
  readonly url: string;
  readonly fetch: typeof fetch;
}

interface EndpointOptions {
  readonly url?: string | undefined;
  readonly token?: TokenSource | undefined;
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  readonly fetch?: typeof fetch;
  readonly transport?: 'fetch' | 'node' | undefined;
  readonly onWarning?: Warn;
}

const URL_RULE =
  "must be a valid URL that starts with http:// or https://, as in connect({ url: 'http://127.0.0.1:4600' })";

const variable = (name: string): string | undefined => nodeProcess()?.env?.[name];

/** Checks the options at once, but settles on a `VARVE_URL` only when the result is first called. */
export function endpointOf(options: EndpointOptions): () => Endpoint {
  const { url, token, username } = options;
  if (token !== undefined && username !== undefined)
    throw invalid('username', 'token and username both set the Authorization header; use one');
  const send = senderOf(options);
  const sendWithToken = token === undefined ? undefined : withToken(send, token);
  const locate = (address: URL, anonymous: typeof fetch): Endpoint => {
    const login = loginOf(address, options);
    return {
      url: baseOf(address),
      fetch: sendWithToken ?? (login ? withLogin(send, login) : anonymous),
    };
  };
  let endpoint: Endpoint | undefined;
  if (url !== undefined && url !== null) {
    if (!isUrl(url)) throw new TypeError(`url ${URL_RULE}, or set VARVE_URL`);
    endpoint = locate(new URL(url), send);
  }
  const initial = endpoint ? undefined : initialUrl();
  return () => {
    if (endpoint) return endpoint;
    const address = environmentUrl(initial);
    warnIfMoved(initial, address, options.onWarning);
    const maySign = !options.fetch && isAwsEndpoint(address);
    endpoint = locate(address, maySign ? signingIfPossible(send) : send);
    return endpoint;
  };
}

/** Whether the next request goes through `node:http`. A test can replace the global `fetch` after `connect`. */
export function sendsThroughNode({ transport, fetch: given }: EndpointOptions): boolean {
  if (transport !== undefined) return transport === 'node';
  return (given === undefined || 'signThrough' in given) && mayBypassFetch();
}

function senderOf(options: EndpointOptions): typeof fetch {
  const { transport } = options;
  if (transport === 'node') return nodeSender(options);
  if (transport !== undefined && transport !== 'fetch')
    throw invalid(
      'transport',
      `transport must be 'fetch' or 'node', not ${JSON.stringify(transport)}`,
    );
  let throughNode: typeof fetch | undefined;
  return (input, init) => {
    if (!sendsThroughNode(options)) return (options.fetch ?? fetch)(input, init);
    throughNode ??= nodeSender(options);
    return throughNode(input, init);
  };
}

function nodeSender(options: EndpointOptions): typeof fetch {
  const send = nodeTransport();
  return options.fetch ? signThrough(options.fetch, send) : send;
}

/** Signs like the result of `signedFetch`, but sends with `send`. */
function signThrough(signed: typeof fetch, send: typeof fetch): typeof fetch {
  if ('signThrough' in signed && typeof signed.signThrough === 'function')
    return signed.signThrough(send);
  throw invalid(
    'fetch',
    "transport 'node' would not call this fetch; leave out one of the two options. Only signedFetch() without a fetch of its own works with it",
  );
}

/** Deno throws without the permission, which a client that sends no request does not need. */
function initialUrl(): string | undefined {
  try {
    return variable('VARVE_URL');
  } catch {
    return undefined;
  }
}

/** Has no login, so it can be logged. */
function baseOf({ origin, pathname }: URL): string {
  return `${origin}${pathname.replace(/\/+$/, '')}`;
}

function warnIfMoved(initial: string | undefined, address: URL, warn = warnOnConsole): void {
  if (initial === undefined || !isUrl(initial)) return;
  const before = baseOf(new URL(initial));
  if (before === baseOf(address)) return;
  warn(
    `VARVE_URL was ${before} at connect(), but this client uses its later value, ${baseOf(address)}; to choose the server, use connect({ url })`,
  );
}

/** The error omits the value, which can have a password. */
function environmentUrl(initial: string | undefined): URL {
  const url = variable('VARVE_URL') || initial;
  if (!url)
    throw invalid(
      'url',
      "VARVE_URL is not set; set it, or pass a URL, as in connect({ url: 'http://127.0.0.1:4600' })",
    );
  if (!isUrl(url)) throw invalid('url', `VARVE_URL ${URL_RULE}`);
  return new URL(url);
}

/** "localhost:4600" parses, with "localhost" as its scheme and no origin. */
function isUrl(url: string): boolean {
  return URL.canParse(url) && new URL(url).origin !== 'null';
}

function signingIfPossible(send: typeof fetch): typeof fetch {
  const signed = signThrough(signedFetch(), send);
  return (input, init) => {
    const hasKeys = variable('AWS_ACCESS_KEY_ID') && variable('AWS_SECRET_ACCESS_KEY');
    const isAuthorized = 'authorization' in headerFields(init?.headers);
    return (hasKeys && !isAuthorized ? signed : send)(input, init);
  };
}
