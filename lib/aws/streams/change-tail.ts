/** Trims (PROTOCOL R6) and fencing token updates. */
import type { Offset, StreamId } from '../../core/log/ids.ts';
import type { TailWrites, TrimOutcome } from '../../ports/log-store.ts';
import { unavailableError } from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { scheduleRemoval } from '../maintenance/due-work.ts';
import { hexValue, numberValue, textValue } from '../shared/attribute.ts';
import { tailKey } from '../shared/table-key.ts';
import type { CachedStream } from './stream-loader.ts';
import { decodeTail, type Tail } from './tail-item.ts';

/** A retry follows a concurrent trim or a completed maintenance task. */
const ATTEMPTS_MAX = 16;

export function createTailWrites(context: AwsContext): TailWrites {
  const { table, streams } = context;
  return {
    trim: (streamId, before) => trimStream(context, streamId, before),

    async setFencingToken(streamId, token) {
      const stream = await streams.cachedById(streamId);
      if (stream === undefined) return false;
      const result = await table.update(
        {
          key: tailKey(stream.name),
          update: token === undefined ? 'REMOVE #f' : 'SET #f = :token',
          condition: '#i = :id',
          values: {
            ':id': hexValue(streamId),
            ...(token !== undefined && { ':token': textValue(token) }),
          },
        },
        // A resend could overwrite another client's newer token and readmit a fenced writer.
        'once',
      );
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
    const target = before === 'next' ? next : before;
    if (target > next) return { kind: 'beyond', next };
    if (target <= first) return { kind: 'trimmed', first, dropped: 0 };

    const advanced = await advanceFirst(context, stream, { before, respectGroups: false });
    if (advanced !== undefined) {
      return { kind: 'trimmed', first: advanced.first, dropped: advanced.first - first };
    }
  }
  throw unavailableError(
    `the trim conflicted with other updates ${ATTEMPTS_MAX} times; retry the request`,
  );
}

/** Fails if a group began to retain more since the tail was read (PROTOCOL T8). */
const GROUPS_UNCHANGED = ' AND #j = :groups';

/** Returns undefined on a conflict. */
export async function advanceFirst(
  context: AwsContext,
  { name, tail }: CachedStream,
  { before, respectGroups }: { readonly before: Offset | 'next'; readonly respectGroups: boolean },
): Promise<Tail | undefined> {
  const { table, streams } = context;
  const isPurge = before === 'next';
  await scheduleRemoval(context, tail.streamId);
  const result = await table.update(
    {
      key: tailKey(name),
      update: `SET #t = ${isPurge ? '#n[0]' : ':before'}, #w = #w + :one`,
      condition: `#i = :id AND #t = :first AND #w = :work${respectGroups ? GROUPS_UNCHANGED : ''}`,
      values: {
        ':id': hexValue(tail.streamId),
        ':first': numberValue(tail.first),
        ':work': numberValue(tail.workVersion),
        ':one': numberValue(1),
        ...(!isPurge && { ':before': numberValue(before) }),
        ...(respectGroups && { ':groups': numberValue(tail.groups) }),
      },
    },
    'once',
  );
  if (result.kind === 'conflict' || result.item === undefined) return undefined;
  await streams.adopt(name, result.item);
  return decodeTail(result.item);
}
