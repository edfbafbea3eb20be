/** Translates the entries of a RabbitMQ or LavinMQ export, and notes what Varve has no equivalent for (SPEC POL9). */

import { asFields, isFields } from '../../wire/fields.ts';
import {
  Arguments,
  declaredExchangeFields,
  impliedQueueFields,
  meansNone,
  QUEUE_ONLY_ARGUMENTS,
  queueFields,
  streamFields,
} from '../amqp/declarations.ts';
import { DELAYED_TYPE, EXCHANGE_TYPES, STANDARD_EXCHANGES } from '../exchanges/exchange.ts';
import type { Fields } from '../values/field-table.ts';
import { type BrokerPolicy, brokerPolicy } from './broker-policies.ts';
import type {
  Broker,
  BrokerEntry,
  DefinitionsDocument,
  QueueExtras,
  Section,
  Skip,
  Unsupported,
} from './definitions.ts';

interface Translated {
  readonly section: Section;
  readonly fields: Fields;
  readonly extras?: QueueExtras;
  readonly isSuperStream?: boolean;
}

const VERSION_KEYS = ['rabbit_version', 'rabbitmq_version', 'lavinmq_version'];

const BROKER_FIELDS: Readonly<Record<string, RegExp>> = {
  queues: /^(?:name|type|durable|auto_delete|arguments)$/,
  exchanges: /^(?:name|type|durable|auto_delete|internal|arguments)$/,
  policies: /^(?:name|pattern|apply-to|definition|priority)$/,
};

/** Undefined for Varve's own definitions. */
export function* brokerOf(document: DefinitionsDocument): Generator<void, Broker | undefined> {
  const { keys } = document;
  const isExport =
    keys.some((key) => key === 'vhosts' || VERSION_KEYS.includes(key)) ||
    document.hasField('vhost') ||
    (yield* isBareExport(document));
  if (!isExport) return undefined;
  if (keys.includes('lavinmq_version')) return { name: 'lavinmq' };
  const [major] = VERSION_KEYS.flatMap((key) => document.text(key)?.match(/^\d+/) ?? []);
  return { name: 'rabbitmq', ...(major && { major: Number(major) }) };
}

/** The export of one virtual host has a field that Varve's documents lack, and none that only they have. */
function* isBareExport(document: DefinitionsDocument): Generator<void, boolean> {
  const hasOwnSection = ['streams', 'super_streams', 'groups'].some((key) =>
    document.keys.includes(key),
  );
  const hasBrokerField =
    document.hasField('arguments', 'queues') || document.hasField('durable', 'exchanges');
  if (hasOwnSection || !hasBrokerField) return false;
  for (const [section, known] of Object.entries(BROKER_FIELDS))
    for (const entry of document.list(section) ?? []) {
      if (!Object.keys(asFields(entry)).every((key) => known.test(key))) return false;
      yield;
    }
  return true;
}

/** Takes the entries in order, with bindings after their ends. */
export class BrokerTranslator {
  /** Including those that are left out. */
  readonly policies: BrokerPolicy[] = [];
  readonly #broker: Broker;
  readonly #vhost: unknown;
  readonly #unsupported: Unsupported[];
  /** The queues that became streams, and the entries that were skipped, by section and name. */
  readonly #changed = new Map<string, 'stream' | 'skipped'>();

  constructor(broker: Broker, vhost: unknown, unsupported: Unsupported[]) {
    this.#broker = broker;
    this.#vhost = vhost;
    this.#unsupported = unsupported;
  }

