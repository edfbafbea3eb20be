/**
 * Builds the update expression for a group's hot item (PROTOCOL R15). Each claim is one value,
 * compared with the value that was read, so a concurrent removal, partial settlement or extension
 * fails the condition. Structural changes also check the epoch and version. Settlements and
 * extensions of different claims use separate paths and never conflict.
 */

import type { RetryKey } from '../../../core/fairness/lines.ts';
import { notesOf, retryKeysOf } from '../../../core/fairness/retry-keys.ts';
import { totalsAfter } from '../../../core/groups/apply-change.ts';
import {
  type ClaimChange,
  equalClaims,
  type GroupChange,
  type RowChange,
  type Structure,
} from '../../../core/groups/group-change.ts';
import {
  type GroupState,
  type Member,
  memberBy,
  NO_TOTALS,
  SETTLED_MAX,
} from '../../../core/groups/group-state.ts';
import { equalRuns } from '../../../core/groups/offset-runs.ts';
import type { Gap } from '../../../core/log/position.ts';
import { encodeGap, encodeOutbox, encodeQueueState } from '../../format/stored-queue.ts';
import { encodeKeyTimes, encodeRetryKeys, encodeTurns } from '../../format/stored-turns.ts';
import { bytesValue, numberValue, textValue } from '../shared/attribute.ts';
import type { Attribute, Item, ItemKey, UpdateRequest } from '../shared/table.ts';
import {
  claimPath,
  claimValue,
  encodeNewHot,
  HOT,
  lanesValue,
  memberPath,
  memberValue,
  NOTE_PREFIX,
  reservedValue,
  settledPath,
  settledValue,
  TOTAL_ATTRIBUTES,
} from './hot-item.ts';

/** Returns undefined for an empty change. */
export function groupUpdate(key: ItemKey, change: GroupChange): UpdateRequest | undefined {
  const { structure, members = [], claims = [], settled = [], rows = [] } = change;
  const builder = new UpdateBuilder();
  if (structure !== undefined) addStructure(builder, structure, members);
  for (const member of members) addMember(builder, member, structure === undefined);
  addClaims(builder, claims);
  for (const { n, hash } of settled) {
    builder.set(builder.path(HOT.settled, settledPath(n)), settledValue(hash));
  }
  if (rows.length > 0) builder.add(HOT.rowsVersion, numberValue(1));
  if (change.revival) {
    builder.condition(`${HOT.epoch} = ${builder.value(numberValue(change.revival.epoch))}`);
    builder.condition(`${HOT.revision} = ${builder.value(numberValue(change.revival.revision))}`);
  }
  addTotals(builder, change);
  addNotes(builder, change);
  if (builder.isEmpty) return undefined;
  // A late renewal can only end a membership early.
  const isRenewal = structure === undefined && members.length > 0 && claims.length === 0;
  return { ...builder.request(key), ...(isRenewal && { lateEffect: 'concurrent' }) };
}

/** The hot item's part in a seek's row changes. It can be empty, so it needs the clause that tracking adds. */
export function totalsUpdate(key: ItemKey, rows: readonly RowChange[]): UpdateRequest {
  const builder = new UpdateBuilder();
  addTotals(builder, { rows });
  return builder.request(key);
}

interface SeekEnd {
  readonly state: GroupState;
  readonly target: number;
  /** The keys of the remaining rows, which were read after `state`. They replace its keys and notes. */
  readonly retryKeys: readonly RetryKey[];
}

/** Concurrent nacks can leave any number of notes, and an expression has at most 4 KB. */
const NOTES_PER_UPDATE = 200;

