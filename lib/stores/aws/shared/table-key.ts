/**
 * All item keys, as listed in FORMAT.md. A stream's partitions are keyed by its id, which is never
 * reused. Only the tail is keyed by name.
 */
import { createHash } from 'node:crypto';
import type { DelayedId } from '../../../core/delayed/delayed-id.ts';
import type { BindingName } from '../../../core/exchanges/binding.ts';
import type { ExchangeId, ExchangeName } from '../../../core/exchanges/exchange.ts';
import type { RowClass } from '../../../core/groups/delivery-row.ts';
import type { GroupId, GroupName } from '../../../core/groups/group.ts';
import type { ConsumerName, PublisherName, StreamId, StreamName } from '../../../core/log/ids.ts';
import type { SuperStreamName } from '../../../core/super-streams/super-stream.ts';
import { formatUlid, type Ulid } from '../../format/ulid.ts';
import type { ItemKey } from './table.ts';

/** Longer names are hashed, because every commit is billed for the key's size. */
const NAME_BYTES_MAX = 22;
const BINDING_BYTES_MAX = 1_000;
const OFFSET_DIGITS = 16;
const PUBLISHER_HASH_BYTES = 12;

export const REGISTRY = 'Rs';
export const EXCHANGES = 'Re';
export const SUPER_STREAMS = 'Ru';
export const TOMBSTONES = 'X';
/** Sorts consumers after the counter item in their partition. */
export const CONSUMER_PREFIX = '=';

export function tailKey(name: StreamName): ItemKey {
  const isShort = Buffer.byteLength(name) <= NAME_BYTES_MAX;
  return {
    k: isShort ? `T=${name}` : `T#${hash(name).toString('base64url').slice(0, 22)}`,
    s: 't',
  };
}

export function controlKey(id: StreamId): ItemKey {
  return { k: `C${id}`, s: 'c' };
}

export function draftListKey(id: StreamId): ItemKey {
  return { k: controlKey(id).k, s: 'd' };
}

export function keyIndexListKey(id: StreamId): ItemKey {
  return { k: controlKey(id).k, s: 'i' };
}

/** Exists once a stream has used express storage. */
export function expressCursorKey(id: StreamId): ItemKey {
  return { k: controlKey(id).k, s: 'x' };
}

/** Keeps the puts and deletes of a stream at its ceiling below 1,000 write units a second per partition key. */
const EXPRESS_SHARDS = 16;

export function expressPartitions(id: StreamId): readonly string[] {
  return Array.from({ length: EXPRESS_SHARDS }, (_, shard) => `Z${id}.${shard}`);
}

export function expressKey(id: StreamId, ulid: Ulid): ItemKey {
  return { k: `Z${id}.${(ulid.at(-1) ?? 0) % EXPRESS_SHARDS}`, s: formatUlid(ulid) };
}

export function settingsKey(id: StreamId): ItemKey {
  return { k: `S${id}`, s: 's' };
}

export function countdownKey(id: StreamId): ItemKey {
  return { k: settingsKey(id).k, s: 'e' };
}

export function indexPartition(id: StreamId): string {
  return `I${id}`;
}

export function segmentPartition(id: StreamId): string {
  return `G${id}`;
}

export function sideKey(id: StreamId): ItemKey {
  return { k: `V${id}`, s: 'v' };
}

export function publisherNameKey(id: StreamId, publisher: string): ItemKey {
  return { k: `N${id}`, s: publisher };
}

export function consumerPartition(id: StreamId): string {
  return `O${id}`;
}

export function consumerKey(id: StreamId, name: ConsumerName): ItemKey {
  return { k: consumerPartition(id), s: `${CONSUMER_PREFIX}${name}` };
}

export function consumerCounterKey(id: StreamId): ItemKey {
  return { k: consumerPartition(id), s: '!' };
}

export function registryKey(name: StreamName): ItemKey {
  return { k: REGISTRY, s: name };
}

export function tombstoneKey(id: StreamId): ItemKey {
  return { k: TOMBSTONES, s: id };
}

