/**
 * What the layout item says about the table itself (PROTOCOL R42): `b` its lineage, `n` its name, `c` its bucket, `o` the
 * tables that it has yet to replace, `m` its family in all buckets, `f` the first table of a family without a lineage,
 * `p` its binding to a bucket, `h` the place of a repair outside its bucket, `r` its successor, `u` its layout while it has one,
 * and `g` a version of these.
 * A restore copies them all. The table must be unguarded, because the guard refuses a table that has a successor.
 */
import {
  asText,
  listOf,
  listValue,
  numberOf,
  numberValue,
  textIn,
  textValue,
} from '../shared/attribute.ts';
import type { Attribute, Item, Table, UpdateRequest } from '../shared/table.ts';
import { LAYOUT_KEY } from '../shared/table-layout.ts';

/** Every earlier release stops at a layout that it does not know, and so deletes nothing either. */
const REPLACED_LAYOUT = 9_999;

/** A table, and the bucket that it serves from. If that is unknown, it can be any. */
export interface Placement {
  readonly name: string;
  readonly bucket: string | undefined;
}

export interface Standing {
  readonly item: Item | undefined;
  readonly version: number;
  readonly layout: number;
  readonly lineage: number | undefined;
  /** In a copy that was never repaired, this is the name of its original. */
  readonly storedName: string | undefined;
  /** Until a copy has taken over, this is the bucket of its original. */
  readonly storedBucket: string | undefined;
  readonly originals: readonly string[];
  /** The table and all of its originals, newest first, if they use several buckets. */
  readonly moves: readonly Placement[];
  /** The table and the bucket of the last repair, if that is not the recorded bucket. */
  readonly repaired: Placement | undefined;
  /** It binds only the table that it names. Versions before 0.9.0 overwrite the recorded bucket, but leave this. */
  readonly binding: Placement | undefined;
  readonly successor: string | undefined;
}

export async function loadStanding(table: Table): Promise<Standing> {
  return standingOf(await table.get(LAYOUT_KEY));
}

export function standingOf(item: Item | undefined): Standing {
  const textsOf = (attribute: string): readonly string[] =>
    item?.[attribute]
      ? listOf(item, attribute).map((one) => asText(one, () => 'the layout item'))
      : [];
  const storedName = textIn(item, 'n');
  const storedBucket = textIn(item, 'c');
  const originals = textsOf('o');
  const moves = textsOf('m').map(decodePlacement);
  // A version before 0.8.0 leaves it when it takes over.
  const repaired = originals.length > 0 ? textIn(item, 'h') : undefined;
  const binding = textIn(item, 'p');
  return {
    item,
    version: item?.['g'] ? numberOf(item, 'g') : 0,
    layout: item ? numberOf(item, item['u'] ? 'u' : 'v') : 1,
    lineage: item?.['b'] && numberOf(item, 'b'),
    storedName,
    storedBucket,
    originals,
    moves: originals.length > 0 ? moves : currentMoves(moves, storedName, storedBucket),
    repaired: repaired === undefined ? undefined : decodePlacement(repaired),
    binding: binding === undefined ? undefined : decodePlacement(binding),
    successor: textIn(item, 'r'),
  };
}

/** A version before 0.8.0 leaves the list as it is when it takes over, and when it records another bucket. */
function currentMoves(
  moves: readonly Placement[],
  name: string | undefined,
  bucket: string | undefined,
): readonly Placement[] {
  if (!moves.some((one) => one.name === name)) return [];
  return moves.map((one) => (one.name === name ? { ...one, bucket } : one));
}

/** Neither name can contain a slash. */
function encodePlacement({ name, bucket }: Placement): Attribute {
  return textValue(`${name}/${bucket}`);
}

function decodePlacement(text: string): Placement {
  const [name = '', bucket] = text.split('/');
  return { name, bucket };
}

/** DynamoDB also accepts a table's ARN. */
export function plainTableName(nameOrArn: string): string {
  return nameOrArn.slice(nameOrArn.lastIndexOf('/') + 1);
}

export function isUnrepairedCopy({ storedName }: Standing, name: string): boolean {
  return storedName !== undefined && storedName !== name;
}