export function seekEndUpdates(
  key: ItemKey,
  { state, target, retryKeys }: SeekEnd,
): UpdateRequest[] {
  const duringSeek = (notes: readonly string[]): UpdateBuilder => {
    const builder = new UpdateBuilder();
    builder.condition(`${HOT.epoch} = ${builder.value(numberValue(state.epoch))}`);
    builder.condition(`${HOT.seeking} = ${builder.value(numberValue(target))}`);
    for (const id of notes) builder.remove(notePath(builder, id));
    return builder;
  };
  const notes = [...(state.retryNotes?.keys() ?? [])];
  const earlier: UpdateBuilder[] = [];
  while (notes.length > NOTES_PER_UPDATE)
    earlier.push(duringSeek(notes.splice(0, NOTES_PER_UPDATE)));
  const last = duringSeek(notes);
  last.set(HOT.claimed, numberValue(target));
  last.remove(HOT.seeking);
  last.write(HOT.retryKeys, retryKeysValue(retryKeys));
  return [...earlier, last].map((builder) => builder.request(key));
}

function addTotals(builder: UpdateBuilder, { rows = [], recount }: GroupChange): void {
  const added = totalsAfter(NO_TOTALS, rows);
  for (const [name, field] of TOTAL_ATTRIBUTES) {
    if (recount) builder.set(`#${name}`, numberValue(recount.totals[field]));
    else if (added[field] !== 0) builder.add(`#${name}`, { N: String(added[field]) });
  }
  if (recount === undefined) return;
  builder.set(HOT.hasCompleteTotals, numberValue(1));
  builder.condition(`${HOT.epoch} = ${builder.value(numberValue(recount.epoch))}`);
  requireRowsVersion(builder, recount.rowsVersion);
}

function addNotes(builder: UpdateBuilder, change: GroupChange): void {
  const notes = notesOf(change);
  const folded = new Set(change.structure?.folded);
  // A joined change can fold a note of its own, which is then never stored.
  for (const [id, keys] of notes)
    if (!folded.has(id)) builder.write(notePath(builder, id), retryKeysValue(keys));
  for (const id of folded) if (!notes.has(id)) builder.remove(notePath(builder, id));
}

function notePath(builder: UpdateBuilder, id: string): string {
  return builder.name(NOTE_PREFIX + id);
}

function retryKeysValue(keys: readonly RetryKey[]): Attribute | null {
  return keys.length === 0 ? null : bytesValue(encodeRetryKeys(keys));
}

function requireRowsVersion(builder: UpdateBuilder, version: number): void {
  builder.condition(
    version === 0
      ? `attribute_not_exists(${HOT.rowsVersion})`
      : `${HOT.rowsVersion} = ${builder.value(numberValue(version))}`,
  );
}

/** The fields of a structure that are stored as plain numbers. */
const NUMBER_FIELDS = [
  'claimed',
  'active',
  'usedMs',
  'leaseDueMs',
  'drainUntilMs',
  'divertedUntilMs',
  'isolatingUntilMs',
] as const;

/** The whole item of a root that has no seek in progress. */
export function encodeHot(key: ItemKey, state: GroupState, revision: number): Item {
  const item = { ...encodeNewHot(key, state, revision) };
  const structure = { ...state, nextVersion: state.version, retryKeys: retryKeysOf(state) };
  for (const [path, value] of structureAttributes(structure))
    if (value !== null) item[path.slice(1)] = value;
  for (const [name, field] of TOTAL_ATTRIBUTES) item[name] = numberValue(state.totals[field]);
  return state.rowsVersion === 0 ? item : { ...item, w: numberValue(state.rowsVersion) };
}

/** Null removes the attribute. */
function structureAttributes(structure: Structure): ReadonlyMap<string, Attribute | null> {
  const { reserved, lanes, gap } = structure;
  const values = new Map<string, Attribute | null>();
  for (const field of NUMBER_FIELDS) {
    const value = structure[field];
    if (value !== undefined) values.set(HOT[field], value === null ? null : numberValue(value));
  }
  if (reserved) values.set(HOT.reserved, reserved.length === 0 ? null : reservedValue(reserved));
  if (lanes) values.set(HOT.lanes, lanes.length === 0 ? null : lanesValue(lanes));
  addTurns(values, structure);
  if (structure.queue) values.set(HOT.queue, textValue(encodeQueueState(structure.queue)));
  if (structure.outbox) values.set(HOT.outbox, textValue(encodeOutbox(structure.outbox)));
  if (gap !== undefined) values.set(HOT.gap, gapValue(gap));
  return values;
}

