/** Runs a scenario of java/Clients.java with stream-client from Maven Central. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { temporaryPath } from '../../support/users.ts';

const run = promisify(execFile);
const cwd = join(import.meta.dirname, 'java');

/** Resolves with the lines of output, and passes each piece of it to `onOutput` before. */
export async function runJava(args: readonly unknown[], onOutput = (_: string) => {}) {
  const jars = temporaryPath('jars');
  const copy = [
    '-B',
    '-q',
    'validate',
    'dependency:copy-dependencies',
    `-DoutputDirectory=${jars}`,
  ];
  await run('mvn', copy, { cwd });
  const running = run('java', ['-cp', `${jars}/*`, 'Clients.java', ...args.map(String)], { cwd });
  onTestFinished(() => void running.child.kill('SIGKILL'));
  running.child.stdout.on('data', onOutput);
  return (await running).stdout.trim().split('\n');
}
