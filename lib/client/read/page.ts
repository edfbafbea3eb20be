/**
 * Loads and validates a binary page. To detect truncation, offsets must be contiguous from the requested position to
 * `next`; with a filter they need only increase.
 */
import { blockChunks, parseBlock } from '../../wire/block.ts';
import { type Cursor, parseCursor, writeCursor } from '../../wire/cursor.ts';
import { BLOCKS_PARAMETER, decodeFrames, type Frame, MESSAGES_TYPE } from '../../wire/frame.ts';
import { decodeRecord } from '../../wire/record.ts';
import { isRelativeStart } from '../../wire/relative-start.ts';
import { Malformed, VarintReader } from '../../wire/varint.ts';
import { canDecompress } from '../../wire/zstd.ts';
import { badAnswer, ClientError } from '../shared/client-error.ts';
import { Message } from '../shared/message.ts';
import { headerWarnings, type Warn, warnOnce } from '../shared/options.ts';
import type { Transport, WholeAnswer } from '../transport/transport.ts';
import { sendWithCursors } from './cursors.ts';
import { isFiltering, type ReadFilterOptions, readRequest } from './filter.ts';
import { requestLarge } from './large-pages.ts';

/** Requested messages that are no longer retained (SPEC O5, O16). */
export interface Gap {
  readonly requested: number;
  readonly firstAvailable: number;
  readonly missing: number;
  /** Set if the messages should still be retained but their storage is missing. */
  readonly lost?: true;
}

export interface Page<Payload = unknown> {
  /** Decoded as they are iterated; `count` and the offsets cost nothing. */
  readonly messages: Iterable<Message<Payload>>;
  readonly count: number;
  /** The first message's offset, or `next` for an empty page. */
  readonly start: number;
  /** Pass this as `from` or `commit` to continue. Unlike `next`, it reveals a restore, a recreated stream or a rewind. */
  readonly cursor: string;
  /** The offset after the page. */
  readonly next: number;
  /** Whether the page reached the tail. */
  readonly isUpToDate: boolean;
  readonly streamId: string;
  /** That of its messages, and of `next`. */
  readonly sourceId?: string | undefined;
  /** Set if the page starts at a consumer's stored offset. A commit that has it cannot undo a rewind. */
  readonly generation?: number;
  /** Set if a consumer's read started at a position that moves, such as `next`, instead of a stored offset. */
  readonly hasRelativeStart?: true;
  /** Set if it started at an offset past the end or at a future time instead. */
  readonly hasStartPastEnd?: true;
  /** Messages missing before this page. */
  readonly gap?: Gap;
}

export interface PageQuery extends ReadFilterOptions {
  readonly stream: string;
  readonly isSuperStream?: boolean | undefined;
  /** Undefined to start at the consumer's stored offset. */
  readonly from: number | string | undefined;
  /** From earlier pages. A mismatch fails with `stream_recreated`. */
  readonly streamId: string | undefined;
  /** The source id to which the offsets in `from` and `commit` belong. */
  readonly sourceId?: string | undefined;
  /** Goes back to a restore point, although `onFuture` is `error`. */
  readonly followsRestore?: boolean;
  readonly onGap: 'continue' | 'error';
  readonly onFuture: 'clamp' | 'error';
  readonly limit?: number | undefined;
  readonly bytesMax?: number | undefined;
  /** Without `bytesMax`, asks for the largest page that the client can take. */
  readonly isLarge?: boolean | undefined;
  readonly until?: number | string | undefined;
  readonly before?: number | undefined;
  /** Instead of `limit`: asks for the end of the range. */
  readonly newest?: number | undefined;
  readonly consumer?: string | undefined;
  readonly commit?: number | string | undefined;
  readonly generation?: number | undefined;
  readonly track?: boolean | undefined;
  readonly fromDefault?: number | string | undefined;
  /** How long to wait for the first message. */
  readonly waitSeconds?: number | undefined;
  /** Gets each of the service's warnings once. */
  readonly warn?: Warn | undefined;
}

const OFFER_PATTERN = /^[0-9]{1,15}(?:, ?[0-9]{1,15})*$/;
/** Kept beside the pages, because callers get those. */
const offers = new WeakMap<Page, readonly number[]>();
const responseBytes = new WeakMap<Page, number>();
const previousOffsets = new WeakMap<Page, number>();

export async function loadPage(
  transport: Transport,
  query: PageQuery,
  signal: AbortSignal,
): Promise<Page> {
  const send = (asked: PageQuery): Promise<Page> =>
    sendWithCursors(asked, (sent) => requestPage(transport, sent, signal));
  const request = (asked: PageQuery): Promise<Page> =>
    asked.isLarge && asked.bytesMax === undefined
      ? requestLarge(transport, (bytesMax) => send({ ...asked, bytesMax }))
      : send(asked);
  try {
    return await request(query);
  } catch (error) {
    if (!isFollowedRestore(error, query)) throw error;
    return await request({ ...query, onFuture: 'clamp' });
  }
}

