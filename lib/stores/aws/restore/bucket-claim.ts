/**
 * The bucket's claim names the one table of a family that may delete in it (SPEC FD21, PROTOCOL R42). A table cannot
 * know the buckets of its clones, and a copy of a bucket has the same objects, so the claim's name includes the bucket.
 */

import { decoded } from '../../../ports/store-error.ts';
import { bucketClaimName } from '../../format/object-key.ts';
import { type Objects, objectNames } from '../shared/objects.ts';
import { loadSuccession } from './replacement-record.ts';
import { familyOf, type Standing } from './table-standing.ts';

/** Every object under the prefix is read as a replacement record. This one replaces nothing. */
const EMPTY_RECORD = { by: '', lineages: [] };

export interface Claimant {
  readonly name: string;
  readonly bucket: string;
  readonly objects: Objects;
}

function claimName({ name, bucket }: Claimant, standing: Standing): string {
  return bucketClaimName(bucket, familyOf(standing, name));
}

/** The table that the claim names, or the last one to replace that. Undefined if the bucket is unclaimed. */
export async function loadHolder(
  claimant: Claimant,
  standing: Standing,
): Promise<string | undefined> {
  const { name, objects } = claimant;
  const objectName = claimName(claimant, standing);
  const bytes = await objects.get(objectName);
  if (bytes === undefined) return undefined;
  const holder = decoded(`object ${objectName}`, () => {
    const claim: { readonly table?: unknown } = JSON.parse(new TextDecoder().decode(bytes));
    return typeof claim.table === 'string' ? claim.table : undefined;
  });
  if (holder === name) return name;
  // A version before 0.8.0 leaves the claim as it is when it takes over.
  const { owner } = await loadSuccession(objects, { name: holder, lineage: standing.lineage });
  return owner ?? holder;
}

/** Claims an unclaimed bucket, and returns its holder. Of two tables that try at once, the first write wins. */
export async function ensureClaim(claimant: Claimant, standing: Standing): Promise<string> {
  const { name, objects } = claimant;
  const holder = await loadHolder(claimant, standing);
  if (holder !== undefined) return holder;
  // The rollback of a first deployment deletes only an empty bucket (SPEC FD26).
  return (await isEmptyBucket(objects)) ? name : await writeClaim(claimant, standing);
}

export async function isEmptyBucket(objects: Objects): Promise<boolean> {
  const { done } = await objectNames(objects, '').next();
  return done === true;
}

async function writeClaim(claimant: Claimant, standing: Standing): Promise<string> {
  const { name, objects } = claimant;
  const claim = JSON.stringify({ ...EMPTY_RECORD, table: name });
  await objects.put(claimName(claimant, standing), new TextEncoder().encode(claim));
  // A bucket whose versioning is new may not show the object yet.
  return (await loadHolder(claimant, standing)) ?? name;
}

/** Returns the holder, which is another table only if that has claimed the bucket in between. */
export async function moveClaim(claimant: Claimant, standing: Standing): Promise<string> {
  await claimant.objects.deleteMany([claimName(claimant, standing)]);
  return await writeClaim(claimant, standing);
}

export function describeHolder(claimant: Claimant, standing: Standing, holder: string): string {
  return `table ${claimant.name} deletes no objects, because ${describeClaim(claimant, standing, holder)}`;
}

export function describeClaim(claimant: Claimant, standing: Standing, holder: string): string {
  const { name, bucket } = claimant;
  const object = `s3://${bucket}/${claimName(claimant, standing)}`;
  return `table ${holder} has claimed the bucket ${bucket}; check the names of both. If ${name} is to serve from it instead, stop ${holder}, wait ten minutes, and run aws s3 rm ${object}`;
}
