/** The additional steps of a write to a stream with `delete_after` (PROTOCOL R37). */
import { deleteAfterMs, nextCheckMs } from '../../../core/log/expiry.ts';
import type { NewStreamEntry } from '../../../ports/catalog.ts';
import type { Append } from '../../../ports/log-store.ts';
import { withPossibleEffects } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { requestOrphanScan } from '../delayed/request-orphan-scan.ts';
import { type DueWork, putDue, SOON_MS } from '../maintenance/due-work.ts';
import { hexValue, numberValue } from '../shared/attribute.ts';
import { tailKey } from '../shared/table-key.ts';
import { newestTimeMs } from '../streams/placed-refs.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { TAIL } from '../streams/tail-item.ts';

/** The task that starts the countdown after a change at this time. It leaves the change a moment to apply. */
export function expiryTask(
  { name, streamId, settings }: Omit<NewStreamEntry, 'createdMs'>,
  timeMs: number,
): DueWork | undefined {
  const afterMs = deleteAfterMs(name, settings);
  if (afterMs === undefined) return undefined;
  return { kind: 'expiry', streamId, dueMs: nextCheckMs(timeMs, afterMs) + SOON_MS };
}

export async function scheduleExpiry(
  context: AwsContext,
  { name, settings, tail: { streamId } }: CachedStream,
): Promise<void> {
  const task = expiryTask({ name, streamId, settings }, context.clock.nowMs());
  if (task) await putDue(context, task);
}

/** Writes the task for the first commit of each step. Without one, the stream would be deleted up to a period late. */
export async function scheduleExpiryOnce(context: AwsContext, stream: CachedStream): Promise<void> {
  const afterMs = deleteAfterMs(stream.name, stream.settings);
  if (afterMs === undefined) return;
  const checkMs = nextCheckMs(context.clock.nowMs(), afterMs);
  if (checkMs !== nextCheckMs(newestTimeMs(stream.tail), afterMs))
    await scheduleExpiry(context, stream);
}

/**
 * Fails any deletion whose search missed the delayed messages of `appends`. Call after they are stored, and before the
 * response. Returns false if the stream is gone.
 */
export async function announceDelays(
  context: AwsContext,
  stream: CachedStream,
  appends: readonly Append[],
): Promise<boolean> {
  if (deleteAfterMs(stream.name, stream.settings) === undefined) return true;
  // Duplicates count too, because their first attempt may have ended before this call.
  if (!appends.some(({ delays }) => delays) || (await countDelays(context, stream))) return true;
  // The deletion has not seen these messages, so its sweeps will not look for them.
  await requestOrphanScan(context.table, stream.tail.streamId);
  return false;
}

/** Raises the tail's count of delayed publishes. Returns false if the stream is gone. */
async function countDelays({ table }: AwsContext, { name, tail }: CachedStream): Promise<boolean> {
  const update = {
    key: tailKey(name),
    update: `ADD ${TAIL.delays} :one`,
    condition: `${TAIL.streamId} = :id`,
    values: { ':one': numberValue(1), ':id': hexValue(tail.streamId) },
  };
  try {
    return (await table.update(update, 'hint')).kind === 'done';
  } catch (error) {
    throw withPossibleEffects(error);
  }
}
