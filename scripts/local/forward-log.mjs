/**
 * Preloaded into the emulator's Lambda workers. Appends their output and their errors to the file in this module's
 * query, because ministack shows a log only after its invocation, and can miss its last lines.
 */
import { appendFileSync } from 'node:fs';
import process from 'node:process';

const file = new URL(import.meta.url).searchParams.get('file');

function forward(text) {
  const lines = String(text)
    .split('\n')
    .filter((line) => line.trim());
  const name = process.env.AWS_LAMBDA_FUNCTION_NAME;
  if (lines.length > 0) appendFileSync(file, lines.map((line) => `[${name}] ${line}\n`).join(''));
}

function tap(stream, see) {
  const write = stream.write.bind(stream);
  stream.write = (chunk, ...rest) => {
    try {
      see(String(chunk));
    } catch {
      // Logging must not fail an invocation.
    }
    return write(chunk, ...rest);
  };
}

// A worker sends all output to stderr, and keeps stdout for its results.
tap(process.stderr, forward);
tap(process.stdout, (text) => {
  if (!text.startsWith('{"status":"error"') && !text.includes('"batchItemFailures":[{')) return;
  const { trace, error, result } = JSON.parse(text);
  forward(trace || error || `returned ${JSON.stringify(result)}`);
});
process.on('uncaughtExceptionMonitor', (error) => forward(error?.stack ?? error));
