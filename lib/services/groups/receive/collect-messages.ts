/** Reads the messages for a claim, up to the limits of one response (SPEC S2, P6). */

import type { MessageFilter } from '../../../core/filter/filter.ts';
import { createMatcher } from '../../../core/filter/match-headers.ts';
import { parseFilter } from '../../../core/filter/parse-filter.ts';
import type { GroupFilter, GroupSettings } from '../../../core/groups/group.ts';
import { endOf, type OffsetRuns, runOf, unionOf } from '../../../core/groups/offset-runs.ts';
import { globMatcher } from '../../../core/groups/routing-key-globs.ts';
import { type Offset, offset, type StreamId } from '../../../core/log/ids.ts';
import type { Gap } from '../../../core/log/position.ts';
import type { ChunkRange, LogStore, StoredChunk } from '../../../ports/log-store.ts';
import { corruptError, LostMessages } from '../../../ports/store-error.ts';
import { recordHeaders, recordRoutingKey } from '../../../wire/record.ts';
import type { Components } from '../../components.ts';
import { withoutBlindCopies } from '../../exchanges/blind-copies.ts';
import { takeSlices } from '../../read/page-slices.ts';
import { readMatchingPage, type Scan } from '../../read/scan-page.ts';
import type { LoadedGroup } from '../load-group.ts';

export interface Bounds {
  readonly max: number;
  readonly bytesMax: number;
}

export interface FreshMessages {
  readonly chunks: readonly StoredChunk[];
  readonly runs: OffsetRuns;
  /** The first offset that was not scanned. */
  readonly passedTo: Offset;
  /** The scan stopped at a limit. */
  readonly isCut: boolean;
  readonly gap?: Gap;
}

export interface FreshRequest extends Bounds {
  readonly from: Offset;
  readonly scan: Scan | undefined;
}

/** Reads matching messages from the cursor onwards. */
export async function collectFresh(
  { log }: Pick<Components, 'log'>,
  { stream, reference }: LoadedGroup,
  { from, scan, max, bytesMax }: FreshRequest,
): Promise<FreshMessages> {
  const request = {
    stream: reference.stream,
    streamId: stream.streamId,
    from,
    limit: max,
    bytesMax,
    loadedState: stream,
    firstBytesMax: Number.POSITIVE_INFINITY,
  };
  const { chunks, next, gap, ended } = await readMatchingPage(log, request, scan);
  const isCut = ended !== 'chunks';
  return { chunks, runs: runsOfChunks(chunks), passedTo: next, isCut, ...(gap && { gap }) };
}

export interface RunMessages {
  readonly chunks: readonly StoredChunk[];
  readonly runs: OffsetRuns;
  /** Permanently lost messages. */
  readonly lost: OffsetRuns;
}

interface RunRequest {
  readonly candidates: OffsetRuns;
  readonly bytesMax: number;
  /** From {@link prefetchRuns}. */
  readonly prefetched?: readonly StoredChunk[];
}

/** Reads the lowest offsets that fit, and always at least one. Returns undefined if one was dropped concurrently. */
export async function collectRuns(
  { log }: Pick<Components, 'log'>,
  streamId: StreamId,
  { candidates, bytesMax, prefetched = [] }: RunRequest,
): Promise<RunMessages | undefined> {
  const found = new RunCollector(bytesMax, prefetched);
  for (const run of candidates) {
    const end = offset(endOf(run));
    let { first: from } = run;
    while (from < end && !found.isFull) {
      const chunks = found.knownChunkAt(from) ?? (await found.read(log, { streamId, from, end }));
      if (!(chunks instanceof LostMessages) && chunks.length === 0) return undefined;
      from = found.add(chunks, from, end);
    }
  }
  const { chunks, lost } = found;
  return { chunks, runs: runsOfChunks(chunks), lost };
}

/** Runs at most this far apart are fetched together. */
const PREFETCH_GAP_MAX = 16;
const PREFETCHES_MAX = 8;

/** Reads concurrently. Reading scattered runs in turn takes so long that the claim usually conflicts. */
export async function prefetchRuns(
  { log }: Pick<Components, 'log'>,
  streamId: StreamId,
  { candidates, bytesMax, readsMax = PREFETCHES_MAX }: RunRequest & { readonly readsMax?: number },
): Promise<readonly StoredChunk[]> {
  if (candidates.length < 2) return [];
  const spans = unionOf(
    candidates.map(({ first, count }) => ({ first, count: count + PREFETCH_GAP_MAX })),
  ).slice(0, readsMax);
  const pages = await Promise.all(
    spans.map((span) =>
      readUnlessLost(log, {
        streamId,
        from: span.first,
        end: offset(endOf(span) - PREFETCH_GAP_MAX),
        bytesMax: Math.ceil(bytesMax / spans.length),
      }),
    ),
  );
  return pages.flatMap((page) => (page instanceof LostMessages ? [] : page));
}

