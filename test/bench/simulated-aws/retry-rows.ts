/**
 * A retry of 100,000 waiting jobs beside workers that also handle new ones, a trace's search of a dead-letter queue,
 * and what the retries of groups add to the publish that opens a segment.
 */

import { ANYONE } from '../../../lib/core/access/permission.ts';
import { FRESH } from '../../../lib/core/groups/delivery-row.ts';
import { runOf } from '../../../lib/core/groups/offset-runs.ts';
import { nextStructure } from '../../../lib/core/groups/plan-maintenance.ts';
import { parseSettings } from '../../../lib/core/log/parse-settings.ts';
import { LAST_RANK } from '../../../lib/core/queues/queue-state.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { withLetters } from '../../../lib/services/dead-letters/find-letters.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import {
  loadGroup,
  queueReference,
  viewWithoutRows,
} from '../../../lib/services/groups/load-group.ts';
import { retryWaiting } from '../../../lib/services/groups/retry-waiting.ts';
import { settleClaim } from '../../../lib/services/groups/settle-claim.ts';
import { traceMessages } from '../../../lib/services/groups/trace-messages.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { receiveFromQueue, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { batchOf } from '../../support/batches.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import { createFleet } from './fleet.ts';
import { receiveAs } from './fleet-rows.ts';

const JOBS = 100_000;
const WORKERS = 8;
const DAY_MS = 86_400_000;
const QUEUE = queueReference('jobs');
const NEVER = new AbortController().signal;
/** Rows that one write creates. */
const ROWS_PER_WRITE = 25;
const OPENINGS = 21;

export const RETRY_ROWS = {
  'functions: a trace searches 5,000 dead letters that were stored one by one': measureSearch,
  ...Object.fromEntries(
    [1, 100].map((size) => [
      `functions: retry 100,000 jobs that failed in nacks of ${size}, beside ${WORKERS} workers`,
      (options) => measureRetry(options, size),
    ]),
  ),
  ...Object.fromEntries(
    [0, 100].map((groups) => [
      `functions: a publish opens a segment, beside ${groups} groups with retries`,
      (options) => measureOpening(options, groups),
    ]),
  ),
};

/** Writes the rows that the nacks would have left, which is much faster. */
async function failAll({ setUp, clock }, size: number): Promise<void> {
  await declareQueue(setUp, 'jobs', { principal: ANYONE, settings: {} });
  const batch = batchOf(...Array(1_000).fill('job'));
  for (let at = 0; at < JOBS; at += 1_000)
    await publishToQueue(setUp, { principal: ANYONE, queue: 'jobs', batch });
  for (let from = 0; from < JOBS; from += ROWS_PER_WRITE * size) {
    const loaded = await loadGroup(setUp, QUEUE);
    const rows = Array.from({ length: ROWS_PER_WRITE }, (_, index) => ({
      after: {
        ...FRESH,
        runs: runOf(from + index * size, from + (index + 1) * size),
        state: 'ready',
        dueMs: clock.nowMs() + DAY_MS,
        epoch: loaded.state.epoch,
        rank: LAST_RANK,
        isParked: true,
        failures: 1,
        reason: 'the receiver is down',
      },
    }));
    const claimed = from + ROWS_PER_WRITE * size;
    const structure = { ...nextStructure(viewWithoutRows(setUp, loaded)), claimed };
    await setUp.groups.change(loaded.entry, { structure, rows });
  }
}