export function superStreamKey(name: SuperStreamName): ItemKey {
  return { k: SUPER_STREAMS, s: name };
}

/** Keyed by name, like a tail, because every publish through the exchange reads it. */
export function exchangeKey(name: ExchangeName): ItemKey {
  const isShort = Buffer.byteLength(name) <= NAME_BYTES_MAX;
  return {
    k: isShort ? `E=${name}` : `E#${hash(name).toString('base64url').slice(0, 22)}`,
    s: 'e',
  };
}

export function exchangeListKey(name: ExchangeName): ItemKey {
  return { k: EXCHANGES, s: name };
}

export function exchangeTombstoneKey(id: ExchangeId): ItemKey {
  return { k: TOMBSTONES, s: id };
}

export function bindingPartition(id: ExchangeId | StreamId): string {
  return `E${id}`;
}

export function bindingKey(id: ExchangeId, name: BindingName): ItemKey {
  return { k: bindingPartition(id), s: bindingSortKey(name) };
}

/**
 * Sort keys are limited to 1,024 bytes. Names are ASCII without `#`, so a shortened key cannot
 * equal a name.
 */
export function bindingSortKey(name: string): string {
  if (name.length <= BINDING_BYTES_MAX) return name;
  const rest = hash(name).toString('base64url').slice(0, 22);
  return `${name.slice(0, BINDING_BYTES_MAX - 100)}#${rest}`;
}

/** An exchange's deduplication records, which sort after their counter. */
export function recordPartition(id: ExchangeId | StreamId): string {
  return `Q${id}`;
}

export const RECORDS_FROM = '-';

export function recordKey(id: ExchangeId, hash: string): ItemKey {
  return { k: recordPartition(id), s: hash };
}

export function recordCounterKey(id: ExchangeId): ItemKey {
  return { k: recordPartition(id), s: '!' };
}

/** The spilled values of a small deduplication cache. */
export function ringKey(id: StreamId): ItemKey {
  return { k: controlKey(id).k, s: 'r' };
}

/** Keeps the puts, deletes and reads of an import below DynamoDB's limits for one partition key. */
const ENTRY_SHARDS = 16;

/** The attribute of the table's time to live. Only spilled keys and values have it. */
export const TTL_ATTRIBUTE = 'ttl';

export function entryPartitions(id: StreamId): readonly string[] {
  return Array.from({ length: ENTRY_SHARDS }, (_, shard) => `K${id}.${shard}`);
}

/** A spilled idempotency key, or a value of a large cache. */
export function entryKey(id: StreamId, hash: Uint8Array): ItemKey {
  const shard = (hash.at(-2) ?? 0) % ENTRY_SHARDS;
  return { k: `K${id}.${shard}`, s: Buffer.from(hash).toString('base64url') };
}

/** Exists once a stream has spilled such an item. */
export function entryMarkerKey(id: StreamId): ItemKey {
  return { k: controlKey(id).k, s: 'k' };
}

/** The values of a large cache, before layout 9. */
export function valuePartition(id: StreamId): string {
  return `Y${id}`;
}

export function valueKey(id: StreamId, hash: string): ItemKey {
  return { k: valuePartition(id), s: hash };
}

/**
 * Delayed messages are sharded by target, so each target's messages are released together. A shard
 * costs one read per minute when idle and releases thousands of messages per second.
 */
export const TIMER_SHARDS = 4;

export function timerShard(target: StreamId | ExchangeId): number {
  return Number.parseInt(target.slice(-1), 16) % TIMER_SHARDS;
}

export function timerPartition(shard: number): string {
  return `M${shard}`;
}

export function timerKey(shard: number, id: DelayedId): ItemKey {
  return { k: timerPartition(shard), s: id };
}

/** Lists the new ids of the postponed messages that share this object. */
export function postponedKey(object: Ulid): ItemKey {
  return { k: `postponed${formatUlid(object)}`, s: 'p' };
}

/** Sorts before all messages of its shard. */
export function shardKey(shard: number): ItemKey {
  return { k: timerPartition(shard), s: '!' };
}

