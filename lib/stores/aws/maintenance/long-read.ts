/** The time limit of a read that cannot resume in the next run. */
import type { AwsContext } from '../aws-context.ts';

/** Leaves the rest of a function's run for acting on the result. */
const LONG_READ_MS_MAX = 50_000;

/** Only a server sets `maintainEveryMs`, and its runs have no deadline. */
export function longReadMsMax({ maintainEveryMs }: Pick<AwsContext, 'maintainEveryMs'>): number {
  return maintainEveryMs === undefined ? LONG_READ_MS_MAX : Number.POSITIVE_INFINITY;
}
