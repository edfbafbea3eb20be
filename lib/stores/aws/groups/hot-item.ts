/**
 * The item that claims and settlements read and write (PROTOCOL R15). Attribute names are billed by
 * size, hence the letters that {@link HOT} names. The maps are created empty because an update cannot
 * set a path inside a missing map.
 */
import { type GroupId, groupId } from '../../../core/groups/group.ts';
import {
  type Claim,
  type GroupState,
  type LaneEntry,
  type Member,
  NO_TOTALS,
  type RowTotals,
  SETTLED_MAX,
} from '../../../core/groups/group-state.ts';
import type { OffsetRuns } from '../../../core/groups/offset-runs.ts';
import { offset } from '../../../core/log/ids.ts';
import { decoded } from '../../../ports/store-error.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { asCorrupt, CorruptChunk } from '../../format/corrupt-chunk.ts';
import { encodeVarints } from '../../format/encode-varints.ts';
import { encodeOffsetSet, readOffsetSet } from '../../format/offset-set.ts';
import { decodeClaim, encodeClaim, hashBytes } from '../../format/stored-claim.ts';
import { decodeGap, decodeOutbox, decodeQueueState } from '../../format/stored-queue.ts';
import { decodeKeyTimes, decodeRetryKeys, decodeTurns } from '../../format/stored-turns.ts';
import {
  asBytes,
  bytesOf,
  bytesValue,
  mapOf,
  mapValue,
  numberOf,
  numberValue,
  textOf,
  textValue,
} from '../shared/attribute.ts';
import type { Attribute, Item, ItemKey } from '../shared/table.ts';

export interface HotGroup {
  readonly groupId: GroupId;
  readonly state: GroupState;
  /** The revision of the current settings. */
  readonly revision: number;
}

/** The attributes of a hot item as paths in an expression. Most have the name of their field in {@link GroupState}. */
export const HOT = {
  epoch: '#e',
  version: '#x',
  rowsVersion: '#w',
  /** The revision of the group's settings. */
  revision: '#r',
  /** The target of a pending seek. */
  seeking: '#q',
  claimed: '#n',
  members: '#m',
  active: '#a',
  claims: '#c',
  settled: '#d',
  usedMs: '#u',
  leaseDueMs: '#l',
  reserved: '#b',
  lanes: '#y',
  drainUntilMs: '#z',
  divertedUntilMs: '#v',
  isolatingUntilMs: '#iu',
  turns: '#i',
  keyTimes: '#it',
  retryKeys: '#ir',
  queue: '#j',
  outbox: '#o',
  gap: '#g',
  /** Groups of table layouts 1 and 2 lack this until they are recounted. */
  hasCompleteTotals: '#tc',
} as const;

/** The attribute of each field of {@link RowTotals}. */
export const TOTAL_ATTRIBUTES = [
  ['to', 'openRows'],
  ['tm', 'open'],
  ['tp', 'parked'],
  ['td', 'dead'],
  ['tw', 'wideRows'],
  ['tr', 'retrying'],
  ['tl', 'inLines'],
  ['tk', 'underKeys'],
] as const;

/** Each note about the keys with retries is an attribute, named by this and its id. */
export const NOTE_PREFIX = 'N';

/** The first item of a root or a lane. */
export function encodeNewHot({ k, s }: ItemKey, state: GroupState, revision: number): Item {
  return {
    k: textValue(k),
    s: textValue(s),
    e: numberValue(state.epoch),
    x: numberValue(state.version),
    n: numberValue(state.claimed),
    m: mapValue(
      Object.fromEntries(state.members.map((one) => [memberPath(one.key), memberValue(one)])),
    ),
    c: mapValue(
      Object.fromEntries([...state.claims].map(([n, claim]) => [claimPath(n), claimValue(claim)])),
    ),
    d: mapValue(
      Object.fromEntries(
        [...state.settled].map(([slot, hash]) => [settledPath(slot), settledValue(hash)]),
      ),
    ),
    u: numberValue(state.usedMs),
    r: numberValue(revision),
    tc: numberValue(1),
    ...(state.reserved && { b: reservedValue(state.reserved) }),
  };
}

export function reservedValue(runs: OffsetRuns): Attribute {
  return bytesValue(encodeOffsetSet(runs, 0));
}

/** Four varints per lane: index, floor + 1 or 0, review time and reservation size. */
export function lanesValue(lanes: readonly LaneEntry[]): Attribute {
  return bytesValue(
    encodeVarints(
      lanes.flatMap(({ index, floor = -1, reviewMs, granted }) => [
        index,
        floor + 1,
        reviewMs,
        granted,
      ]),
    ),
  );
}

function readLanes(reader: VarintReader): readonly LaneEntry[] {
  const lanes: LaneEntry[] = [];
  while (reader.position < reader.source.length) {
    const [index, floor] = [reader.next('lane'), reader.next('floor') - 1];
    lanes.push({
      index,
      reviewMs: reader.next('review time'),
      granted: reader.next('reservation'),
      ...(floor >= 0 && { floor: offset(floor) }),
    });
  }
  return lanes;
}

function decodeTotals(item: Item): RowTotals {
  const totals = { ...NO_TOTALS };
  // Totals of an uncounted group can be negative.
  for (const [name, field] of TOTAL_ATTRIBUTES) {
    const value = item[name];
    if (value && 'N' in value) totals[field] = Number(value.N);
  }
  return totals;
}