/** The originals that every version knows. It takes them all to use `storedBucket`. */
function listedOriginals(standing: Standing, name: string): readonly string[] {
  const { storedName = name, originals } = standing;
  return storedName === name ? originals : [storedName, ...originals];
}

/** The tables that still own the objects which this one refers to, each in its bucket. The nearest is first. */
export function unreplacedOriginals(standing: Standing, name: string): readonly Placement[] {
  const { storedBucket, moves } = standing;
  const unmoved = [...new Set(listedOriginals(standing, name))]
    .filter((one) => !moves.some((move) => move.name === one))
    .map((one) => ({ name: one, bucket: storedBucket }));
  return [...moves, ...unmoved].filter((one) => one.name !== name);
}

/** The bucket that the table serves from. A copy inherits it, until it serves from another or takes over there. */
export function recordedBucket({ moves, storedBucket }: Standing): string | undefined {
  return moves[0]?.bucket ?? storedBucket;
}

/** The recorded bucket, unless the table has only inherited it from an original. */
export function servedBucket(standing: Standing, name: string): string | undefined {
  const recorded = recordedBucket(standing);
  const originals = unreplacedOriginals(standing, name);
  // A new table serves before its first maintenance records the bucket.
  if (originals.length === 0) return recorded ?? boundBucket(standing, name);
  const isInherited = originals.some((one) => one.bucket === recorded);
  return isInherited ? undefined : recorded;
}

export function boundBucket({ binding }: Standing, name: string): string | undefined {
  return binding?.name === name ? binding.bucket : undefined;
}

/** Until the table is bound, it is what an earlier version recorded. A copy has none until it is repaired or serves. */
export function ownBucket(standing: Standing, name: string): string | undefined {
  const { repaired } = standing;
  return (
    boundBucket(standing, name) ??
    servedBucket(standing, name) ??
    (repaired?.name === name ? repaired.bucket : undefined)
  );
}

/** The bucket that the table belongs to: its own, or else its original's. */
export function expectedBucket(standing: Standing, name: string): string | undefined {
  return ownBucket(standing, name) ?? recordedBucket(standing);
}

export function belongsElsewhere(
  standing: Standing,
  { name, bucket }: Readonly<Record<'name' | 'bucket', string>>,
): boolean {
  return !mayUse({ bucket: expectedBucket(standing, name) }, bucket);
}

export function bindingUpdate(read: Standing, self: Placement): UpdateRequest {
  return versionedUpdate(read, { p: encodePlacement(self) });
}

/** The same for a table and all of its copies. */
export function familyOf(standing: Standing, name: string): string {
  const { lineage, item } = standing;
  if (lineage !== undefined) return String(lineage);
  return textIn(item, 'f') ?? unreplacedOriginals(standing, name).at(-1)?.name ?? name;
}

export function mayUse({ bucket: own }: Pick<Placement, 'bucket'>, bucket: string): boolean {
  return own === undefined || own === bucket;
}

export interface PendingTakeOver {
  readonly detail: string;
  readonly fix: string;
}

export type StoreAddress = Readonly<Record<'name' | 'bucket' | 'region', string>>;

/** The flags with which a printed `varve audit` finds this table. */
export function auditFlags({ name, bucket, region }: StoreAddress): string {
  return `--store aws --region ${region} --bucket ${bucket} --table ${name}`;
}

/** Undefined unless the table is a copy in its original's bucket, and has not taken over (SPEC FD18). */
export function originalInBucket(
  standing: Standing,
  { name, bucket }: Omit<StoreAddress, 'region'>,
): string | undefined {
  return unreplacedOriginals(standing, name).find((one) => mayUse(one, bucket))?.name;
}

export function pendingTakeOver(
  standing: Standing,
  address: StoreAddress,
): PendingTakeOver | undefined {
  const original = originalInBucket(standing, address);
  if (original === undefined) return undefined;
  const { name } = address;
  const location = auditFlags(address);
  return {
    detail: `table ${name} deletes no objects, because it is a copy of ${original} and has not taken over its bucket`,
    fix: isUnrepairedCopy(standing, name)
      ? `stop all writers, and run varve audit --repair --take-over --restore-point TIME ${location}`
      : `stop table ${original}, and run varve audit --replaces ${original} ${location}`,
  };
}

