/** `npm test [-- FILE… VITEST_OPTION…]`: runs the quick tests, or else the given files, each in its own suite. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import process from 'node:process';
import { parseCLI } from 'vitest/node';
import { commandsFor } from './suites.ts';

const PROGRAMS = { vitest: 'node_modules/vitest/vitest.mjs', npm: process.env['npm_execpath'] };

const args = process.argv.slice(2);
const { filter, options } = parseCLI(['vitest', 'run', ...args]);
let isStopped = Boolean(options.help);

for (const [program, ...rest] of commandsFor(args, filter)) {
  if (isStopped) break;
  const child = spawn(process.execPath, [PROGRAMS[program], ...rest], { stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.on(signal, () => {
      isStopped = true;
      child.kill(signal);
    });
  const [code] = await once(child, 'exit');
  if (code !== 0) process.exitCode = code ?? 1;
}
