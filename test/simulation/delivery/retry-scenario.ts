/** Runs of a retry beside workers that fail the same messages again (PROTOCOL R47). */

import { offsetsOf } from '../../../lib/core/groups/offset-runs.ts';
import type { RetryCursor } from '../../../lib/core/groups/plan-retry.ts';
import { retryWaiting } from '../../../lib/services/groups/retry-waiting.ts';
import { settleClaim } from '../../../lib/services/groups/settle-claim.ts';
import { QUEUE_REJECTIONS, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { decodeRowItem } from '../../../lib/stores/aws/groups/row-item.ts';
import { demand } from '../oracle/violation.ts';
import type { Scenario, Work } from '../scenarios/scenario.ts';
import { hold, send, work } from './clients.ts';
import { COMMON, either, group, queue, RACING } from './delivery-scenarios.ts';
import type { DeliveryStage } from './delivery-stage.ts';

/** No backoff ends by itself during a run. */
const DAY_MS = 86_400_000;
const BACKOFF = { base: DAY_MS, factor: 1, cap: DAY_MS };

/** Follows the rows in the table, and counts how often each message's wait ends. */
class Waits {
  /** The failures of each message that waits. */
  readonly waiting = new Map<number, number>();
  readonly ended = new Map<number, number>();
  /** A request of each of these runs can still take effect. */
  unansweredRuns = 0;

  constructor(stage: DeliveryStage) {
    stage.world.table.watch(({ key: { k, s }, after }) => {
      const isRow = /^H[0-9a-f]{32}$/.test(k) && !/^(?:h$|m$|d)/.test(s);
      if (!isRow || after === undefined) return;
      const { runs, dueMs, failures } = decodeRowItem(after);
      for (const at of offsetsOf(runs))
        if (dueMs > stage.nowMs() + DAY_MS / 2) this.waiting.set(at, failures);
        else this.#end(at, failures);
    });
  }

  #end(at: number, failures: number): void {
    if (!this.waiting.has(at)) return;
    demand(this.waiting.get(at) === failures, 'ATTEMPTS_CHANGED', () => `offset ${at}`);
    this.waiting.delete(at);
    this.ended.set(at, (this.ended.get(at) ?? 0) + 1);
  }
}

const watched = new WeakMap<DeliveryStage, Waits>();

/** Fails every second message of a claim together, so that the offsets of two rows interleave. */
async function failInterleaved(stage: DeliveryStage): Promise<void> {
  const { reference, ledger } = stage.subject;
  await hold(stage);
  const { claim, offsets: all = [] } = stage.leases.pop() ?? {};
  for (const offsets of Map.groupBy(all, (_, index) => index % 2).values()) {
    for (const at of offsets) ledger.requested.add(`requeue ${at}`);
    const selection = { kind: 'offsets', offsets } as const;
    const request = { claim, selection, rejection: QUEUE_REJECTIONS.requeue };
    await stage.call((instance) =>
      ledger.source.settings.queue
        ? settleInQueue(instance, reference.stream, request)
        : settleClaim(instance, reference, request),
    );
  }
}

async function failNew(stage: DeliveryStage): Promise<void> {
  await send(stage, [{}]);
  await failInterleaved(stage);
}

/** Like the client, ends the run at a request with an unknown outcome. Returns the count of a complete run. */
async function retryAll(stage: DeliveryStage): Promise<number | undefined> {
  let cursor: RetryCursor | undefined;
  let count = 0;
  stage.subject.ledger.retryWaits.mayEndEarly = true;
  do {
    const heard = await stage.call((instance) =>
      retryWaiting(instance, [stage.subject.reference], { cursor }),
    );
    if (heard.kind !== 'answer') return undefined;
    count += heard.result.count;
    cursor = heard.result.cursor;
  } while (cursor);
  return count;
}

async function failThenRetry(
  stage: DeliveryStage,
  interruptions: readonly Work<DeliveryStage>[],
): Promise<void> {
  const waits = watched.get(stage) ?? new Waits(stage);
  watched.set(stage, waits);
  await send(stage, Array(6).fill({}));
  for (let round = 0; round < 3; round++) await failInterleaved(stage);
  const isVisible = !stage.world.commits.hasPending;
  const before = [...waits.waiting.keys()];
  waits.ended.clear();

  stage.interruptions = interruptions;
  const count = await retryAll(stage);
  stage.interruptions = [];

  const { ledger } = stage.subject;
  for (const [at, times] of waits.ended)
    demand(times <= 1 + waits.unansweredRuns, 'RETRIED_TWICE', () => ledger.describe(at));
  if (count === undefined) waits.unansweredRuns++;
  if (count === undefined || waits.unansweredRuns > 0) return;
  demand(count === waits.ended.size, 'WRONG_COUNT', () => `${count}, not ${waits.ended.size}`);
  for (const at of isVisible ? before : [])
    demand(waits.ended.has(at), 'NOT_RETRIED', () => ledger.describe(at));
}

const SUBJECTS = either(
  queue(() => ({ backoff: BACKOFF }), [0]),
  group(
    (chance) => ({
      backoff: BACKOFF,
      max_attempts: 100,
      ...(chance.percent(50) && { ordering: 'key' }),
    }),
    [0],
  ),
);

export const RETRY_SCENARIOS: readonly Scenario<DeliveryStage>[] = [
  {
    name: 'retrying-now',
    ...COMMON,
    ...SUBJECTS,
    cast: [
      { work: (stage) => failThenRetry(stage, []), clients: 1, rounds: 3 },
      { work: work(['requeue', 'requeue', 'ack']), clients: 2, rounds: 8 },
    ],
  },
  {
    name: 'race-retries',
    ...RACING,
    ...SUBJECTS,
    cast: [
      {
        work: (stage) => failThenRetry(stage, [work(['requeue']), failInterleaved, failNew]),
        clients: 1,
        rounds: 3,
      },
    ],
  },
];
