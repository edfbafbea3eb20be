/** Parses a whole definitions document before anything is changed. Errors name the entry by its path (SPEC POL7). */

import {
  type BindingArguments,
  type DestinationName,
  parseArguments,
  ROUTING_KEY_BYTES_MAX,
  routingKeyError,
} from '../exchanges/binding.ts';
import { CANONICAL_DEPTH_MAX } from '../exchanges/canonical-json.ts';
import {
  type ExchangeName,
  type ExchangeSettings,
  parseExchangeName,
  STANDARD_EXCHANGES,
} from '../exchanges/exchange.ts';
import { parseExchange } from '../exchanges/parse-exchange.ts';
import { parseGroupName } from '../groups/group.ts';
import { parseGroup } from '../groups/parse-group.ts';
import {
  customType,
  enumType,
  FieldError,
  type Fields,
  type FieldTable,
  invalidSetting,
  isFields,
  parseFields,
  type RejectedSetting,
  textType,
  tryParse,
} from '../log/field-table.ts';
import { type ParsedName, parseName, parseStreamName, type StreamName } from '../log/ids.ts';
import { CONTROL_BODY_BYTES_MAX } from '../log/limits.ts';
import { parseSettings, type StreamSettings } from '../log/settings.ts';
import { QUEUE_GROUP } from '../queues/queue.ts';
import { parseQueueSettings, type QueueSettings } from '../queues/queue-settings.ts';
import { quote } from '../quote.ts';
import { parseSuperStream } from '../super-streams/parse-super-stream.ts';
import {
  parseSuperStreamName,
  type SuperStreamDeclaration,
  type SuperStreamName,
} from '../super-streams/super-stream.ts';
import {
  BROKER_SECTIONS,
  brokerExchange,
  brokerPolicy,
  brokerQueue,
  isStreamQueue,
  type Skip,
  type Unsupported,
} from './broker-definitions.ts';
import { type GroupDefinition, parseStart } from './group-definition.ts';
import { PATTERN_COST_MAX, patternCost, TOTAL_COST_MAX } from './pattern-cost.ts';
import { type Policy, type PolicyKind, parsePolicy } from './policy.ts';
import { parsePush, type TargetDefinition } from './target-definition.ts';

interface Entry<Name, Settings> {
  readonly path: string;
  readonly name: Name;
  readonly settings: Settings;
}

export interface BindingDefinition {
  readonly path: string;
  readonly source: ExchangeName;
  readonly destination: DestinationName;
  readonly routingKey: string;
  readonly arguments: BindingArguments;
}

export interface Definitions {
  readonly streams: Entry<StreamName, StreamSettings>[];
  readonly superStreams: Entry<SuperStreamName, SuperStreamDeclaration>[];
  readonly queues: Entry<StreamName, QueueSettings>[];
  readonly groups: GroupDefinition[];
  readonly exchanges: Entry<ExchangeName, ExchangeSettings>[];
  readonly bindings: BindingDefinition[];
  readonly targets: TargetDefinition[];
  readonly policies: Policy[];
  readonly unsupported: Unsupported[];
  readonly isFromBroker?: true;
}

/** Groups and bindings come after the resources that they name. */
export const SECTIONS = [
  'streams',
  'super_streams',
  'queues',
  'groups',
  'exchanges',
  'bindings',
  'policies',
  'operator_policies',
] as const;
export type Section = (typeof SECTIONS)[number];

/** An export can have warnings, like any response. */
const KNOWN_KEYS: ReadonlySet<string> = new Set([...SECTIONS, 'warnings']);

/** More than the valid entries that fit into a request. Also limits the partitions of an import. */
export const ENTRIES_MAX = 300_000;

export interface DefinitionsDocument {
  readonly keys: readonly string[];
  /** Whether any entry has a `vhost`, which Varve's own documents never do. */
  readonly hasVhosts: boolean;
  /** Parses the entries on demand. Empty for a missing section, and undefined if it is not an array. A group's `filter` is its source text. */
  list(key: string): Iterable<unknown> | undefined;
}

/**
 * Yields after each entry, and throws {@link FieldError} at the first invalid one. `vhost` selects from a broker's
 * export. By default it is the only one in use, or else `/`.
 */
