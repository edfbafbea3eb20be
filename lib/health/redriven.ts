/** Describes where a redrive moved its messages. */
import type { Redriven } from '../client/connect.ts';

/** Such as `jobs (2), orders/billing (1)`. Undefined if nothing moved, or the service does not say where. */
export function destinationsText({ destinations }: Redriven): string | undefined {
  return destinations
    ?.map(({ queue, stream, group, count }) => `${queue ?? `${stream}/${group}`} (${count})`)
    .join(', ');
}
