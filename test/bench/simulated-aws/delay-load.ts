/** Loads of delayed messages on a stage, beside a quiet stream of the first shard. A load throws if it breaks a guarantee. */

import { ANYONE } from '../../../lib/core/access/permission.ts';
import { listDelayed } from '../../../lib/services/delayed/list-delayed.ts';
import { cancelSelected, scanDelayed } from '../../../lib/services/delayed/select-delayed.ts';
import { DIGEST } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { sendAtRandom } from './arrivals.ts';
import { createPayloadCpu } from './instance-cpu.ts';
import { createLiveStage } from './live-stage.ts';
import { numberedDelays } from './numbered-delays.ts';

const SECOND_MS = 1_000;
const HOUR_MS = 3_600_000;
const WEEK_MS = 7 * 24 * HOUR_MS;
const POLL_MS = 250;
const QUIET_DELAY_MS = 5_000;
/** The neighbours begin this long before a burst is due. */
const NEIGHBOURS_LEAD_MS = 10_000;
/** After the last due time of a steady load. */
const DRAINING_MS_MAX = 30_000;

/** Runs one of the loads below on a new stage. */
export async function measureDelays(measure, load) {
  const { withCpu, usage } = createPayloadCpu();
  const stage = createLiveStage(load.seed, { withCpu });
  const figures = await stage.run(measure({ ...stage, usage }, load));
  const { timeouts, 'denied calls': denied, 'logged errors': logged } = stage.figures();
  throwFaults({ timeouts, denied });
  return { ...figures, 'logged errors': logged, ...stage.loggedErrors };
}

/**
 * `count` messages are prepared in requests of `size`, and are due within `spreadSeconds`. Their release is watched for
 * up to `seconds`. The price leaves out their publishes.
 */
export async function burst(stage, load) {
  const { count, size = 1, spreadSeconds = 0, leadSeconds = 135, seconds = 180, route } = load;
  const { clock, sleep } = stage;
  const delays = await numberedDelays(stage, 1, { route });
  const random = seededRandom(load.seed + 100);
  const startMs = clock.nowMs() + leadSeconds * SECOND_MS;
  const drawDueMs = () => startMs + Math.floor(random() * spreadSeconds * SECOND_MS);
  const dueTimes = Float64Array.from({ length: count }, drawDueMs);
  if (load.isSorted) dueTimes.sort();
  for (let at = 0; at < count; at += size) {
    await delays.prepare(0, [...dueTimes.subarray(at, at + size)]);
    // A bulk is found by the millisecond of its request.
    if (size > 1) await sleep(1);
  }
  await sleep(startMs - NEIGHBOURS_LEAD_MS - clock.nowMs());
  const dollarsBefore = stage.dollars();
  return await besideNeighbours(stage, { ...load, delays }, async () => {
    await drain(stage, delays, startMs + seconds * SECOND_MS);
    const released = delays.totals.arrived / (route?.bindings ?? 1);
    return {
      'released/s': (SECOND_MS * released) / (clock.nowMs() - startMs),
      '$ a million released': (1e6 * (stage.dollars() - dollarsBefore)) / released,
    };
  });
}

/** `rate` messages a second arrive in requests of `size`. `cancelledShare` of the requests are cancelled a second later. */
export async function steady(stage, load) {
  const { rate, size = 1, streams = 1, delaySeconds = 6, cancelledShare = 0, seconds, seed } = load;
  const { clock, sleep } = stage;
  const delays = await numberedDelays(stage, streams);
  const delayMs = delaySeconds * SECOND_MS;
  async function send(index: number, random: () => number) {
    const isCancelled = random() < cancelledShare;
    const idempotency = load.hasKeys
      ? { kind: 'request', key: `key-${index}`, digest: DIGEST }
      : undefined;
    const dueTimes = new Array(size).fill(clock.nowMs() + delayMs);
    const receipts = await delays.publish(index, dueTimes, idempotency);
    if (!isCancelled) return;
    await sleep(SECOND_MS);
    await Promise.all(receipts.map(delays.cancel));
  }
  return await besideNeighbours(stage, { ...load, delays }, async () => {
    await sendAtRandom(stage, { rate: rate / size, seconds, seed: seed + 100 }, send);
    await drain(stage, delays, clock.nowMs() + delayMs + DRAINING_MS_MAX);
    const { accepted } = delays.totals;
    return { 'accepted/s': accepted / seconds, '$ a million': (1e6 * stage.dollars()) / accepted };
  });
}

/** Cancels the messages of a batch of next week in random order, `rate` a second, and then those of the next batch. */
export async function cancelInBatch(stage, load) {
  const { rate, size, seconds, seed } = load;
  const delays = await numberedDelays(stage, 1);
  const batches = [];
  async function cancel(index: number, random: () => number) {
    if (index % size === 0)
      batches.push(delays.prepare(0, new Array(size).fill(stage.clock.nowMs() + WEEK_MS)));
    const receipts = await batches.at(-1);
    const [receipt] = receipts.splice(Math.floor(random() * receipts.length), 1);
    const beganMs = stage.clock.nowMs();
    await delays.cancel(receipt);
    return stage.clock.nowMs() - beganMs;
  }
  return await besideNeighbours(stage, { ...load, delays }, async () => {
    const durations = await sendAtRandom(stage, { rate, seconds, seed: seed + 100 }, cancel);
    const { done } = delays.cancellations;
    return {
      'cancelled/s': done / seconds,
      'slowest cancellation s': Math.max(...durations) / SECOND_MS,
      '$ a million cancelled': (1e6 * stage.dollars()) / done,
    };
  });
}

