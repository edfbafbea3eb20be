/**
 * DynamoDB commits the items of a transaction one by one, and only TransactGetItems waits for that (PROTOCOL R20).
 * A reader that knows the keys confirms an absence with it. A Query cannot know which keys are about to appear, so a
 * tracked transaction lists them in attribute `tx` of its anchor, the item that is read before the Query.
 */

import type { Clock } from '../../../ports/clock.ts';
import type { Random } from '../../../ports/random.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { decodeTransactionEntry, encodeTransactionEntry } from '../../format/transaction-entry.ts';
import { type Ulid, ulidTimeMs } from '../../format/ulid.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import { setOf, textOf } from './attribute.ts';
import type {
  Item,
  ItemKey,
  Table,
  TransactionResult,
  TransactionStep,
  UpdateRequest,
} from './table.ts';
import { getAll } from './table-reads.ts';

export interface TableContext {
  readonly table: Table;
  readonly clock: Clock;
  readonly random: Random;
}

/** Readers leave younger entries to their writer, to avoid contending for the anchor. Safety does not depend on it. */
const ABANDONED_AFTER_MS = 30_000;

/** Returns undefined only if no decided transaction is still creating the item. */
export async function getConfirmed(table: Table, key: ItemKey): Promise<Item | undefined> {
  return (await table.get(key)) ?? (await table.transactGet([key]))[0];
}

/** {@link getConfirmed} for any number of distinct keys. */
export async function getAllConfirmed(
  table: Table,
  keys: readonly ItemKey[],
): Promise<readonly Item[]> {
  const items = await getAll(table, keys);
  const found = new Set(items.map((item) => keyText(keyOf(item))));
  const absent = keys.filter((key) => !found.has(keyText(key)));
  return [...items, ...(await getAll(table, absent, 'transactGet'))];
}

/**
 * Runs the anchor update and the steps as one transaction; the anchor is step 0 of the result. An ADD clause of the
 * update must come last. On success the result includes the current anchor, unless that read failed or it is gone.
 */
export async function transactTracked(
  context: TableContext,
  anchor: UpdateRequest,
  steps: readonly TransactionStep[],
): Promise<TransactionResult & { readonly anchor?: Item | undefined }> {
  const id = mintUlid(context);
  const entry = encodeEntry(id, steps);
  const result = await context.table.transact(
    [withEntry(anchor, entry), ...steps],
    Buffer.from(id).toString('hex'),
  );
  if (result.kind === 'conflict') return result;
  return { kind: 'done', anchor: await removeEntries(context.table, anchor.key, [entry]) };
}

/** {@link transactTracked} for readers that start at either of two anchors. The second is the last step of the result. */
export async function transactTrackedTwice(
  context: TableContext,
  [anchor, second]: readonly [UpdateRequest, UpdateRequest],
  steps: readonly TransactionStep[],
): ReturnType<typeof transactTracked> {
  const entry = encodeEntry(mintUlid(context), [{ ...anchor, kind: 'update' }, ...steps]);
  const result = await transactTracked(context, anchor, [...steps, withEntry(second, entry)]);
  if (result.kind === 'done') await removeEntries(context.table, second.key, [entry]);
  return result;
}

function withEntry(anchor: UpdateRequest, entry: Uint8Array): TransactionStep {
  const update = `${anchor.update}${/\bADD /.test(anchor.update) ? ',' : ' ADD'} #tx :tx`.trim();
  const values = { ...anchor.values, ':tx': { BS: [entry] } };
  return { ...anchor, kind: 'update', update, values };
}

/** Runs the steps in one transaction with the creation of their anchor, which keeps its entry. */
export async function transactWithNewAnchor(
  context: TableContext,
  anchor: Item,
  steps: readonly TransactionStep[],
): Promise<TransactionResult> {
  const id = mintUlid(context);
  const item = { ...anchor, tx: { BS: [encodeEntry(id, steps)] } };
  return await context.table.transact(
    [...steps, { kind: 'put', item }],
    Buffer.from(id).toString('hex'),
  );
}

/** Reads an anchor. Later reads see all items of every transaction that it reflects. */
export async function loadAnchor(context: TableContext, key: ItemKey): Promise<Item | undefined> {
  const anchor = await getConfirmed(context.table, key);
  await awaitTracked(context, anchor);
  return anchor;
}

/** {@link loadAnchor} for an item that was already read. Makes no request when no transaction is listed. */
export async function awaitTracked(
  { table, clock }: TableContext,
  anchor: Item | undefined,
): Promise<void> {
  if (anchor?.['tx'] === undefined) return;
  const entries = setOf(anchor, 'tx');
  await getAll(table, trackedKeys(anchor), 'transactGet');
  const cutoffMs = clock.nowMs() - ABANDONED_AFTER_MS;
  const abandoned = entries.filter(
    (entry) => ulidTimeMs(decodeTransactionEntry(entry).id) < cutoffMs,
  );
  if (abandoned.length > 0) await removeEntries(table, keyOf(anchor), abandoned);
}

/** The distinct keys of the transactions that an anchor lists. */
export function trackedKeys(anchor: Item): readonly ItemKey[] {
  const keys = setOf(anchor, 'tx').flatMap((entry) => decodeTransactionEntry(entry).keys);
  return [...new Map(keys.map((key) => [keyText(key), key])).values()];
}

async function removeEntries(
  table: Table,
  key: ItemKey,
  entries: readonly Uint8Array[],
): Promise<Item | undefined> {
  const request = {
    key,
    update: 'DELETE #tx :tx',
    condition: 'attribute_exists(#k)',
    values: { ':tx': { BS: entries } },
  };
  try {
    return (await table.update(request, 'obsolete')).item;
  } catch (error) {
    // A leftover entry only costs reads, and a later reader removes it.
    if (error instanceof StoreError) return undefined;
    throw error;
  }
}

function encodeEntry(id: Ulid, steps: readonly TransactionStep[]): Uint8Array {
  return encodeTransactionEntry({ id, keys: writtenKeys(steps) });
}

export function writtenKeys(steps: readonly TransactionStep[]): ItemKey[] {
  return steps
    .filter(({ kind }) => kind !== 'check')
    .map((step) => (step.kind === 'put' ? keyOf(step.item) : step.key));
}

export function keyOf(item: Item): ItemKey {
  return { k: textOf(item, 'k'), s: textOf(item, 's') };
}

function keyText({ k, s }: ItemKey): string {
  return `${k}\0${s}`;
}
