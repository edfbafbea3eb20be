/** Node reads its proxy switch only at startup, so a command that uses the proxy runs again with it (SPEC DR12). */
import { spawn } from 'node:child_process';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { proxyUrlProblem, usesProxy } from '../../core/outgoing-proxy.ts';
import { UsageError } from '../../core/usage-error.ts';
import { supervise } from '../../system/tools.ts';

/** These run servers or handlers, which stay direct. */
const DIRECT_COMMANDS: readonly string[] = ['serve', 'dev', 'local'];

export function staysDirect(command: string): boolean {
  return DIRECT_COMMANDS.includes(command);
}

export function needsProxyRestart(command: string, env: NodeJS.ProcessEnv): boolean {
  const isSwitchedOn = env['NODE_USE_ENV_PROXY'] === '1';
  return usesProxy(env) && !staysDirect(command) && !isSwitchedOn;
}

/** Sets the exit code of this process. */
export async function restartWithProxy(
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<void> {
  // Node would crash at startup.
  const problem = proxyUrlProblem(env);
  if (problem !== undefined) throw new UsageError(problem);
  const entry = fileURLToPath(new URL('../varve.ts', import.meta.url));
  // Unlike Node's flag, the variable also reaches the command's own children.
  const child = spawn(process.execPath, [entry, ...args], {
    env: { ...env, NODE_USE_ENV_PROXY: '1' },
    stdio: 'inherit',
  });
  await supervise(child);
}
