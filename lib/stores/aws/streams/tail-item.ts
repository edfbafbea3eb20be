/**
 * The tail: the one item that a commit reads and writes. Attribute names are single letters because
 * every commit is billed by size; see FORMAT.md. Attributes used in conditions exist from creation,
 * since a comparison with a missing attribute always fails.
 */
import { assert } from '../../../core/assert.ts';
import type { CacheTurnover } from '../../../core/log/cache-turnover.ts';
import { type Offset, offset, type StreamId, streamId } from '../../../core/log/ids.ts';
import type { ActiveSegment } from '../../../core/log/stream-state.ts';
import { decoded } from '../../../ports/store-error.ts';
import { decodeTailRef, type TailRef } from '../../format/tail-ref.ts';
import { decodePublisherEntry, type PublisherEntry } from '../publish/publisher-entry.ts';
import {
  asBytes,
  asNumber,
  bytesOf,
  bytesValue,
  hexOf,
  hexValue,
  listOf,
  listValue,
  mapOf,
  mapValue,
  numberOf,
  numberValue,
  setOf,
  textOf,
  textValue,
} from '../shared/attribute.ts';
import type { Attribute, Item, ItemKey } from '../shared/table.ts';
import { decodeJournal, type Journal } from '../values/journal.ts';
import { NO_BYTES, type ValueRing } from '../values/legacy-ring.ts';

export interface Tail {
  readonly streamId: StreamId;
  readonly epoch: number;
  readonly next: Offset;
  /** The refs cover [base, next). */
  readonly base: Offset;
  readonly timeBelowMs: number;
  readonly lastChunk: Offset;
  readonly first: Offset;
  readonly bytes: number;
  readonly horizon: Uint8Array;
  readonly refs: readonly TailRef[];
  /** Keyed by name hash. */
  readonly publishers: ReadonlyMap<string, PublisherEntry>;
  /** The side item version that contains all evicted publishers. */
  readonly sideVersion: number;
  readonly segment: ActiveSegment | undefined;
  readonly cancelled: readonly Uint8Array[];
  readonly fencingToken: string | undefined;
  /** Incremented when maintenance becomes necessary and when it completes (PROTOCOL R14). */
  readonly workVersion: number;
  /**
   * Incremented when groups begin to retain more (PROTOCOL T8). Zero if there never was a group.
   */
  readonly groups: number;
  /** Counts the delayed publishes under `delete_after` (PROTOCOL R37). */
  readonly delays?: number;
  /** The number of deduplication values ever recorded (PROTOCOL R17). */
  readonly valuesRecorded: number;
  readonly journal: Journal | undefined;
  /** The values of a small cache, before layout 9. */
  readonly ring: ValueRing;
  readonly turnover: CacheTurnover | undefined;
  /** Counts the push runner's attempts to sleep (PROTOCOL R28). */
  readonly generation: number;
  /** Whether a write that adds work must wake the push runner. */
  readonly isAsleep: boolean;
}

/** The attributes of a tail as paths in an expression. Most have the name of their field in {@link Tail}. */
export const TAIL = {
  streamId: '#i',
  epoch: '#e',
  next: '#n[0]',
  /** A list with only the next offset, which an update can put at the front of a publisher's entry. */
  nextAsList: '#n',
  base: '#b',
  timeBelowMs: '#a',
  lastChunk: '#l',
  first: '#t',
  bytes: '#y',
  horizon: '#h',
  refs: '#r',
  publishers: '#p',
  sideVersion: '#v',
  segmentFirstPlusOne: '#g[0]',
  segmentBytesBefore: '#g[1]',
  segmentFirstTimeMs: '#g[2]',
  cancelled: '#c',
  fencingToken: '#f',
  workVersion: '#w',
  groups: '#j',
  delays: '#dn',
  witness: '#dw',
  valuesRecorded: '#x',
  journalBase: '#vb',
  journalHashes: '#vh',
  journalDetails: '#vd',
  itemsThrough: '#vi',
  ringThrough: '#vr',
  legacyThrough: '#vl',
  ring: '#d',
  ringNumber: '#z',
  turnover: '#vt',
  generation: '#o',
  /** The push runner's generation, present only while the runner sleeps. */
  sleepingGeneration: '#q',
} as const;

export function decodeTail(item: Item): Tail {
  return decoded('the tail of a stream', () => readTail(item));
}

