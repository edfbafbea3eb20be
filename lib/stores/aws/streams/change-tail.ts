/** Trims (PROTOCOL R6) and fencing token updates. */

import type { Offset, StreamId } from '../../../core/log/ids.ts';
import type { TailWrites, TrimOutcome } from '../../../ports/log-store.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { scheduleRemoval } from '../maintenance/due-work.ts';
import { hexValue, numberValue, textValue } from '../shared/attribute.ts';
import { writeUnderGeneration } from '../shared/generations.ts';
import type { UpdateRequest } from '../shared/table.ts';
import { tailKey } from '../shared/table-key.ts';
import type { CachedStream } from './stream-loader.ts';
import { decodeTail, TAIL, type Tail } from './tail-item.ts';

/** A retry follows a concurrent trim or a completed maintenance task. */
const ATTEMPTS_MAX = 16;

export function createTailWrites(context: AwsContext): TailWrites {
  const { streams } = context;
  return {
    trim: (streamId, before) => trimStream(context, streamId, before),

    async setFencingToken(streamId, token) {
      const stream = await streams.cachedById(streamId);
      if (stream === undefined) return false;
      const key = tailKey(stream.name);
      const result = await writeUnderGeneration(context, key, {
        kind: 'update',
        key,
        update:
          token === undefined ? `REMOVE ${TAIL.fencingToken}` : `SET ${TAIL.fencingToken} = :token`,
        condition: `${TAIL.streamId} = :id`,
        values: {
          ':id': hexValue(streamId),
          ...(token !== undefined && { ':token': textValue(token) }),
        },
      });
      await streams.adopt(stream.name, result.item);
      return result.kind === 'done';
    },
  };
}

/** Conditional on the `first` that was read, so the number of dropped messages is exact. */
async function trimStream(
  context: AwsContext,
  streamId: StreamId,
  before: Offset | 'next',
): Promise<TrimOutcome | undefined> {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const stream = await context.streams.loadById(streamId);
    if (stream === undefined) return undefined;
    const { first, next } = stream.tail;
    // A purge ends at the offset that it read, so a late copy cannot remove later messages.
    const target = before === 'next' ? next : before;
    if (target > next) return { kind: 'beyond', next };
    if (target <= first) return await repeatTrim(context, stream.tail);

    const update = await prepareTrim(context, stream, { before: target, respectGroups: false });
    // A queue trims only finished messages, and on no request.
    const result = await (stream.settings.queue
      ? context.table.update(update, 'once')
      : writeUnderGeneration(context, update.key, { kind: 'update', ...update }));
    if (result.kind === 'conflict') continue;
    await context.streams.adopt(stream.name, result.item);
    return { kind: 'trimmed', first: target, dropped: target - first };
  }
  throw unavailableError(
    `the trim conflicted with other updates ${ATTEMPTS_MAX} times; retry the request`,
  );
}

/** Drops nothing, but collects again: releases up to 0.12.0 have left the objects of a segment that was not dropped whole. */
async function repeatTrim(context: AwsContext, { streamId, first }: Tail): Promise<TrimOutcome> {
  if (first > 0) await scheduleRemoval(context, streamId);
  return { kind: 'trimmed', first, dropped: 0 };
}

/** Fails if a group began to retain more since the tail was read (PROTOCOL T8). */
const GROUPS_UNCHANGED = ` AND ${TAIL.groups} = :groups`;

interface Trim {
  readonly before: Offset;
  readonly respectGroups: boolean;
}

/** The trim of retention. Returns undefined on a conflict. */
export async function advanceFirst(
  context: AwsContext,
  stream: CachedStream,
  trim: Trim,
): Promise<Tail | undefined> {
  const result = await context.table.update(await prepareTrim(context, stream, trim), 'once');
  if (result.kind === 'conflict' || result.item === undefined) return undefined;
  await context.streams.adopt(stream.name, result.item);
  return decodeTail(result.item);
}

/** Schedules the removal of the data, and returns the update of the tail that must follow (PROTOCOL R14). */
async function prepareTrim(
  context: AwsContext,
  { name, tail }: CachedStream,
  { before, respectGroups }: Trim,
): Promise<UpdateRequest> {
  await scheduleRemoval(context, tail.streamId);
  return {
    key: tailKey(name),
    update: `SET ${TAIL.first} = :before, ${TAIL.workVersion} = ${TAIL.workVersion} + :one`,
    // The check of `first` is defensive: a concurrent trim also increments the work version.
    condition: `${TAIL.streamId} = :id AND ${TAIL.first} = :first AND ${TAIL.workVersion} = :work${respectGroups ? GROUPS_UNCHANGED : ''}`,
    values: {
      ':id': hexValue(tail.streamId),
      ':first': numberValue(tail.first),
      ':work': numberValue(tail.workVersion),
      ':one': numberValue(1),
      ':before': numberValue(before),
      ...(respectGroups && { ':groups': numberValue(tail.groups) }),
    },
  };
}
