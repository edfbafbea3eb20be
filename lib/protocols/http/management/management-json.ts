/** Renders resources with the field names of RabbitMQ's management API (SPEC MG2). */
import { HIDDEN_NAME, hiddenSettings } from '../../../core/access/hidden-names.ts';
import type { Principal } from '../../../core/access/permission.ts';
import { exchangeArguments, queueArguments } from '../../../core/amqp/declarations.ts';
import { exchangeFields } from '../../../core/exchanges/parse-exchange.ts';
import type { AppliedPolicy } from '../../../core/policies/applied-policy.ts';
import type { Fields } from '../../../core/values/field-table.ts';
import type { StreamEntry } from '../../../ports/catalog.ts';
import type {
  Activity,
  OpenConnection,
  VisibleBinding,
  VisibleExchange,
} from '../../../services/management/broker-view.ts';
import { consumerCount, type QueueAttributes } from '../../../services/subscriptions/presence.ts';
import { RawJson } from '../shared/response.ts';

export const NODE = 'varve';

export interface Viewer {
  readonly principal: Principal;
  readonly vhost: string;
}

function hidden(principal: Principal, settings: Fields): Fields {
  const names = hiddenSettings(principal, settings).map((field) => [field, HIDDEN_NAME]);
  return { ...settings, ...Object.fromEntries(names) };
}

/** Omitted rather than null, which `rabbitmqadmin` cannot print. */
function policyName(applied: AppliedPolicy | undefined, kind: string): string | undefined {
  const { source } = Object.values(applied ?? {}).find((one) => one.source.startsWith(kind)) ?? {};
  return source?.slice(kind.length + 1);
}

export function consumersOf(entry: StreamEntry): number {
  const { queue } = entry.settings;
  return queue ? consumerCount({ ...entry, definition: queue }) : 0;
}

export function queueJson(entry: StreamEntry, { principal, vhost }: Viewer): Fields {
  const { queue } = entry.settings;
  const declared: Fields = queue?.declared ?? entry.settings;
  const { policy } = queue ?? entry.settings;
  const { durable = true, auto_delete = false, owner }: QueueAttributes = queue?.gateway ?? {};
  const queueType = declared['count_deliveries'] ? 'quorum' : 'classic';
  const type = queue ? queueType : 'stream';
  const applied = Object.entries(policy ?? {}).map(([key, { value }]) => [key, value]);
  // Whether a routing key is hidden depends on the exchange, which either side can set.
  const shown = (settings: Fields, other: Fields) => {
    const all = hidden(principal, { ...other, ...settings });
    return queueArguments(Object.fromEntries(Object.keys(settings).map((key) => [key, all[key]])));
  };
  const definition = Object.entries(shown(Object.fromEntries(applied), declared));
  return {
    name: entry.name,
    vhost,
    type,
    durable,
    auto_delete,
    exclusive: owner !== undefined,
    arguments: {
      ...(type !== 'classic' && { 'x-queue-type': type }),
      ...shown(declared, Object.fromEntries(applied)),
    },
    node: NODE,
    state: 'running',
    policy: policyName(policy, 'policy'),
    operator_policy: policyName(policy, 'operator'),
    effective_policy_definition: Object.fromEntries(
      definition.map(([key, value]) => [key.slice('x-'.length), value]),
    ),
    consumers: consumersOf(entry),
  };
}

function ratesJson(rates: Fields): Fields {
  return Object.fromEntries(
    Object.entries(rates).map(([name, rate]) => [`${name}_details`, { rate }]),
  );
}

export function activityJson({ ready, unacknowledged, totals, rates }: Activity): Fields {
  return {
    messages: ready + unacknowledged,
    messages_ready: ready,
    messages_unacknowledged: unacknowledged,
    message_stats: { ...totals, ...ratesJson(rates) },
  };
}

export function exchangeJson({ name, settings }: VisibleExchange, viewer: Viewer): Fields {
  const fields = exchangeFields(settings);
  return {
    name,
    vhost: viewer.vhost,
    type: fields.type,
    durable: true,
    auto_delete: fields.auto_delete,
    internal: fields.internal,
    arguments: exchangeArguments(hidden(viewer.principal, fields)),
    policy: policyName(settings.policy, 'policy'),
  };
}

export function bindingJson(binding: VisibleBinding, { vhost }: Viewer): Fields {
  return {
    source: binding.source,
    vhost,
    destination: binding.destination.name,
    destination_type: binding.destination.kind === 'stream' ? 'queue' : 'exchange',
    routing_key: binding.routingKey,
    arguments: new RawJson(binding.arguments),
    properties_key: binding.propertiesKey,
  };
}

export function userJson(principal: Principal): { name: string; tags: readonly string[] } {
  return principal.kind === 'token'
    ? { name: principal.subject, tags: principal.rights.tags }
    : { name: 'guest', tags: ['administrator'] };
}

export function connectionJson(connection: OpenConnection, { vhost }: Viewer): Fields {
  const version = { 3: '3.1', 4: '3.1.1', 5: '5.0' }[connection.version ?? 4];
  return {
    name: connection.name,
    vhost,
    node: NODE,
    user: userJson(connection.principal).name,
    state: connection.isPaused ? 'flow' : 'running',
    protocol: { amqp: 'AMQP 0-9-1', mqtt: `MQTT ${version}`, stream: 'stream' }[
      connection.protocol
    ],
    channels: connection.channels.length,
    ...connection.totals,
    ...ratesJson(connection.rates),
  };
}

export function channelsJson(
  { name, principal, channels }: OpenConnection,
  { vhost }: Viewer,
): Fields[] {
  const shared = {
    vhost,
    node: NODE,
    user: userJson(principal).name,
    connection_details: { name },
  };
  return channels.map((number) => ({ name: `${name} (${number})`, number, ...shared }));
}
