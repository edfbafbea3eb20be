/**
 * The log storage port. Core defines its behaviour (`planCommit`, `applyTrim`, `applyFencingToken`), and one contract
 * suite tests every implementation.
 *
 * A write resolves only once it is durable (SPEC P2) and visible to every later read (SPEC P8). A failed call throws
 * a StoreError that states whether it may have taken effect.
 */

import type { ExchangeDestination } from '../core/exchanges/route.ts';
import type { MessageFilter } from '../core/filter/filter.ts';
import type { AppendCommand } from '../core/log/append.ts';
import type { CommitOutcome } from '../core/log/commit-batch.ts';
import type { RecordedKey } from '../core/log/idempotency.ts';
import type { Offset, PublisherName, StreamId, StreamName } from '../core/log/ids.ts';
import type { PublisherRecord } from '../core/log/publisher.ts';
import type { StreamState } from '../core/log/stream-state.ts';

/** The messages of one publish, as `count` concatenated records (wire/record). */
export interface Batch {
  readonly count: number;
  readonly records: Uint8Array;
  /** Logical bytes of all messages. */
  readonly bytes: number;
  /** Every body with a JSON content type was validated, so readers can embed it without parsing. */
  readonly jsonChecked: boolean;
}

export interface Append extends Omit<AppendCommand, 'count' | 'bytesFrom' | 'valuesOf'> {
  readonly stream: StreamName;
  readonly batch: Batch;
  /** If the stream is missing, create it with this id and default settings when the append is stored. */
  readonly createAs?: StreamId;
  /** Restricts the append to this incarnation. */
  readonly ifStreamId?: StreamId;
  /** With any other revision of the settings, the stream counts as not found. */
  readonly ifRevision?: number;
  /** Set when appending to an exchange's delay scope: the messages are released to this exchange. */
  readonly heldFor?: ExchangeDestination;
  /** Dead letters whose source frees no storage until they are stored. They may use part of a disk's reserve (SPEC FD27). */
  readonly isDeadLetter?: true;
}

/** A whole chunk, even if the reader requested only part of it. */
export interface StoredChunk extends Batch {
  /** Offset of the first message; [base, base + count). */
  readonly base: Offset;
  readonly timeMs: number;
}

export interface ChunkRange {
  readonly streamId: StreamId;
  /** The result starts with the chunk containing `from` and omits chunks that start at or after `end`. */
  readonly from: Offset;
  readonly end: Offset;
  /** Stop after this many logical bytes, counted from `from`. At least one chunk is returned. */
  readonly bytesMax: number;
  /** A store that needs a request for each chunk returns only what it can fetch at once. */
  readonly isOneRound?: boolean;
  /** Nothing waits for the result, so the store lets other work go first. */
  readonly isBackground?: boolean;
  /** Once it aborts, the store may reject instead of reading the remaining chunks. */
  readonly signal?: AbortSignal;
  /** The logical bytes that a scan still expects to search, for reading ahead. Absent if its page is small. */
  readonly expectedBytes?: number | undefined;
}

export interface BlockRange extends ChunkRange {
  /** The stream's first retained offset. */
  readonly first: Offset;
  /** A store with `pageEnds` calls this with the end of the blocks, before it fetches them. */
  readonly onSelected?: (end: Offset) => void;
}

/** What follows a page. `from` is the end of that page. */
export interface FollowingRange extends BlockRange {
  /** The average logical size of the page's messages, unless it was a page of blocks. */
  readonly messageBytes?: number;
}

/** A packed block in its stored form (wire/block). Offsets [base, base + count). */
export interface StoredBlock {
  readonly base: number;
  readonly count: number;
  /** Logical bytes of its messages. */
  readonly bytes: number;
  /** The timestamp of its first message. */
  readonly timeMs: number;
  readonly encoded: Uint8Array;
}

/** Whole chunks, omitting those known to contain no match (SPEC F7). */
export interface ScannedChunks {
  /** In offset order. */
  readonly chunks: readonly StoredChunk[];
  /** Offsets in [from, end) that are missing from `chunks` do not match. */
  readonly end: Offset;
}

export interface PublisherEntry {
  readonly name: PublisherName;
  readonly record: PublisherRecord;
}

/** A page of a list sorted by UTF-8 bytes: names above `startAfter` that begin with `prefix`. */
export interface ListQuery {
  readonly prefix: string;
  readonly startAfter: string;
  readonly limit: number;
}

/** The size of a stream's retained data, counted in whole segments. */
export interface StreamUsage {
  readonly segments: number;
  /** Logical bytes of the segments that hold a retained message; 0 when none is retained. */
  readonly bytes: number;
  /** Timestamp of the first retained message. */
  readonly oldestMs?: number;
  /** The segment that retention would drop next. */
  readonly oldest?: SegmentEntry;
}

