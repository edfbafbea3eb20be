/** Exports the declarations of all resources, in the form that an import takes (SPEC POL8). */

import { STANDARD_EXCHANGES } from '../../core/exchanges/exchange.ts';
import { exchangeFields } from '../../core/exchanges/parse-exchange.ts';
import { isHiddenStream, isKeepingName, type StreamId } from '../../core/log/ids.ts';
import { STREAM_FIELDS } from '../../core/log/settings.ts';
import type { Policy } from '../../core/policies/policy.ts';
import { publicKind } from '../../core/queues/queue.ts';
import {
  isSessionQueue,
  isTemporaryQueue,
  QUEUE_FIELDS,
} from '../../core/queues/queue-settings.ts';
import { superStreamFields } from '../../core/super-streams/parse-super-stream.ts';
import { type Fields, type FieldTable, formatFields } from '../../core/values/field-table.ts';
import type { GroupEntry } from '../../ports/groups.ts';
import type { ListQuery } from '../../ports/log-store.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';
import { pacedMap } from '../shared/paced.ts';
import { exportGroups } from './export-groups.ts';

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
      ({ name, settings }) =>
        !isHiddenStream(name) &&
        !isKeepingName(name) &&
        !isSessionQueue(settings.queue) &&
        !settings.queue?.is_deleted,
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

export async function exportDefinitions(components: Components) {
  const { streams, superStreams, exchanges, policies } = await loadInventory(components);
  const temporary = new Set<string>(
    streams
      .filter(
        ({ name, settings: { queue } }) =>
          name.startsWith('amq.') || (queue && isTemporaryQueue(queue)),
      )
      .map(({ streamId }) => streamId),
  );
  const own = streams.filter(
    ({ streamId, superStream }) => superStream === undefined && !temporary.has(streamId),
  );
  const groupsOf = (areQueues: boolean) =>
    inWaves(
      streams.filter(
        ({ settings, streamId }) => !settings.queue !== areQueues && !temporary.has(streamId),
      ),
      async ({ name, streamId }) => [name, await listGroups(components, streamId)] as const,
    );
  const ofQueues = new Map(await groupsOf(true));
  const bindings = await inWaves(exchanges, async (source) =>
    (await listAll((query) => components.exchanges.bindings(source, query)))
      .filter(
        ({ destination }) => !temporary.has(destination.id) && !isHiddenStream(destination.name),
      )
      .map(({ destination, routingKey, arguments: text }) => ({
        source: source.name,
        destination_type: publicKind(destination),
        destination: destination.name,
        routing_key: routingKey,
        arguments: text,
      })),
  );
  return {
    streams: await pacedMap(
      components.clock,
      own.filter(({ settings }) => !settings.queue),
      ({ name, settings }) => ({ name, ...declaredFields(STREAM_FIELDS, settings) }),
    ),
    super_streams: superStreams.map((entry) => ({
      name: entry.name,
      ...superStreamFields(entry),
      ...declaredFields(STREAM_FIELDS, entry.settings),
    })),
    queues: await pacedMap(
      components.clock,
      own.flatMap(({ name, settings: { queue } }) => (queue ? { name, queue } : [])),
      ({ name, queue }) => ({
        fields: { name, ...declaredFields(QUEUE_FIELDS, queue.declared) },
        target: ofQueues.get(name)?.[0]?.push,
      }),
    ),
    groups: exportGroups(await groupsOf(false), superStreams),
    exchanges: exchanges
      .filter(({ name }) => !STANDARD_EXCHANGES.has(name))
      .map(({ name, settings }) => ({ name, ...exchangeFields(settings) })),
    bindings: bindings.flat(),
    policies: policies.filter(({ kind }) => kind === 'policy').map(policyFields),
    operator_policies: policies.filter(({ kind }) => kind === 'operator').map(policyFields),
  };
}
