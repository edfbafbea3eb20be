/** Queue settings: their table, their parser, and the stream and group settings derived from them (SPEC Q1, Q8, Q9). */
import {
  checkDeadLetterFields,
  DEAD_LETTER_FIELDS,
  deadLetterTarget,
} from '../dead-letters/target.ts';
import type { GroupSettings } from '../groups/group.ts';
import { backOffOf, GROUP_DEFAULTS, GROUP_FIELDS } from '../groups/parse-group.ts';
import {
  compareFields,
  type DeclaredOf,
  durationType,
  enumType,
  type Fields,
  type FieldTable,
  flagType,
  formatFields,
  integerType,
  invalidSetting,
  parseDeclared,
  type RejectedSetting,
  type SettingDifference,
  tryParse,
  type ValuesOf,
  withDefaults,
} from '../log/field-table.ts';
import { type QueueDefinition, STREAM_FIELDS, type StreamSettings } from '../log/settings.ts';
import { withPolicy } from '../policies/applied-policy.ts';
import type { PushTarget } from '../push/target.ts';
import { type ConsumerCapacity, PRIORITY_MAX, type QueueRules } from './queue-state.ts';

const count = integerType({ min: 0 });

export const QUEUE_FIELDS = {
  type: {
    type: enumType(['standard', 'priority', 'mqtt']),
    default: 'standard',
    description:
      'A `priority` queue delivers higher `properties.priority` first. Implied by `max_priority`. An `mqtt` queue is created by an MQTT session. Cannot be changed.',
  },
  max_priority: {
    type: integerType({ min: 1, max: PRIORITY_MAX }),
    description:
      'Higher priorities count as this one. Required for a priority queue. Cannot be changed.',
  },
  max_length: {
    type: count,
    description: 'Maximum number of messages. `limits_apply_to` says which ones count.',
  },
  max_length_bytes: {
    type: count,
    description: 'Maximum bytes of messages. `limits_apply_to` says which ones count.',
  },
  overflow: {
    type: enumType(['drop-head', 'reject-publish', 'reject-publish-dlx']),
    default: 'drop-head',
    description:
      'Whether a full queue dead-letters its oldest waiting message of the lowest priority, rejects the publish, or rejects it and dead-letters the new message.',
  },
  limits_apply_to: {
    type: enumType(['all', 'waiting']),
    default: 'all',
    description:
      'With `waiting`, length limits count neither unacknowledged messages nor headers and properties, and a message that a waiting consumer can take is neither dropped nor expired. Queues declared over AMQP or imported have it.',
  },
  message_ttl: {
    type: durationType({ min: 0 }, { caseSensitive: true }),
    description:
      'Dead-letters waiting messages of this age. A lower `properties.expiration` takes precedence.',
  },
  expires: {
    type: durationType({ min: 1 }, { caseSensitive: true }),
    description: 'Deletes the queue after this long without a receive, get or declaration.',
  },
  delivery_limit: {
    type: count,
    description: 'Maximum number of redeliveries. The next requeue dead-letters the message.',
  },
  count_deliveries: {
    type: flagType,
    default: false,
    description:
      'Adds `x-delivery-count` to redeliveries even without a `delivery_limit`. Queues declared as `quorum` have it.',
  },
  consumer_timeout: {
    type: durationType({ min: 1 }, { caseSensitive: true }),
    description:
      'Closes the channel of an AMQP consumer that holds a message this long, which returns its messages.',
  },
  backoff: {
    type: GROUP_FIELDS.backoff.type,
    description:
      'The exponential delay before a nacked message is delivered again. Without it, there is none.',
  },
  lease: {
    ...GROUP_FIELDS.lease,
    description: 'The lease of a receive that names none, from `1s` to `12h`.',
  },
  ...DEAD_LETTER_FIELDS,
  deduplication: STREAM_FIELDS.deduplication,
  storage_class: STREAM_FIELDS.storage_class,
  single_active_consumer: {
    type: flagType,
    default: false,
    description: 'Delivers only to the longest-standing member.',
  },
} satisfies FieldTable;

/** The first setting that a table layout below `layout` cannot hold, and the layout that it needs. */
export function settingBeyond(
  layout: number,
  settings: Fields,
): { readonly field: string; readonly needed: number } | undefined {
  const has = (field: string) => (settings[field] ?? undefined) !== undefined;
  const needs = {
    backoff: has('backoff') && 6,
    lease: has('lease') && 6,
    limits_apply_to: settings['limits_apply_to'] === 'waiting' && 7,
    count_deliveries: settings['count_deliveries'] === true && 7,
    consumer_timeout: (has('consumer_timeout') || has('consumer-timeout')) && 7,
    overflow: settings['overflow'] === 'reject-publish-dlx' && 7,
  };
  const [field, needed] = Object.entries(needs).find(([, one]) => one && one > layout) ?? [];
  return field && needed ? { field, needed } : undefined;
}

/** AMQP and imports set these on the queues that they create, without being asked. */
export const IMPLIED_SETTINGS = ['limits_apply_to', 'count_deliveries'] as const;

