/** Counts the messages that a queue's `max_length_bytes` drops, from their real sizes (SPEC T50). */
import { countOf, type OffsetRuns, takeLowest, without } from '../../core/groups/offset-runs.ts';
import { leasedRuns } from '../../core/queues/plan-sweep.ts';
import type { Components } from '../components.ts';
import { type QueueSnapshot, readStored, sizeOf } from '../queues/queued-messages.ts';

interface ByteCount {
  /** With the new settings. */
  readonly snapshot: QueueSnapshot;
  /** In the order in which they overflow. */
  readonly candidates: readonly OffsetRuns[];
  readonly maxBytes: number;
  /** On the elapsed clock. */
  readonly endMs: number;
}

/** Messages, and the bytes that the limit still has for them. */
interface Unplaced {
  readonly runs: OffsetRuns;
  readonly free: number;
}

/** Both are powers of two, so that halving a step finds the exact message. */
const FIRST_STEP_MESSAGES = 16;
const STEP_MESSAGES_MAX = 4_096;

/**
 * Adds up the messages that stay, from the last to overflow backwards, so the limit and not the backlog decides how
 * much is read. Returns undefined if time runs out, or if a message is lost, whose size the queue may still count.
 */
export async function countOverBytes(
  components: Components,
  count: ByteCount,
): Promise<number | undefined> {
  const { snapshot, candidates, maxBytes } = count;
  const leased = snapshot.view.rules.sparesConsumers ? [] : leasedRuns(snapshot.view);
  let free = await freeAfter(components, count, { runs: leased, free: maxBytes });
  if (free === undefined) return undefined;
  const left = [...candidates];
  for (let runs = left.pop(); runs !== undefined; runs = left.pop()) {
    const rest = await fitNewest(components, count, { runs, free });
    if (rest === undefined) return undefined;
    if (rest.runs.length > 0) return countOf(rest.runs) + countOf(left.flat());
    free = rest.free;
  }
  return 0;
}

/** Returns the older messages that do not fit, and the bytes that stay free. Undefined if the count cannot finish. */
async function fitNewest(
  components: Components,
  count: ByteCount,
  start: Unplaced,
): Promise<Unplaced | undefined> {
  let rest = start;
  let isLimitNear = false;
  let step = FIRST_STEP_MESSAGES;
  while (rest.runs.length > 0 && step >= 1) {
    const older = takeLowest(rest.runs, Math.max(countOf(rest.runs) - step, 0));
    const free = await freeAfter(components, count, { ...rest, runs: without(rest.runs, older) });
    if (free === undefined) return undefined;
    if (free < 0) isLimitNear = true;
    else rest = { runs: older, free };
    step = isLimitNear ? step / 2 : Math.min(step * 2, STEP_MESSAGES_MAX);
  }
  return rest;
}

/** Subtracts the sizes of the messages, and stops reading once the result is negative. Undefined if the count cannot finish. */
async function freeAfter(
  { log, clock }: Components,
  { snapshot: { loaded, view }, endMs }: ByteCount,
  { runs, free }: Unplaced,
): Promise<number | undefined> {
  let rest = free;
  let unread = countOf(runs);
  for await (const messages of readStored(log, loaded, free < 0 ? [] : runs)) {
    for (const { record } of messages) rest -= sizeOf(view.rules, record);
    unread -= messages.length;
    if (rest < 0) break;
    if (clock.elapsedMs() >= endMs) return undefined;
  }
  return rest < 0 || unread === 0 ? rest : undefined;
}