export function describePending({ detail, fix }: PendingTakeOver): string {
  return `${detail}; unless this is a drill, ${fix}`;
}

export function markReplaced(table: Table, read: Standing, successor: string): Promise<boolean> {
  return change(table, read, {
    r: textValue(successor),
    u: numberValue(read.layout),
    v: numberValue(REPLACED_LAYOUT),
  });
}

export function clearMark(table: Table, read: Standing): Promise<boolean> {
  return change(table, read, { v: numberValue(read.layout), r: undefined, u: undefined });
}

export interface Naming {
  /** If its bucket is unknown, the stored one stays. */
  readonly self: Placement;
  readonly originals: readonly Placement[];
  /** It has taken over, so its remaining originals are in other buckets. */
  readonly isOwner: boolean;
  readonly repaired?: Placement;
}

/** Writes `n`, `c` and `o` as earlier versions do, so that they protect what they always did. */
export function storeName(
  table: Table,
  read: Standing,
  { self, originals, isOwner, repaired }: Naming,
): Promise<boolean> {
  const earlier = listedOriginals(read, self.name);
  const isListed = (name: string): boolean =>
    earlier.includes(name) || !read.moves.some((one) => one.name === name);
  const listed = originals.map(({ name }) => name).filter((name) => !isOwner && isListed(name));
  const bucket = (listed.length === 0 && self.bucket) || read.storedBucket;
  const family = familyOf(read, self.name);
  return change(table, read, {
    ...(read.lineage === undefined && family !== self.name && { f: textValue(family) }),
    n: textValue(self.name),
    ...(bucket && { c: textValue(bucket) }),
    o: listValue(...listed.map(textValue)),
    m: movesOf([self, ...originals], bucket),
    h: repaired && encodePlacement(repaired),
  });
}

/** Records the bucket that the table serves from. A copy keeps its originals, and stays unrepaired if it is. */
export function storeBucket(table: Table, read: Standing, self: Placement): Promise<boolean> {
  const originals = unreplacedOriginals(read, self.name);
  if (listedOriginals(read, self.name).length === 0)
    return storeName(table, read, { self, originals, isOwner: true });
  return change(table, read, { m: movesOf([self, ...originals], read.storedBucket) });
}

function movesOf(family: readonly Placement[], stored: string | undefined): Attribute | undefined {
  const known = family.filter(({ bucket }) => bucket !== undefined);
  const hasMoved = known.some(({ bucket }) => bucket !== stored);
  return hasMoved ? listValue(...known.map(encodePlacement)) : undefined;
}

/** Returns false if the item has changed since it was read. */
async function change(table: Table, read: Standing, attributes: Partial<Item>): Promise<boolean> {
  const result = await table.update(versionedUpdate(read, attributes), 'versioned');
  return result.kind === 'done';
}

/** Removes the attributes that are undefined. */
function versionedUpdate({ item }: Standing, attributes: Partial<Item>): UpdateRequest {
  const values: Record<string, Attribute> = { ':one': numberValue(1) };
  const assignments: string[] = [];
  const removals: string[] = [];
  for (const [name, value] of Object.entries(attributes)) {
    if (value === undefined) removals.push(`#${name}`);
    else {
      values[`:${name}`] = value;
      assignments.push(`#${name} = :${name}`);
    }
  }
  const assignment = assignments.length > 0 ? `SET ${assignments.join(', ')} ` : '';
  const removal = removals.length > 0 ? `REMOVE ${removals.join(', ')} ` : '';
  const conditions = ['g', 'v'].map((name) => {
    const read = item?.[name];
    if (read === undefined) return `attribute_not_exists(#${name})`;
    values[`:${name}Read`] = read;
    return `#${name} = :${name}Read`;
  });
  return {
    key: LAYOUT_KEY,
    update: `${assignment}${removal}ADD #g :one`,
    condition: conditions.join(' AND '),
    values,
  };
}