/** A running reader refuses to be clamped to the tail, so it first meets a restore as an error (SPEC O23). */
export function isFollowedRestore(error: unknown, { followsRestore }: PageQuery): boolean {
  return (
    followsRestore === true && error instanceof ClientError && error.code === 'stream_restored'
  );
}

async function requestPage(
  transport: Transport,
  query: PageQuery,
  signal: AbortSignal,
): Promise<Page> {
  const { limit, bytesMax, until, before, newest, waitSeconds } = query;
  const accept = canDecompress() ? `${MESSAGES_TYPE}; ${BLOCKS_PARAMETER}` : MESSAGES_TYPE;
  const { stream, isSuperStream, sourceId } = query;
  const place = { stream, isSuperStream, sourceId, accept };
  const bounds = { limit, max_bytes: bytesMax, until, before, newest, wait: waitSeconds };
  const response = await transport.exchange({
    ...readRequest(place, query, { ...startQuery(query), ...bounds }),
    signal,
    waitMs: (waitSeconds ?? 0) * 1_000,
  });
  reportReadWarnings(response.headers, query);
  const page = decodePage(response, query);
  responseBytes.set(page, response.bytes.length);
  const offer = response.headers.get('varve-ahead') ?? '';
  if (OFFER_PATTERN.test(offer)) offers.set(page, offer.split(',').map(Number));
  const previous = response.headers.get('varve-previous');
  if (previous !== null) previousOffsets.set(page, integer(previous, 'Varve-Previous'));
  return page;
}

export function cursorOf({ cursor, next, sourceId, streamId }: Page): Cursor {
  return parseCursor(cursor) ?? { sourceId: sourceId ?? streamId, offset: next };
}

/** Where the search for the newest messages continues, unless this page has ended it (SPEC O25). */
export function previousOffset(page: Page): number | undefined {
  return previousOffsets.get(page);
}

/** The size of the page as it was sent. */
export function sentBytes(page: Page): number {
  return responseBytes.get(page) ?? 0;
}

/** Where the service suggests to end the pages after this one (SPEC LR23). */
export function offeredEnds(page: Page): readonly number[] {
  return offers.get(page) ?? [];
}

export function reportReadWarnings(headers: Headers, { warn }: PageQuery): void {
  if (warn) for (const { message } of headerWarnings(headers)) warnOnce(warn, String(message));
}

export function sourceIdIn(headers: Headers): string | undefined {
  return headers.get('varve-source-id') ?? undefined;
}

/** Query parameters shared by pages and event streams. */
export function startQuery({ from, streamId, onGap, onFuture, ...query }: PageQuery) {
  const { consumer, commit, generation, track, fromDefault } = query;
  return {
    from,
    on_gap: onGap,
    on_future: onFuture,
    if_stream_id: streamId,
    consumer,
    commit,
    generation,
    track,
    from_default: fromDefault,
  };
}

function decodePage({ headers, bytes }: WholeAnswer, query: PageQuery): Page {
  const gap = headers.has('varve-gap') ? parseGap(headers.get('varve-gap') ?? '') : undefined;
  const next = integer(headers.get('varve-next'), 'Varve-Next');
  const streamId = headers.get('varve-stream-id');
  if (streamId === null) throw badAnswer('the Varve-Stream-Id header is missing');

  const frames = wellFormed(() => decodeFrames(bytes, { allowsBlocks: true }));
  const start = gap?.firstAvailable ?? resolvedOffset(headers.get('varve-resolved'));
  const requested = gap?.requested ?? start;
  const from = expectedStart(headers, query);
  const sourceId = sourceIdIn(headers);
  const isFiltered = isFiltering(query);
  // A filtered long poll may hit a gap after skipping some messages.
  if (from !== undefined && (isFiltered ? requested < from : requested !== from)) {
    throw badAnswer(`the page starts at offset ${requested}, expected ${from}`);
  }
  const skipped = skippedCount(frames, start);
  checkContiguous(frames, { start: start - skipped, next, isFiltered });
  return {
    messages: { [Symbol.iterator]: () => decodeMessages(frames, start, sourceId) },
    count: frames.reduce((sum, frame) => sum + frame.count, 0) - skipped,
    start,
    cursor: cursorIn(headers, { frames, next, sourceId: sourceId ?? query.sourceId ?? streamId }),
    next,
    isUpToDate: headers.get('varve-up-to-date') === 'true',
    streamId,
    sourceId,
    ...(headers.has('varve-generation') && { generation: Number(headers.get('varve-generation')) }),
    ...(gap && { gap }),
    ...(query.consumer !== undefined && consumerStart(headers)),
  };
}

/** Undefined unless the request names the offset at which the page must start. */
function expectedStart(headers: Headers, query: PageQuery): number | undefined {
  const from = parseCursor(query.from)?.offset ?? query.from;
  const isOffset =
    typeof from === 'number' && from >= 0 && !query.track && query.newest === undefined;
  const isRestored = headerWarnings(headers).some(({ code }) => code === 'stream_restored');
  return isOffset && !headers.has('varve-clamped') && !isRestored ? from : undefined;
}

