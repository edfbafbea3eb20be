/** A delay shard's own item: its version, and its open release plan if it has one (PROTOCOL R12). */

import { assert } from '../../../core/assert.ts';
import type { DelayedId } from '../../../core/delayed/delayed-id.ts';
import type { DropReason, Sending } from '../../../core/delayed/release-plan.ts';
import type { StreamId, StreamName } from '../../../core/log/ids.ts';
import { streamId } from '../../../core/log/ids.ts';
import { VarintReader, varintBytes, writeVarint } from '../../../wire/varint.ts';
import { decodeDelayedId, encodeDelayedId } from '../../format/delayed-object.ts';
import {
  asBytes,
  asHex,
  asList,
  asNumber,
  asText,
  bytesValue,
  hexValue,
  listOf,
  listValue,
  numberOf,
  numberValue,
  setOf,
  textValue,
} from '../shared/attribute.ts';
import type { Attribute, Item, PutRequest, UpdateRequest } from '../shared/table.ts';
import { shardKey } from '../shared/table-key.ts';
import type { StoredTimer } from './timer-item.ts';

/** The attributes of a shard as paths in an expression. Those from `ids` on exist only while a plan is open. */
const SHARD = {
  /** Advanced by each plan, each close, and each cancellation of a message that a plan could take. */
  version: '#v',
  /** The number of the last plan. */
  seq: '#q',
  /** Counts the reports of progress on slow plans. */
  reports: '#t',
  /** The wake flag before layout 12. */
  legacyWakeFlag: '#w',
  ids: '#d',
  /** The message indexes for each stream. Every open plan has this attribute. */
  sendings: '#p',
  dropped: '#x',
  bulks: '#u',
  /** The plan's `reached` and `sentThrough`. */
  fanOut: '#f',
  /** This and `count` are present only if `ids` leaves out messages of bulks. */
  lastId: '#l',
  count: '#m',
} as const;

/** The attributes that closing a plan removes. */
const PLAN_PATHS = [
  SHARD.ids,
  SHARD.sendings,
  SHARD.dropped,
  SHARD.bulks,
  SHARD.fanOut,
  SHARD.lastId,
  SHARD.count,
].join(', ');

/** The messages of a plan: those that it names, and the pending ones of its bulks up to its last id. */
export interface Coverage {
  /** Sorted. Includes the first and the last message. */
  readonly ids: readonly DelayedId[];
  readonly bulks: readonly string[];
  readonly count: number;
}

export interface OpenPlan extends Coverage {
  readonly seq: number;
  readonly sendings: readonly Sending[];
  readonly dropped: { readonly [Reason in DropReason]: number };
  /** Set if another step must follow, for the destinations with a higher id. */
  readonly sentThrough?: StreamId;
  /** The indexes of the messages that earlier steps stored somewhere. */
  readonly reached?: readonly number[];
}

export interface ShardProgress {
  readonly version: number;
  readonly seq: number;
  readonly reports: number;
  readonly hasPlan: boolean;
}

export interface ShardState extends ShardProgress {
  readonly plan: OpenPlan | undefined;
}

/** `timers` are in release order. */
export function coverageOf(timers: readonly StoredTimer[]): Coverage {
  const named = timers.filter(
    ({ bulk }, at) => bulk === undefined || at === 0 || at === timers.length - 1,
  );
  return {
    ids: named.map(({ message }) => message.id),
    bulks: [...new Set(timers.flatMap(({ bulk }) => bulk ?? []))],
    count: timers.length,
  };
}

export function lastIdOf({ ids }: Coverage): DelayedId {
  const last = ids.at(-1);
  assert(last !== undefined, 'a release plan is empty');
  return last;
}

export function decodeProgress(item: Item | undefined): ShardProgress {
  if (item === undefined) return { version: 0, seq: 0, reports: 0, hasPlan: false };
  return {
    version: numberOf(item, 'v'),
    seq: numberOf(item, 'q'),
    reports: item['t'] ? numberOf(item, 't') : 0,
    hasPlan: item['p'] !== undefined,
  };
}