export function* parseDefinitions(
  document: DefinitionsDocument,
  vhost: string | undefined,
): Generator<void, Definitions> {
  const parser = new DefinitionsParser();
  const others = document.keys.filter((key) => !KNOWN_KEYS.has(key));
  if (document.hasVhosts || others.some((key) => BROKER_SECTIONS.includes(key))) {
    const chosen = vhost ?? (yield* defaultVhost(brokerEntries(document, others)));
    for (const entry of brokerEntries(document, others)) yield parser.addFromBroker(entry, chosen);
    return { ...parser.result, isFromBroker: true };
  }
  const unknown = others[0]?.slice(0, 64);
  if (unknown !== undefined)
    throw new FieldError(
      'invalid_request',
      unknown,
      `unknown section ${JSON.stringify(unknown)}; valid sections are ${SECTIONS.join(', ')}`,
    );
  for (const section of SECTIONS)
    for (const { path, fields } of entriesOf(document, section))
      yield parser.add(section, path, fields);
  return parser.result;
}

interface RawEntry {
  readonly path: string;
  readonly fields: Fields;
}

interface BrokerEntry extends RawEntry {
  /** Absent if Varve has no such section. */
  readonly section?: Section;
}

function* entriesOf(document: DefinitionsDocument, key: string): Generator<RawEntry> {
  const list = document.list(key);
  if (list === undefined) throw invalidSetting(key, 'must be an array');
  let at = 0;
  for (const fields of list) {
    const path = `${key.slice(0, 64)}[${at++}]`;
    if (!isFields(fields)) throw invalidSetting(path, 'must be an object');
    yield { path, fields };
  }
}

function* brokerEntries(
  document: DefinitionsDocument,
  others: readonly string[],
): Generator<BrokerEntry> {
  for (const key of others.filter((one) => one !== 'vhosts' && document.list(one)))
    for (const { path, fields } of entriesOf(document, key)) {
      // RabbitMQ exports operator policies as parameters.
      yield fields['component'] === 'operator_policy'
        ? { section: 'operator_policies', path, fields: { ...fields, ...Object(fields['value']) } }
        : { path, fields };
    }
  for (const section of SECTIONS)
    for (const entry of entriesOf(document, section)) yield { section, ...entry };
}

function* defaultVhost(entries: Iterable<BrokerEntry>): Generator<void, unknown> {
  const hosts = new Set<unknown>();
  for (const { section, fields } of entries) {
    if (section && hosts.add(fields['vhost']).size > 1) return '/';
    yield;
  }
  return [...hosts][0];
}

const NAME = { type: customType((input) => input), description: 'A resource name.' };
const BINDING_FIELDS = {
  source: NAME,
  destination: NAME,
  destination_type: {
    type: enumType(['stream', 'queue', 'exchange']),
    description: 'The kind of the destination.',
  },
  routing_key: {
    type: textType({ min: 0, max: ROUTING_KEY_BYTES_MAX }),
    default: '',
    description: 'The key or pattern to match.',
  },
  arguments: { type: customType((input) => input), default: {}, description: 'Headers to match.' },
} satisfies FieldTable;

class DefinitionsParser {
  readonly result: Definitions = {
    streams: [],
    superStreams: [],
    queues: [],
    groups: [],
    exchanges: [],
    bindings: [],
    targets: [],
    policies: [],
    unsupported: [],
  };
  /** The path of each entry, by namespace and name. */
  readonly #paths = new Map<string, string>();
  /** A broker's queues that became streams, and its entries that were skipped, by section and name. */
  readonly #changed = new Map<string, 'stream' | 'skipped'>();
  #partitions = 0;
  #patternCost = 0;

  add(section: Section, path: string, { name, ...fields }: Fields): void {
    const parsed = tryParse(() => {
      if (section === 'bindings') this.#addBinding(path, fields);
      else if (section === 'groups') this.#addGroup({ path, fields }, name);
      else this.#addResource(section, { path, fields }, name);
      return {};
    });
    if (parsed.kind === 'reject')
      throw new FieldError(
        parsed.code,
        `${path}.${parsed.field}`,
        `${path}${typeof name === 'string' ? ` (${quote(name)})` : ''}: ${parsed.reason}`,
      );
  }

