/** Parses a whole definitions document before anything is changed. Errors name the entry by its path (SPEC POL7). */

import { asFields, isFields } from '../../wire/fields.ts';
import { parseArguments, ROUTING_KEY_BYTES_MAX, routingKeyError } from '../exchanges/binding.ts';
import { CANONICAL_DEPTH_MAX } from '../exchanges/canonical-json.ts';
import { parseExchangeName } from '../exchanges/exchange.ts';
import { parseExchange } from '../exchanges/parse-exchange.ts';
import { parseGroupName } from '../groups/group.ts';
import { parseGroup } from '../groups/parse-group.ts';
import { type ParsedName, parseName, parseStreamName, type StreamName } from '../log/ids.ts';
import { CONTROL_BODY_BYTES_MAX } from '../log/limits.ts';
import { parseSettings } from '../log/parse-settings.ts';
import { QUEUE_GROUP } from '../queues/queue.ts';
import { parseQueueSettings } from '../queues/queue-settings.ts';
import { quote } from '../quote.ts';
import { parseSchedule } from '../schedules/parse-schedule.ts';
import { parseSuperStream } from '../super-streams/parse-super-stream.ts';
import {
  parseSuperStreamName,
  type SuperStreamDeclaration,
} from '../super-streams/super-stream.ts';
import {
  customType,
  enumType,
  FieldError,
  type Fields,
  type FieldTable,
  invalidSetting,
  parseFields,
  type RejectedSetting,
  textType,
  tryParse,
} from '../values/field-table.ts';
import { BrokerTranslator, brokerOf } from './broker-definitions.ts';
import { rankedPolicies } from './broker-policies.ts';
import { findSuperStreams } from './broker-super-streams.ts';
import {
  type Broker,
  type BrokerEntry,
  type Definitions,
  type DefinitionsDocument,
  type RawEntry,
  SECTIONS,
  type Section,
} from './definitions.ts';
import { type GroupDefinition, parseStart } from './group-definition.ts';
import { PATTERN_COST_MAX, patternCost, TOTAL_COST_MAX } from './pattern-cost.ts';
import { parsePolicy } from './policy.ts';
import { parsePush, type TargetDefinition } from './target-definition.ts';

/** An export can have warnings, like any response. */
const KNOWN_KEYS: ReadonlySet<string> = new Set([...SECTIONS, 'warnings']);

/** More than the valid entries that fit into a request. Also limits the partitions of an import. */
export const ENTRIES_MAX = 300_000;

/**
 * Yields after each entry, and throws {@link FieldError} at the first invalid one. `vhost` selects from a broker's
 * export. By default it is the only one in use, or else `/`.
 */
