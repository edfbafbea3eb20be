/** Adds a password or a bearer token to each request, and refreshes a token when the server rejects it. */
import { ClientError, invalid } from '../shared/client-error.ts';
import { headerFields } from './header-fields.ts';

export type TokenSource = string | (() => string | Promise<string>);

export function withToken(send: typeof fetch, source: TokenSource): typeof fetch {
  const sendWith = (authorization: string, ...[input, init]: Parameters<typeof fetch>) => {
    const headers = { ...headerFields(init?.headers), authorization };
    return send(input, { ...init, headers });
  };
  if (typeof source !== 'function') return sendWith.bind(undefined, bearer(source));

  /** Shared, so that concurrent requests cause one refresh. */
  let cached: Promise<string> | undefined;
  const attempt: typeof fetch = async (input, init) => {
    cached ??= load(source);
    const used = cached;
    const discard = () => {
      if (cached === used) cached = undefined;
    };
    // A callback that hangs past the request's timeout must not block later requests.
    init?.signal?.addEventListener('abort', discard);
    used.catch(discard);
    const authorization = await used;
    init?.signal?.removeEventListener('abort', discard);
    const response = await sendWith(authorization, input, init);
    if (response.status === 401) discard();
    return response;
  };
  return async (input, init) => {
    const response = await attempt(input, init);
    if (response.status !== 401) return response;
    await response.body?.cancel();
    return await attempt(input, init);
  };
}

async function load(source: Exclude<TokenSource, string>): Promise<string> {
  let token: string;
  try {
    token = await source();
  } catch (cause) {
    throw new ClientError(`the token callback failed: ${cause}`, {
      code: 'signing_failed',
      retryable: true,
      cause,
    });
  }
  return bearer(token);
}

export interface Login {
  readonly username: string;
  readonly password: string;
}

/** An `Authorization` header of the request takes precedence. */
export function withLogin(send: typeof fetch, login: Login): typeof fetch {
  const authorization = basic(login);
  return (input, init) =>
    send(input, {
      ...init,
      headers: { authorization, ...headerFields(init?.headers) },
    });
}

/** The URL's user name and password, each of which `given` overrides. Undefined if there is neither. */
export function loginOf(
  url: URL,
  given: { readonly [Field in keyof Login]?: string | undefined },
): Login | undefined {
  const { username = decode(url.username), password = decode(url.password) } = given;
  return username === '' && password === '' ? undefined : { username, password };
}

/** Like curl, keeps a `%` that starts no escape. */
function decode(text: string): string {
  try {
    return decodeURIComponent(text.replace(/%(?![0-9a-f]{2})/gi, '%25'));
  } catch {
    return text;
  }
}

export function basic({ username, password }: Login): string {
  if (typeof username !== 'string' || !/^[^:]+$/.test(username))
    throw invalid('username', 'username must be a non-empty string without a colon');
  if (typeof password !== 'string') throw invalid('password', 'password must be a string');
  const bytes = new TextEncoder().encode(`${username}:${password}`);
  return `Basic ${btoa(String.fromCharCode(...bytes))}`;
}

/** Validated here because the error that `fetch` throws for a bad header would quote the token. */
export function bearer(token: unknown): string {
  const text = typeof token === 'string' ? token.trim().replace(/^Bearer +/i, '') : '';
  if (/^[!-~]+$/.test(text)) return `Bearer ${text}`;
  throw invalid('token', 'token must be a non-empty ASCII string without spaces or line breaks');
}