/** Counts and then cancels `count` messages of next week, as the client does. Each has its own due time. */
export async function takeBack(stage, load) {
  const { count, size } = load;
  const { clock, sleep } = stage;
  const delays = await numberedDelays(stage, 1);
  const receipts = [];
  for (let at = 0; at < count; at += size) {
    const dueTimes = range(at, at + size).map((ms) => clock.nowMs() + WEEK_MS + ms);
    receipts.push(...(await delays.prepare(0, dueTimes)));
    await sleep(1);
  }
  const selection = { by: { kind: 'stream', name: delays.names[0] }, due: {}, accepted: {} };
  async function secondsFor(operation, field: string) {
    const beganMs = clock.nowMs();
    let part = {};
    let total = 0;
    do {
      await stage.request(async (api) => {
        part = await operation(api, ANYONE, { ...selection, listed: 0, positions: part.next });
        total += part[field];
      });
    } while (part.next);
    if (total !== receipts.length) throw new Error(`${field} is ${total} of ${receipts.length}`);
    return (clock.nowMs() - beganMs) / SECOND_MS;
  }
  return await besideNeighbours(stage, { ...load, delays }, async () => {
    await sleep(NEIGHBOURS_LEAD_MS);
    const counting = await secondsFor(scanDelayed, 'count');
    const cancelling = await secondsFor(cancelSelected, 'cancelled');
    for (const { message } of receipts) message.state = 'cancelled';
    return { 'count s': counting, 'cancellation s': cancelling, 'cancelled/s': count / cancelling };
  });
}

/** Counts a stream's one message in one request, beside `count` single ones of another stream in its shard. */
export async function countBeside(stage, { count }) {
  const crowded = await numberedDelays(stage, 1);
  const quiet = await numberedDelays(stage, 1, { prefix: 'quiet' });
  const dueMs = stage.clock.nowMs() + WEEK_MS;
  await quiet.write(0, dueMs);
  for (const at of range(0, count)) await crowded.write(0, dueMs + at);
  const by = { kind: 'stream', name: quiet.names[0] };
  let counted: number | undefined;
  const tookMs = await stage.request(async (api) => {
    counted = (await listDelayed(api, { by, startAfter: '', limit: 1, count: true })).count;
  });
  if (counted !== 1) throw new Error(`one message was counted as ${counted}`);
  return { 'took s': tookMs / SECOND_MS, ...usageOf(stage) };
}

export async function idleHour(stage) {
  await stage.sleep(HOUR_MS);
  return { ...usageOf(stage), '$ in 30 days': 30 * 24 * stage.dollars() };
}

/** Of the whole stage. */
function usageOf({ usage, totals }) {
  return { calls: usage.calls, 'read units': totals.read, 'write units': totals.write };
}

/**
 * During the work, the quiet stream delays a message a second, and a third stream of its shard cancels `cancels` single
 * messages of next week a second. Then checks both of them and `delays`.
 */
async function besideNeighbours(stage, { delays, cancels = 0, seed }, work) {
  const { clock } = stage;
  const quiet = await numberedDelays(stage, 1, { prefix: 'quiet' });
  const distant = await numberedDelays(stage, 1, { prefix: 'distant' });
  const ended = new AbortController();
  const meanwhile = { seconds: Number.POSITIVE_INFINITY, signal: ended.signal };
  const neighbours = Promise.all([
    sendAtRandom(stage, { ...meanwhile, rate: 1, seed: seed + 200 }, () =>
      quiet.publish(0, [clock.nowMs() + QUIET_DELAY_MS]),
    ),
    cancels > 0 &&
      sendAtRandom(stage, { ...meanwhile, rate: cancels, seed: seed + 300 }, async () => {
        const [receipt] = await distant.write(0, clock.nowMs() + WEEK_MS);
        await distant.cancel(receipt);
      }),
  ]);
  const figures = await work();
  ended.abort();
  await neighbours;
  await drain(stage, quiet, clock.nowMs() + 2 * QUIET_DELAY_MS);
  const ofQuiet = await checked(quiet);
  const ofLoad = await checked(delays);
  await checked(distant);
  return {
    'late s': ofLoad.lateMs / SECOND_MS,
    'quiet late s': ofQuiet.lateMs / SECOND_MS,
    // With any of these, the lateness is only a lower bound.
    'left overdue': ofLoad.overdue + ofQuiet.overdue,
    'refused messages': delays.totals.refused + quiet.totals.refused,
    ...cancellationFigures([delays, distant]),
    ...figures,
  };
}

function cancellationFigures(sets) {
  const sum = (outcome) => sets.reduce((all, { cancellations }) => all + cancellations[outcome], 0);
  const tried = sum('done') + sum('failed') + sum('tooLate');
  if (tried === 0) return {};
  return { cancellations: tried, 'of them failed': sum('failed'), 'too late': sum('tooLate') };
}

async function drain({ clock, sleep }, delays, untilMs: number): Promise<void> {
  while (!delays.hasDrained() && clock.nowMs() < untilMs) await sleep(POLL_MS);
}

async function checked(delays) {
  const { lateMs, overdue, ...faults } = await delays.check();
  throwFaults({ ...faults, 'not found by a cancellation': delays.cancellations.notFound });
  return { lateMs, overdue };
}

function throwFaults(counts: Record<string, number>): void {
  const faults = Object.entries(counts).filter(([, count]) => count > 0);
  if (faults.length > 0)
    throw new Error(faults.map(([name, count]) => `${count} ${name}`).join(', '));
}
