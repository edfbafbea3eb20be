/** Decides which streams get drafts, and asks maintenance to write them (PROTOCOL R38). */
import type { StreamId } from '../../../core/log/ids.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import { StoreError } from '../../../ports/store-error.ts';
import type { TailRef } from '../../format/tail-ref.ts';
import type { AwsContext } from '../aws-context.ts';
import { type DueContext, putDue } from '../maintenance/due-work.ts';
import { GRACE_MS } from '../streams/horizon.ts';
import type { CachedStream } from '../streams/stream-loader.ts';

export const MESSAGES_PER_TASK = 128;
/** Fewer objects are read in one round of requests. */
export const DRAFT_OBJECTS_MIN = 32;
/** A segment has at most 2,048 larger publishes, and copying them would add much to the bill for storage. */
export const REF_BYTES_MAX = 32 * 1024;
/** The tasks of one such period share an item. */
const TASK_PERIOD_MS = 60_000;

/** Call after `spilled` have left the tail of `stream`. */
export async function scheduleDraftAfterSpill(
  context: AwsContext,
  stream: CachedStream,
  spilled: readonly TailRef[],
): Promise<void> {
  const { streamId, base } = stream.tail;
  const count = spilled.reduce((sum, ref) => sum + ref.count, 0);
  if ((base % MESSAGES_PER_TASK) + count < MESSAGES_PER_TASK) return;
  if (!areSmall(spilled) || !takesDrafts(stream)) return;
  await scheduleDraft(context, streamId).catch(ignoreStoreError);
}

export async function scheduleDraft(
  context: DueContext,
  streamId: StreamId,
  when: 'now' | 'later' = 'now',
): Promise<void> {
  await putDue(context, { kind: 'drafts', streamId, dueMs: taskDueMs(context, when) });
}

export function taskDueMs({ clock }: DueContext, when: 'now' | 'later'): number {
  const period = Math.floor(clock.nowMs() / TASK_PERIOD_MS) + (when === 'now' ? 0 : 1);
  return period * TASK_PERIOD_MS;
}

/** A queue is read once, and a stream that expires within the hour is never packed. */
export function takesDrafts({ settings }: CachedStream): boolean {
  const { max_age } = effectiveSettings(settings);
  return !settings.queue && (max_age === null || max_age > GRACE_MS);
}

export function areSmall(refs: readonly TailRef[]): boolean {
  return refs.reduce((sum, ref) => sum + ref.bytes, 0) <= refs.length * REF_BYTES_MAX;
}

/** A request must not fail for the sake of a draft. The next task or reader makes up for it. */
export function ignoreStoreError(error: unknown): void {
  if (!(error instanceof StoreError)) throw error;
}
