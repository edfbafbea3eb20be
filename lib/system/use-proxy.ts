/** Sends the requests of this process through the proxy of the environment (SPEC DR12). */
import { setGlobalProxyFromEnv } from 'node:http';
import { proxyUrlProblem, usesProxy } from '../core/outgoing-proxy.ts';
import { UsageError } from '../core/usage-error.ts';

/** These run servers or handlers, which stay direct. */
const DIRECT_COMMANDS: readonly string[] = ['serve', 'dev', 'local'];

export function staysDirect(command: string): boolean {
  return DIRECT_COMMANDS.includes(command);
}

export function needsProxy(command: string, env: NodeJS.ProcessEnv): boolean {
  return usesProxy(env) && !staysDirect(command);
}

/** Does nothing unless the command needs the proxy. */
export function switchToProxy(command: string, env: NodeJS.ProcessEnv): void {
  if (!needsProxy(command, env)) return;
  const problem = proxyUrlProblem(env);
  if (problem !== undefined) throw new UsageError(problem);
  setGlobalProxyFromEnv(env);
  // For the command's child processes.
  env['NODE_USE_ENV_PROXY'] = '1';
}
