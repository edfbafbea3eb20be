/** Reads the source of a copy, and stops at a gap or when its offsets change their meaning (SPEC CP3). */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Gap, Page, Stream, StreamInfo } from '../../client/connect.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { quote } from '../../core/quote.ts';
import type { Origin, Reached, Selection } from './progress.ts';

/** Gathers a steady flow into batches, because each one costs several requests. */
const ROUND_MS_MIN = 250;
/** The same for a flow of messages that are not selected. */
const EMPTY_ROUND_MS_MIN = 1_000;

/** The errors that a recreation or restore can cause. */
const ORIGIN_CODES: readonly string[] = [
  'stream_recreated',
  'stream_restored',
  'offset_past_tail',
  'stream_not_found',
];

interface SourceOptions {
  readonly origin: Origin;
  readonly selection: Selection & { readonly from: number };
  /** The progress of earlier runs. A copy with a limit starts below it, to count their messages. */
  readonly reached: Reached;
  readonly follow: boolean;
  readonly signal: AbortSignal;
}

export interface CheckedPage {
  readonly page: Page;
  /** The history that the page's offsets refer to. */
  readonly origin: Origin;
  /** The end of the source. */
  readonly end: number;
}

export function currentOrigin({ stream_id: streamId, restores }: StreamInfo): Origin {
  return { streamId, restoredAt: restores?.at(-1)?.at ?? 0 };
}

/**
 * Returns the origin under which a copy continues. Offsets keep their meaning up to the lowest restore point since
 * `origin`.
 */
export function requireOrigin(
  info: StreamInfo,
  origin: Origin,
  { complete, stored }: Reached,
): Origin {
  const source = `the source ${quote(info.name)}`;
  if (info.stream_id !== origin.streamId)
    throw new Error(
      `${source} is not the stream that this copy began with: it was recreated, or is on another service; to copy it as well, start a separate copy with --name`,
    );
  const point = restorePoint(info, origin);
  if (point !== undefined && stored <= point) return { ...origin, ...currentOrigin(info) };
  const advice =
    point === undefined
      ? 'the backup lacks an earlier restore, so no offset is known to be safe: copy to a new destination'
      : `start a separate copy with --from ${Math.min(complete, point)}`;
  throw new Error(
    `${source} was restored after this copy began, so its offsets may name other messages. The copy had reached offset ${stored}; ${advice}`,
  );
}

/** Infinity without a later restore. Undefined if the source's history does not include the origin. */
export function restorePoint({ restores = [] }: StreamInfo, origin: Origin): number | undefined {
  const known = restores.findIndex(({ at }) => at === origin.restoredAt);
  if (known < 0 && origin.restoredAt !== 0) return undefined;
  return Math.min(...restores.slice(known + 1).map(({ next }) => next));
}

/** The offset at which a new copy starts. */
export async function resolveStart(stream: Stream, selection: Selection): Promise<number> {
  const { newest, from = 'first' } = selection;
  if (newest === undefined)
    return typeof from === 'number' && from >= 0 ? from : await stream.resolve(from);
  for await (const page of stream.pages({ ...selection, limit: 1, onGap: stopAtGap }))
    return page.start;
  return await stream.resolve('next');
}

/** After a restore that spares the copy's position, reading starts again from there. */
export async function* checkedPages(
  stream: Stream,
  options: SourceOptions,
): AsyncGenerator<CheckedPage> {
  let rest: SourceOptions | undefined = options;
  while (rest !== undefined) rest = yield* pagesUntilRestore(stream, rest);
}

/** Returns what is left after a restore, or while a follower is past the end. The check follows a page's read, so that it sees any restore before it. */
async function* pagesUntilRestore(
  stream: Stream,
  options: SourceOptions,
): AsyncGenerator<CheckedPage, SourceOptions | undefined> {
  const { origin, reached } = options;
  let { from, limit = Number.POSITIVE_INFINITY } = options.selection;
  const restOf = (info: StreamInfo): SourceOptions => ({
    ...options,
    origin: requireOrigin(info, origin, {
      complete: Math.max(from, reached.complete),
      stored: Math.max(from, reached.stored),
    }),
    selection: { ...options.selection, from, limit },
  });
  try {
    for await (const page of pagesOf(stream, options)) {
      const info = await stream.describe();
      const rest = restOf(info);
      if (rest.origin.restoredAt !== origin.restoredAt) return rest;
      yield { page, origin, end: info.next };
      from = page.next;
      limit -= page.count;
    }
    return undefined;
  } catch (error) {
    if (!(error instanceof ClientError && ORIGIN_CODES.includes(error.code))) throw error;
    const rest = restOf(await stream.describe());
    if (rest.origin.restoredAt !== origin.restoredAt) return rest;
    if (!(options.follow && error.code === 'offset_past_tail')) throw error;
    await sleep(EMPTY_ROUND_MS_MIN, undefined, { signal: options.signal });
    return rest;
  }
}

async function* pagesOf(
  stream: Stream,
  { origin, selection, follow, signal }: SourceOptions,
): AsyncGenerator<Page> {
  const { newest: _, limit = Number.POSITIVE_INFINITY, ...selected } = selection;
  const guards = {
    signal,
    ifStreamId: origin.streamId,
    onFuture: 'error' as const,
    onGap: stopAtGap,
  };
  let { from } = selection;
  let left = limit;
  for (;;) {
    let isPassingOver = false;
    for await (const page of stream.pages({ ...selected, ...guards, from, limit: left })) {
      yield page;
      isPassingOver = page.count === 0 && page.next > from;
      from = page.next;
      left -= page.count;
    }
    if (!follow || left <= 0) return;
    await sleep(isPassingOver ? EMPTY_ROUND_MS_MIN : ROUND_MS_MIN, undefined, { signal });
    // This only waits, for any message. Pages then bring the selected ones in batches, and pass over the others.
    for await (const _message of stream.follow({ ...guards, from, pageBytes: 1 })) break;
  }
}

function stopAtGap({ requested, firstAvailable, lost }: Gap): never {
  throw new Error(
    `offsets ${requested} to ${firstAvailable - 1} of the source ${lost ? 'are lost' : 'are no longer retained'}, so the copy stops; to accept the gap, start a separate copy with --from ${firstAvailable}`,
  );
}
