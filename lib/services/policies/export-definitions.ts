/** Exports the declarations of all resources, in the form that an import takes (SPEC POL8). */

import { STANDARD_EXCHANGES } from '../../core/exchanges/exchange.ts';
import { exchangeFields } from '../../core/exchanges/parse-exchange.ts';
import { type Fields, type FieldTable, formatFields } from '../../core/log/field-table.ts';
import { PRESENCE_STREAM, type StreamId } from '../../core/log/ids.ts';
import { STREAM_FIELDS } from '../../core/log/settings.ts';
import { chosenGroupFields, isSameGroup } from '../../core/policies/group-definition.ts';
import type { Policy } from '../../core/policies/policy.ts';
import { publicKind } from '../../core/queues/queue.ts';
import { QUEUE_FIELDS } from '../../core/queues/queue-settings.ts';
import { superStreamFields } from '../../core/super-streams/parse-super-stream.ts';
import { partitionName } from '../../core/super-streams/super-stream.ts';
import type { GroupEntry } from '../../ports/groups.ts';
import type { ListQuery } from '../../ports/log-store.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';

const PAGE = 1_000;

/** With `names`, only those items. */
export async function listAll<Item extends { readonly name: string }>(
  list: (query: ListQuery) => Promise<readonly Item[]>,
  names?: readonly string[],
): Promise<readonly Item[]> {
  if (names) {
    const found = await inWaves([...new Set(names)], async (prefix) =>
      (await list({ prefix, startAfter: '', limit: 1 })).filter(({ name }) => name === prefix),
    );
    return found.flat();
  }
  const items: Item[] = [];
  for (;;) {
    const page = await list({ prefix: '', startAfter: items.at(-1)?.name ?? '', limit: PAGE });
    items.push(...page);
    if (page.length < PAGE) return items;
  }
}

export function listGroups(
  { groups }: Components,
  streamId: StreamId,
  names?: readonly string[],
): Promise<readonly GroupEntry[]> {
  return listAll(
    async (query) => (await groups.list(streamId, query)).map(({ entry }) => entry),
    names,
  );
}

export async function loadInventory(
  { catalog, superStreams, exchanges, policies }: Components,
  only?: Record<'streams' | 'superStreams' | 'exchanges', readonly string[]>,
) {
  return {
    streams: (await listAll((query) => catalog.list(query), only?.streams)).filter(
      ({ name, settings }) => name !== PRESENCE_STREAM && !settings.queue?.is_deleted,
    ),
    superStreams: await listAll((query) => superStreams.list(query), only?.superStreams),
    exchanges: await listAll((query) => exchanges.list(query), only?.exchanges),
    policies: (await policies.load()).policies,
  };
}

/** Only the fields that are set. */
export function declaredFields(table: FieldTable, settings: Fields): Fields {
  return Object.fromEntries(
    Object.entries(formatFields(table, settings)).filter(([, value]) => value !== null),
  );
}

export function policyFields({ kind: _, ...fields }: Policy): Omit<Policy, 'kind'> {
  return fields;
}

/** A group that is the same on every partition belongs to the super stream. `filter` is JSON text. */
async function exportGroups(
  components: Components,
  { streams, superStreams }: Awaited<ReturnType<typeof loadInventory>>,
) {
  const lists = await inWaves(
    streams.filter(({ settings }) => !settings.queue),
    async ({ name, streamId }) => {
      const all = await listGroups(components, streamId);
      return [name, new Map(all.map((group) => [group.name, group]))] as const;
    },
  );
  const byStream = new Map(lists);
  const fields = ({ name, settings }: GroupEntry) => ({
    name,
    ...chosenGroupFields(settings),
    filter: settings.filter.text,
  });
  const shared = superStreams.flatMap(({ name, layout }) => {
    const partitions = Array.from({ length: layout.partitions }, (_, number) =>
      byStream.get(partitionName(name, number)),
    );
    const isOn = (groups: (typeof partitions)[number], group: GroupEntry) => {
      const other = groups?.get(group.name);
      return other !== undefined && isSameGroup(other.settings, group.settings);
    };
    const whole = [...(partitions[0]?.values() ?? [])].filter((group) =>
      partitions.every((groups) => isOn(groups, group)),
    );
    for (const groups of partitions) for (const group of whole) groups?.delete(group.name);
    return whole.map((group) => ({ super_stream: name, ...fields(group) }));
  });
  const own = lists.flatMap(([stream, groups]) =>
    [...groups.values()].map((group) => ({ stream, ...fields(group) })),
  );
  return [...own, ...shared];
}

export async function exportDefinitions(components: Components) {
  const inventory = await loadInventory(components);
  const { streams, superStreams, exchanges, policies } = inventory;
  // These queues end with an AMQP connection or consumer.
  const temporary = new Set<string>(
    streams
      .filter(
        ({ name, settings: { queue } }) =>
          name.startsWith('amq.') || queue?.gateway?.['owner'] || queue?.gateway?.['auto_delete'],
      )
      .map(({ streamId }) => streamId),
  );
  const own = streams.filter(
    ({ streamId, superStream }) => superStream === undefined && !temporary.has(streamId),
  );
  const bindings = await inWaves(exchanges, async (source) =>
    (await listAll((query) => components.exchanges.bindings(source, query)))
      .filter(({ destination }) => !temporary.has(destination.id))
      .map(({ destination, routingKey, arguments: text }) => ({
        source: source.name,
        destination_type: publicKind(destination),
        destination: destination.name,
        routing_key: routingKey,
        arguments: text,
      })),
  );
  return {
    streams: own.flatMap(({ name, settings }) =>
      settings.queue ? [] : { name, ...declaredFields(STREAM_FIELDS, settings) },
    ),
    super_streams: superStreams.map((entry) => ({
      name: entry.name,
      ...superStreamFields(entry),
      ...declaredFields(STREAM_FIELDS, entry.settings),
    })),
    queues: own.flatMap(({ name, settings: { queue } }) =>
      queue ? { name, ...declaredFields(QUEUE_FIELDS, queue.declared) } : [],
    ),
    groups: await exportGroups(components, inventory),
    exchanges: exchanges
      .filter(({ name }) => !STANDARD_EXCHANGES.has(name))
      .map(({ name, settings }) => ({ name, ...exchangeFields(settings) })),
    bindings: bindings.flat(),
    policies: policies.filter(({ kind }) => kind === 'policy').map(policyFields),
    operator_policies: policies.filter(({ kind }) => kind === 'operator').map(policyFields),
  };
}