function addTurns(
  values: Map<string, Attribute | null>,
  { turns, keyTimes, retryKeys }: Structure,
): void {
  if (retryKeys) values.set(HOT.retryKeys, retryKeysValue(retryKeys));
  if (turns !== undefined) values.set(HOT.turns, turns && bytesValue(encodeTurns(turns)));
  if (keyTimes !== undefined)
    values.set(HOT.keyTimes, keyTimes && bytesValue(encodeKeyTimes(keyTimes)));
}

function gapValue(gap: Gap | null): Attribute | null {
  return gap && textValue(encodeGap(gap));
}

function addStructure(
  builder: UpdateBuilder,
  structure: Structure,
  members: readonly Member[],
): void {
  const { epoch, version, nextVersion, gone = [] } = structure;
  builder.condition(`${HOT.epoch} = ${builder.value(numberValue(epoch))}`);
  builder.condition(`${HOT.version} = ${builder.value(numberValue(version))}`);
  builder.condition(`attribute_not_exists(${HOT.seeking})`);
  if (structure.rowsVersion !== undefined) requireRowsVersion(builder, structure.rowsVersion);
  builder.set(HOT.version, numberValue(nextVersion));
  for (const [path, value] of structureAttributes(structure)) builder.write(path, value);
  for (const key of gone) {
    // An expression may write a path only once, so a member that leaves and rejoins is only set.
    if (!members.some((one) => one.key === key))
      builder.remove(builder.path(HOT.members, memberPath(key)));
  }
}

function addMember(builder: UpdateBuilder, member: Member, mustExist: boolean): void {
  const path = builder.path(HOT.members, memberPath(member.key));
  if (mustExist) builder.condition(`attribute_exists(${path})`);
  builder.set(path, memberValue(member));
}

function addClaims(builder: UpdateBuilder, claims: readonly ClaimChange[]): void {
  const paths = new Map<number, string>();
  const pathOf = (n: number) => {
    const path = paths.get(n) ?? builder.path(HOT.claims, claimPath(n));
    paths.set(n, path);
    return path;
  };
  for (const { before } of claims) {
    if (before === undefined) continue;
    builder.condition(`${pathOf(before.n)} = ${builder.value(claimValue(before))}`);
  }
  for (const { after } of claims) {
    if (after !== undefined) builder.set(pathOf(after.n), claimValue(after));
  }
  for (const n of endedClaims(claims)) builder.remove(pathOf(n));
}

function endedClaims(claims: readonly ClaimChange[]): readonly number[] {
  const kept = new Set(claims.flatMap(({ after }) => after?.n ?? []));
  return claims.flatMap(({ before }) => before?.n ?? []).filter((n) => !kept.has(n));
}

/**
 * True if the state shows every effect of the change: either it or an indistinguishable change was
 * applied. A change that only removes claims leaves no evidence.
 */
export function showsChange(state: GroupState, change: GroupChange): boolean {
  const { structure, members = [], claims = [], settled = [] } = change;
  const hasTrace =
    structure !== undefined ||
    settled.length > 0 ||
    members.length > 0 ||
    claims.some(({ after }) => after !== undefined);
  return (
    hasTrace &&
    (structure === undefined || showsStructure(state, structure)) &&
    // Two sweeps or refills can leave the same state and yet change different rows. A new claim identifies its change.
    ((structure?.rowsVersion ?? structure?.retryKeys) === undefined ||
      claims.some(({ before }) => before === undefined)) &&
    members.every((one) => equalMembers(memberBy(state, one.key), one)) &&
    claims.every(
      ({ after }) => after === undefined || equalClaims(state.claims.get(after.n), after),
    ) &&
    endedClaims(claims).every((n) => !state.claims.has(n)) &&
    settled.every(({ n, hash }) => state.settled.get(n % SETTLED_MAX) === hash)
  );
}

