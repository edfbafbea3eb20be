/** Finds declared limits that would have no effect, because a policy has lower ones (SPEC POL19). */

import { STREAM_FIELDS } from '../log/settings.ts';
import { QUEUE_FIELDS } from '../queues/queue-settings.ts';
import { quote } from '../quote.ts';
import { type Fields, type FieldTable, formatValue } from '../values/field-table.ts';
import type { Misreading } from '../warnings/warning.ts';
import { type AppliedPolicy, overrides } from './applied-policy.ts';

const FIELDS: FieldTable = { ...QUEUE_FIELDS, ...STREAM_FIELDS };
/** An operator policy is a cap on what users declare, so it lowers a limit by design. */
const USER_POLICY = 'policy:';

/** A limit that is the same in `before` passes. */
export function loweredLimits(
  declared: Fields,
  policy: AppliedPolicy = {},
  before: Fields = {},
): Misreading[] {
  return Object.entries(policy).flatMap(([field, { value, source }]) => {
    const [own, row] = [declared[field], FIELDS[field]];
    const isNew = own !== undefined && own !== before[field];
    if (!row || !isNew || !source.startsWith(USER_POLICY) || !overrides(value, own)) return [];
    const shown = (limit: unknown): unknown => formatValue(row, limit);
    const name = quote(source.slice(USER_POLICY.length));
    return {
      field,
      message: `${field} ${shown(own)} would have no effect, because the policy ${name} sets ${shown(value)} and the lower limit wins; raise it for this name with a second policy of a higher priority, or declare at most ${shown(value)}`,
    };
  });
}