class RunCollector {
  readonly chunks: StoredChunk[] = [];
  lost: OffsetRuns = [];
  isFull = false;
  #bytesLeft: number;
  #last: StoredChunk | undefined;
  readonly #prefetched: readonly StoredChunk[];

  constructor(bytesMax: number, prefetched: readonly StoredChunk[]) {
    this.#bytesLeft = bytesMax;
    this.#prefetched = prefetched;
  }

  /** Scattered runs usually share a chunk. */
  knownChunkAt(from: Offset): readonly StoredChunk[] | undefined {
    if (this.#last === undefined || !holds(this.#last, from)) {
      const chunk = findChunk(this.#prefetched, from);
      this.#last = chunk && withoutBlindCopies(chunk);
    }
    return this.#last && [this.#last];
  }

  async read(
    log: LogStore,
    range: Omit<ChunkRange, 'bytesMax'>,
  ): Promise<readonly StoredChunk[] | LostMessages> {
    const read = await readUnlessLost(log, { ...range, bytesMax: Math.max(this.#bytesLeft, 1) });
    if (read instanceof LostMessages) return read;
    const chunks = read.map(withoutBlindCopies);
    this.#last = chunks.at(-1);
    return chunks;
  }

  /** Takes what fits of [from, end), and returns the offset to continue at. */
  add(chunks: readonly StoredChunk[] | LostMessages, from: Offset, end: Offset): Offset {
    if (chunks instanceof LostMessages) {
      const resumeAt = offset(Math.min(chunks.end, end));
      this.lost = unionOf(this.lost, runOf(from, resumeAt));
      return resumeAt;
    }
    const slices = takeSlices(chunks, {
      from,
      end,
      limit: end - from,
      bytesMax: Math.max(this.#bytesLeft, 0),
      firstBytesMax: this.chunks.length === 0 ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY,
    });
    for (const slice of slices.chunks) this.chunks.push(slice);
    this.#bytesLeft -= slices.bytes;
    this.isFull = slices.ended === 'bytes';
    return slices.next;
  }
}

function holds({ base, count }: StoredChunk, at: Offset): boolean {
  return base <= at && at < base + count;
}

/** The chunks are in ascending order. */
function findChunk(chunks: readonly StoredChunk[], at: Offset): StoredChunk | undefined {
  for (let low = 0, high = chunks.length; low < high;) {
    const middle = (low + high) >>> 1;
    const chunk = chunks[middle];
    if (chunk === undefined || holds(chunk, at)) return chunk;
    if (at < chunk.base) high = middle;
    else low = middle + 1;
  }
  return undefined;
}

export async function readUnlessLost(
  log: LogStore,
  range: Parameters<LogStore['readChunks']>[0],
): Promise<readonly StoredChunk[] | LostMessages> {
  try {
    return await log.readChunks(range);
  } catch (error) {
    if (error instanceof LostMessages) return error;
    throw error;
  }
}

export function runsOfChunks(chunks: readonly StoredChunk[]): OffsetRuns {
  return unionOf(chunks.map(({ base, count }) => ({ first: base, count })));
}

const decoder = new TextDecoder();

/**
 * Selects a group's messages by its filter and routing key patterns (SPEC F9, S14). Returns undefined if the group
 * receives every message.
 */
export function groupScan(
  { clock }: Pick<Components, 'clock'>,
  settings: GroupSettings,
  { takeTurn, signal }: Pick<Scan, 'takeTurn' | 'signal'>,
): Scan | undefined {
  const selection = groupSelection(settings);
  return selection && { ...selection, takeTurn, clock, signal };
}

/** The part of {@link groupScan} that a single read needs. */
export function groupSelection({
  filter: declared,
  routingKeyGlobs: globs,
}: GroupSettings): Pick<Scan, 'filter' | 'matches'> | undefined {
  if (declared.text === undefined && globs.length === 0) return undefined;
  const filter = parsedFilter(declared);
  const [isWanted, isBound] = [createMatcher(filter), globMatcher(globs)];
  return {
    filter,
    matches: (reader) => {
      if (globs.length > 0) {
        const key = recordRoutingKey(reader);
        if (!isBound(key && decoder.decode(key))) return false;
      }
      return isWanted(recordHeaders(reader));
    },
  };
}

function parsedFilter({ text, match, matchUnfiltered }: GroupFilter): MessageFilter {
  // Routing key patterns cannot exclude blocks.
  if (text === undefined) return { match: 'all', parts: [], matchUnfiltered: false };
  const parsed = parseFilter({ kind: 'json', text, match, matchUnfiltered });
  if (parsed.kind === 'ok') return parsed.filter;
  throw corruptError(`the stored group filter is invalid: ${parsed.reason}`);
}
