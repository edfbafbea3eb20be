/**
 * Reads the newest matching messages of a range (SPEC O21, O25). Stores only scan forwards, so this scans windows that
 * move back from the end. They share the work limit of one page, and a window counts only if it was scanned to its end.
 */
import { type Offset, offset } from '../../core/log/ids.ts';
import { READ_BYTES_MAX } from '../../core/log/limits.ts';
import type { Gap } from '../../core/log/position.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import type { LogStore, StoredChunk } from '../../ports/log-store.ts';
import type { Components } from '../components.ts';
import { loadStream } from '../streams/load-stream.ts';
import { rollbackWarning } from '../streams/missed-restore.ts';
import { offsetTrimmed } from './locate-start.ts';
import { lastSlices } from './page-slices.ts';
import { type MessagePage, messagePage, type ReadRequest } from './read-messages.ts';
import type { PageRequest } from './read-page.ts';
import { createScan, type Filtering, type Scan, ScanWork, scanPage } from './scan-page.ts';
import { startReader } from './start-reader.ts';

const FIRST_WINDOW_MESSAGES = 256;
const WINDOW_GROWTH = 4;
/** The part of the work limit that a window should take at most, because an unfinished one is wasted. */
const WINDOW_WORK = 1 / 4;

/** `limit` is the number of messages wanted, and the position is the lower bound. */
export interface NewestRequest extends ReadRequest {
  readonly takeTurn: Filtering['takeTurn'];
}

export async function readNewest(
  components: Components,
  request: NewestRequest,
  signal: AbortSignal,
): Promise<MessagePage> {
  const { log, clock } = components;
  const loaded = await loadStream(components, request.stream, request.ifStreamId);
  // A gap at the lower bound matters only to the page that reaches it.
  const { state, start } = await startReader(components, loaded, { ...request, onGap: 'continue' });
  const end = await endOf(log, state, request);
  const filter = request.filtering?.filter ?? { match: 'all', parts: [], matchUnfiltered: false };
  const scan = {
    ...createScan({ filter, takeTurn: request.takeTurn }, clock, signal),
    work: new ScanWork(clock),
  };
  const found = await searchBack({ log, request, scan, state }, start.offset, end);

  // As in any read, only an offset asks for messages that may be gone (SPEC O5).
  const isOffset = request.position.kind === 'offset';
  const lowest = isOffset
    ? (start.gap?.requested ?? start.offset)
    : Math.max(start.offset, found.first);
  const gap = found.lost ?? trimmedGap(offset(lowest), found);
  if (gap !== undefined && request.onGap === 'error')
    throw offsetTrimmed(gap, rollbackWarning(request.stream, 'from', start.rollback));
  const from = gap?.firstAvailable ?? found.from;
  const previous = offset(gap?.requested ?? from);
  const resolved = { ...start.resolved, offset: offset(from), why: 'the newest messages' };
  const next = offset(Math.max(end, from));
  const page = { chunks: found.chunks, ended: 'chunks', next, state, ...(gap && { gap }) } as const;
  return {
    ...messagePage(page, { ...start, resolved }),
    isBackward: true,
    ...(previous > lowest && { previous }),
  };
}

async function endOf(
  log: LogStore,
  { streamId, first, next }: StreamState,
  { before = next, untilMs: timeMs }: ReadRequest,
): Promise<Offset> {
  const until = timeMs === undefined ? next : await log.findTime({ streamId, first, next, timeMs });
  return offset(Math.min(before, until, next));
}

function trimmedGap(requested: Offset, { from, first, isFull }: Found): Gap | undefined {
  if (isFull || from > first || requested >= from) return undefined;
  return { requested, firstAvailable: first, missing: first - requested };
}

interface Search {
  readonly log: LogStore;
  readonly request: ReadRequest;
  readonly scan: Scan & { readonly work: ScanWork };
  readonly state: StreamState;
}

/** Every match from `from` on. */
interface Found {
  readonly from: Offset;
  readonly chunks: readonly StoredChunk[];
  /** The first retained offset, as last seen. */
  readonly first: Offset;
  readonly isFull?: boolean;
  /** Lost messages that end at `from`. */
  readonly lost?: Gap | undefined;
}

async function searchBack(search: Search, lowest: number, end: Offset): Promise<Found> {
  const { request, scan, state } = search;
  const { work } = scan;
  let found: Found = { from: end, chunks: [], first: state.first };
  let size = firstWindowSize(request);
  while (found.from > Math.max(lowest, found.first) && found.lost === undefined) {
    if (scan.signal.aborted || (work.spent >= 1 && found.from < end)) break;
    // A page always moves the cursor, if only by one message.
    if (work.spent >= 1) size = 1;
    const from = offset(Math.max(found.from - size, lowest));
    const { spent } = work;
    // The first size is a guess, so a miss must leave room for a smaller window.
    work.allowed = found.from < end ? 1 : spent + WINDOW_WORK;
    const window = await scanWindow(search, from, found.from);
    if ('reached' in window) {
      const fitting = Math.min(window.reached - from, found.from - window.reached);
      size = Math.ceil(fitting / WINDOW_GROWTH);
      continue;
    }
    const { chunks, isFull } = lastSlices([...window.chunks, ...found.chunks], request);
    if (isFull) return { from: chunks[0]?.base ?? end, chunks, first: window.first, isFull };
    found = { ...window, chunks };
    size = Math.ceil(size * Math.min(WINDOW_GROWTH, WINDOW_WORK / (work.spent - spent)));
    await scan.takeTurn();
  }
  return found;
}

function firstWindowSize({ filtering, limit }: ReadRequest): number {
  return filtering ? FIRST_WINDOW_MESSAGES : Math.min(limit, FIRST_WINDOW_MESSAGES);
}

/** Starts again after a gap, which can only be at the start of a page. Reports how far it got if the window is too large. */
async function scanWindow(
  { log, request, scan, state }: Search,
  from: Offset,
  before: Offset,
): Promise<Found | { readonly reached: Offset }> {
  const bounds: Omit<PageRequest, 'from'> = {
    stream: request.stream,
    streamId: state.streamId,
    before,
    limit: before - from,
    bytesMax: READ_BYTES_MAX,
    firstBytesMax: Number.POSITIVE_INFINITY,
    loadedState: state,
  };
  let found: Found = { from, chunks: [], first: state.first };
  for (let next = from; next < before;) {
    const { gap, chunks, ...page } = await scanPage(log, { ...bounds, from: next }, scan);
    const { first } = page.state;
    if (gap === undefined) found = { ...found, chunks: [...found.chunks, ...chunks] };
    else {
      const firstAvailable = offset(Math.min(gap.firstAvailable, before));
      const lost = gap.lost && { ...gap, firstAvailable, missing: firstAvailable - gap.requested };
      found = { from: firstAvailable, chunks, first, lost };
    }
    next = page.next;
    const isCut = page.ended === 'bytes' || scan.work.isExhausted || scan.signal.aborted;
    if (next < before && isCut) return { reached: next };
  }
  return found;
}