export type QueueSettings = DeclaredOf<typeof QUEUE_FIELDS>;
export type EffectiveQueueSettings = ValuesOf<typeof QUEUE_FIELDS>;

/** AMQP's flags are accepted with the value that every queue has. */
export const FIXED_FLAGS = {
  durable: [true, 'every queue is durable; remove it'],
  exclusive: [
    false,
    'HTTP has no connection to own a queue; use single_active_consumer or expires',
  ],
  auto_delete: [false, 'use expires to delete an unused queue'],
} as const;

export function parseQueueSettings(
  fields: Fields,
): { readonly kind: 'ok'; readonly settings: QueueSettings } | RejectedSetting {
  return tryParse(() => {
    for (const [name, [value, reason]] of Object.entries(FIXED_FLAGS))
      if ((fields[name] ?? value) !== value) throw invalidSetting(name, reason);
    const own = Object.entries(fields).filter(([name]) => !Object.hasOwn(FIXED_FLAGS, name));
    const settings = parseDeclared(QUEUE_FIELDS, Object.fromEntries(own));
    checkDeadLetterFields(withDefaults(QUEUE_FIELDS, settings));
    if (settings.max_priority === undefined) {
      if (settings.type === 'priority')
        throw invalidSetting(
          'max_priority',
          `a priority queue needs a value from 1 to ${PRIORITY_MAX}`,
        );
      return { settings };
    }
    if (settings.type === 'standard')
      throw invalidSetting('max_priority', 'applies only to a queue of type priority');
    return { settings: { ...settings, type: 'priority' as const } };
  });
}

/** The settings in force. All queue behaviour reads them through this function. */
export function effectiveQueueSettings({
  declared,
  policy,
}: QueueDefinition): EffectiveQueueSettings {
  return withDefaults(QUEUE_FIELDS, withPolicy(declared, policy));
}

/** An explicit default equals an omitted field, and an omitted implied setting equals any value (SPEC T17). */
export function queueDifference(
  requested: Fields,
  existing: Fields,
): SettingDifference | undefined {
  const format = (declared: Fields) =>
    formatFields(QUEUE_FIELDS, withDefaults(QUEUE_FIELDS, declared));
  const implied = Object.fromEntries(IMPLIED_SETTINGS.map((name) => [name, existing[name]]));
  return compareFields(format({ ...implied, ...requested }), format(existing));
}

/** Holds the backlog of an MQTT session, which alone fills and drains it (SPEC MT13). */
export function isSessionQueue(queue: QueueDefinition | undefined): boolean {
  return queue?.declared['type'] === 'mqtt';
}

export function streamSettingsOf(queue: QueueDefinition): StreamSettings {
  const { deduplication, storage_class } = effectiveQueueSettings(queue);
  return {
    queue,
    ...(deduplication && { deduplication }),
    ...(storage_class === 'express' && { storage_class }),
  };
}

export function queueRulesOf(queue: QueueDefinition): QueueRules {
  const settings = effectiveQueueSettings(queue);
  const sparesConsumers = settings.limits_apply_to === 'waiting';
  return {
    maxPriority: settings.max_priority ?? 0,
    maxLength: settings.max_length,
    maxBytes: settings.max_length_bytes,
    dropsHead: settings.overflow === 'drop-head',
    deadLettersRejected: settings.overflow === 'reject-publish-dlx',
    sparesConsumers,
    consumers: sparesConsumers ? capacitiesOf(queue) : [],
    countsDeliveries: settings.count_deliveries || settings.delivery_limit !== null,
    ttlMs: settings.message_ttl,
    expiresMs: isSessionQueue(queue) ? null : settings.expires,
    ...(isSessionQueue(queue) && { isSession: true }),
    hasExpirations: queue.has_expirations === true,
  };
}

/** The capacity of a server's consumers of a queue, stored under its member name (SPEC AM7). */
export interface StatedCapacity {
  readonly capacity?: number;
  readonly stated_ms?: number;
}

function capacitiesOf({ gateway }: QueueDefinition): readonly ConsumerCapacity[] {
  return Object.entries<StatedCapacity>(Object(gateway?.['consumers'])).map(
    ([member, { capacity = 0, stated_ms: atMs = 0 }]) => ({ member, capacity, atMs }),
  );
}

/** Derived on every load, so a settings change is one write. A queue with a push target does not expire (SPEC PU2). */
export function groupSettingsOf(queue: QueueDefinition, target?: PushTarget): GroupSettings {
  const settings = effectiveQueueSettings(queue);
  return {
    ...GROUP_DEFAULTS,
    ...deadLetterTarget(settings),
    mode: settings.single_active_consumer ? 'single_active' : 'shared',
    leaseMs: settings.lease,
    backOff: backOffOf(settings.backoff ?? { base: 0, factor: 1, cap: 0 }),
    maxInFlight: Number.POSITIVE_INFINITY,
    maxAttempts: (settings.delivery_limit ?? Number.POSITIVE_INFINITY) + 1,
    queue: { ...queueRulesOf(queue), ...(target && { expiresMs: null }) },
  };
}
