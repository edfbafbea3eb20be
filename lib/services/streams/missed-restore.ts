/** Compares an offset from a reader's source with the stream's present history (SPEC O23, O28). */
import { offset, type StreamName } from '../../core/log/ids.ts';
import { restorePoint, type Source, sourceIdOf } from '../../core/log/source-id.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import type { Warning } from '../../core/warnings/warning.ts';
import type { LogStore } from '../../ports/log-store.ts';
import { LogError } from '../shared/log-error.ts';
import { streamRecreated } from './load-stream.ts';

/** An offset from before a restore lay past its point. */
export interface Rollback {
  readonly requested: number;
  readonly point: number;
}

/** A restore that a reader's source predates. */
export interface MissedRestore {
  /** Offsets from here on may name other messages than those that the reader got. */
  readonly point: number;
  /** What was written before this time came from the backup. */
  readonly restoredMs: number;
}

/** The first offset that a reader has not read, and the history in which it got there, if it stated that. */
export interface Reached {
  readonly stream: StreamName;
  readonly next: number | undefined;
  readonly source: Source | undefined;
}

/** Undefined unless the source is known to predate a restore. Throws for the source of another incarnation. */
export async function findMissedRestore(
  log: Pick<LogStore, 'findTime'>,
  state: StreamState,
  { stream, next, source }: Reached,
): Promise<MissedRestore | undefined> {
  if (source === undefined) return undefined;
  if (source.streamId !== state.streamId) throw streamRecreated(stream, source.streamId, state);
  const point = restorePoint(state, source);
  const restoredMs = state.restores?.at(-1)?.at ?? 0;
  const { timeMs } = source;
  if (next !== undefined && timeMs !== undefined) {
    const end = Math.min(next, point ?? next);
    const known = await knownEnd(log, state, { end, timeMs });
    if (known < end) return { point: known, restoredMs: Math.max(restoredMs, timeMs + 1) };
  }
  return point === undefined ? undefined : { point, restoredMs };
}

/**
 * The end of the messages below `end` that existed at that time. Timestamps never decrease, so it is `end` if the
 * message before it, or any later one, is that old. If the oldest retained message is later, the one before it may
 * have been too, so the result is below `first`, and the reader meets a gap.
 */
async function knownEnd(
  log: Pick<LogStore, 'findTime'>,
  { streamId, first, next, lastChunk, timeMs: newestMs, segment }: StreamState,
  { end, timeMs }: { readonly end: number; readonly timeMs: number },
): Promise<number> {
  const last = offset(Math.min(end, next));
  const isBeforeSegment = segment && segment.firstTimeMs <= timeMs && last <= segment.first + 1;
  if (newestMs <= timeMs || isBeforeSegment) return last;
  // The state keeps the start and time of the last chunk and of the active segment, even if they were trimmed.
  const laterFrom = segment && segment.firstTimeMs > timeMs ? segment.first : lastChunk;
  if (last <= first) return Math.min(last, laterFrom);
  const firstLater = (from: number): Promise<number> =>
    log.findTime({ streamId, first: offset(from), next: last, timeMs: timeMs + 1 });
  // One lookup settles the ordinary case, in which nothing was restored.
  if ((await firstLater(last - 1)) === last) return last;
  const found = await firstLater(first);
  return found > first || first === 0 ? found : Math.min(first - 1, laterFrom);
}

export function rollbackOf(
  requested: number | undefined,
  missed: MissedRestore | undefined,
): Rollback | undefined {
  if (requested === undefined || missed === undefined || requested <= missed.point)
    return undefined;
  return { requested, point: missed.point };
}

function describeRollback(stream: string, { requested, point }: Rollback): string {
  return `stream ${JSON.stringify(stream)} was restored from a backup, so the messages that were read from offset ${point} up to ${requested} are lost, and new ones get their offsets`;
}

export function streamRestored(
  stream: StreamName,
  state: StreamState,
  rollback: Rollback,
): LogError {
  const { requested, point } = rollback;
  return new LogError(`${describeRollback(stream, rollback)}; read again from offset ${point}`, {
    code: 'stream_restored',
    details: { requested, next: point, source_id: sourceIdOf(state) },
  });
}

export function rollbackWarning(
  stream: StreamName,
  field: string,
  rollback: Rollback | undefined,
): Warning | undefined {
  if (rollback === undefined) return undefined;
  const message = `${describeRollback(stream, rollback)}; offset ${rollback.requested} was taken back to ${rollback.point}`;
  return { code: 'stream_restored', field, message };
}
