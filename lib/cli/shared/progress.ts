/** Reports the progress of a command that takes many requests, and lets a signal end it between two. */
import type { SearchControls } from '../../client/connect.ts';
import type { Context } from './context.ts';

const PROGRESS_EVERY_MS = 1_000;

/** Writes a line such as `12 found so far` to standard error, at most once a second. */
export function progressLines(context: Context, participle: string): (count: number) => void {
  let shownMs = performance.now();
  return (count) => {
    if (performance.now() - shownMs < PROGRESS_EVERY_MS) return;
    shownMs = performance.now();
    context.host.stderr.write(`${count} ${participle} so far\n`);
  };
}

/** For a run that changes messages. If it ends early, says how far it got. */
export async function runChanging<Result>(
  context: Context,
  participle: string,
  run: (controls: Required<SearchControls>) => Promise<Result>,
): Promise<Result> {
  const show = progressLines(context, participle);
  let done = 0;
  const onProgress = (count: number): void => {
    done = count;
    show(count);
  };
  try {
    return await run({ onProgress, signal: context.interrupt() });
  } catch (error) {
    if (done > 0)
      context.warn(`at least ${done} ${participle}; run the command again for the others`);
    throw error;
  }
}