export function* parseDefinitions(
  document: DefinitionsDocument,
  vhost: string | undefined,
): Generator<void, Definitions> {
  const broker = yield* brokerOf(document);
  if (broker) return yield* parseExport(document, { broker, vhost });
  const parser = new DefinitionsParser();
  const unknown = document.keys.find((key) => !KNOWN_KEYS.has(key))?.slice(0, 64);
  if (unknown !== undefined)
    throw new FieldError(
      'invalid_request',
      unknown,
      `unknown section ${JSON.stringify(unknown)}; valid sections are ${SECTIONS.join(', ')}`,
    );
  for (const section of SECTIONS)
    for (const entry of entriesOf(document, section)) yield parser.add(section, entry);
  return parser.result;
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

function* brokerEntries(document: DefinitionsDocument): Generator<BrokerEntry> {
  const others = document.keys.filter((key) => !KNOWN_KEYS.has(key));
  for (const key of others.filter((one) => one !== 'vhosts' && document.list(one)))
    for (const { path, fields } of entriesOf(document, key)) {
      // RabbitMQ exports operator policies as parameters.
      yield fields['component'] === 'operator_policy'
        ? {
            section: 'operator_policies',
            path,
            fields: { ...fields, ...asFields(fields['value']) },
          }
        : { path, fields };
    }
  for (const section of SECTIONS)
    for (const entry of entriesOf(document, section)) yield { section, ...entry };
}

/** The virtual host to import. Throws if every entry belongs to another one. */
function* chooseVhost(
  entries: Iterable<BrokerEntry>,
  requested: string | undefined,
): Generator<void, unknown> {
  const hosts = new Set<unknown>();
  for (const { section, fields } of entries) {
    if (section) hosts.add(fields['vhost'] ?? undefined);
    yield;
  }
  const chosen = requested ?? (hosts.size > 1 ? '/' : [...hosts][0]);
  if (hosts.size === 0 || hosts.has(chosen) || hosts.has(undefined)) return chosen;
  const names = [...hosts].slice(0, 20).map((one) => quote(String(one)));
  throw new FieldError(
    'invalid_request',
    'vhost',
    `the export has nothing in the virtual host ${quote(String(chosen))}; set vhost to one of ${names.join(', ')}${hosts.size > names.length ? ', …' : ''}`,
  );
}

function* parseExport(
  document: DefinitionsDocument,
  { broker, vhost }: { readonly broker: Broker; readonly vhost: string | undefined },
): Generator<void, Definitions> {
  const parser = new DefinitionsParser();
  const { result } = parser;
  const chosen = yield* chooseVhost(brokerEntries(document), vhost);
  const translator = new BrokerTranslator(broker, chosen, result.unsupported);
  const superStreamPaths = new Set<string>();
  for (const entry of brokerEntries(document)) {
    const { path, fields } = entry;
    const translated = withPath(entry, () => translator.translate(entry));
    if (translated === 'left out') parser.countPattern(fields, `${path}.pattern`);
    else if (translated) parser.add(translated.section, { ...translated, path });
    if (translated !== 'left out' && translated?.isSuperStream) superStreamPaths.add(path);
    yield;
  }
  return {
    ...result,
    policies: rankedPolicies(result, translator.policies),
    broker,
    exportedSuperStreams: yield* findSuperStreams(result, superStreamPaths),
  };
}

/** Prefixes an error with the entry that caused it. */
function withPath<Value>({ path, fields: { name } }: RawEntry, parse: () => Value): Value {
  const parsed = tryParse(() => ({ value: parse() }));
  if (parsed.kind === 'ok') return parsed.value;
  throw new FieldError(
    parsed.code,
    `${path}.${parsed.field}`,
    `${path}${typeof name === 'string' ? ` (${quote(name)})` : ''}: ${parsed.reason}`,
  );
}

const NAME = { type: customType((input) => input), description: 'A resource name.' };
export const BINDING_FIELDS = {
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
    schedules: [],
    policies: [],
    unsupported: [],
  };
  /** The path of each entry, by namespace and name. */
  readonly #paths = new Map<string, string>();
  #partitions = 0;
  #patternCost = 0;

  add(section: Section, entry: RawEntry): void {
    const { name, ...fields } = entry.fields;
    withPath(entry, () => {
      if (section === 'bindings') this.#addBinding(entry.path, fields);
      else if (section === 'groups') this.#addGroup({ ...entry, fields }, name);
      else this.#addResource(section, { ...entry, fields }, name);
    });
  }

  /** A pattern above its own limit is refused without compiling it. */
  countPattern({ pattern }: Fields, field: string): void {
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

  #addResource(section: Section, entry: RawEntry, name: unknown): void {
    const { path, fields } = entry;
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
    const { streams, superStreams, exchanges, policies, schedules } = this.result;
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
    else if (section === 'queues') this.#addQueue(entry, nameOf(name, parseStreamName));
    else if (section === 'schedules')
      schedules.push({
        path,
        name: nameOf(name, parseName),
        settings: parseSchedule(fields),
      });
    else if (section === 'exchanges')
      exchanges.push({
        path,
        name: nameOf(name, parseExchangeName),
        settings: unwrap(parseExchange(fields)).settings,
      });
    else {
      this.countPattern(fields, 'pattern');
      const kind = section === 'operator_policies' ? 'operator' : 'policy';
      policies.push(parsePolicy(kind, nameOf(name, parseName), fields));
    }
  }

  #addQueue({ path, fields: { push, ...fields }, extras }: RawEntry, name: StreamName): void {
    const parse = (input: Fields) => unwrap(parseQueueSettings(input)).settings;
    const implied = extras && { implied: parse(extras.implied) };
    this.result.queues.push({ path, name, settings: parse(fields), ...extras, ...implied });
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
    } = parseFields(BINDING_FIELDS, withTextKey(fields));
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

/** YAML reads an unquoted weight as a number, and an unquoted `#` as a comment, which leaves null. */
function withTextKey(fields: Fields): Fields {
  const key = fields['routing_key'];
  if (key === null)
    throw invalidSetting(
      'routing_key',
      'has no value; in YAML, quote a key that starts with #, such as "#.error". For the empty key, write ""',
    );
  if (typeof key === 'string' || key === undefined || Array.isArray(key)) return fields;
  const text = JSON.stringify(key);
  if (/^[1-9]\d*$/.test(text)) return { ...fields, routing_key: text };
  if (text.startsWith('{')) return fields;
  throw invalidSetting(
    'routing_key',
    `must be a string, not the ${typeof key === 'boolean' ? 'boolean' : 'number'} ${text.slice(0, 64)}; quote it`,
  );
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
