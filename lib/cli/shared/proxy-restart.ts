/** Node reads its proxy switch only at startup, so a command that uses the proxy runs again with it (SPEC DR12). */
import { spawn } from 'node:child_process';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { proxyUrlProblem, usesProxy } from '../../core/outgoing-proxy.ts';
import { UsageError } from '../../core/usage-error.ts';
import { node24, supervise } from '../../system/tools.ts';

const NODE_FLAG = '--use-env-proxy';
const HAS_PROXY_SUPPORT = process.allowedNodeEnvironmentFlags.has(NODE_FLAG);

/** These run servers or handlers, which stay direct. */
const DIRECT_COMMANDS: readonly string[] = ['serve', 'dev', 'local'];

export function staysDirect(command: string): boolean {
  return DIRECT_COMMANDS.includes(command);
}

export function needsProxyRestart(command: string, env: NodeJS.ProcessEnv): boolean {
  const isSwitchedOn = HAS_PROXY_SUPPORT && env['NODE_USE_ENV_PROXY'] === '1';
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
  const node = HAS_PROXY_SUPPORT ? process.execPath : await node24();
  if (!HAS_PROXY_SUPPORT && node === process.execPath)
    throw new Error(
      `VARVE_USE_PROXY needs a Node with ${NODE_FLAG}; update Node, or set VARVE_NODE to the path of a current Node 24`,
    );
  const entry = fileURLToPath(new URL('../varve.ts', import.meta.url));
  // The variable reaches the command's own children. The flag stops an older Node, which would restart forever.
  const child = spawn(node, [NODE_FLAG, entry, ...args], {
    env: { ...env, NODE_USE_ENV_PROXY: '1' },
    stdio: 'inherit',
  });
  await supervise(child);
}
