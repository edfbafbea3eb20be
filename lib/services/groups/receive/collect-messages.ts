/** Reads the messages for a claim, up to the limits of one response (SPEC S2, P6). */

import type { MessageFilter } from '../../../core/filter/filter.ts';
import { createMatcher } from '../../../core/filter/match-headers.ts';
import { parseFilter } from '../../../core/filter/parse-filter.ts';
import type { GroupFilter, GroupSettings } from '../../../core/groups/group.ts';
import {
  endOf,
  type OffsetRuns,
  type Run,
  runOf,
  unionOf,
} from '../../../core/groups/offset-runs.ts';
import { globMatcher } from '../../../core/groups/routing-key-globs.ts';
import { type Offset, offset, type StreamId } from '../../../core/log/ids.ts';
import type { Gap } from '../../../core/log/position.ts';
import type { ChunkRange, LogStore, StoredChunk } from '../../../ports/log-store.ts';
import { corruptError, LostMessages } from '../../../ports/store-error.ts';
import { recordHeaders, recordRoutingKey, skipRecord } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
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

/** Reads the lowest offsets that fit, and always at least one. Returns undefined if one was dropped concurrently. */
export async function collectRuns(
  { log }: Pick<Components, 'log'>,
  streamId: StreamId,
  { candidates, bytesMax }: { readonly candidates: OffsetRuns; readonly bytesMax: number },
): Promise<RunMessages | undefined> {
  const found = new RunCollector(bytesMax);
  for (const run of candidates) {
    if (found.isFull) break;
    if (!(await collectRun(log, streamId, { run, found }))) return undefined;
  }
  const { chunks, lost } = found;
  return { chunks, runs: runsOfChunks(chunks), lost };
}

/** Runs at most this far apart are fetched together. */
const PREFETCH_GAP_MAX = 16;
const PREFETCHES_MAX = 8;

/** Warms the store's cache concurrently. Reading scattered runs in turn takes so long that the claim usually conflicts. */
export async function prefetchRuns(
  { log }: Pick<Components, 'log'>,
  streamId: StreamId,
  { candidates, bytesMax }: { readonly candidates: OffsetRuns; readonly bytesMax: number },
): Promise<void> {
  if (candidates.length < 2) return;
  const spans = unionOf(
    candidates.map(({ first, count }) => ({ first, count: count + PREFETCH_GAP_MAX })),
  ).slice(0, PREFETCHES_MAX);
  await Promise.all(
    spans.map((span) =>
      readUnlessLost(log, {
        streamId,
        from: span.first,
        end: offset(endOf(span) - PREFETCH_GAP_MAX),
        bytesMax: Math.ceil(bytesMax / spans.length),
      }),
    ),
  );
}

class RunCollector {
  readonly chunks: StoredChunk[] = [];
  lost: OffsetRuns = [];
  isFull = false;
  bytesLeft: number;
  /** The part of the last chunk after the last run. Scattered runs would otherwise walk their chunk once each. */
  #rest: StoredChunk | undefined;

  constructor(bytesMax: number) {
    this.bytesLeft = bytesMax;
  }

  async read(log: LogStore, range: ChunkRange): Promise<readonly StoredChunk[] | LostMessages> {
    const rest = this.#rest;
    const isCached =
      rest !== undefined && rest.base <= range.from && range.from < rest.base + rest.count;
    const read = isCached ? [rest] : await readUnlessLost(log, range);
    if (read instanceof LostMessages) return read;
    const chunks = isCached ? read : read.map(withoutBlindCopies);
    const last = chunks.at(-1);
    this.#rest =
      last && range.end < last.base + last.count ? chunkFrom(last, range.end) : undefined;
    return chunks;
  }
}

function chunkFrom(chunk: StoredChunk, base: Offset): StoredChunk {
  const { timeMs, jsonChecked } = chunk;
  const reader = new VarintReader(chunk.records);
  let { bytes } = chunk;
  for (let at: number = chunk.base; at < base; at++) bytes -= skipRecord(reader);
  const records = chunk.records.subarray(reader.position);
  return { base, timeMs, count: chunk.base + chunk.count - base, bytes, records, jsonChecked };
}

/** Returns false if part of the run is no longer stored. */
async function collectRun(
  log: LogStore,
  streamId: StreamId,
  { run, found }: { readonly run: Run; readonly found: RunCollector },
): Promise<boolean> {
  const end = offset(endOf(run));
  let { first: from } = run;
  while (from < end && !found.isFull) {
    const bytesMax = Math.max(found.bytesLeft, 1);
    const chunks = await found.read(log, { streamId, from, end, bytesMax });
    if (chunks instanceof LostMessages) {
      const resumeAt = offset(Math.min(chunks.end, end));
      found.lost = unionOf(found.lost, runOf(from, resumeAt));
      from = resumeAt;
      continue;
    }
    if (chunks.length === 0) return false;
    const isFirst = found.chunks.length === 0;
    const slices = takeSlices(chunks, {
      from,
      end,
      limit: end - from,
      bytesMax: Math.max(found.bytesLeft, 0),
      firstBytesMax: isFirst ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY,
    });
    found.chunks.push(...slices.chunks);
    found.bytesLeft -= slices.bytes;
    found.isFull = slices.ended === 'bytes';
    from = slices.next;
  }
  return true;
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
  { filter: declared, routingKeyGlobs: globs }: GroupSettings,
  { takeTurn, signal }: Pick<Scan, 'takeTurn' | 'signal'>,
): Scan | undefined {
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
    takeTurn,
    clock,
    signal,
  };
}

function parsedFilter({ text, match, matchUnfiltered }: GroupFilter): MessageFilter {
  // Routing key patterns cannot exclude blocks.
  if (text === undefined) return { match: 'all', parts: [], matchUnfiltered: false };
  const parsed = parseFilter({ kind: 'json', text, match, matchUnfiltered });
  if (parsed.kind === 'ok') return parsed.filter;
  throw corruptError(`the stored group filter is invalid: ${parsed.reason}`);
}
