/** The entry point of the `varve` command. */
import process from 'node:process';
import { run } from './program.ts';

// A reader that closes the pipe, such as `head`, has all it wants.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit();
  process.stderr.write(`varve: cannot write the output: ${error.message}\n`);
  process.exit(1);
});
process.stderr.on('error', () => {});

const code = await run(process.argv.slice(2), process);
// Programs such as the audit set their own exit code.
if (code !== 0) process.exitCode = code;
