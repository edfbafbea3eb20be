/** The values that the model tries for each row of the field tables. */

import { checkFairnessUpdate } from '../../lib/core/fairness/settings.ts';
import { GROUP_FIELDS, parseGroup } from '../../lib/core/groups/parse-group.ts';
import { parseQueueSettings, QUEUE_FIELDS } from '../../lib/core/queues/queue-settings.ts';
import { type Field, mapFields } from '../../lib/core/values/field-table.ts';
import type { Row, Space } from './pairwise.ts';

export const SOURCES = {
  queue: {
    path: '/v1/queues/jobs',
    publishPath: '/v1/queues/jobs/messages',
    table: QUEUE_FIELDS,
    parse: parseQueueSettings,
    consumers: ['http', 'amqp', 'push'],
  },
  group: {
    path: '/v1/streams/events/groups/workers',
    publishPath: '/v1/streams/events/messages',
    table: GROUP_FIELDS,
    parse: (fields: Row) => parseGroup(fields, JSON.stringify(fields.filter)),
    consumers: ['http', 'push'],
  },
};

export type SourceKind = keyof typeof SOURCES;

/** For fields whose type does not suggest a useful value. */
const SAMPLES = {
  // Only an MQTT session can create a queue of the third type.
  type: ['priority'],
  max_length_bytes: [600],
  // Longer than a round without a consumer and shorter than a run, so only their use keeps the queue.
  expires: [60_000],
  dead_letter_exchange: ['dead'],
  'deduplication.header': ['id'],
  'backoff.base': [1_000],
  'rate_per_key.per': [2_000],
  filter: [{ 'x-stream-filter': 'red', size: 'large' }],
  match: ['any'],
  routing_key_globs: [['eu.*']],
};

/** Changes that narrow or widen what a group selects. */
export const SELECTIONS: readonly Row[] = [
  { filter: SAMPLES.filter[0], routing_key_globs: SAMPLES.routing_key_globs[0] },
  { filter: null, routing_key_globs: null },
];

/** Values other than the default, small enough for a short run to reach them. */
function samplesOf({ type: { shape }, default: unset }: Field, path: string): unknown[] {
  if (path in SAMPLES) return SAMPLES[path];
  const clamp = (value: number) =>
    Math.min(Math.max(value, shape.min), shape.max ?? value + shape.min);
  switch (shape.kind) {
    case 'flag':
      return [!unset];
    case 'enum':
      return shape.values.filter((value) => value !== unset);
    case 'integer':
    case 'number':
      return [clamp(2)];
    case 'duration':
      return [clamp(12_000)];
    case 'text':
      return ['x'.repeat(clamp(1))];
    case 'object':
      return [mapFields(shape.table, (field, name) => samplesOf(field, `${path}.${name}`)[0])];
    default:
      throw new Error(`${path} has a custom type: add a value for it to SAMPLES`);
  }
}

/** The settings that a case starts with, and its first consumer. */
export const SPACES = { queue: spaceOf('queue'), group: spaceOf('group') };

function spaceOf(kind: SourceKind): Space {
  const { table, parse, consumers } = SOURCES[kind];
  const fields = mapFields(table, (field, name) => [null, ...samplesOf(field, name)]);
  return {
    factors: { consumer: consumers, ...fields },
    errorOf: ({ consumer: _, ...settings }) => parse(settings).reason,
  };
}

/** The valid changes of one field. Only changes use the lowest limits, which would hide the other settings of a case. */
export function changesOf(kind: SourceKind, declared: Row): Row[] {
  const { table, parse } = SOURCES[kind];
  return Object.entries<Field>(table)
    .filter(([, { roles }]) => roles?.canChange ?? true)
    .flatMap(([name, field]) => {
      const { shape } = field.type;
      const hasLowest = shape.kind === 'integer' || (shape.kind === 'duration' && shape.min === 0);
      return [null, ...samplesOf(field, name), ...(hasLowest ? [shape.min] : [])]
        .filter((value) => JSON.stringify(value) !== JSON.stringify(declared[name] ?? null))
        .map((value) => ({ [name]: value }));
    })
    .filter((change) => checkFairnessUpdate(declared, change).kind === 'ok')
    .filter((change) => parse({ ...declared, ...change }).kind === 'ok');
}

/** Whether a group that has the sample filter or globs delivers the message (SPEC F4, F5, S14). */
export function selects(settings: Row, { headers, routing_key }): boolean {
  if (settings.routing_key_globs?.length && !routing_key.startsWith('eu.')) return false;
  const colour = headers['x-stream-filter-value'];
  if (!settings.filter || (settings.match_unfiltered && colour === undefined)) return true;
  const parts = [colour === 'red', headers.size === 'large'];
  return settings.match === 'any' ? parts.some(Boolean) : parts.every(Boolean);
}

/** The API takes a bare number below a day for seconds in these settings, and refuses it. */
export function withUnits(settings: Row): Row {
  const names = ['max_age', 'idempotency_window'].filter(
    (name) => typeof settings[name] === 'number',
  );
  return { ...settings, ...Object.fromEntries(names.map((name) => [name, `${settings[name]}ms`])) };
}
