/**
 * Whether a command uses the proxy of the environment (SPEC DR12). Node's own switch is not enough of a choice: it is often
 * set for a whole machine, also where only direct connections reach the table.
 */
import { asFields } from '../wire/fields.ts';

type Environment = Readonly<Record<string, string | undefined>>;

const HTTP_VARIABLES = ['http_proxy', 'HTTP_PROXY'];
const PROXY_VARIABLES = ['https_proxy', 'HTTPS_PROXY', ...HTTP_VARIABLES];
const CONNECTION_FAILURE =
  /^(?:E(?:CONNREFUSED|CONNRESET|NOTFOUND|AI_AGAIN|TIMEDOUT|HOSTUNREACH|NETUNREACH)|ERR_PROXY_\w+|UND_ERR_\w+|TimeoutError|AttemptTimeout|connection_failed)$/;
const CAUSES_MAX = 8;

export function usesProxy(env: Environment): boolean {
  return /^(?:1|true)$/.test(env['VARVE_USE_PROXY'] ?? '') && proxyVariable(env) !== undefined;
}

/** Returns the problem of a malformed proxy URL. Node's own error for it would show the password. */
export function proxyUrlProblem(env: Environment): string | undefined {
  const name = PROXY_VARIABLES.find((variable) => env[variable] && !isProxyUrl(env[variable]));
  if (name === undefined) return undefined;
  return `${name} must be a URL such as http://proxy.example:3128, with any password percent-encoded`;
}

function isProxyUrl(text: string): boolean {
  // The parser ignores line breaks, but Node's agents refuse them.
  if (!/^https?:\/\/[^\r\n]+$/.test(text)) return false;
  try {
    const { username, password, pathname, search, hash } = new URL(text);
    decodeURIComponent(`${username}:${password}`);
    // Otherwise a character of the password has ended the host.
    return !`${pathname}${search}${hash}`.includes('@');
  } catch {
    return false;
  }
}

/** Adds the remedy to the message of a failed connection. It omits the proxy's URL, which can have a password. */
export function withProxyAdvice(message: string, error: unknown, env: Environment): string {
  const variable = proxyVariable(env);
  if (variable === undefined || !isConnectionFailure(error)) return message;
  const status = refusalStatus(error);
  const problem = status
    ? message.replace(/Request was cancelled\.?/, `the proxy answered ${status}`)
    : message;
  return `${problem.replace(/\.$/, '')}. ${remedy(error, variable, env)}`;
}

export function needsProxyLogin(error: unknown): boolean {
  return refusalStatus(error) === 407;
}

function remedy(error: unknown, variable: string, env: Environment): string {
  if (needsProxyLogin(error))
    return `The proxy in ${variable} needs a valid login; put it in that URL, percent-encoded, as in http://user:password@proxy.example:3128`;
  return usesProxy(env)
    ? `Check the proxy in ${variable}, or list the host in NO_PROXY to connect directly`
    : `To connect through the proxy in ${variable}, set VARVE_USE_PROXY=1`;
}

/** Leaves only the proxy variable that applies to the URL. */
export function withProxyFor(url: string, env: Environment): Environment {
  const used = (/^http:/i.test(url) ? HTTP_VARIABLES : PROXY_VARIABLES).find((name) => env[name]);
  return Object.fromEntries(
    Object.entries(env).filter(([name]) => name === used || !PROXY_VARIABLES.includes(name)),
  );
}

function proxyVariable(env: Environment): string | undefined {
  const forHttp = HTTP_VARIABLES.find((name) => env[name]);
  const forHttps = PROXY_VARIABLES.find((name) => env[name]);
  return forHttp && forHttp !== forHttps ? `${forHttps} or ${forHttp}` : forHttps;
}

/** The status with which a proxy refused a tunnel or a login. `fetch` has it only in the text of a cause. */
function refusalStatus(error: unknown, depth = 0): number | undefined {
  const { code, statusCode, message, cause } = asFields(error);
  const status =
    code === 'ERR_PROXY_TUNNEL' ? statusCode : /^Proxy [\w ]+ \((\d+)\)/.exec(String(message))?.[1];
  if (status !== undefined) return Number(status);
  return cause !== undefined && depth < CAUSES_MAX ? refusalStatus(cause, depth + 1) : undefined;
}

function isConnectionFailure(error: unknown, depth = 0): boolean {
  const { code, name, cause } = asFields(error);
  if ([code, name].some((text) => CONNECTION_FAILURE.test(String(text)))) return true;
  return cause !== undefined && depth < CAUSES_MAX && isConnectionFailure(cause, depth + 1);
}