/** A segment with at least one retained message. A store omits fields that it cannot determine (SPEC T7). */
export interface SegmentEntry {
  /** Covers offsets [first, end), some of which may have been trimmed. */
  readonly first: Offset;
  readonly end: Offset;
  /** Only the last segment is active. A packed segment has its own objects. */
  readonly state: 'active' | 'sealed' | 'packed';
  /** Logical bytes in this segment; `bytesThrough` counts from the start of the stream to the segment's end. */
  readonly bytes?: number;
  readonly bytesThrough?: number;
  /** Timestamp of its last message. */
  readonly lastTimeMs?: number;
  /** The objects of a packed segment, in offset order. */
  readonly objects: readonly SegmentObject[];
}

export interface SegmentObject {
  /** Its messages have offsets [start, end). */
  readonly start: Offset;
  readonly end: Offset;
  readonly name: string;
  /** Stored bytes, after compression. */
  readonly bytes: number;
}

/** Segments that hold a message at or above `from`. */
export interface SegmentQuery {
  readonly streamId: StreamId;
  readonly from: Offset;
  readonly limit: number;
}

/** The new first offset and the number of messages dropped. */
export interface Retained {
  readonly first: Offset;
  readonly dropped: number;
}

/** Changes to a stream's state that add no messages. */
export interface TailWrites {
  /**
   * Advances `first` to `before` (SPEC T11, T12). Returns `beyond`, changing nothing, if `before` is past the end,
   * and undefined if the stream is gone.
   */
  trim(streamId: StreamId, before: Offset | 'next'): Promise<TrimOutcome | undefined>;

  /** The token applies from the next commit (SPEC P5). Returns false if the stream is gone. */
  setFencingToken(streamId: StreamId, token: string | undefined): Promise<boolean>;
}

export interface LogStore extends TailWrites {
  /** Outcomes in the order of the appends; appends to one stream take effect in that order. */
  commit(appends: readonly Append[]): Promise<readonly CommitOutcome[]>;

  /** The state that the latest commit left, or undefined when there is no such stream. */
  tail(stream: StreamName): Promise<StreamState | undefined>;

  /** A state that this process saw a moment ago, where {@link tail} is billed. Append with `ifRevision`. */
  recentTail?(stream: StreamName): Promise<StreamState | undefined>;

  /**
   * Empty if `from` is no longer stored or the stream is gone (SPEC O16). Call {@link tail} first, because the store
   * may rely on its result. Stops before lost messages, and throws LostMessages if `from` is one.
   */
  readChunks(range: ChunkRange): Promise<readonly StoredChunk[]>;

  /**
   * Like {@link readChunks}, but skips data known not to match. May scan only part of the range and return no chunks.
   * `end` equals `from` if nothing was scanned.
   */
  scanChunks(range: ChunkRange, filter: MessageFilter): Promise<ScannedChunks>;

  /**
   * Consecutive blocks without `BCC` headers, starting with the one that contains `from`. They are entirely within
   * [`first`, `end`), and neither their logical nor their stored bytes exceed `bytesMax`. A store may always return
   * none; the caller must then read chunks.
   */
  readBlocks(range: BlockRange): Promise<readonly StoredBlock[]>;

  /**
   * Where the pages from `from` on should end, in ascending order (SPEC LR23). `end` does not limit them. Only a store
   * that serves concurrent pages faster has this.
   */
  pageEnds?(range: FollowingRange): Promise<readonly number[]>;

  /**
   * Returns an offset up to which the messages certainly fit in `bytesMax`, without reading them. A store may always
   * return undefined; the caller must then read.
   */
  measure(range: ChunkRange): Promise<Offset | undefined>;

  /** The first message at or above `first` whose timestamp is ≥ `timeMs`, or `next` (SPEC O8). */
  findTime(query: {
    readonly streamId: StreamId;
    readonly first: Offset;
    readonly next: Offset;
    readonly timeMs: number;
  }): Promise<Offset>;

  usage(streamId: StreamId): Promise<StreamUsage>;

  /** In offset order. Empty if the stream is gone. */
  segments(query: SegmentQuery): Promise<readonly SegmentEntry[]>;

  /** Returns undefined if the stream is gone or the publisher is unknown. */
  publisher(streamId: StreamId, name: PublisherName): Promise<PublisherRecord | undefined>;
  listPublishers(streamId: StreamId, query: ListQuery): Promise<readonly PublisherEntry[]>;

  /** The records of these idempotency keys, which may have expired. Empty if the stream is gone. */
  findKeys(stream: StreamName, keys: readonly string[]): Promise<readonly RecordedKey[]>;

  /** False only if the stream remembers no idempotency key at `nowMs`. */
  mayHaveKeys(stream: StreamName, nowMs: number): Promise<boolean>;

  /**
   * Applies retention at `nowMs` after a change of settings (SPEC T1-T8, core's `planRetention`), so `max_age` does not
   * wait (SPEC CL9). A commit that opens a segment also applies it before it resolves. Returns undefined if the stream is gone.
   */
  retain(streamId: StreamId, nowMs: number): Promise<Retained | undefined>;
}

export type TrimOutcome =
  | { readonly kind: 'trimmed'; readonly first: Offset; readonly dropped: number }
  | { readonly kind: 'beyond'; readonly next: Offset };
