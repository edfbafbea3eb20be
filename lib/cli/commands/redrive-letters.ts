/** Redrives the dead letters in a queue, or the kept messages of a source, and says why some stay. */

import type { KeptMessages, Redriven, RedriveOptions } from '../../client/connect.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { destinationsText, noReturnAdvice } from '../../reports/redriven.ts';
import { pausedText } from '../../reports/retry-text.ts';
import type { Context } from '../shared/context.ts';
import { progressLines, runChanging } from '../shared/progress.ts';
import { explainEmptySelection } from './errors.ts';

type Letters = Pick<KeptMessages, 'redrive' | 'errors'>;

/** How long a redrive waits for room in a full queue, unless `--wait` is given. */
export const REDRIVE_WAIT_MS = 5_000;

const SKIP_ADVICE: Readonly<Record<string, string>> = {
  died_in_group: 'add --groups to return it to that group',
  origin_unverified: 'check it with `varve queues get`, and name its queue with --to',
  destination_full: 'redrive again, or raise --wait',
  already_in_group: 'remove this copy with `varve queues discard`',
};

function skipAdvice(reason: string): string {
  return (
    SKIP_ADVICE[reason] ??
    noReturnAdvice(reason, '--to; add --offsets to leave the other dead letters') ??
    '--to moves it to another queue'
  );
}

/** Without a key, a signal ends the process at once, and scripts may rely on its exit code. */
async function moveLetters(
  context: Context,
  queue: Letters,
  options: RedriveOptions,
): Promise<Redriven> {
  if (options.key !== undefined)
    return await runChanging(context, 'redriven', ({ onProgress, signal }) =>
      queue.redrive({ ...options, signal, onProgress: ({ redriven }) => onProgress(redriven) }),
    );
  let moved = 0;
  const show = progressLines(context, 'redriven');
  const onProgress = ({ redriven }: Redriven) => {
    moved = redriven;
    show(moved);
  };
  return await queue.redrive({ ...options, onProgress }).catch((error) => {
    if (moved > 0) context.host.stderr.write(`${moved} redriven so far\n`);
    throw error;
  });
}

/** A message of a paused key goes on waiting, and can expire again. Only the dry run of a retry tells which keys are paused. */
async function warnOfPauses(
  context: Context,
  { destinations = [] }: Redriven,
  { key }: RedriveOptions,
): Promise<void> {
  const varve = context.client;
  for (const { queue, stream = '', group = '' } of destinations) {
    const receiver = queue === undefined ? varve.stream(stream).group(group) : varve.queue(queue);
    // A caller who may redrive to it need not be allowed to look at it.
    const found = await receiver
      .retry({ ...(key !== undefined && { key }), offsets: [0], dryRun: true })
      .catch(() => undefined);
    const paused = found?.pause_ended ? { count: 1, keys: [] } : found?.still_paused;
    if (paused)
      context.warn(
        `in ${queue ?? `${stream}/${group}`}, ${pausedText(paused, 'retry with --key')}`,
      );
  }
}

export async function redriveLetters(
  context: Context,
  letters: Letters,
  options: RedriveOptions,
): Promise<Redriven> {
  const total = await moveLetters(context, letters, options);
  const { redriven, skipped, skips = [] } = total;
  const to = destinationsText(total);
  await context.print(context.options.json ? total : { redriven, skipped, ...(to && { to }) });
  if (redriven + skipped === 0) await explainEmptySelection(context, letters, options);
  await warnOfPauses(context, total, options);
  for (const { reason, count, message } of skips)
    context.warn(`skipped ${count}: ${message}; ${skipAdvice(reason)}`);
  if (skips.some(({ reason }) => reason === 'destination_full'))
    throw new ClientError('the redrive is incomplete', { code: 'queue_full', retryable: true });
  return total;
}
