/** The SmallItems port. An item has g its tag, and d its value, z its deflated value or n the number of its parts (PROTOCOL R29). */

import { createHash } from 'node:crypto';
import { deflateSync, inflateSync } from 'node:zlib';
import type {
  ItemKind,
  ItemPage,
  ItemQuery,
  ItemSwap,
  ItemVersion,
  SmallItem,
  SmallItems,
} from '../../../ports/small-items.ts';
import type { AwsContext } from '../aws-context.ts';
import {
  bytesOf,
  bytesValue,
  numberOf,
  numberValue,
  textOf,
  textValue,
} from '../shared/attribute.ts';
import { underGeneration, writeUnderGeneration } from '../shared/generations.ts';
import type { Item, ItemKey, Table, TransactionStep } from '../shared/table.ts';

/** A write costs a unit per KB, and the filters of a hub deflate well. */
const PLAIN_BYTES_MAX = 16_000;
/** An item holds 400 KB. */
const PART_BYTES = 350_000;
const PAGE_BYTES = 1024 * 1024;
/** Every connect writes a client record. Retained messages share a partition, so that a filter is one query. */
const SHARDS = { client: 16, retained: 1, dropped: 1, election: 1 };

/** The prefix is that of MQTT, the first user of these items. */
function partitionOf(kind: ItemKind, shard: number): string {
  return `mqtt.${kind}.${shard}`;
}

function keyOf(kind: ItemKind, key: string): ItemKey {
  return {
    k: partitionOf(kind, createHash('sha256').update(key).digest().readUInt8(0) % SHARDS[kind]),
    s: key,
  };
}

/** Each part has its own partition, because one takes only 1,000 write units a second. */
function partKey({ k, s }: ItemKey, index: number): ItemKey {
  return { k: `${k}.${index}.${s}`, s: 'part' };
}

function partCount(head: Item | undefined): number {
  return head?.['n'] ? numberOf(head, 'n') : 0;
}

const tagOf = (item: Item | undefined) => item && textOf(item, 'g');

/** A damaged item keeps its key and tag, so that it fails no list and can be replaced. */
function emptyIfDamaged(decode: () => Uint8Array): Uint8Array {
  try {
    return decode();
  } catch {
    return new Uint8Array();
  }
}

/** An item with parts is read again with them, so the result can be newer, or gone. */
async function assemble(table: Table, head: Item | undefined): Promise<SmallItem | undefined> {
  if (!head) return undefined;
  const key = { k: textOf(head, 'k'), s: textOf(head, 's') };
  const named = { key: key.s, tag: textOf(head, 'g') };
  if (!head['n'])
    return {
      ...named,
      value: emptyIfDamaged(() =>
        head['z'] ? inflateSync(bytesOf(head, 'z')) : bytesOf(head, 'd'),
      ),
    };
  const keys = Array.from({ length: partCount(head) }, (_, index) => partKey(key, index));
  const found = new Map(
    (await table.transactGet([key, ...keys])).map((item) => [textOf(item, 'k'), item]),
  );
  const current = found.get(key.k);
  if (tagOf(current) !== named.tag) return await assemble(table, current);
  const join = () => Buffer.concat(keys.map(({ k }) => bytesOf(found.get(k) ?? {}, 'z')));
  return { ...named, value: emptyIfDamaged(() => inflateSync(join())) };
}

/** The item, and then its parts. */
function split(key: ItemKey, { tag, value }: ItemVersion): Item[] {
  const at = ({ k, s }: ItemKey) => ({ k: textValue(k), s: textValue(s) });
  const head = { ...at(key), g: textValue(tag) };
  if (value.length <= PLAIN_BYTES_MAX) return [{ ...head, d: bytesValue(value) }];
  const deflated = deflateSync(value, { level: 1 });
  const length = Math.ceil(deflated.length / PART_BYTES);
  if (length === 1) return [{ ...head, z: bytesValue(deflated) }];
  const parts = Array.from({ length }, (_, index) => ({
    ...at(partKey(key, index)),
    z: bytesValue(deflated.subarray(index * PART_BYTES, (index + 1) * PART_BYTES)),
  }));
  return [{ ...head, n: numberValue(length) }, ...parts];
}

async function swap(
  context: AwsContext,
  { kind, key: name, expected, next }: ItemSwap,
): Promise<boolean> {
  const key = keyOf(kind, name);
  // A replacement needs no marker, because its tag is never reused.
  const isReplacement = expected !== undefined && next !== undefined;
  const { table, random } = isReplacement ? context : underGeneration(context, key);
  const guard =
    expected === undefined
      ? { condition: 'attribute_not_exists(#k)' }
      : { condition: '#g = :read', values: { ':read': textValue(expected) } };
  const [item, ...parts] = next ? split(key, next) : [];
  const write = item ? ({ kind: 'put', item } as const) : ({ kind: 'delete', key } as const);
  let current: Item | undefined;
  if (parts.length > 0) [current] = await table.transactGet([key]);
  else {
    const alone = { ...guard, condition: `${guard.condition} AND attribute_not_exists(#n)` };
    const result = await (item && isReplacement
      ? table.put({ item, ...alone }, 'versioned')
      : writeUnderGeneration(context, key, { ...write, ...alone }));
    if (result.kind === 'done') return true;
    current = result.item;
  }
  if (tagOf(current) !== expected) return tagOf(current) === next?.tag;
  const steps: TransactionStep[] = [
    { ...write, ...guard },
    ...parts.map((part) => ({ kind: 'put' as const, item: part })),
  ];
  for (let index = parts.length; index < partCount(current); index++)
    steps.push({ kind: 'delete', key: partKey(key, index) });
  const result = await table.transact(steps, random.hex128());
  return result.kind === 'done' || tagOf(result.steps[0]?.item) === next?.tag;
}

async function list(
  table: Table,
  kind: ItemKind,
  { range, isWanted, page = '[0]' }: ItemQuery,
): Promise<ItemPage> {
  const [shard, start]: [number, ({ page: string } | { from: string })?] = JSON.parse(page);
  const found = await table.query({ k: partitionOf(kind, shard), ...range, ...start });
  const items: SmallItem[] = [];
  let bytes = 0;
  for (const head of found.items.filter((one) => isWanted?.(textOf(one, 's')) ?? true)) {
    if (bytes >= PAGE_BYTES)
      return { items, next: JSON.stringify([shard, { from: textOf(head, 's') }]) };
    const item = await assemble(table, head);
    if (item) items.push(item);
    bytes += item?.value.length ?? 0;
  }
  if (found.next !== undefined)
    return { items, next: JSON.stringify([shard, { page: found.next }]) };
  return shard + 1 < SHARDS[kind] ? { items, next: `[${shard + 1}]` } : { items };
}

export function createAwsSmallItems(context: AwsContext): SmallItems {
  const { table } = context;
  return {
    load: async (kind, key) => await assemble(table, await table.get(keyOf(kind, key))),
    swap: (request) => swap(context, request),
    list: (kind, query) => list(table, kind, query),
  };
}
