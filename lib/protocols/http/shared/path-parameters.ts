/** Every `:parameter` that a route path can contain, with its documentation, parser and existence check. */

import { DEFAULT_EXCHANGE, parseExchangeName } from '../../../core/exchanges/exchange.ts';
import type { GroupName, MemberName } from '../../../core/groups/group.ts';
import { parseGroupName, parseMemberName } from '../../../core/groups/group.ts';
import type { ConsumerName, PublisherName, StreamName } from '../../../core/log/ids.ts';
import {
  parseConsumerName,
  parseName,
  parsePublisherName,
  parseQueueReference,
  parseStreamName,
} from '../../../core/log/ids.ts';
import type { SuperStreamName } from '../../../core/super-streams/super-stream.ts';
import { parseSuperStreamName } from '../../../core/super-streams/super-stream.ts';
import type { Components } from '../../../services/components.ts';
import type { ExchangeReference } from '../../../services/exchanges/exchanges.ts';
import { loadExchange, superStreamNamed } from '../../../services/exchanges/exchanges.ts';
import { readGroup } from '../../../services/groups/load-group.ts';
import {
  partitionGroups,
  readFirstGroup,
} from '../../../services/groups/partitioned/partition-groups.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import { loadQueueStream, loadStream } from '../../../services/streams/load-stream.ts';
import { loadSuperStream } from '../../../services/super-streams/super-streams.ts';
import type { JsonSchema } from '../openapi/api-document.ts';
import { CONSUMER_NAME_FORM, EXCHANGE_NAME_FORM, NAME_FORM } from '../schemas/log-values.ts';
export interface PathParams {
  readonly stream: StreamName;
  readonly queue: StreamName;
  readonly publisher: PublisherName;
  readonly consumer: ConsumerName;
  readonly group: GroupName;
  readonly member: MemberName;
  readonly policy: string;
  readonly schedule: string;
  readonly exchange: ExchangeReference;
  readonly super_stream: SuperStreamName;
  readonly kind: string;
  readonly destination: string;
  readonly properties_key: string;
  readonly delayed: string;
}

interface PathParameter<Value> {
  readonly description: string;
  readonly example: string;
  readonly schema: JsonSchema;
  /** Scopes match this name. */
  readonly isResource?: true;
  parse(text: string, field: string): Value;
  /** Throws a 404 error if the resource is missing. `parents` holds the parameters to its left. */
  requireExists?(
    components: Components,
    value: Value,
    parents: Partial<PathParams>,
  ): Promise<unknown>;
}

type ParsedName<Name> =
  | { readonly kind: 'ok'; readonly name: Name }
  | { readonly kind: 'reject'; readonly reason: string };

export function validName<Name>(parsed: ParsedName<Name>, field: string): Name {
  if (parsed.kind === 'ok') return parsed.name;
  throw new LogError(parsed.reason, { code: 'invalid_name', details: { field } });
}

function named<Name>(
  noun: string,
  example: string,
  parse: (text: string) => ParsedName<Name>,
): PathParameter<Name> {
  return {
    description: `The ${noun} name: up to 255 bytes, percent-encoded.`,
    example,
    schema: NAME_FORM,
    parse: (text, field) => validName(parse(text), field),
  };
}

function plain(
  description: string,
  example: string,
  schema: JsonSchema = {},
): PathParameter<string> {
  return { description, example, schema, parse: (text) => text };
}

export const PATH_PARAMETERS: {
  readonly [Name in keyof PathParams]: PathParameter<PathParams[Name]>;
} = {
  stream: {
    ...named('stream', 'orders', parseStreamName),
    isResource: true,
    requireExists: (components, name) => loadStream(components, name),
  },
  queue: {
    ...named('queue', 'jobs', parseQueueReference),
    isResource: true,
    requireExists: (components, name) => loadQueueStream(components, name),
  },
  publisher: named('publisher', 'press-1', parsePublisherName),
  consumer: { ...named('consumer', 'audit', parseConsumerName), schema: CONSUMER_NAME_FORM },
  group: {
    ...named('group', 'workers', parseGroupName),
    async requireExists(components, group, { stream, super_stream: superStream }) {
      if (stream) await readGroup(components, { stream, group });
      if (superStream) {
        await readFirstGroup(components, await partitionGroups(components, { superStream, group }));
      }
    },
  },
  policy: named('policy', 'limits', parseName),
  schedule: named('schedule', 'nightly', parseName),
  member: named('member', 'ada', parseMemberName),
  exchange: {
    description:
      'The exchange name: up to 255 bytes, percent-encoded. `amq.default` routes by stream name.',
    example: 'quakes',
    schema: EXCHANGE_NAME_FORM,
    parse: parseExchangeReference,
    isResource: true,
    async requireExists(components, name) {
      if (name !== DEFAULT_EXCHANGE && !(await superStreamNamed(components, name)))
        await loadExchange(components, name);
    },
  },
  super_stream: {
    ...named('super stream', 'clicks', parseSuperStreamName),
    isResource: true,
    description:
      'The super stream name, percent-encoded: up to 255 bytes including the partition suffix.',
    requireExists: (components, name) => loadSuperStream(components, name),
  },
  kind: plain('The type of the destination.', 'stream', { enum: ['stream', 'queue', 'exchange'] }),
  destination: plain('The name of the destination, percent-encoded.', 'orders', NAME_FORM),
  properties_key: plain('The `properties_key` of the binding, percent-encoded again.', 'eu.*', {
    minLength: 1,
  }),
  delayed: plain('The id of a delayed message.', '019ad0c4e3a0019ad0c4e3a00123456789abcdef0123'),
};

export function parametersOf(path: string): readonly (readonly [string, PathParameter<unknown>])[] {
  const table: Readonly<Record<string, PathParameter<unknown>>> = PATH_PARAMETERS;
  return [...path.matchAll(/:(\w+)/g)].map(([, name = '']) => {
    const parameter = table[name];
    if (parameter === undefined) throw new Error(`${path}: add "${name}" to PATH_PARAMETERS`);
    return [name, parameter];
  });
}

function parseExchangeReference(text: string): ExchangeReference {
  if (text === DEFAULT_EXCHANGE) return text;
  // Other brokers use these names for a delayed exchange's internal queue (SPEC L9).
  if (/^amq\.delayed[-.]/.test(text)) {
    throw new LogError(
      'this name is reserved for delayed messages; publish to the exchange itself, and list them at /v1/delayed',
      { code: 'internal_exchange', details: { exchange: text } },
    );
  }
  return validName(parseExchangeName(text), 'exchange');
}
