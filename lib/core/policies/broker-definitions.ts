/** Translates the entries of a RabbitMQ or LavinMQ export, and notes what Varve has no equivalent for (SPEC POL9). */

import { DELAYED_TYPE, EXCHANGE_TYPES } from '../exchanges/exchange.ts';
import { EXCHANGE_FIELDS } from '../exchanges/parse-exchange.ts';
import { type Fields, type FieldTable, isFields } from '../log/field-table.ts';
import { STREAM_FIELDS } from '../log/settings.ts';
import { QUEUE_FIELDS } from '../queues/queue-settings.ts';
import { POLICY_KEYS, type PolicyKind, patternError, settingName } from './policy.ts';

export interface Unsupported {
  readonly path: string;
  readonly reason: string;
}

export type Skip = (field: string, reason: string) => void;

const NO_EQUIVALENT = 'Varve has no equivalent';

/** Sections that only a broker's export has. */
export const BROKER_SECTIONS = ['rabbit_version', 'rabbitmq_version', 'lavinmq_version', 'vhosts'];

const RENAMED: Readonly<Record<string, string>> = {
  stream_max_segment_size_bytes: 'segment_max_bytes',
  delayed_exchange: 'delayed',
};

/** Keeps the arguments that the table knows, under their setting names. */
function settingsIn(table: FieldTable, input: unknown, skip: (key: string) => void): Fields {
  if (!isFields(input)) return {};
  return Object.fromEntries(
    Object.entries(input).flatMap(([key, value]) => {
      const plain = settingName(key.replace(/^x-/, ''));
      const name = RENAMED[plain] ?? plain;
      if (Object.hasOwn(table, name) && value !== 'reject-publish-dlx') return [[name, value]];
      skip(key);
      // Still rejects publishes, but does not dead-letter them.
      return name === 'overflow' && name in table ? [[name, 'reject-publish']] : [];
    }),
  );
}

function argumentsIn(table: FieldTable, input: Fields, skip: Skip): Fields {
  const {
    'x-message-deduplication': isOn,
    'x-cache-size': cache_size,
    'x-cache-ttl': cache_ttl,
    'x-deduplication-header': header,
    ...rest
  } = input;
  return {
    ...settingsIn(table, rest, (key) => skip(`.arguments.${key}`, NO_EQUIVALENT)),
    ...(isOn === true && { deduplication: { cache_size, cache_ttl, header } }),
  };
}

export function isStreamQueue(entry: Fields): boolean {
  return (Object(entry['arguments'])['x-queue-type'] ?? entry['type']) === 'stream';
}

export function brokerQueue(entry: Fields, skip: Skip): Fields {
  const { 'x-queue-type': _, ...rest } = Object(entry['arguments']);
  if (entry['auto_delete'] === true)
    skip('.auto_delete', 'the queue is imported as a permanent one; use expires');
  return {
    name: entry['name'],
    ...argumentsIn(isStreamQueue(entry) ? STREAM_FIELDS : QUEUE_FIELDS, rest, skip),
  };
}

export function brokerExchange(
  { name, type, internal, auto_delete, arguments: input }: Fields,
  skip: Skip,
): Fields | undefined {
  if (![...EXCHANGE_TYPES, DELAYED_TYPE].some((supported) => supported === type)) {
    skip('', `the exchange type ${JSON.stringify(type)} is not supported`);
    return undefined;
  }
  const {
    'x-match': match,
    'x-hash-on': hashOn,
    'hash-header': hash_on = hashOn,
    ...rest
  } = Object(input);
  return {
    ...argumentsIn(EXCHANGE_FIELDS, rest, skip),
    name,
    type,
    internal,
    auto_delete,
    arguments: { 'x-match': match, hash_on },
  };
}

export function brokerPolicy(
  kind: PolicyKind,
  { name, pattern, priority, definition, 'apply-to': target }: Fields,
  skip: Skip,
): Fields | undefined {
  const error = typeof pattern === 'string' ? patternError(pattern) : undefined;
  if (error !== undefined) {
    skip('', `the pattern is not supported: ${error}`);
    return undefined;
  }
  // RabbitMQ writes an operator policy's definition as a list of pairs.
  const settings =
    Array.isArray(definition) && definition.every(Array.isArray)
      ? Object.fromEntries(definition)
      : definition;
  const isByType = target === 'classic_queues' || target === 'quorum_queues';
  if (isByType) skip('.apply-to', 'the policy is imported for all queues');
  return {
    name,
    pattern,
    priority,
    apply_to: isByType ? 'queues' : target,
    definition: settingsIn(POLICY_KEYS[kind], settings, (key) =>
      skip(`.definition.${key}`, NO_EQUIVALENT),
    ),
  };
}