/** b reserved offsets, y lanes in use, z end of draining, v end of diverted receives, f first deferred offset,
 * i lines, it times of keys, ir keys with retries, j queue state, o outbox, od its last drop, g unreported gap. */
function decodeScaling(item: Item, id: GroupId) {
  try {
    return {
      totals: decodeTotals(item),
      ...(!item['tc'] && { needsRecount: true as const }),
      ...(item['b'] && { reserved: readOffsetSet(new VarintReader(bytesOf(item, 'b')), 0) }),
      ...(item['y'] && { lanes: readLanes(new VarintReader(bytesOf(item, 'y'))) }),
      ...(item['i'] && { turns: decodeTurns(bytesOf(item, 'i')) }),
      ...(item['it'] && { keyTimes: decodeKeyTimes(bytesOf(item, 'it')) }),
      ...decodeRetries(item),
      ...(item['j'] && { queue: decodeQueueState(textOf(item, 'j')) }),
      ...(item['o'] && {
        outbox: decodeOutbox(textOf(item, 'o')),
      }),
      ...(item['g'] && { gap: decodeGap(textOf(item, 'g')) }),
      ...(item['z'] && { drainUntilMs: numberOf(item, 'z') }),
      ...(item['v'] && { divertedUntilMs: numberOf(item, 'v') }),
      ...(item['iu'] && { isolatingUntilMs: numberOf(item, 'iu') }),
    };
  } catch (error) {
    throw asCorrupt(error, `lanes of group ${id}`);
  }
}

function decodeRetries(item: Item): Pick<GroupState, 'retryKeys' | 'retryNotes'> {
  const notes = Object.keys(item)
    .filter((name) => name.startsWith(NOTE_PREFIX))
    .map((name) => [name.slice(NOTE_PREFIX.length), decodeRetryKeys(bytesOf(item, name))] as const);
  return {
    ...(item['ir'] && { retryKeys: decodeRetryKeys(bytesOf(item, 'ir')) }),
    ...(notes.length > 0 && { retryNotes: new Map(notes) }),
  };
}

export function decodeHot(item: Item): HotGroup {
  return decoded('the state of a group', () => readHot(item));
}

function readHot(item: Item): HotGroup {
  const id = groupId(textOf(item, 'k').slice(1, 33));
  const optional = (name: string) => (item[name] === undefined ? undefined : numberOf(item, name));
  const [seeking, active, leaseDueMs] = [optional('q'), optional('a'), optional('l')];
  const state = {
    epoch: numberOf(item, 'e'),
    version: numberOf(item, 'x'),
    rowsVersion: rowsVersionOf(item),
    claimed: offset(numberOf(item, 'n')),
    ...(seeking !== undefined && { seeking: offset(seeking) }),
    members: decodeMembers(mapOf(item, 'm'), id),
    ...(active !== undefined && { active }),
    claims: decodeClaims(mapOf(item, 'c'), id),
    settled: decodeSettled(mapOf(item, 'd'), id),
    usedMs: numberOf(item, 'u'),
    ...decodeScaling(item, id),
    ...(leaseDueMs !== undefined && { leaseDueMs }),
  };
  return { groupId: id, state, revision: numberOf(item, 'r') };
}

export function rowsVersionOf(item: Item | undefined): number {
  return item?.['w'] === undefined ? 0 : numberOf(item, 'w');
}

/** Map keys are short because every write is billed by item size. */
export function memberPath(key: string): string {
  return Buffer.from(hashBytes(key)).toString('base64url');
}

export function claimPath(n: number): string {
  return n.toString(36);
}

export function settledPath(n: number): string {
  return (n % SETTLED_MAX).toString(36);
}

export function memberValue({ order, untilMs }: Member): Attribute {
  return bytesValue(encodeVarints([order, untilMs]));
}

export function claimValue(claim: Claim): Attribute {
  return bytesValue(encodeClaim(claim));
}

export function settledValue(hash: string): Attribute {
  return bytesValue(hashBytes(hash));
}

function decodeMembers(map: Item, id: GroupId): readonly Member[] {
  return Object.entries(map)
    .map(([path, value]) => decodeMember(path, value, `member ${path} of group ${id}`))
    .sort((a, b) => a.order - b.order);
}

function decodeMember(path: string, value: Attribute, label: string): Member {
  const reader = new VarintReader(asBytes(value, () => label));
  try {
    const member = {
      key: Buffer.from(path, 'base64url').toString('hex'),
      order: reader.next('order'),
      untilMs: reader.next('until'),
    };
    if (reader.position !== reader.source.length) throw new CorruptChunk('trailing bytes');
    return member;
  } catch (error) {
    throw asCorrupt(error, label);
  }
}

function decodeClaims(map: Item, id: GroupId): ReadonlyMap<number, Claim> {
  const claims = Object.entries(map).map(([path, value]): [number, Claim] => {
    const n = Number.parseInt(path, 36);
    const label = `claim ${n} of group ${id}`;
    return [
      n,
      decodeClaim(
        asBytes(value, () => label),
        n,
        label,
      ),
    ];
  });
  return new Map(claims.sort(([a], [b]) => a - b));
}

function decodeSettled(map: Item, id: GroupId): ReadonlyMap<number, string> {
  const settled = Object.entries(map).map(([path, value]): [number, string] => {
    const bytes = asBytes(value, () => `recent settlements of group ${id}`);
    return [Number.parseInt(path, 36), Buffer.from(bytes).toString('hex')];
  });
  return new Map(settled.sort(([a], [b]) => a - b));
}
