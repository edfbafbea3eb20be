/** `retry`, which `varve groups` and `varve queues` share. */

import type { Command } from 'commander';
import type { Group, Retried, RetryNowOptions } from '../../client/connect.ts';
import { retryText } from '../../reports/retry-text.ts';
import { withDeadSelection } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { progressLines } from '../shared/progress.ts';
import { explainEmptySelection } from './errors.ts';

export function withRetry(command: Command): Command {
  return withDeadSelection(command)
    .summary('make waiting messages due now, by default all')
    .description(
      'end the backoff or nack delay of waiting messages, by default all; they keep their attempts, and --key also ends the pause of that key',
    )
    .option('--dry-run', 'only count them, and those on their last attempt');
}

export async function retrySelected(
  context: Context,
  source: Pick<Group, 'errors' | 'retry'>,
  options: RetryNowOptions,
): Promise<void> {
  const total = await retry(context, source, options);
  if (total.retried > 0 || total.pause_ended || total.target_wait_ended) return;
  await explainEmptySelection(context, { errors: () => source.errors({ waiting: true }) }, options);
}

async function retry(
  context: Context,
  source: Pick<Group, 'retry'>,
  options: RetryNowOptions,
): Promise<Retried> {
  const isDryRun = options.dryRun === true;
  let retried = 0;
  const show = progressLines(context, isDryRun ? 'counted' : 'made due');
  const onProgress = (total: Retried): void => {
    retried = total.retried;
    show(retried);
  };
  try {
    const total = await source.retry({ ...options, onProgress, signal: context.interrupt() });
    await context.print(total, retryText(total, isDryRun, 'repeat this command with --key KEY'));
    return total;
  } catch (error) {
    if (retried > 0 && !isDryRun)
      context.warn(
        `at least ${retried} made due, and the others keep waiting; a new run also takes those that have failed again`,
      );
    throw error;
  }
}
