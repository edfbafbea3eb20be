/** Read parameters, shared by the query string and the body of `POST …/read`. */

import * as z from 'zod';
import {
  READ_BYTES_DEFAULT,
  READ_BYTES_MAX,
  READ_LIMIT_DEFAULT,
  READ_LIMIT_MAX,
} from '../../../core/log/limits.ts';
import type { Position } from '../../../core/log/position.ts';
import { parsePosition } from '../../../core/log/position-syntax.ts';
import { farFuture, outsideWarning, trimmedWarning } from '../../../core/log/position-warnings.ts';
import { parseInstant } from '../../../core/values/instant.ts';
import type { PageMetadata, ReadRequest } from '../../../services/read/read-messages.ts';
import { invalid, LogError, refuse } from '../../../services/shared/log-error.ts';
import {
  CONSUMER_PARAMETERS,
  type ReadContext,
  readingConsumer,
} from '../consumers/reading-consumer.schemas.ts';
import { FILTER_FORMS, FILTER_TEXT_FORMS, MATCH_FORM } from '../schemas/filter-forms.ts';
import { lazy } from '../schemas/lazy.ts';
import { bodyFormField } from '../schemas/message.ts';
import { FROM_FORMS, INSTANT_FORMS } from '../schemas/position-forms.ts';
import { waitField, waitMs } from '../schemas/wait.ts';
import type { Warnings } from '../shared/warnings.ts';
import { requestCursor } from './cursors.ts';
import { READ_FORMATS } from './read-format.ts';

const START = {
  from: z
    .union([z.string(), z.int()])
    .optional()
    .meta({
      description:
        'The start position: the `cursor` of a page, `first`, `last` (the latest chunk), `next`, an offset such as `120`, `-100` for the newest hundred, `ts:2026-11-29T10:00:00Z`, or `1h` ago. If omitted: `stored` with a `consumer`, otherwise `first`.',
      ...FROM_FORMS,
      examples: ['first', -100, 'ts:2026-11-29T10:00:00Z', '1h'],
    }),
  on_gap: z.enum(['continue', 'error']).optional().meta({
    description:
      'Reports dropped messages as a `gap`, or as 410 `offset_trimmed`. If omitted: `error` with a cursor, otherwise `continue`.',
  }),
  on_future: z.enum(['clamp', 'error']).optional().meta({
    description:
      'Clamps an offset past the tail, or returns 416 `offset_past_tail`. With `error`, an offset that a restore would take back gets 409 `stream_restored`.',
    default: 'clamp',
  }),
  if_stream_id: z
    .string()
    .optional()
    .describe(
      'Returns 409 `stream_recreated` if the stream has a different id. A cursor implies it.',
    ),
  ...CONSUMER_PARAMETERS,
};

export const startSchema = z.strictObject(START);

const FILTER =
  'Returns only matching messages. A string lists filter values: `north,south`. An object matches headers (`{"region":"eu"}`, or one of several values with `{"type":["a","b"]}`), filter values (`x-stream-filter`) or locations (`geo-within-radius`, `geo-bbox`, `geo-polygon`). An array combines filters.';

export const readSchema = z.strictObject({
  ...START,
  limit: z
    .int()
    .min(1)
    .max(READ_LIMIT_MAX)
    .optional()
    .meta({
      description: `Maximum number of messages. If omitted: ${READ_LIMIT_DEFAULT} for a page, unlimited for a live read.`,
    }),
  max_bytes: z
    .int()
    .min(1)
    .max(READ_BYTES_MAX)
    .optional()
    .meta({
      description: `Maximum message bytes; the first message may exceed it. If omitted: ${READ_BYTES_DEFAULT} for a page, unlimited for a live read.`,
    }),
  until: z
    .union([z.string(), z.int()])
    .optional()
    .meta({
      description:
        'Ends before the first message at or after this time: ms since 1970, or RFC 3339, up to the year 9999. The last page has `until_reached`.',
      ...INSTANT_FORMS,
      examples: ['2026-11-30T00:00:00Z'],
    }),
  before: z
    .int()
    .min(0)
    .optional()
    .describe(
      'Ends a page before this offset. Without `newest`, the last page has `until_reached`.',
    ),
  newest: z
    .int()
    .min(1)
    .max(READ_LIMIT_MAX)
    .optional()
    .describe(
      'Returns the last matching messages between `from` and `before` or `until`, at most this many, in their usual order. A page can be short or empty: pass its `previous` as `before` until it has none.',
    ),
  wait: waitField(),
  key: z
    .string()
    .optional()
    .describe('Returns only messages with this key. A `filter` must match as well.'),
  filter: z
    .string()
    .optional()
    .meta({
      description: `${FILTER} JSON begins with \`{\` or \`[\`. Repeating the parameter combines filters too.`,
      ...FILTER_TEXT_FORMS,
    }),
  match: z
    .string()
    .optional()
    .meta({
      description:
        'Whether `all` or `any` of the filter’s conditions must match. Case-insensitive.',
      ...MATCH_FORM,
      default: 'all',
    }),
  match_unfiltered: z.boolean().optional().meta({
    description: 'Also returns every message without an `x-stream-filter-value` header.',
    default: false,
  }),
  body: bodyFormField(),
  as: z.enum(READ_FORMATS).optional().describe('The response format. Overrides `Accept`.'),
  follow: z
    .boolean()
    .optional()
    .describe('With `ndjson` or `text`, keeps the response open and streams new messages.'),
});

