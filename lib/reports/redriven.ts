/** Describes where a redrive moved its messages, and what to do with those that cannot return. */
import type { Redriven } from '../client/connect.ts';

/** The skips after which no redrive can return a dead letter to its queue or group. */
const NO_RETURN_REASONS: readonly string[] = [
  'destination_gone',
  'original_unknown',
  'original_gone',
  'original_differs',
];

/** Such as `jobs (2), orders/billing (1)`. Undefined if nothing moved, or the service does not say where. */
export function destinationsText({ destinations }: Redriven): string | undefined {
  return destinations
    ?.map(({ queue, stream, group, count }) => `${queue ?? `${stream}/${group}`} (${count})`)
    .join(', ');
}

/** How to handle such a dead letter (SPEC DL16), or undefined for another skip. `how` says how the user names a queue. */
export function noReturnAdvice(reason: string, how: string): string | undefined {
  if (!NO_RETURN_REASONS.includes(reason)) return undefined;
  return `it stays here; to handle it, create a queue with the same push target or worker, and redrive to it with ${how}`;
}