/** Sorts between the shard's item and its messages, so that one query reads all three. */
export function wakeFlagKey(shard: number): ItemKey {
  return { k: timerPartition(shard), s: '#' };
}

export function cutoffKey(shard: number, copy: number): ItemKey {
  return { k: `cutoff.${shard}.${copy}`, s: 'c' };
}

export function groupListPartition(id: StreamId): string {
  return `U${id}`;
}

export function groupKey(id: StreamId, name: GroupName): ItemKey {
  return { k: groupListPartition(id), s: name };
}

/** A group's hot item and delivery rows. */
export function groupPartition(id: GroupId | StreamId): string {
  return `H${id}`;
}

export function hotKey(id: GroupId): ItemKey {
  return { k: groupPartition(id), s: 'h' };
}

/** Each lane has its own partition key, because DynamoDB limits the writes to one partition. */
export function laneKey(id: GroupId | StreamId, index: number): ItemKey {
  return { k: `${groupPartition(id)}.${index}`, s: 'h' };
}

/** Exists once the group has written a lane, so that sweeps of other groups need not look for lanes. */
export function laneMarkerKey(id: GroupId | StreamId): ItemKey {
  return { k: groupPartition(id), s: 'm' };
}

/** Prefix of the copies of parked rows that sort by due time. */
export const DUE_INDEX = 'd';
const ROW_PREFIXES: Partial<Record<RowClass, string>> = { open: 'o', parked: 'p', dead: 'x' };

function rowPrefix(kind: RowClass): string {
  return ROW_PREFIXES[kind] ?? `${kind}.`;
}

export function rowSortKey(kind: RowClass, offset: number): string {
  return `${rowPrefix(kind)}${offsetSortKey(offset)}`;
}

/** Whether a sort key in a group's partition is a row's, and not that of a copy. */
export function isRowKey(sortKey: string): boolean {
  return sortKey.length > OFFSET_DIGITS && !sortKey.startsWith(DUE_INDEX);
}

/** Sorts after every row of the class. */
export function rowsEnd(kind: RowClass): string {
  return `${rowPrefix(kind)}~`;
}

export function memberNameKey(id: GroupId, member: string): ItemKey {
  return { k: `N${id}`, s: member };
}

export function groupTombstoneKey(id: GroupId): ItemKey {
  return { k: TOMBSTONES, s: id };
}

/** Shards of the group maintenance schedule, which is polled separately from stream maintenance. */
export const LEASE_SHARDS = 4;

export function leaseShard(id: GroupId): number {
  return Number.parseInt(id.slice(-1), 16) % LEASE_SHARDS;
}

export function leasePartition(shard: number): string {
  return `L${shard}`;
}

export const WAKE_SHARDS = 4;

export function wakePartition(shard: number): string {
  return `W${shard}`;
}

/** The wake-up of a stream's push runner. */
export function wakeKey(id: StreamId): ItemKey {
  return { k: wakePartition(Number.parseInt(id.slice(-1), 16) % WAKE_SHARDS), s: id };
}

export function slotKey(index: number): ItemKey {
  return { k: `WS${index}`, s: 's' };
}

/** As many as for MQTT's client records, whose creation and deletion write a marker each. */
export const MARKER_SHARDS = 16;

export function markerPartition(shard: number): string {
  return `marker.${shard}`;
}

/** The generation of the resource that has this item. Hashed, because both parts of a key can be long. */
export function markerKey({ k, s }: ItemKey): ItemKey {
  const digest = hash(`${k}\0${s}`);
  return {
    k: markerPartition(digest.readUInt8(0) % MARKER_SHARDS),
    s: digest.subarray(1, 17).toString('base64url'),
  };
}

export function offsetSortKey(offset: number): string {
  return String(offset).padStart(OFFSET_DIGITS, '0');
}

/** Identifies a publisher in the tail. At 96 bits, accidental collisions are negligible. */
export function publisherHash(name: PublisherName): string {
  return hash(name).subarray(0, PUBLISHER_HASH_BYTES).toString('base64url');
}

function hash(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