async function measureRetry({ seed }, size: number) {
  const fleet = createFleet(seed);
  const { clock } = fleet;
  await fleet.run(failAll(fleet, size));
  const figures = { retried: 0, requests: 0, 'failed worker calls': 0 };
  const handled = new Set<number>();
  const lagsMs: number[] = [];
  let isOver = false;
  const countFailure = (error) => {
    if (error.code !== 'unavailable' && !(error instanceof StoreError)) throw error;
    figures['failed worker calls']++;
  };
  const handleSome = async (instance, member: string) => {
    const request = {
      queue: 'jobs',
      member,
      max: 100,
      bytesMax: 1 << 20,
      waitMs: 1_000,
      takeTurn: async () => {},
    };
    const { delivered } = await receiveFromQueue(instance, request, NEVER);
    if (!delivered) return;
    for (const { base, count, timeMs } of delivered.chunks)
      if (base >= JOBS) lagsMs.push(clock.nowMs() - timeMs);
      else for (let at = base; at < base + count; at++) handled.add(at);
    await fleet.sleep(100);
    await settleInQueue(instance, 'jobs', { claim: delivered.token, selection: { kind: 'all' } });
  };
  const workers = Array.from({ length: WORKERS }, async (_, index) => {
    for (const instance = fleet.instance(); !isOver;)
      await handleSome(instance, `w${index}`).catch(countFailure);
  });
  const publishing = (async () => {
    for (const instance = fleet.instance(); !isOver; await fleet.sleep(200))
      await publishToQueue(instance, { principal: ANYONE, queue: 'jobs', batch: batchOf('new') });
  })();

  const startMs = clock.elapsedMs();
  const operator = fleet.instance();
  for (let step = {}; figures.requests === 0 || step.cursor; figures.requests++) {
    step = await fleet.run(retryWaiting(operator, [QUEUE], { cursor: step.cursor }));
    figures.retried += step.count;
  }
  const seconds = (clock.elapsedMs() - startMs) / 1_000;
  const handledMeanwhile = handled.size;
  while (handled.size < JOBS) await fleet.run(fleet.sleep(1_000));
  const drainedSeconds = (clock.elapsedMs() - startMs) / 1_000;
  await fleet.run(fleet.sleep(5_000));
  isOver = true;
  await fleet.run(Promise.all([...workers, publishing]));
  lagsMs.sort((a, b) => a - b);
  return {
    ...figures,
    seconds,
    'handled meanwhile': handledMeanwhile,
    'all handled after s': drainedSeconds,
    'new jobs p50 ms': lagsMs[Math.floor(lagsMs.length / 2)],
    'new jobs p99 ms': lagsMs[Math.floor(lagsMs.length * 0.99)],
    'write units': fleet.totals.write,
  };
}

/** The message has no dead letter, so the search reads all that it may. */
async function measureSearch({ seed }) {
  const fleet = createFleet(seed);
  const { setUp, clock } = fleet;
  const principal = ANYONE;
  await declareQueue(setUp, 'dead', { principal, settings: {} });
  await declareStream(setUp, 's', {});
  await publishMessages(setUp, { stream: 's', batch: batchOf('order') });
  const settings = groupSettings({ dead_letter_exchange: '', dead_letter_routing_key: 'dead' });
  await declareGroup(
    setUp,
    { stream: 's', group: 'g' },
    { principal, settings, start: { position: { kind: 'next' } } },
  );
  for (let count = 0; count < 5_000; count++)
    await fleet.run(publishToQueue(setUp, { principal, queue: 'dead', batch: batchOf('letter') }));
  const instance = fleet.instance();
  const startMs = clock.elapsedMs();
  const getsBefore = fleet.objects.calls.get;
  const { items } = await fleet.run(
    traceMessages(instance, 's', { runs: runOf(0, 1), prefix: '', startAfter: '', limit: 10 }),
  );
  const [{ messages }] = await fleet.run(withLetters(instance, principal, items));
  return {
    searched: messages[0].search.searched ?? 5_000,
    seconds: (clock.elapsedMs() - startMs) / 1_000,
    GETs: fleet.objects.calls.get - getsBefore,
  };
}

/** Each publish opens a segment of a stream that is over its limit, and each group waits to retry the first message. */
async function measureOpening({ seed }, groups: number) {
  const fleet = createFleet(seed);
  const { setUp, clock } = fleet;
  const publish = (instance) => publishMessages(instance, { stream: 's', batch: batchOf('order') });
  await declareStream(setUp, 's', parseSettings({ max_length: 1, segment_max_age: '1m' }).settings);
  await publish(setUp);
  for (let index = 0; index < groups; index++) {
    const group = { stream: 's', group: `g${index}` };
    await declareGroup(setUp, group, {
      principal: ANYONE,
      settings: groupSettings({ backoff: { base: '1h', cap: '1h' } }),
      start: { position: { kind: 'first' }, from: 'first' },
    });
    const { token } = await fleet.run(receiveAs(setUp, 'worker', group));
    const rejection = { kind: 'failed', reason: 'the receiver is down' };
    await fleet.run(
      settleClaim(setUp, group, { claim: token, selection: { kind: 'all' }, rejection }),
    );
  }
  const latenciesMs: number[] = [];
  for (const instance = fleet.instance(); latenciesMs.length < OPENINGS;) {
    await fleet.run(fleet.sleep(61_000));
    const startMs = clock.elapsedMs();
    await fleet.run(publish(instance));
    latenciesMs.push(clock.elapsedMs() - startMs);
  }
  latenciesMs.sort((a, b) => a - b);
  return { 'p50 ms': latenciesMs[OPENINGS >> 1], 'max ms': latenciesMs.at(-1) };
}
