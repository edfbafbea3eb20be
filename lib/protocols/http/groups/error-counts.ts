/** The request that counts dead or waiting messages, for groups and queues (SPEC S31, S36). */
import * as z from 'zod';
import type { Principal } from '../../../core/access/permission.ts';
import type { Components } from '../../../services/components.ts';
import {
  type CountOptions,
  countErrors,
  countSelected,
} from '../../../services/groups/count-errors.ts';
import type { GroupReference } from '../../../services/groups/load-group.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import type { errorCounts } from './claim.schemas.ts';
import { serializeErrorCounts } from './group-json.ts';
import { cursorField } from './run-cursor.ts';
import { groupRunOf, keyField, serializeGroupCursor } from './selection.schemas.ts';

export const errorsQuery = lazy(() =>
  z.strictObject({
    waiting: z.boolean().optional().meta({
      description:
        'If true, counts the unfinished messages whose last attempt failed or was delayed instead. Of more than 20,000, it counts the earliest. Under `fairness: key`, it counts the earliest of each key, in proportion to the key’s retries.',
      default: false,
    }),
    keys: z.boolean().optional().meta({
      description:
        'If true, also reads the messages for up to 5 s, and names the keys with the most. Excludes `key`.',
      default: false,
    }),
    key: keyField('Counts all messages with exactly this key. Add up the responses of the run.'),
    cursor: cursorField(),
  }),
);

type ErrorsQuery = z.output<ReturnType<typeof errorsQuery>>;

export function countOptionsOf({ waiting, keys, key }: ErrorsQuery): CountOptions {
  if (keys && key !== undefined) throw invalid('keys', 'keys and key are mutually exclusive');
  return { isWaiting: waiting, countsKeys: keys };
}

/** The groups are partitions of one. */
export async function countGroupErrors(
  components: Components,
  groups: readonly GroupReference[],
  { query, reader }: { readonly query: ErrorsQuery; readonly reader: Principal },
): Promise<Json<typeof errorCounts>> {
  const request = { ...countOptionsOf(query), ...groupRunOf(query) };
  if (request.key === undefined)
    return serializeErrorCounts(await countErrors(components, groups, request), reader);
  const { cursor, ...counts } = await countSelected(components, groups, request);
  return serializeErrorCounts({ ...counts, ...serializeGroupCursor(query, cursor) }, reader);
}