function showsStructure(state: GroupState, structure: Structure): boolean {
  const { epoch, nextVersion, reserved } = structure;
  return (
    state.epoch === epoch &&
    state.version === nextVersion &&
    // Two byte counts or plans can leave the same state and yet change different rows.
    [structure.queue, structure.outbox, structure.gap].every((field) => field === undefined) &&
    showsTurns(state, structure) &&
    showsKeyTimes(state, structure) &&
    (reserved === undefined || equalRuns(state.reserved ?? [], reserved)) &&
    NUMBER_FIELDS.every(
      (field) => structure[field] === undefined || state[field] === (structure[field] ?? undefined),
    )
  );
}

function showsTurns(state: GroupState, { turns }: Structure): boolean {
  if (turns === undefined) return true;
  if (turns === null || state.turns === undefined) return !turns && !state.turns;
  return Buffer.compare(encodeTurns(turns), encodeTurns(state.turns)) === 0;
}

function showsKeyTimes(state: GroupState, { keyTimes }: Structure): boolean {
  if (keyTimes === undefined) return true;
  if (keyTimes === null || state.keyTimes === undefined) return !keyTimes && !state.keyTimes;
  return Buffer.compare(encodeKeyTimes(keyTimes), encodeKeyTimes(state.keyTimes)) === 0;
}

function equalMembers(a: Member | undefined, b: Member): boolean {
  return a?.order === b.order && a.untilMs === b.untilMs;
}

class UpdateBuilder {
  readonly #conditions: string[] = [];
  readonly #sets: string[] = [];
  readonly #removes: string[] = [];
  readonly #adds: string[] = [];
  readonly #names: Record<string, string> = {};
  readonly #values: Record<string, Attribute> = {};
  #aliases = 0;

  get isEmpty(): boolean {
    return this.#sets.length + this.#removes.length + this.#adds.length === 0;
  }

  condition(clause: string): void {
    this.#conditions.push(clause);
  }

  set(path: string, value: Attribute): void {
    this.#sets.push(`${path} = ${this.value(value)}`);
  }

  remove(path: string): void {
    this.#removes.push(path);
  }

  /** Null removes the attribute. */
  write(path: string, value: Attribute | null): void {
    if (value === null) this.remove(path);
    else this.set(path, value);
  }

  add(path: string, value: Attribute): void {
    this.#adds.push(`${path} ${this.value(value)}`);
  }

  path(map: string, key: string): string {
    return `${map}.${this.name(key)}`;
  }

  name(key: string): string {
    const alias = `#p${this.#aliases++}`;
    this.#names[alias] = key;
    return alias;
  }

  value(value: Attribute): string {
    const placeholder = `:${this.#aliases++}`;
    this.#values[placeholder] = value;
    return placeholder;
  }

  request(key: ItemKey): UpdateRequest {
    const sets = this.#sets.length > 0 ? [`SET ${this.#sets.join(', ')}`] : [];
    const removes = this.#removes.length > 0 ? [`REMOVE ${this.#removes.join(', ')}`] : [];
    const adds = this.#adds.length > 0 ? [`ADD ${this.#adds.join(', ')}`] : [];
    // Without a condition, DynamoDB would create a missing item.
    const conditions = this.#conditions.length > 0 ? this.#conditions : ['attribute_exists(#k)'];
    return {
      key,
      update: [...sets, ...removes, ...adds].join(' '),
      condition: conditions.join(' AND '),
      names: this.#names,
      values: this.#values,
    };
  }
}
