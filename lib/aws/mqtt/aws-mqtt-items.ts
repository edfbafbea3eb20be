/** The MqttItems port. An item has g its tag and d its value. */
import { createHash } from 'node:crypto';
import type { ItemKind, MqttItem, MqttItems } from '../../ports/mqtt-items.ts';
import { bytesOf, bytesValue, textOf, textValue } from '../shared/attribute.ts';
import type { Item, ItemKey, Table } from '../shared/table.ts';

/** Every connect writes a client record. Retained messages share a partition, so that a filter is one query. */
const SHARDS = { client: 16, retained: 1 };

function partitionOf(kind: ItemKind, shard: number): string {
  return `mqtt.${kind}.${shard}`;
}

function keyOf(kind: ItemKind, key: string): ItemKey {
  return {
    k: partitionOf(kind, createHash('sha256').update(key).digest().readUInt8(0) % SHARDS[kind]),
    s: key,
  };
}

function itemOf(item: Item): MqttItem {
  return { key: textOf(item, 's'), tag: textOf(item, 'g'), value: bytesOf(item, 'd') };
}

export function createAwsMqttItems(table: Table): MqttItems {
  return {
    async load(kind, key) {
      const item = await table.get(keyOf(kind, key));
      return item && itemOf(item);
    },
    async swap({ kind, key: name, expected, next }) {
      const key = keyOf(kind, name);
      const guard =
        expected === undefined
          ? { condition: 'attribute_not_exists(#k)' }
          : { condition: '#g = :read', values: { ':read': textValue(expected) } };
      const item = next && {
        k: textValue(key.k),
        s: textValue(key.s),
        g: textValue(next.tag),
        d: bytesValue(next.value),
      };
      const result = await (item
        ? table.put({ item, ...guard }, 'harmless')
        : table.delete({ key, ...guard }, 'harmless'));
      return result.kind === 'done' || (result.item && textOf(result.item, 'g')) === next?.tag;
    },
    async list(kind, { range, page: position = '[0]' }) {
      const [shard, page]: [number, string?] = JSON.parse(position);
      const found = await table.query({
        k: partitionOf(kind, shard),
        ...range,
        ...(page !== undefined && { page }),
      });
      const items = found.items.map(itemOf);
      if (found.next !== undefined) return { items, next: JSON.stringify([shard, found.next]) };
      return shard + 1 < SHARDS[kind] ? { items, next: `[${shard + 1}]` } : { items };
    },
  };
}
