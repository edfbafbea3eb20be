/** Runs the `varve` command in this process, with its own streams and environment. */
import { EventEmitter } from 'node:events';
import { PassThrough, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { run } from '../../lib/cli/program.ts';

/** `command` is an array, or a string that is split at spaces. `input` is a list of chunks. */
export async function runCli(
  command,
  {
    env = {},
    input = [],
    isTTY = false,
    isOutputTTY = false,
    isInputTTY = false,
    signals = new EventEmitter(),
  } = {},
) {
  const [stdout, stderr] = [isOutputTTY, isTTY].map((is) =>
    Object.assign(new PassThrough(), { isTTY: is }),
  );
  const output = Promise.all([text(stdout), text(stderr)]);
  const args = Array.isArray(command) ? command : command.split(' ');
  const stdin = Object.assign(Readable.from(input), { isTTY: isInputTTY });
  const code = await run(args, {
    stdin,
    stdout,
    stderr,
    env,
    on: (name, listener) => signals.on(name, listener),
    cwd: () => import.meta.dirname,
  });
  stdout.end();
  stderr.end();
  const [out, err] = await output;
  return { code, out: out.replace(/\n$/, ''), err };
}
