/** Parses the address of a service and decides whether requests to it need an AWS signature. */
import { awsServiceOf } from '../../client/transport/hosts.ts';
import { type Login, loginOf } from '../../client/transport/token.ts';
import { UsageError } from '../../core/usage-error.ts';

export interface Address {
  readonly url: string;
  readonly token?: string;
  readonly login?: Login;
  /** The service to sign requests for. Undefined means unsigned. */
  readonly service: 'lambda' | 'execute-api' | undefined;
}

/** Requests to AWS host names are signed. Credentials go to another host only if `sign` is given. */
export function parseAddress(text: string, sign?: string, env: NodeJS.ProcessEnv = {}): Address {
  const redacted = text.replace(/^(\w+:\/\/)?.*@/s, '$1');
  const scheme = /^(?:localhost|127\.0\.0\.1|\[::1\])(?:[:/]|$)/.test(redacted) ? 'http' : 'https';
  const full = text.includes('://') ? text : `${scheme}://${text}`;
  const url = URL.canParse(full) ? new URL(full) : null;
  if (url === null || !/^https?:$/.test(url.protocol)) {
    const hint = redacted === text ? '' : '; percent-encode the user name and password';
    throw new UsageError(
      `${JSON.stringify(redacted)} is not a URL such as http://127.0.0.1:4600${hint}`,
    );
  }
  const service = sign ?? awsServiceOf(url.hostname);
  if (service !== undefined && service !== 'lambda' && service !== 'execute-api') {
    throw new UsageError(`--sign must be lambda or execute-api, not ${JSON.stringify(sign)}`);
  }
  const base = url.origin + url.pathname.replace(/(?:\/v1)?\/*$/, '');
  const login = service ? undefined : parseLogin(url, env);
  return { url: base, service, ...(login && { login }) };
}

export function isHttpUrl(text: string): boolean {
  return /^https?:\/\//i.test(text) && URL.canParse(text);
}

/** The environment supplies what the URL leaves out. */
function parseLogin(url: URL, env: NodeJS.ProcessEnv): Login | undefined {
  const login = loginOf(url, {
    username: (!url.username && env['VARVE_USERNAME']) || undefined,
    password: (!url.password && env['VARVE_PASSWORD']) || undefined,
  });
  if (login?.username !== '') return login;
  throw new UsageError('a password needs a user name; set VARVE_USERNAME, or put it in the URL');
}