  addFromBroker({ section, path, fields }: BrokerEntry, vhost: unknown): void {
    const skip: Skip = (field, reason) =>
      this.result.unsupported.push({ path: path + field, reason });
    if (section === undefined || section === 'groups')
      skip('', 'only queues, exchanges, bindings and policies are imported');
    else if ((fields['vhost'] ?? vhost) !== vhost)
      skip('', 'it belongs to another virtual host; select one with vhost');
    else this.#addTranslated(section, { path, fields }, skip);
  }

  #addTranslated(section: Section, { path, fields }: RawEntry, skip: Skip): void {
    const name = String(fields['name']);
    if (section === 'exchanges' && (name === '' || STANDARD_EXCHANGES.has(name))) return;
    const isReserved = name.startsWith('amq.');
    if (isReserved) skip('', 'names that start with amq. are reserved');
    const translated = isReserved ? undefined : this.#translate(section, fields, skip);
    const isStream = section === 'queues' && isStreamQueue(fields);
    if (translated === undefined || isStream)
      this.#changed.set(`${section} ${name}`, translated ? 'stream' : 'skipped');
    if (translated) this.add(isStream ? 'streams' : section, path, translated);
    else this.#countPattern(fields, `${path}.pattern`);
  }

  /** A pattern above its own limit is refused without compiling it. */
  #countPattern({ pattern }: Fields, field: string): void {
    const cost = typeof pattern === 'string' ? patternCost(pattern) : 0;
    if (cost <= PATTERN_COST_MAX) this.#patternCost += cost;
    if (this.#patternCost > TOTAL_COST_MAX)
      throw invalidSetting(
        field,
        'makes the patterns too complex together; use fewer policies, smaller repetition counts or fewer Unicode classes',
      );
  }

  #countPartitions(declaration: SuperStreamDeclaration): SuperStreamDeclaration {
    this.#partitions += declaration.layout.partitions;
    if (this.#partitions <= ENTRIES_MAX) return declaration;
    throw invalidSetting(
      'partitions',
      `brings the import to more than ${ENTRIES_MAX} partitions; split the definitions`,
    );
  }

  #translate(section: Section, fields: Fields, skip: Skip): Fields | undefined {
    if (section === 'queues') return brokerQueue(fields, skip);
    if (section === 'exchanges') return brokerExchange(fields, skip);
    if (section !== 'bindings') return brokerPolicy(policyKindOf(section), fields, skip);
    const { source, destination, destination_type, routing_key } = fields;
    // The default exchange reaches every queue without a binding.
    if (source === '') return undefined;
    const changed = this.#changed.get(`${destination_type}s ${destination}`);
    if (
      changed !== 'skipped' &&
      !this.#changed.has(`exchanges ${source}`) &&
      parseExchangeName(String(source)).kind === 'ok'
    )
      return {
        source,
        destination,
        destination_type: changed ?? destination_type,
        routing_key,
        arguments: { ...Object(fields['arguments']) },
      };
    skip('', 'its source or destination is not imported');
    return undefined;
  }

  #addResource(section: Section, { path, fields }: RawEntry, name: unknown): void {
    if (section.endsWith('streams') && Object.hasOwn(fields, 'groups'))
      throw invalidSetting(
        'groups',
        'is a section of its own; move the entries there, and give each a stream or super_stream',
      );
    const key = `${section === 'queues' ? 'streams' : section} ${name}`;
    const earlier = this.#paths.get(key);
    if (earlier !== undefined)
      throw invalidSetting('name', `is already defined at ${earlier}; remove one entry`);
    this.#paths.set(key, path);
    const { streams, superStreams, exchanges, policies } = this.result;
    if (section === 'streams')
      streams.push({
        path,
        name: nameOf(name, parseStreamName),
        settings: unwrap(parseSettings(fields)).settings,
      });
    else if (section === 'super_streams')
      superStreams.push({
        path,
        name: nameOf(name, parseSuperStreamName),
        settings: this.#countPartitions(unwrap(parseSuperStream(fields)).declaration),
      });
    else if (section === 'queues') this.#addQueue({ path, fields }, nameOf(name, parseStreamName));
    else if (section === 'exchanges')
      exchanges.push({
        path,
        name: nameOf(name, parseExchangeName),
        settings: unwrap(parseExchange(fields)).settings,
      });
    else {
      this.#countPattern(fields, 'pattern');
      policies.push(parsePolicy(policyKindOf(section), nameOf(name, parseName), fields));
    }
  }

  #addQueue({ path, fields: { push, ...fields } }: RawEntry, name: StreamName): void {
    this.result.queues.push({ path, name, settings: unwrap(parseQueueSettings(fields)).settings });
    this.#addTarget({ path, source: { kind: 'queue', name }, name: QUEUE_GROUP }, push);
  }

  #addTarget(owner: Pick<TargetDefinition, 'path' | 'source' | 'name'>, push: unknown): void {
    const { path, source, name } = owner;
    if (push !== undefined && push !== null)
      this.result.targets.push({ path, source, name, ...parsePush(push) });
  }

  #addGroup({ path, fields }: RawEntry, name: unknown): void {
    const { stream = null, super_stream: superStream = null, start, push, ...settings } = fields;
    if ((stream === null) === (superStream === null))
      throw invalidSetting('stream', 'or super_stream is required; set exactly one of them');
    const { filter } = settings;
    if (typeof filter === 'string' && filter.length > CONTROL_BODY_BYTES_MAX)
      throw invalidSetting('filter', `must have at most ${CONTROL_BODY_BYTES_MAX} bytes`);
    const group: GroupDefinition = {
      path,
      source:
        stream === null
          ? {
              kind: 'super_stream',
              name: nameOf(superStream, parseSuperStreamName, 'super_stream'),
            }
          : { kind: 'stream', name: nameOf(stream, parseStreamName, 'stream') },
      name: nameOf(name, parseGroupName),
      settings: unwrap(parseGroup(settings, typeof filter === 'string' ? filter : undefined))
        .settings,
      start: parseStart(start),
    };
    this.result.groups.push(group);
    this.#addTarget(group, push);
  }

  #addBinding(path: string, fields: Fields): void {
    const {
      source,
      destination,
      destination_type: kind,
      routing_key: routingKey,
      arguments: input,
    } = parseFields(BINDING_FIELDS, fields);
    if (kind === null)
      throw invalidSetting('destination_type', 'is required; use stream, queue or exchange');
    const keyError = routingKeyError(routingKey);
    if (keyError !== undefined) throw invalidSetting('routing_key', keyError);
    const text = JSON.stringify(input);
    const args =
      text.startsWith('{') && text.length <= CONTROL_BODY_BYTES_MAX
        ? parseArguments(text)
        : undefined;
    if (args === undefined)
      throw invalidSetting(
        'arguments',
        `must be an object of at most ${CANONICAL_DEPTH_MAX} levels and ${CONTROL_BODY_BYTES_MAX} bytes`,
      );
    this.result.bindings.push({
      path,
      source: nameOf(source, parseExchangeName, 'source'),
      routingKey,
      arguments: args,
      destination:
        kind === 'exchange'
          ? { kind, name: nameOf(destination, parseExchangeName, 'destination') }
          : { kind, name: nameOf(destination, parseStreamName, 'destination') },
    });
  }
}

function policyKindOf(section: Section): PolicyKind {
  return section === 'operator_policies' ? 'operator' : 'policy';
}

function nameOf<Name extends string>(
  input: unknown,
  parse: (text: string) => ParsedName<Name>,
  field = 'name',
): Name {
  if (typeof input !== 'string')
    throw new FieldError('invalid_request', field, `${field} is required and must be a string`);
  const parsed = parse(input);
  if (parsed.kind === 'ok') return parsed.name;
  throw new FieldError('invalid_name', field, `${field}: ${parsed.reason}`);
}

function unwrap<Parsed extends { readonly kind: 'ok' }>(parsed: Parsed | RejectedSetting): Parsed {
  if (parsed.kind === 'ok') return parsed;
  throw new FieldError(parsed.code, parsed.field, parsed.reason);
}