export function decodeShard(item: Item | undefined): ShardState {
  const progress = decodeProgress(item);
  if (item === undefined || !progress.hasPlan) return { ...progress, plan: undefined };
  const ids = setOf(item, 'd').map(decodeDelayedId).sort();
  const [unroutable, deleted] = listOf(item, 'x').map((n) => asNumber(n, () => 'dropped'));
  const plan = {
    seq: progress.seq,
    ids,
    count: item['m'] ? numberOf(item, 'm') : ids.length,
    bulks: item['u']
      ? listOf(item, 'u').map((key) => asText(key, () => 'a bulk of a release plan'))
      : [],
    sendings: listOf(item, 'p').map(decodeSending),
    dropped: { unroutable: unroutable ?? 0, target_deleted: deleted ?? 0 },
    ...(item['f'] && decodeFanOut(item['f'])),
  };
  return { ...progress, plan };
}

/** The item is created on first use. */
export function newShard(shard: number): PutRequest {
  const { k, s } = shardKey(shard);
  const item = {
    k: textValue(k),
    s: textValue(s),
    v: numberValue(0),
    q: numberValue(0),
    w: numberValue(0),
  };
  return { item, condition: 'attribute_not_exists(#k)' };
}

/** Fails if another plan or a cancellation changed the shard since the read. */
export function planUpdate(shard: number, read: ShardState, plan: OpenPlan): UpdateRequest {
  return writePlan(shard, plan, {
    condition: `${SHARD.version} = :read AND attribute_not_exists(${SHARD.sendings})`,
    read: read.version,
  });
}

/** Replaces a step of a fan-out with the next, so that its messages are never outside a plan. */
export function stepUpdate(shard: number, plan: OpenPlan): UpdateRequest {
  return writePlan(shard, plan, {
    condition: `${SHARD.seq} = :read AND attribute_exists(${SHARD.sendings})`,
    read: plan.seq - 1,
  });
}

function writePlan(
  shard: number,
  plan: OpenPlan,
  { condition, read }: { readonly condition: string; readonly read: number },
): UpdateRequest {
  const { unroutable, target_deleted: deleted } = plan.dropped;
  const fanOut = (plan.sentThrough || plan.reached) && encodeFanOut(plan);
  const hasRanges = plan.count > plan.ids.length;
  const changes = [
    `${SHARD.version} = ${SHARD.version} + :one`,
    `${SHARD.seq} = :seq`,
    `${SHARD.ids} = :ids`,
    `${SHARD.sendings} = :sendings`,
    `${SHARD.dropped} = :dropped`,
    `${SHARD.bulks} = :bulks`,
    ...(fanOut ? [`${SHARD.fanOut} = :fanOut`] : []),
    ...(hasRanges ? [`${SHARD.lastId} = :last`, `${SHARD.count} = :count`] : []),
  ];
  return {
    key: shardKey(shard),
    update: `SET ${changes.join(', ')}`,
    condition,
    values: {
      ':one': numberValue(1),
      ':seq': numberValue(plan.seq),
      ':read': numberValue(read),
      ':bulks': listValue(...plan.bulks.map(textValue)),
      ':ids': { BS: plan.ids.map(encodeDelayedId) },
      ':sendings': listValue(...plan.sendings.map(encodeSending)),
      ':dropped': listValue(numberValue(unroutable), numberValue(deleted)),
      ...(hasRanges && { ':last': textValue(lastIdOf(plan)), ':count': numberValue(plan.count) }),
      ...(fanOut && { ':fanOut': fanOut }),
    },
  };
}

/** Adding zero gives a new item its other counters. */
const FAIL_PREPARED_PLANS = `ADD ${SHARD.version} :one, ${SHARD.seq} :zero, ${SHARD.legacyWakeFlag} :zero`;

/**
 * The anchor of a cancellation. It fails if the open plan has the message, and otherwise fails any plan that is being
 * prepared.
 */