/** In a body the filter is JSON, validated by its own parser. */
export const readBodySchema = z.strictObject({
  ...readSchema.shape,
  filter: z
    .unknown()
    .meta({ description: FILTER, ...FILTER_FORMS })
    .optional(),
});

/** A read of a super stream needs a key, and has no consumer (SPEC SS10). */
export const keyReadSchema = lazy(() =>
  readSchema
    .omit({ consumer: true, commit: true, generation: true, track: true, from_default: true })
    .extend({
      key: z.string().describe('The key whose messages to read. It selects the partition.'),
    }),
);

export const keyReadBodySchema = lazy(() =>
  keyReadSchema().extend({ filter: readBodySchema.shape.filter }),
);

export type StartParameters = z.output<typeof startSchema>;
export type ReadParameters = Omit<z.output<typeof readSchema>, 'filter'>;

export function startRequest(parameters: StartParameters, context: ReadContext) {
  const { from, commit, on_gap, on_future, if_stream_id } = parameters;
  const consumer = readingConsumer(parameters, context);
  const cursor = requestCursor(from);
  return {
    ...position(cursor?.offset ?? from, consumer === undefined ? 'first' : 'stored'),
    ...(consumer && { consumer }),
    source: cursor?.source ?? context.source,
    onGap: on_gap ?? ((cursor ?? requestCursor(commit)) ? 'error' : 'continue'),
    onFuture: on_future ?? 'clamp',
    refusesTimeAsOffset: true,
    ...(if_stream_id !== undefined && { ifStreamId: if_stream_id }),
  } as const;
}

function position(
  from: string | number | undefined,
  fallback: 'first' | 'stored',
): { position: Position; from?: string } {
  if (from === undefined) return { position: { kind: fallback } };

  const text = String(from);
  const parsed = parsePosition(text);
  if (parsed.kind !== 'ok')
    throw new LogError(parsed.reason, { code: 'invalid_offset', details: { field: 'from' } });
  if (parsed.position.kind === 'time') refuse(farFuture('from', parsed.position.ms));
  return { position: parsed.position, from: text };
}

/** These defaults apply to pages, not to live reads. */
export function readBounds(
  parameters: ReadParameters,
): Pick<ReadRequest, 'limit' | 'bytesMax' | 'untilMs' | 'before' | 'waitMs'> {
  return {
    before: parameters.before,
    limit: parameters.newest ?? parameters.limit ?? READ_LIMIT_DEFAULT,
    bytesMax: parameters.max_bytes ?? READ_BYTES_DEFAULT,
    waitMs: waitMs(parameters.wait),
    ...untilBound(parameters.until),
  };
}

/** `before` and `newest` bound pages, and `newest` decides both the start and the length of its page. */
export function rejectConflicts(parameters: ReadParameters, isLive: boolean): void {
  const bound = (['newest', 'before'] as const).find((name) => parameters[name] !== undefined);
  if (bound !== undefined && isLive)
    throw invalid(
      bound,
      `${bound} does not apply to a live read; read pages, then follow from their cursor`,
    );
  const other = (['limit', 'wait', 'consumer'] as const).find(
    (name) => parameters[name] !== undefined,
  );
  if (bound === 'newest' && other !== undefined)
    throw invalid('newest', `newest cannot be combined with ${other}; remove one`);
}

export function untilBound(until: string | number | undefined): { readonly untilMs?: number } {
  if (until === undefined) return {};
  const parsed = parseInstant(String(until));
  if (parsed.kind === 'reject') throw invalid('until', `until: ${parsed.reason}`);
  refuse(farFuture('until', parsed.ms));
  return { untilMs: parsed.ms };
}

type CheckedStart = Pick<
  PageMetadata,
  'resolved' | 'clamped' | 'gap' | 'timeOutside' | 'isCommitIgnored'
>;

/** Checks the position that was used, which is `from_default` for a consumer without a stored offset. */
export function checkStart(
  warnings: Warnings,
  { from }: StartParameters,
  { resolved, gap, isCommitIgnored, ...start }: CheckedStart,
): void {
  const isDefault =
    String(requestCursor(from)?.offset ?? from) !== resolved.from && resolved.from !== 'stored';
  const field = isDefault ? 'from_default' : 'from';
  const parsed = parsePosition(resolved.from);
  if (parsed.kind === 'ok') warnings.addAll([outsideWarning(field, parsed.position, start)]);
  if (gap) warnings.addAll([trimmedWarning(field, [gap])]);
  if (isCommitIgnored) warnings.addIgnoredCommit(resolved.offset);
}

/** A gap gets no warning here, because every read format reports it. */
export function checkRead(
  warnings: Warnings,
  parameters: ReadParameters,
  { resolved, clamped, timeOutside, isCommitIgnored }: PageMetadata,
): void {
  checkStart(warnings, parameters, {
    resolved,
    timeOutside,
    isCommitIgnored,
    ...(clamped && { clamped }),
  });
}
