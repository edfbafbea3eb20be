/** Signal handling and error reporting for commands that must clean up before they exit. */
import { addAbortListener } from 'node:events';
import process from 'node:process';

/** Aborts on Ctrl-C or termination. Further signals are ignored, because npm forwards a duplicate of each. */
export function interruptSignal(): AbortSignal {
  const controller = new AbortController();
  const abort = () => controller.abort(new Error('interrupted'));
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, abort);
  // A closed terminal or pipe must not end the process before its cleanup.
  process.stdout.on('error', abort);
  process.stderr.on('error', abort);
  return controller.signal;
}

/** The message of an error, followed by those of its causes. */
export function describeError(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(describeError).join('; ');
  if (error instanceof SuppressedError) {
    return `${describeError(error.suppressed)}; ${describeError(error.error)}`;
  }
  if (!(error instanceof Error)) return String(error);
  const cause = error.cause === undefined ? '' : describeError(error.cause);
  return error.message.includes(cause) ? error.message : `${error.message}: ${cause}`;
}

/** Stops waiting for `work` when the signal aborts. The work itself is not cancelled. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const listener = addAbortListener(signal, () => reject(signal.reason));
    work.finally(() => listener[Symbol.dispose]()).then(resolve, reject);
  });
}
