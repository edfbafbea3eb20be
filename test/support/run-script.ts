/** Runs one of the project's commands with a clean environment and collects its output. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { ROOT } from '../../scripts/local/tools.ts';

export function runScript(args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const { PATH, HOME, MINISTACK_VENV, NODE_COMPILE_CACHE } = process.env;
  const child = spawn(process.execPath, args, {
    cwd: ROOT,
    env: {
      PATH,
      HOME,
      MINISTACK_VENV,
      NODE_COMPILE_CACHE,
      AWS_EC2_METADATA_DISABLED: 'true',
      ...env,
    },
  });
  const chunks: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => chunks.push(data));
  const output = () => Buffer.concat(chunks).toString();
  const result = once(child, 'close').then(([code]) => ({ code, output: output() }));
  return {
    result,
    /** Waits for matching output and returns the first group. */
    async printed(pattern: RegExp): Promise<string> {
      while (!pattern.test(output())) {
        const event = await Promise.race([once(child.stdout, 'data'), result]);
        if ('code' in event) throw new Error(`exited before printing ${pattern}:\n${output()}`);
      }
      return pattern.exec(output())?.[1] ?? '';
    },
    interrupt() {
      child.kill('SIGINT');
      return result;
    },
  };
}
