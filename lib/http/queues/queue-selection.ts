/** The requests that show, count or discard a queue's waiting messages, with or without a key (SPEC Q21-Q23). */
import type * as z from 'zod';
import { RETRY_CURSOR_PATTERN } from '../../core/groups/plan-retry.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { CURSOR_PATTERN, formatCursor, parseCursor } from '../../core/queues/plan-redrive.ts';
import type { Components } from '../../services/components.ts';
import { countDeadLetters, countSelectedLetters } from '../../services/groups/count-errors.ts';
import { queueReference } from '../../services/groups/load-group.ts';
import { discardSelected, getSelected } from '../../services/queues/search-waiting.ts';
import {
  discardFromQueue,
  type GetRequest,
  type GetResult,
  getFromQueue,
} from '../../services/queues/take-waiting.ts';
import { invalid } from '../../services/shared/log-error.ts';
import type { errorCounts } from '../groups/claim.schemas.ts';
import { countGroupErrors, countOptionsOf, errorsQuery } from '../groups/error-counts.ts';
import { serializeErrorCounts } from '../groups/group-json.ts';
import { cursorField, positionOf, serializeCursor } from '../groups/run-cursor.ts';
import { keyedRunOf, selectionOf } from '../groups/selection.schemas.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import type { discardRequest, discardResult, getRequest } from './queue.schemas.ts';

interface GetInput extends Pick<GetRequest, 'bytesMax' | 'skipsLarge'> {
  readonly body: z.output<ReturnType<typeof getRequest>>;
}

export async function getMessages(
  components: Components,
  name: StreamName,
  { body, ...bounds }: GetInput,
): Promise<GetResult & { readonly cursor?: string | undefined }> {
  const { max = 1, mode = 'peek', from_offset: from } = body;
  const request = { ...bounds, ...keyedRunOf(body, parseCursor), max, mode, from };
  if (request.key === undefined) return await getFromQueue(components, name, request);
  const { cursor, ...result } = await getSelected(components, name, request);
  return { ...result, ...serializeCursor(body, cursor, formatCursor) };
}

export async function discardMessages(
  components: Components,
  name: StreamName,
  body: z.output<ReturnType<typeof discardRequest>>,
): Promise<Json<typeof discardResult>> {
  const { runs, key } = selectionOf(body);
  const position = positionOf(body, parseCursor);
  if (runs === undefined && key === undefined)
    throw invalid(
      'offsets',
      'offsets or key is required; to discard every waiting message, use purge',
    );
  if (runs !== undefined && key === undefined && !body.dry_run && body.cursor === undefined)
    return { discarded: await discardFromQueue(components, name, runs) };
  const { discarded, cursor } = await discardSelected(components, name, {
    ...selectionOf(body),
    isDryRun: body.dry_run,
    cursor: position,
  });
  return { discarded, ...serializeCursor(body, cursor, formatCursor) };
}

/** The search for dead letters and that for retries have different cursors. */
export const queueErrorsQuery = lazy(() =>
  errorsQuery().extend({
    cursor: cursorField([RETRY_CURSOR_PATTERN, CURSOR_PATTERN]),
  }),
);

export async function countQueueErrors(
  components: Components,
  name: StreamName,
  request: Parameters<typeof countGroupErrors>[2],
): Promise<Json<typeof errorCounts>> {
  const { query, reader } = request;
  if (query.waiting) return await countGroupErrors(components, [queueReference(name)], request);
  const options = countOptionsOf(query);
  const run = keyedRunOf(query, parseCursor);
  if (run.key === undefined)
    return serializeErrorCounts(await countDeadLetters(components, name, options), reader);
  const { cursor, ...counts } = await countSelectedLetters(components, name, run);
  return serializeErrorCounts(
    { ...counts, ...serializeCursor(query, cursor, formatCursor) },
    reader,
  );
}
