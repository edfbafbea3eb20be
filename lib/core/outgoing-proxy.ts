/**
 * Whether a command uses the proxy of the environment (SPEC DR12). Node's own switch is not enough of a choice: it is often
 * set for a whole machine, also where only direct connections reach the table.
 */
import { asFields } from '../wire/fields.ts';

type Environment = Readonly<Record<string, string | undefined>>;

export const PROXY_VARIABLES = ['https_proxy', 'HTTPS_PROXY', 'http_proxy', 'HTTP_PROXY'];
const CONNECTION_FAILURE =
  /^(?:E(?:CONNREFUSED|CONNRESET|NOTFOUND|AI_AGAIN|TIMEDOUT|HOSTUNREACH|NETUNREACH)|ERR_PROXY_\w+|UND_ERR_\w+|TimeoutError|AttemptTimeout|connection_failed)$/;
const CAUSES_MAX = 8;

export function usesProxy(env: Environment): boolean {
  return /^(?:1|true)$/.test(env['VARVE_USE_PROXY'] ?? '') && proxyVariable(env) !== undefined;
}

/** Adds the remedy to the message of a failed connection. It omits the proxy's URL, which can have a password. */
export function withProxyAdvice(message: string, error: unknown, env: Environment): string {
  const variable = proxyVariable(env);
  if (variable === undefined || !isConnectionFailure(error)) return message;
  const advice = usesProxy(env)
    ? `Check the proxy in ${variable}, or list the host in NO_PROXY to connect directly`
    : `To connect through the proxy in ${variable}, set VARVE_USE_PROXY=1`;
  return `${message.replace(/\.$/, '')}. ${advice}`;
}

function proxyVariable(env: Environment): string | undefined {
  return PROXY_VARIABLES.find((name) => env[name]);
}

function isConnectionFailure(error: unknown, depth = 0): boolean {
  const { code, name, cause } = asFields(error);
  if ([code, name].some((text) => CONNECTION_FAILURE.test(String(text)))) return true;
  return cause !== undefined && depth < CAUSES_MAX && isConnectionFailure(cause, depth + 1);
}
