/** Refuses the offsets of a request that may be times, before it reads or removes anything (SPEC O26, O30). */
import type { StreamName } from '../../core/log/ids.ts';
import { isTimeAsOffset } from '../../core/log/position-warnings.ts';
import type { LogStore } from '../../ports/log-store.ts';
import { invalid } from './log-error.ts';

/** By field. */
type Offsets = Readonly<Record<string, number | readonly number[] | undefined>>;

/** `next` is the end of the stream or queue. */
export function refuseTimes(offsets: Offsets, next: number): void {
  const time = findTime(offsets, next);
  if (time === undefined) return;
  throw invalid(
    time.field,
    `${time.field} takes an offset, and ${time.offset} is so far past the end, ${next}, that it looks like a time; pass the offset of a message`,
  );
}

function findTime(
  offsets: Offsets,
  next: number,
): { readonly field: string; readonly offset: number } | undefined {
  for (const [field, value = []] of Object.entries(offsets)) {
    const offset = [value].flat().find((one) => isTimeAsOffset(one, next));
    if (offset !== undefined) return { field, offset };
  }
  return undefined;
}

/** Loads the stream or queue only if an offset is large enough to be a time. A missing one is left to the request. */
export async function checkOffsets(
  { log }: { readonly log: Pick<LogStore, 'tail'> },
  name: StreamName,
  offsets: Offsets,
): Promise<void> {
  if (findTime(offsets, 0) === undefined) return;
  const state = await log.tail(name);
  if (state !== undefined) refuseTimes(offsets, state.next);
}

/** The end of what an action on a queue takes. A count never gives a `before` past the end, `next`. */
export function endBefore(before: number | undefined, next: number): number {
  if (before === undefined || before <= next) return before ?? next;
  throw invalid(
    'before',
    `before is ${before}, but the queue ends at ${next}; before takes an offset, such as the queue's published, and never a time`,
  );
}
