/** The selectors that the requests for dead and waiting messages share, and the cursors of their runs (SPEC S33-S35). */
import * as z from 'zod';
import { runsOf } from '../../core/groups/offset-runs.ts';
import {
  formatRetryCursor,
  parseRetryCursor,
  RETRY_CURSOR_PATTERN,
  type RetryCursor,
} from '../../core/groups/plan-retry.ts';
import { SETTLEMENT_BODY_BYTES_MAX } from '../../core/log/limits.ts';
import type { Selection } from '../../services/groups/message-search.ts';
import { invalid } from '../../services/shared/log-error.ts';
import { readBody } from '../body/read-body.ts';
import { textValue } from '../schemas/log-values.ts';
import type { BodyDefinition } from '../shared/control-body.ts';
import { neverNull } from '../shared/query.ts';

export interface SelectorFields {
  readonly offsets?: readonly number[] | undefined;
  readonly reason?: string | undefined;
  readonly error_type?: string | undefined;
  readonly key?: string | undefined;
  readonly cursor?: string | undefined;
}

export const KEYED_RUN =
  'With a `key`, a request works for about a second; repeat it with the `cursor` of its response until there is none.';

export function keyField(description = 'Selects the messages with exactly this key.') {
  const key = textValue()
    .refine((text) => text !== '', 'must not be empty; name a key, or omit the field')
    .meta({ minLength: 1 });
  return neverNull(key.optional().describe(description));
}

/** A request's field. `pattern` is that of the cursors which the route returns. */
export function cursorField(pattern = RETRY_CURSOR_PATTERN) {
  return z
    .string()
    .regex(pattern, 'must be the cursor of the previous response')
    .optional()
    .describe('Continues a run. Repeat the other fields with it.');
}

/** A response's field. */
export function nextCursorField() {
  return z.string().optional().describe('With `key`, present until the run is complete.');
}

export function selectionOf({
  offsets,
  reason,
  error_type: errorType,
  key,
}: SelectorFields): Selection {
  if (offsets !== undefined && reason !== undefined)
    throw invalid('reason', 'reason and offsets are mutually exclusive');
  return { ...(offsets && { runs: runsOf(offsets) }), reason, errorType, key };
}

/** For a route that takes several requests only with a key. Without it, a later request would select everything. */
export function keyedRunOf<Cursor>(
  fields: SelectorFields,
  parse: (text: string) => Cursor,
): Selection & { readonly cursor: Cursor | undefined } {
  if (fields.cursor !== undefined && fields.key === undefined)
    throw invalid('cursor', 'cursor continues a run with a key; send that key with it');
  return {
    ...selectionOf(fields),
    cursor: fields.cursor === undefined ? undefined : parse(fields.cursor),
  };
}

export function groupRunOf(
  fields: SelectorFields,
): Selection & { readonly cursor: RetryCursor | undefined } {
  return keyedRunOf(fields, parseRetryCursor);
}

export function serializeCursor(cursor: RetryCursor | undefined): { readonly cursor?: string } {
  return cursor ? { cursor: formatRetryCursor(cursor) } : {};
}

/** What tools send for a request without arguments. */
const BLANK_BODY = /^(?:\{\s*\}|null)?$/;

/** For a purge. Any other body may be a mistyped selector, whatever its syntax or content type. */
export const NO_SELECTORS: BodyDefinition<void> = {
  async read(request) {
    const body = await readBody(request, SETTLEMENT_BODY_BYTES_MAX);
    const text = Buffer.from(body.bytes).toString();
    body.release();
    if (BLANK_BODY.test(text.trim())) return;
    throw invalid(
      'the body',
      'purge removes every message, and takes no body; omit the body, or use discard with a key or offsets',
    );
  },
};