export function outsidePlan(shard: number, id: DelayedId, bulk?: string): UpdateRequest {
  const outsideRange = bulk
    ? ` AND NOT (contains(${SHARD.bulks}, :bulk) AND ${SHARD.lastId} >= :text)`
    : '';
  return {
    key: shardKey(shard),
    update: FAIL_PREPARED_PLANS,
    condition: `NOT contains(${SHARD.ids}, :id)${outsideRange}`,
    values: {
      ':one': numberValue(1),
      ':zero': numberValue(0),
      ':id': bytesValue(encodeDelayedId(id)),
      ...(bulk && { ':bulk': textValue(bulk), ':text': textValue(id) }),
    },
  };
}

/** The anchor of a postponement. It fails if any plan is open, and otherwise fails any plan that is being prepared. */
export function withoutPlan(shard: number): UpdateRequest {
  return {
    key: shardKey(shard),
    update: FAIL_PREPARED_PLANS,
    condition: `attribute_not_exists(${SHARD.sendings})`,
    values: { ':one': numberValue(1), ':zero': numberValue(0) },
  };
}

/** The version cannot show progress, because cancellations advance it too. */
export function progressUpdate(shard: number, seq: number): UpdateRequest {
  return { ...doneUpdate(shard, seq), update: `ADD ${SHARD.reports} :one` };
}

export function doneUpdate(shard: number, seq: number): UpdateRequest {
  return {
    key: shardKey(shard),
    update: `SET ${SHARD.version} = ${SHARD.version} + :one REMOVE ${PLAN_PATHS}`,
    condition: `${SHARD.seq} = :seq AND attribute_exists(${SHARD.sendings})`,
    values: { ':one': numberValue(1), ':seq': numberValue(seq) },
  };
}

function encodeFanOut({ reached = [], sentThrough }: OpenPlan): Attribute {
  return listValue(
    bytesValue(encodeIndexes(reached)),
    ...(sentThrough ? [hexValue(sentThrough)] : []),
  );
}

function decodeFanOut(value: Attribute): Pick<OpenPlan, 'reached' | 'sentThrough'> {
  const label = () => 'the fan-out of a release plan';
  const [reached, through] = asList(value, label);
  return {
    reached: decodeIndexes(asBytes(reached, label)),
    ...(through && { sentThrough: streamId(asHex(through, label)) }),
  };
}

function encodeSending({ destination, indexes, recordedBefore }: Sending): Attribute {
  return listValue(
    textValue(destination.name),
    hexValue(destination.id),
    bytesValue(encodeIndexes(indexes)),
    bytesValue(encodeIndexes(recordedBefore)),
  );
}

function decodeSending(value: Attribute): Sending {
  const label = () => 'a destination of a release plan';
  const [name, id, indexes, before] = asList(value, label);
  return {
    destination: {
      name: asText(name, label) as StreamName,
      id: streamId(asHex(id, label)),
    },
    indexes: decodeIndexes(asBytes(indexes, label)),
    recordedBefore: decodeIndexes(asBytes(before, label)),
  };
}

/** Run-length encoding as varint pairs: the gap after the previous run, and the length. */
function encodeIndexes(indexes: readonly number[]): Uint8Array {
  const numbers: number[] = [];
  let [start, end, last] = [0, 0, 0];
  for (const place of [...indexes, Number.POSITIVE_INFINITY]) {
    if (place === end) {
      end++;
      continue;
    }
    if (end > start) numbers.push(start - last, end - start);
    last = end;
    [start, end] = [place, place + 1];
  }
  const target = new Uint8Array(numbers.reduce((sum, number) => sum + varintBytes(number), 0));
  numbers.reduce((position, number) => writeVarint(target, number, position), 0);
  return target;
}

function decodeIndexes(encoded: Uint8Array): readonly number[] {
  const reader = new VarintReader(encoded);
  const indexes: number[] = [];
  let next = 0;
  while (reader.position < encoded.length) {
    next += reader.next('gap');
    for (let left = reader.next('count'); left > 0; left--) indexes.push(next++);
  }
  return indexes;
}