function readTail(item: Item): Tail {
  const label = () => `the tail of stream ${hexOf(item, 'i')}`;
  return {
    streamId: streamId(hexOf(item, 'i')),
    epoch: numberOf(item, 'e'),
    next: offset(asNumber(listOf(item, 'n')[0], label)),
    base: offset(numberOf(item, 'b')),
    timeBelowMs: numberOf(item, 'a'),
    lastChunk: offset(numberOf(item, 'l')),
    first: offset(numberOf(item, 't')),
    bytes: numberOf(item, 'y'),
    horizon: bytesOf(item, 'h'),
    refs: listOf(item, 'r').map((ref) => decodeTailRef(asBytes(ref, label), label())),
    publishers: decodePublishers(mapOf(item, 'p')),
    sideVersion: numberOf(item, 'v'),
    segment: decodeSegment(listOf(item, 'g')),
    cancelled: setOf(item, 'c'),
    fencingToken: item['f'] === undefined ? undefined : textOf(item, 'f'),
    workVersion: numberOf(item, 'w'),
    groups: numberOf(item, 'j'),
    ...(item['dn'] && { delays: numberOf(item, 'dn') }),
    valuesRecorded: numberOf(item, 'x'),
    journal: decodeJournal(item),
    turnover: item['vt'] && decodeTurnover(listOf(item, 'vt')),
    ring: {
      bytes: item['d'] === undefined ? NO_BYTES : bytesOf(item, 'd'),
      number: numberOf(item, 'z'),
    },
    generation: item['o'] === undefined ? 0 : numberOf(item, 'o'),
    isAsleep: item['q'] !== undefined,
  };
}

export function decodePublishers(entries: Item): ReadonlyMap<string, PublisherEntry> {
  return new Map(Object.entries(entries).map(([key, entry]) => [key, decodePublisherEntry(entry)]));
}

/** The first offset is stored plus one; zero means no segment yet. */
function decodeSegment(segment: readonly Attribute[]): ActiveSegment | undefined {
  const label = () => 'the segment of a tail';
  const [start = 0, bytesBefore = 0, firstTimeMs = 0] = segment.map((n) => asNumber(n, label));
  return start === 0 ? undefined : { first: offset(start - 1), bytesBefore, firstTimeMs };
}

function decodeTurnover(list: readonly Attribute[]): CacheTurnover {
  const label = () => 'the cache turnover of a tail';
  const numbers = list.map((element) => asNumber(element, label));
  const [number = 0, recordedMs = 0, lastedMs, cacheSize = 0] = numbers;
  return {
    number,
    recordedMs,
    ...(lastedMs !== undefined && { previous: { lastedMs, cacheSize } }),
  };
}

export function encodeTurnover({ number, recordedMs, previous }: CacheTurnover): Attribute {
  const measured = previous ? [previous.lastedMs, previous.cacheSize] : [];
  return listValue(...[number, recordedMs, ...measured].map(numberValue));
}

/** The commit that is stored together with a new stream. */
export interface FirstRef {
  readonly ref: Attribute;
  readonly count: number;
  readonly bytes: number;
  readonly lastChunk: number;
  readonly timeMs: number;
  readonly publishers: Item;
}

const NOTHING: Omit<FirstRef, 'ref'> = {
  count: 0,
  bytes: 0,
  lastChunk: 0,
  timeMs: 0,
  publishers: {},
};

export function encodeNewTail(key: ItemKey, id: StreamId, first?: FirstRef): Item {
  const { count, bytes, lastChunk, timeMs, publishers } = first ?? NOTHING;
  assert(first === undefined || count > 0, 'a first commit without messages');
  const zero = numberValue(0);
  return {
    k: textValue(key.k),
    s: textValue(key.s),
    i: hexValue(id),
    e: numberValue(1),
    n: listValue(numberValue(count)),
    b: zero,
    a: zero,
    l: numberValue(lastChunk),
    t: zero,
    y: numberValue(bytes),
    h: bytesValue(Uint8Array.of(0)),
    r: listValue(...(first === undefined ? [] : [first.ref])),
    p: mapValue(publishers),
    v: zero,
    g: listValue(numberValue(first === undefined ? 0 : 1), zero, numberValue(timeMs)),
    j: zero,
    w: zero,
    x: zero,
    z: zero,
  };
}
