/** The selectors that the requests for dead and waiting messages share, and the cursors of their runs (SPEC S33-S35). */

import * as z from 'zod';
import { runsOf } from '../../../core/groups/offset-runs.ts';
import {
  formatRetryCursor,
  parseRetryCursor,
  type RetryCursor,
} from '../../../core/groups/plan-retry.ts';
import { SETTLEMENT_BODY_BYTES_MAX } from '../../../core/log/limits.ts';
import type { Selection } from '../../../services/groups/message-search.ts';
import type { RedriveRequest } from '../../../services/groups/redrive-group.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { readBody } from '../body/read-body.ts';
import { textValue } from '../schemas/log-values.ts';
import type { BodyDefinition } from '../shared/control-body.ts';
import { neverNull } from '../shared/query.ts';
import { positionOf, type RunFields, serializeCursor } from './run-cursor.ts';

export interface SelectorFields extends RunFields {
  readonly offsets?: readonly number[] | undefined;
  readonly reason?: string | undefined;
  readonly error_type?: string | undefined;
}

export interface DeadFields extends SelectorFields {
  readonly dry_run?: boolean | undefined;
  readonly dead_by?: number | undefined;
}

export const KEYED_RUN =
  'With a `key`, a request works for about a second; repeat it with the `cursor` of its response until there is none.';

export function keyField(description = 'Selects the messages with exactly this key.') {
  const key = textValue()
    .refine((text) => text !== '', 'must not be empty; name a key, or omit the field')
    .meta({ minLength: 1 });
  return neverNull(key.optional().describe(description));
}

/** Selects among the dead letters in a queue (SPEC DL24). */
export function groupField() {
  const group = textValue()
    .refine((text) => text !== '', 'must not be empty; name a group, or omit the field')
    .meta({ minLength: 1 });
  return neverNull(
    group
      .optional()
      .describe(
        'Selects the dead letters that died in a group of this name. It takes several requests, as `key` does.',
      ),
  );
}

/** For a run in a queue, and for a purge (SPEC CF1). */
export function beforeField(tail: string) {
  const description = `Spares the messages from this offset on. To spare those that arrive after a count, pass the ${tail} from before it. An offset past the end gets 400.`;
  return neverNull(z.int().min(0).optional().describe(description));
}

/** A response's field. */
export function nextCursorField() {
  return z
    .string()
    .optional()
    .describe('With `key`, or a queue’s `group`, present until the run is complete.');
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
  const cursor = positionOf(fields, parse);
  if (cursor !== undefined && fields.key === undefined && fields.group === undefined)
    throw invalid('cursor', 'cursor continues a run with a key; send that key with it');
  return { ...selectionOf(fields), cursor };
}

export function groupRunOf(
  fields: SelectorFields,
): Selection & { readonly cursor: RetryCursor | undefined } {
  return keyedRunOf(fields, parseRetryCursor);
}

/** A dry run counts the messages that are dead by now, and says when that was (SPEC CF1). */
export function deadRunOf(fields: DeadFields, nowMs: number): RedriveRequest {
  const { dry_run: isDryRun, dead_by: deadByMs = isDryRun ? nowMs : undefined } = fields;
  return { ...groupRunOf(fields), isDryRun, deadByMs };
}

export function serializeDeadRun(
  fields: DeadFields,
  { isDryRun, deadByMs }: RedriveRequest,
  position: RetryCursor | undefined,
): { readonly cursor?: string; readonly dead_by?: number | undefined } {
  return { ...(isDryRun && { dead_by: deadByMs }), ...serializeGroupCursor(fields, position) };
}

export function serializeGroupCursor(
  run: RunFields,
  position: RetryCursor | undefined,
): { readonly cursor?: string } {
  return serializeCursor(run, position, formatRetryCursor);
}

/** What tools send for a request without arguments. */
const BLANK_BODY = /^(?:\{\s*\}|null)?$/;

/** For a purge. Any other body may be a mistyped selector, whatever its syntax or content type. */
export const NO_SELECTORS: BodyDefinition<void> = {
  async read(request) {
    // An empty body is not valid in any `Content-Encoding`.
    if (request.raw.headers.get('content-length') === '0') return;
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
