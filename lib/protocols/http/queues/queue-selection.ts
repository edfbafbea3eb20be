/** The requests that show, count or discard a queue's waiting messages, with or without a key (SPEC Q21-Q23, DL24). */
import type * as z from 'zod';
import type { Principal } from '../../../core/access/permission.ts';
import { runsOf } from '../../../core/groups/offset-runs.ts';
import { RETRY_CURSOR_PATTERN } from '../../../core/groups/plan-retry.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import { CURSOR_PATTERN, formatCursor, parseCursor } from '../../../core/queues/plan-redrive.ts';
import { EARLIEST_INTEGER_MS } from '../../../core/values/instant.ts';
import type { Components } from '../../../services/components.ts';
import { countDeadLetters, countSelectedLetters } from '../../../services/groups/count-errors.ts';
import { queueReference } from '../../../services/groups/load-group.ts';
import { readsMessages, type Selection } from '../../../services/groups/message-search.ts';
import {
  discardSelected,
  getSelected,
  type SearchRequest,
} from '../../../services/queues/search-waiting.ts';
import {
  discardFromQueue,
  type GetRequest,
  type GetResult,
  getFromQueue,
} from '../../../services/queues/take-waiting.ts';
import { checkOffsets } from '../../../services/shared/check-offsets.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import type { errorCounts } from '../groups/claim.schemas.ts';
import { countGroupErrors, countOptionsOf, errorsQuery } from '../groups/error-counts.ts';
import { serializeErrorCounts } from '../groups/group-json.ts';
import { cursorField, positionOf, serializeCursor } from '../groups/run-cursor.ts';
import {
  groupField,
  keyedRunOf,
  type SelectorFields,
  selectionOf,
} from '../groups/selection.schemas.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import type { discardRequest, discardResult, getRequest } from './queue.schemas.ts';

interface LetterFields extends SelectorFields {
  readonly dead_letters?: true | undefined;
  readonly original_offsets?: readonly number[] | undefined;
}

/** In a queue, the selectors of a failure apply to the last death of each message. */
export function letterSelectionOf(fields: LetterFields): Pick<Selection, 'key' | 'runs' | 'death'> {
  const { reason, errorType, ...selection } = selectionOf(fields);
  const { group, original_offsets: offsets } = fields;
  // These belong to other streams, whose ends are unknown, so only milliseconds can be told from an offset.
  const time = offsets?.find((offset) => offset >= EARLIEST_INTEGER_MS);
  if (time !== undefined)
    throw invalid(
      'original_offsets',
      `original_offsets takes offsets, and ${time} looks like a time; pass the offset of a message`,
    );
  const death = { reason, errorType, group, originals: offsets && runsOf(offsets) };
  const isSet = Object.values(death).some((selector) => selector !== undefined);
  return isSet || fields.dead_letters ? { ...selection, death } : selection;
}

function searchOf(fields: LetterFields): SearchRequest {
  return { ...letterSelectionOf(fields), cursor: keyedRunOf(fields, parseCursor).cursor };
}

interface GetInput extends Pick<GetRequest, 'bytesMax' | 'skipsLarge' | 'isPassive'> {
  readonly body: z.output<ReturnType<typeof getRequest>>;
}

export async function getMessages(
  components: Components,
  name: StreamName,
  { body, ...bounds }: GetInput,
): Promise<GetResult & { readonly cursor?: string | undefined }> {
  const { max = 1, mode = 'peek', from_offset: from } = body;
  await checkOffsets(components, name, { from_offset: from });
  const request = { ...bounds, ...searchOf(body), max, mode, from };
  if (!readsMessages(request)) return await getFromQueue(components, name, request);
  const { cursor, ...result } = await getSelected(components, name, request);
  return { ...result, ...serializeCursor(body, cursor, formatCursor) };
}

export async function discardMessages(
  components: Components,
  name: StreamName,
  body: z.output<ReturnType<typeof discardRequest>>,
): Promise<Json<typeof discardResult>> {
  const selection = letterSelectionOf(body);
  const { runs } = selection;
  const { before } = body;
  await checkOffsets(components, name, { offsets: body.offsets });
  const position = positionOf(body, parseCursor);
  if (runs === undefined && !readsMessages(selection) && !body.dry_run)
    throw invalid(
      'offsets',
      'offsets or key is required, or another selector; to discard every waiting message, use purge',
    );
  if (runs !== undefined && !readsMessages(selection) && !body.dry_run && body.cursor === undefined)
    return { discarded: await discardFromQueue(components, name, { runs, before }) };
  const { discarded, cursor } = await discardSelected(components, name, {
    ...selection,
    before,
    isDryRun: body.dry_run,
    cursor: position,
  });
  return { discarded, ...serializeCursor(body, cursor, formatCursor) };
}

/** The search for dead letters and that for retries have different cursors. */
export const queueErrorsQuery = lazy(() =>
  errorsQuery().extend({
    group: groupField(),
    cursor: cursorField([RETRY_CURSOR_PATTERN, CURSOR_PATTERN]),
  }),
);

export async function countQueueErrors(
  components: Components,
  name: StreamName,
  request: {
    readonly query: z.output<ReturnType<typeof queueErrorsQuery>>;
    readonly reader: Principal;
  },
): Promise<Json<typeof errorCounts>> {
  const { query, reader } = request;
  if (query.waiting && query.group !== undefined)
    throw invalid('group', 'group and waiting are mutually exclusive');
  if (query.waiting) return await countGroupErrors(components, [queueReference(name)], request);
  const options = countOptionsOf(query);
  const run = searchOf(query);
  // Counts by key cannot be added up over the requests of a run.
  if (!readsMessages(run) || options.countsKeys)
    return serializeErrorCounts(
      await countDeadLetters(components, name, { ...options, death: run.death }),
      reader,
    );
  const { cursor, ...counts } = await countSelectedLetters(components, name, run);
  return serializeErrorCounts(
    { ...counts, ...serializeCursor(query, cursor, formatCursor) },
    reader,
  );
}