  /** Undefined for an entry that was not examined. */
  translate({ section, path, fields }: BrokerEntry): Translated | 'left out' | undefined {
    const skip = (field: string, reason: string) =>
      void this.#unsupported.push({ path: path + field, reason });
    if (
      section === undefined ||
      section === 'groups' ||
      section === 'schedules' ||
      section.endsWith('streams')
    )
      return skip('', 'only queues, exchanges, bindings and policies are imported');
    if ((fields['vhost'] ?? this.#vhost) !== this.#vhost)
      return skip('', 'it belongs to another virtual host; select one with vhost');
    const name = String(fields['name']);
    if (section === 'exchanges' && (name === '' || STANDARD_EXCHANGES.has(name))) return undefined;
    const translated =
      name.startsWith('amq.') && !section.endsWith('policies')
        ? skip('', 'names that start with amq. are reserved')
        : this.#translate({ section, path, fields }, skip);
    if (translated?.section !== section)
      this.#changed.set(`${section} ${name}`, translated ? 'stream' : 'skipped');
    return translated ?? 'left out';
  }

  #translate(
    { section, path, fields }: BrokerEntry & { readonly section: Section },
    skip: Skip,
  ): Translated | undefined {
    if (section === 'queues') return brokerQueue(fields, skip);
    if (section === 'exchanges') return brokerExchange(fields, skip);
    if (section === 'bindings') return this.#binding(fields, skip);
    const kind = section === 'policies' ? 'policy' : 'operator';
    const policy = brokerPolicy({ kind, path, broker: this.#broker }, fields, skip);
    this.policies.push(policy);
    return policy.fields && { section, fields: policy.fields };
  }

  #binding(fields: Fields, skip: Skip): Translated | undefined {
    const { source, destination, destination_type, routing_key } = fields;
    // The default exchange reaches every queue without a binding.
    if (source === '') return undefined;
    const changed = this.#changed.get(`${destination_type}s ${destination}`);
    const hasReserved = [source, destination]
      .map(String)
      .some((name) => name.startsWith('amq.') && !STANDARD_EXCHANGES.has(name));
    if (changed === 'skipped' || hasReserved || this.#changed.has(`exchanges ${source}`))
      return void skip('', 'its source or destination is not imported');
    return {
      section: 'bindings',
      fields: {
        source,
        destination,
        destination_type: changed ?? destination_type,
        routing_key,
        arguments: { ...asFields(fields['arguments']) },
      },
    };
  }
}

function skipArguments(names: readonly string[], skip: Skip): void {
  for (const name of names)
    skip(
      `.arguments.${name}`,
      name.startsWith('x-') ? 'Varve has no equivalent' : 'it has no effect, as over AMQP',
    );
}

function brokerQueue(entry: Fields, skip: Skip): Translated {
  const { name, type, durable, auto_delete, arguments: input } = entry;
  const given = isFields(input) ? input : {};
  // A virtual host can have a default type, and plugins have their own.
  const queueType = given['x-queue-type'] ?? (type === 'stream' || type === 'quorum' ? type : null);
  const isStream = queueType === 'stream';
  const stray = QUEUE_ONLY_ARGUMENTS.filter((key) => isStream && Object.hasOwn(given, key));
  const kept = Object.entries(given).filter(([key]) => !stray.includes(key));
  const args = new Arguments({ ...Object.fromEntries(kept), 'x-queue-type': queueType });
  const fields = { name, ...(isStream ? streamFields : queueFields)(args) };
  const implied = isStream ? undefined : impliedQueueFields(args);
  skipArguments([...stray, ...args.ignored], skip);
  if (isStream && typeof given['x-max-age'] === 'number')
    skip('.arguments.x-max-age', 'the number is read as milliseconds; add a unit, such as "7D"');
  if (implied === undefined) return { section: 'streams', fields };
  const gateway = { durable: durable !== false, auto_delete: auto_delete === true };
  const isUnlimited = meansNone('delivery_limit', given['x-delivery-limit']);
  return { section: 'queues', fields, extras: { implied, gateway, isUnlimited } };
}

function brokerExchange(entry: Fields, skip: Skip): Translated | undefined {
  const { name, type, internal, auto_delete, arguments: input } = entry;
  const args = new Arguments(isFields(input) ? input : {});
  const fields = declaredExchangeFields(type, args);
  if (![...EXCHANGE_TYPES, DELAYED_TYPE].some((supported) => supported === fields['type']))
    return void skip('', `the exchange type ${JSON.stringify(type)} is not supported`);
  const isSuperStream = String(args.get('x-super-stream')) === 'true';
  skipArguments(args.ignored, skip);
  if (args.get('alternate-exchange') === '')
    skip('.arguments.alternate-exchange', 'the default exchange cannot be an alternate exchange');
  return {
    section: 'exchanges',
    fields: { ...fields, name, internal, auto_delete },
    isSuperStream,
  };
}