function cursorIn(
  headers: Headers,
  page: { readonly frames: readonly Frame[]; readonly next: number; readonly sourceId: string },
): string {
  const { frames, next: offset, sourceId } = page;
  const generation = headers.has('varve-generation')
    ? Number(headers.get('varve-generation'))
    : undefined;
  // 0.12.0 states only these parts.
  const cursor = parseCursor(headers.get('varve-cursor')) ?? { sourceId, offset, generation };
  // With the time of its last message, a replay asks for the same URLs again, which a browser has cached (SPEC LR27).
  const { position, count = 0 } = frames.at(-1) ?? {};
  const isCached =
    headers.has('etag') && position !== undefined && position.base + count === offset;
  return writeCursor(isCached ? { ...cursor, timeMs: position.timestampMs } : cursor);
}

function consumerStart(headers: Headers): Pick<Page, 'hasRelativeStart' | 'hasStartPastEnd'> {
  const [, from = 'stored'] = /"from":"([^"]*)"/.exec(headers.get('varve-resolved') ?? '') ?? [];
  const isFuture = headerWarnings(headers).some(
    ({ code, field }) => field !== 'until' && /^time_(?:far_)?in_future$/.test(code),
  );
  const isPastEnd = isFuture || headers.has('varve-clamped');
  if (isRelativeStart(from, isPastEnd)) return { hasRelativeStart: true };
  return isPastEnd && from !== 'stored' ? { hasStartPastEnd: true } : {};
}

/** `{"from":"-100","offset":20,"why":"…"}` */
function resolvedOffset(text: string | null): number {
  return integer(/"offset":([0-9]+)[,}]/.exec(text ?? '')?.[1], 'Varve-Resolved');
}

/** The first block may start before the page (SPEC LR10). */
function skippedCount([first]: readonly Frame[], start: number): number {
  const skipped = first?.isBlock && first.position ? start - first.position.base : 0;
  return skipped > 0 && skipped < (first?.count ?? 0) ? skipped : 0;
}

interface PageRange {
  readonly start: number;
  readonly next: number;
  /** Allows holes between messages. */
  readonly isFiltered: boolean;
}

function checkContiguous(frames: readonly Frame[], { start, next, isFiltered }: PageRange): void {
  const end = frames.reduce((expected, { position, count }) => {
    const base = position?.base ?? Number.NaN;
    if (isFiltered ? base >= expected : base === expected) return base + count;
    throw badAnswer(`a frame starts at offset ${position?.base}, expected ${expected}`);
  }, start);
  if (isFiltered ? end > next : end !== next)
    throw badAnswer(`the page ends at offset ${end}, expected ${next}`);
}

function* decodeMessages(
  frames: readonly Frame[],
  start: number,
  sourceId: string | undefined,
): Generator<Message, void, void> {
  for (const frame of frames) {
    for (const { base, count, timeMs: timestamp, records } of chunksOf(frame)) {
      const reader = new VarintReader(records);
      for (let offset = base; offset < base + count; offset++) {
        const record = wellFormed(() => decodeRecord(reader));
        if (offset >= start) yield new Message({ offset, timestamp, sourceId }, record);
      }
    }
  }
}

/** Decompresses a block only when iteration reaches it. */
function chunksOf({ count, records, position, isBlock }: Frame) {
  const base = position?.base ?? 0;
  if (!isBlock) return [{ base, count, timeMs: position?.timestampMs ?? 0, records }];
  const chunks = wellFormed(() => blockChunks(parseBlock(records)));
  const total = chunks.reduce((sum, chunk) => sum + chunk.count, 0);
  if (chunks[0]?.base === base && total === count) return chunks;
  throw badAnswer(`the block at offset ${base} does not match its frame`);
}

export function wellFormed<Value>(decode: () => Value): Value {
  try {
    return decode();
  } catch (cause) {
    if (!(cause instanceof Malformed)) throw cause;
    throw badAnswer(cause.message, cause);
  }
}

/** `{"requested":100,"first_available":120,"missing":20}` */
export function parseGap(text: string): Gap {
  const field = (name: string) =>
    integer(new RegExp(`"${name}":([0-9]+)[,}]`).exec(text)?.[1], name);
  return {
    requested: field('requested'),
    firstAvailable: field('first_available'),
    missing: field('missing'),
    ...(text.includes('"lost":true') && { lost: true }),
  };
}

/** Throws on anything but an integer, because an offset must never be guessed (SPEC O17). */
export function integer(text: string | null | undefined, name: string): number {
  const value = Number(text);
  if (text && /^[0-9]+$/.test(text) && Number.isSafeInteger(value)) return value;
  throw badAnswer(`${name} is ${JSON.stringify(text)}, expected an integer`);
}
