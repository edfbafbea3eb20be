/**
 * The names of objects. `hh` is one byte of the stream id's CRC-32 in hex, which spreads streams over S3's prefixes.
 *
 *   {hh}/{stream id}/c/{ulid}[-{messages}]           the chunks of one commit, or a bundle of commits that ends with it
 *   {hh}/{stream id}/s/{first20}-{end20}-{ulid}      a sealed segment, or a piece of one: [first, end)
 *   {hh}/{stream id}/k/{ulid}                        a key index
 *   {hh}/{stream or exchange id}/h/{ulid}            large delayed messages of one commit, or the acceptance of their loss
 *   {hh}/{stream id}/x/{first20}-{end20}             offsets whose loss an operator accepted
 */
import { crc32 } from 'node:zlib';
import { assert } from '../../core/assert.ts';
import { type StreamId, streamId } from '../../core/log/ids.ts';
import { formatUlid, parseUlid, type Ulid, withInvertedRandom } from './ulid.ts';

export interface ChunkObjectKey {
  readonly streamId: StreamId;
  readonly ulid: Ulid;
  /** Only for a bundle: its number of messages. */
  readonly bundled?: number;
}

export interface SegmentObjectKey {
  readonly streamId: StreamId;
  /** The non-empty offset range [first, end). */
  readonly first: number;
  readonly end: number;
  readonly ulid: Ulid;
}

/** Zero-padded to the width of a 64-bit integer so that keys sort by offset. */
const OFFSET_DIGITS = 20;

/** The prefix shared by exactly the objects of this stream. */
export function streamPrefix(id: StreamId): string {
  const spread = (crc32(id) & 0xff).toString(16).padStart(2, '0');
  return `${spread}/${id}/`;
}

/** Keys under this prefix sort by creation time. */
export function chunkPrefix(id: StreamId): string {
  return `${streamPrefix(id)}c/`;
}

export function chunkObjectName({ streamId: id, ulid, bundled }: ChunkObjectKey): string {
  return `${chunkPrefix(id)}${formatUlid(ulid)}${bundled === undefined ? '' : `-${bundled}`}`;
}

/** Garbage collection skips these objects, because no stream index refers to them. */
export function delayedObjectName(target: StreamId, ulid: Ulid): string {
  return `${streamPrefix(target)}h/${formatUlid(ulid)}`;
}

/** Records that the loss of that object was accepted. It is named as a body whose id has the random bits inverted. */
export function skippedDelayedName(target: StreamId, ulid: Ulid): string {
  return delayedObjectName(target, withInvertedRandom(ulid));
}

/** Undefined for any other key. */
export function parseChunkObjectName(name: string): ChunkObjectKey | undefined {
  const [, id, text, count] =
    /^[0-9a-f]{2}\/([0-9a-f]{32})\/c\/([0-9A-Z]{26})(?:-([1-9][0-9]*))?$/.exec(name) ?? [];
  const ulid = text === undefined ? undefined : parseUlid(text);
  if (id === undefined || ulid === undefined) return undefined;
  const key = {
    streamId: streamId(id),
    ulid,
    ...(count !== undefined && { bundled: Number(count) }),
  };
  return chunkObjectName(key) === name ? key : undefined;
}

/** Keys under this prefix sort by first offset. */
export function segmentPrefix(id: StreamId): string {
  return `${streamPrefix(id)}s/`;
}

/** Sorts just before the objects that start at this offset. */
export function segmentPosition(id: StreamId, first: number): string {
  return `${segmentPrefix(id)}${offsetDigits(first)}`;
}

export function segmentObjectName({ streamId: id, first, end, ulid }: SegmentObjectKey): string {
  assert(isRange(first, end), () => `[${first}, ${end}) is no range of a segment`);
  return `${segmentPosition(id, first)}-${offsetDigits(end)}-${formatUlid(ulid)}`;
}

/** Undefined for any other key. */
export function parseSegmentObjectName(name: string): SegmentObjectKey | undefined {
  const [, id, firstDigits, endDigits, text] =
    /^[0-9a-f]{2}\/([0-9a-f]{32})\/s\/([0-9]{20})-([0-9]{20})-([0-9A-Z]{26})$/.exec(name) ?? [];
  const ulid = text === undefined ? undefined : parseUlid(text);
  const [first, end] = [Number(firstDigits), Number(endDigits)];
  if (id === undefined || ulid === undefined || !isRange(first, end)) return undefined;
  const key = { streamId: streamId(id), first, end, ulid };
  return segmentObjectName(key) === name ? key : undefined;
}

/** Keys under this prefix sort by creation time. */
export function keyIndexPrefix(id: StreamId): string {
  return `${streamPrefix(id)}k/`;
}

export function keyIndexName(id: StreamId, ulid: Ulid): string {
  return `${keyIndexPrefix(id)}${formatUlid(ulid)}`;
}

/** Undefined for any other key. */
export function parseKeyIndexName(name: string): ChunkObjectKey | undefined {
  const key = parseChunkObjectName(name.replace('/k/', '/c/'));
  return key && keyIndexName(key.streamId, key.ulid) === name ? key : undefined;
}

export function skippedPrefix(id: StreamId): string {
  return `${streamPrefix(id)}x/`;
}

type SkippedKey = Omit<SegmentObjectKey, 'ulid'>;

/** The range may be empty. */
export function skippedObjectName({ streamId: id, first, end }: SkippedKey): string {
  return `${skippedPrefix(id)}${offsetDigits(first)}-${offsetDigits(end)}`;
}

/** Undefined for any other key. */
export function parseSkippedObjectName(name: string): SkippedKey | undefined {
  const [, id, first, end] =
    /^[0-9a-f]{2}\/([0-9a-f]{32})\/x\/([0-9]{20})-([0-9]{20})$/.exec(name) ?? [];
  return id === undefined
    ? undefined
    : { streamId: streamId(id), first: Number(first), end: Number(end) };
}

/** Followed by the name of a table that a restored one replaced. */
export const REPLACED_PREFIX = 'replaced/';

export function replacementRecordName(table: string): string {
  return `${REPLACED_PREFIX}${table}`;
}

/** No table's name has a slash. */
export function bucketClaimName(bucket: string, family: string): string {
  return `${REPLACED_PREFIX}claims/${bucket}/${family}`;
}

export function isReplacementRecordName(name: string): boolean {
  return name.startsWith(REPLACED_PREFIX);
}

function isRange(first: number, end: number): boolean {
  return Number.isSafeInteger(first) && Number.isSafeInteger(end) && first >= 0 && first < end;
}

function offsetDigits(offset: number): string {
  return String(offset).padStart(OFFSET_DIGITS, '0');
}

/** Returns undefined unless the object holds bodies of delayed messages. */
export function parseDelayedObjectName(name: string): ChunkObjectKey | undefined {
  return name.includes('/h/') ? parseChunkObjectName(name.replace('/h/', '/c/')) : undefined;
}
