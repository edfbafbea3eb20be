/** Rows for the work of `deliver` and `maintain` under load. They run in virtual time. */

import { createHash } from 'node:crypto';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { parseSettings } from '../../../lib/core/log/parse-settings.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { receiveFromQueue, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { changeQueue, declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { decodeTail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { decodeRecord } from '../../../lib/wire/record.ts';
import { VarintReader } from '../../../lib/wire/varint.ts';
import { batchOf } from '../../support/batches.ts';
import { declareFanOut, delayWide, killWide } from '../../support/exchanges/fan-out.ts';
import { range } from '../../support/read/read-steps.ts';
import { createStage, type Stage } from './stage.ts';

const [SECOND, MINUTE, HOUR, DAY] = [1_000, 60_000, 3_600_000, 86_400_000];
const DUE_DIGITS = 13;
const NEVER = new AbortController().signal;

export const SCHEDULE_ROWS = rowsOf({
  '200 delayed publishes a second and a burst of 5 000': (stage) =>
    measureDelays(stage, { perSecond: 200, streams: 1, seconds: 30, burst: 5_000 }),
  'a 1 s delay after a release into a queue with a TTL': measureWakeUp,
  'an expiry beside a partly restored bulk': measurePartialRestore,
  'flushes of 1 000 express streams': (stage) => measureFlushes(stage, 1_000),
  'setting a TTL on 6 000 publishes': (stage) => measureNewTtl(stage, { publishes: 6_000 }),
  'setting a TTL that 6 000 publishes have passed': (stage) =>
    measureNewTtl(stage, { publishes: 6_000, settings: { message_ttl: MINUTE } }),
  'setting a byte limit on 6 000 publishes': (stage) =>
    measureNewTtl(stage, { publishes: 6_000, settings: { max_length_bytes: 1e9 } }),
  '8 publishers to a priority queue': (stage) => measureUnconsumed(stage, { max_priority: 5 }),
  '3 workers that always hold a claim': measureOpenClaims,
});

/** These take most of a minute each, so a quick run leaves them out. */
const LONG_ROWS = rowsOf({
  'a dead letter to 2 000 queues': (stage) => measureFanOut(stage, killWide, 2_000),
  'a 1 s delay to 2 000 queues': (stage) => measureFanOut(stage, delayWide, 2_000),
  'a 5 s delay beside 1 000 queues': (stage) => measureBesideQueues(stage, 1_000),
  'setting a TTL on 60 000 publishes': (stage) => measureNewTtl(stage, { publishes: 60_000 }),
  'checks of 2 000 queues that are due together': (stage) => measureCheckRate(stage, 2_000),
  'retention of 400 streams with hourly publishes': (stage) => measureRetention(stage, 400),
});

const DELAY_RATES = [
  ...[100, 1_000, 10_000].map((streams) => ({ perSecond: 1_000, streams, bytes: 256 })),
  ...[256, 850, 900, 1_126, 2_048, 4_096, 65_536].map((bytes) => ({
    perSecond: 300,
    streams: 1,
    bytes,
  })),
];

const RATE_ROWS = rowsOf(
  Object.fromEntries([
    ...DELAY_RATES.map((rate) => [
      `${rate.perSecond} delayed publishes a second of ${rate.bytes} B to ${rate.streams} stream(s)`,
      (stage) => measureDelays(stage, { ...rate, seconds: 60 }),
    ]),
    ['8 publishers to a plain queue', (stage) => measureUnconsumed(stage, {})],
    ...[100, 500, 3_000, 30_000, DAY].map((ms) => [
      `8 publishers to a queue with a TTL of ${ms / SECOND} s`,
      (stage) => measureUnconsumed(stage, { message_ttl: ms }),
    ]),
  ]),
);

export const LONG_SCHEDULE_ROWS = { ...LONG_ROWS, ...worstOfTwoSeeds(RATE_ROWS) };

/** For rows in which every figure is better when it is lower. */
function worstOfTwoSeeds(rows) {
  const worst =
    (measure) =>
    async ({ seed }) => {
      const [one, other] = [await measure({ seed }), await measure({ seed: seed + 1 })];
      return Object.fromEntries(
        Object.keys(one).map((key) => [key, Math.max(one[key], other[key])]),
      );
    };
  return Object.fromEntries(Object.entries(rows).map(([row, measure]) => [row, worst(measure)]));
}

function rowsOf(measures: Record<string, (stage: Stage) => Promise<object>>) {
  return Object.fromEntries(
    Object.entries(measures).map(([row, measure]) => [
      `schedules: ${row}`,
      async ({ seed }) => {
        const stage = createStage(seed);
        return { ...(await stage.run(measure(stage))), ...stage.figures() };
      },
    ]),
  );
}

async function measureFanOut(stage: Stage, send, count: number) {
  const { fastApi, clock } = stage;
  const names = await declareFanOut(fastApi, count);
  const beganMs = clock.elapsedMs();
  const requestMs = await stage.request((api) => send(api, 'm'));
  const copiesIn = async (name) => (await fastApi.log.tail(name)).next;
  for (const name of names)
    while ((await copiesIn(name)) === 0 && clock.elapsedMs() < HOUR) await stage.sleep(100);
  return {
    'request ms': requestMs,
    'last copy after s': (clock.elapsedMs() - beganMs) / SECOND,
    'queues with one copy': (await Promise.all(names.map(copiesIn))).filter((n) => n === 1).length,
  };
}

/** Single publishes that are each delayed by 2 s. The burst is one request, due after 4 s. */
export async function measureDelays(
  stage: Stage,
  { perSecond, streams, seconds, bytes = 256, burst = 0 },
) {
  const names = await declareStreams(stage, streams, {});
  const arrivals = watchArrivals(stage, names, bytes);
  if (burst > 0)
    await publishMessages(stage.fastApi, { stream: 's0', ...arrivals.delay(4_000, burst) });
  const times = await paced(
    stage,
    { count: perSecond * seconds, gapMs: SECOND / perSecond },
    (at) =>
      stage.request(async (api) => {
        const delayed = arrivals.delay(2_000);
        await publishMessages(api, { stream: names[at % streams], ...delayed }).catch((error) => {
          arrivals.forget(delayed);
          throw error;
        });
      }),
  );
  const busiest = Math.max(...stage.takeUsage().byPartition.values());
  return {
    'busiest partition, write units/s': (SECOND * busiest) / stage.clock.elapsedMs(),
    'GETs/publish': stage.objects.calls.get / times.length,
    ...requestFigures('publish', times),
    ...(await arrivals.figures('delay')),
  };
}

/** Each queue carries a message a minute, which is acknowledged at once. The first minute is not measured. */
async function measureBesideQueues(stage: Stage, queues: number) {
  const api = stage.fastApi;
  for (const at of range(0, queues)) await declare(stage, `q${at}`);
  const delays = watchArrivals(stage, await declareStreams(stage, 1, {}));
  const expiries = await watchExpiries(stage);
  const load = paced(stage, { count: 3 * queues, gapMs: MINUTE / queues }, async (at) => {
    const queue = `q${at % queues}`;
    await publish(api, queue);
    await acknowledge(api, queue, await receive(api, queue));
  });
  await stage.sleep(MINUTE);
  await paced(stage, { count: 100, gapMs: 1_130 }, async () => {
    await publishMessages(api, { stream: 's0', ...delays.delay(5_000) });
    await expiries.publish();
  });
  await load;
  return { ...(await delays.figures('delay')), ...(await expiries.figures('expiry')) };
}

/** The release gives the queue an expiry, for which `deliver` itself could ask for a wake-up. */
async function measureWakeUp(stage: Stage) {
  await declare(stage, 'q', { message_ttl: 58_000 });
  const arrivals = watchArrivals(stage, ['q']);
  const delay = (ms: number) =>
    stage.request((api) =>
      publishToQueue(api, { queue: 'q', principal: ANYONE, ...arrivals.delay(ms) }),
    );
  await delay(125_000);
  await stage.sleep(127_000 - stage.clock.elapsedMs());
  await delay(1_000);
  return await arrivals.figures('delay');
}

/** A restored table has the pointer of a bulk, but not its state. */
async function measurePartialRestore(stage: Stage) {
  const { table, fastApi } = stage;
  const [stream] = await declareStreams(stage, 1, {});
  await publishMessages(fastApi, { stream, ...watchArrivals(stage, []).delay(1_000, 100) });
  const { items } = await table.query({ k: 'bulks' });
  if (items.length === 0) throw new Error('the request was not stored as a bulk');
  await table.deleteMany(items.map(({ k, s }) => ({ k: k.S, s: s.S })));
  const expiries = await watchExpiries(stage);
  await expiries.publish();
  return { ...(await expiries.figures('expiry')), 'read units': stage.totals.read };
}

/** Each stream gets a publish a minute. Measures how long its chunk stays in the table. */
async function measureFlushes(stage: Stage, streams: number) {
  const { clock, table } = stage;
  const names = await declareStreams(stage, streams, { storage_class: 'express' });
  const [waiting, ages] = [new Map<string, number>(), []];
  table.watch(({ key: { k, s }, before, after }) => {
    if (!k.startsWith('Z')) return;
    if (after) waiting.set(s, clock.elapsedMs());
    else if (before) ages.push(clock.elapsedMs() - waiting.get(s));
    if (!after) waiting.delete(s);
  });
  await paced(stage, { count: 4 * streams, gapMs: MINUTE / streams }, (at) =>
    publishMessages(stage.fastApi, { stream: names[at % streams], batch: batchOf('event') }),
  );
  await waitFor(stage, () => waiting.size === 0, 3 * MINUTE);
  for (const sinceMs of waiting.values()) ages.push(clock.elapsedMs() - sinceMs);
  return { ...spread('flushed after', ages), 'never flushed': waiting.size };
}

/**
 * After a day, segments are sealed, packed, dropped and removed. Lateness is measured for three hours. Then `maintain` runs
 * only hourly, which fills all its lanes at once as a large stage would, so its time grows in proportion to the streams.
 */
async function measureRetention(stage: Stage, streams: number) {
  const { clock, table } = stage;
  const names = await declareStreams(stage, streams, { max_age: '1D' });
  const [tasks, late] = [new Map<string, number>(), []];
  table.watch(({ key: { k, s }, before, after }) => {
    if (!/^D\d+$/.test(k)) return;
    const dueMs = Math.max(Number.parseInt(s.slice(0, 12), 16), clock.nowMs());
    if (after && !before) tasks.set(s, dueMs);
    if (after || !before) return;
    late.push(clock.nowMs() - tasks.get(s));
    tasks.delete(s);
  });
  const busySeconds = () => (stage.figures()['maintain s/min'] * clock.elapsedMs()) / MINUTE;
  const publishFor = async (hours: number) => {
    for (let hour = 0; hour < hours; hour++) {
      for (const stream of names)
        await publishMessages(stage.fastApi, { stream, batch: batchOf('event') });
      await stage.sleep(HOUR);
    }
  };
  await publishFor(27);
  late.length = 0;
  await publishFor(3);
  const backlog = [...tasks.values()].filter((dueMs) => dueMs < clock.nowMs() - 2 * MINUTE);
  const figures = { ...spread('task late', late), backlog: backlog.length };
  stage.maintainEvery(HOUR);
  await publishFor(1);
  const before = busySeconds();
  await publishFor(6);
  return { 'steady maintain s/h': (busySeconds() - before) / 6, ...figures };
}

/**
 * Checks that are all due at once, of queues that each had a message. A queue with a message a minute needs one or two
 * checks a minute.
 */
async function measureCheckRate(stage: Stage, queues: number) {
  const { setUp, clock, table } = stage;
  // Just after a scheduled run, so that the next one finds them all.
  await stage.sleep(SECOND);
  for (const at of range(0, queues)) {
    await declare(stage, `q${at}`);
    await publish(setUp, `q${at}`);
    await acknowledge(setUp, `q${at}`, await receive(setUp, `q${at}`));
  }
  const endedMs = [];
  table.watch(
    ({ key, after }) => /^L\d+$/.test(key.k) && !after && endedMs.push(clock.elapsedMs()),
  );
  await waitFor(stage, () => endedMs.length >= queues, 3 * MINUTE);
  return { 'checks/s': (SECOND * queues) / (endedMs[queues - 1] - endedMs[0]) };
}

/** A receive arrives every 10 s for a minute, beginning just after the change. */
async function measureNewTtl(stage: Stage, { publishes, settings = { message_ttl: DAY } }) {
  await declare(stage, 'q');
  for (let at = 0; at < publishes; at++) await publish(stage.fastApi, 'q');
  await stage.sleep(MINUTE);
  const change = (declared) => ({ ...declared, ...settings });
  const changing = stage.request((api) => changeQueue(api, 'q', { principal: ANYONE, change }));
  await stage.sleep(200);
  let empty = 0;
  const times = await paced(stage, { count: 6, gapMs: 10 * SECOND }, () =>
    stage.request(async (api) => {
      if ((await receive(api, 'q')) === undefined) empty++;
    }),
  );
  return {
    'change ms': (await changing) ?? Number.NaN,
    ...requestFigures('receive', times),
    'empty receives': empty,
    GETs: stage.objects.calls.get,
  };
}

export async function measureUnconsumed(stage: Stage, settings, forMs = MINUTE) {
  await declare(stage, 'q', settings);
  const times = [];
  await Promise.all(
    range(0, 8).map(async () => {
      while (stage.clock.elapsedMs() < forMs) {
        const body = noise(times.length, 256);
        times.push(await stage.request((api) => publish(api, 'q', body)));
      }
    }),
  );
  return { ...requestFigures('publish', times), GETs: stage.objects.calls.get };
}

/** Each handler takes a second. The figure of interest is the time of `deliver`. */
async function measureOpenClaims(stage: Stage) {
  const api = stage.fastApi;
  await declare(stage, 'q');
  const batch = batchOf(...Array(2_000).fill('work'));
  await publishToQueue(api, { queue: 'q', principal: ANYONE, batch });
  await paced(stage, { count: 1_800, gapMs: SECOND / 3 }, async (at) => {
    const delivered = await receive(api, 'q', `worker-${at % 3}`);
    await stage.sleep(950);
    await acknowledge(api, 'q', delivered);
  });
  return {};
}

/** Measures when messages become readable in their targets. The body of each begins with its due time. */
function watchArrivals(stage: Stage, names: readonly string[], bytes = DUE_DIGITS) {
  const { clock, table, setUp } = stage;
  const arrivals = new Map(names.map((name) => [tailKey(name).k, []]));
  table.watch(({ key, after }) => {
    const times = arrivals.get(key.k);
    if (!times || !after) return;
    const { next } = decodeTail(after);
    while (times.length < next) times.push(clock.nowMs());
  });
  /** The number of missing messages, by due time. */
  const missing = new Map<number, number>();
  let expected = 0;
  const expect = (dueMs: number, count: number) => {
    missing.set(dueMs, (missing.get(dueMs) ?? 0) + count);
    expected += count;
  };
  const dueIn = (ms: number, count = 1) => {
    const dueMs = clock.nowMs() + ms;
    expect(dueMs, count);
    const bodies = range(0, count).map((at) =>
      Buffer.concat([Buffer.from(`${dueMs}`), noise(expected - at, bytes - DUE_DIGITS)]),
    );
    return { dueMs, batch: batchOf(...bodies) };
  };
  return {
    dueIn,
    delay(ms: number, count = 1) {
      const due = dueIn(ms, count);
      const delay = { kind: 'at', ms: due.dueMs };
      return { ...due, delayed: range(0, count).map((index) => ({ index, delay, field: 'at' })) };
    },
    forget: ({ dueMs, batch }) => expect(dueMs, -batch.count),
    /** Waits up to 70 s for the rest. A message that is still missing counts as arriving then. */
    async figures(what: string) {
      const arrived = () => [...arrivals.values()].reduce((sum, { length }) => sum + length, 0);
      await waitFor(stage, () => arrived() >= expected, 70 * SECOND);
      const late = [];
      for (const name of names) {
        const times = arrivals.get(tailKey(name).k);
        for (const [offset, body] of (await dueTimesOf(setUp, name)).entries()) {
          late.push(times[offset] - Number(body));
          expect(Number(body), -1);
        }
      }
      const lost = [...missing].flatMap(([dueMs, count]) => Array(Math.max(count, 0)).fill(dueMs));
      return {
        ...spread(`${what} late`, [...late, ...lost.map((dueMs) => clock.nowMs() - dueMs)]),
        [`${what} missing`]: lost.length,
      };
    },
  };
}

/** Each message gets its own queue, because a publish would expire the earlier ones itself. */
async function watchExpiries(stage: Stage) {
  await declare(stage, 'dead');
  const { dueIn, figures } = watchArrivals(stage, ['dead']);
  const settings = {
    message_ttl: 5_000,
    dead_letter_exchange: '',
    dead_letter_routing_key: 'dead',
  };
  let count = 0;
  return {
    figures,
    async publish() {
      const queue = `expiring-${count++}`;
      await declare(stage, queue, settings);
      const { batch } = dueIn(settings.message_ttl);
      await publishToQueue(stage.fastApi, { queue, principal: ANYONE, batch });
    },
  };
}

/** Incompressible, and the same for a seed. */
function noise(seed: number, bytes: number): Buffer {
  return createHash('shake128', { outputLength: bytes }).update(`${seed}`).digest();
}

async function dueTimesOf({ log }, name: string): Promise<string[]> {
  const { streamId, next: end } = await log.tail(name);
  const bodies = [];
  while (bodies.length < end) {
    const chunks = await log.readChunks({ streamId, from: bodies.length, end, bytesMax: 1 << 20 });
    for (const { records, count } of chunks) {
      const reader = new VarintReader(records);
      for (let at = 0; at < count; at++)
        bodies.push(`${Buffer.from(decodeRecord(reader).body.subarray(0, DUE_DIGITS))}`);
    }
  }
  return bodies;
}

/** Starts operations at a fixed rate, whether or not the earlier ones have ended. */
async function paced({ clock, sleep }: Stage, { count, gapMs }, operation) {
  const [startMs, started] = [clock.elapsedMs(), []];
  for (let at = 0; at < count; at++) {
    const waitMs = Math.round(startMs + at * gapMs) - clock.elapsedMs();
    if (waitMs > 0) await sleep(waitMs);
    started.push(operation(at));
  }
  return await Promise.all(started);
}

async function waitFor({ sleep }: Stage, isDone: () => boolean, limitMs: number) {
  for (let waitedMs = 0; waitedMs < limitMs && !isDone(); waitedMs += SECOND) await sleep(SECOND);
}

async function declareStreams({ fastApi }: Stage, count: number, declared) {
  const names = range(0, count).map((at) => `s${at}`);
  for (const name of names) await declareStream(fastApi, name, parseSettings(declared).settings);
  return names;
}

function declare({ fastApi }: Stage, queue: string, settings = {}) {
  return declareQueue(fastApi, queue, { principal: ANYONE, settings });
}

function publish(api, queue: string, body: string | Buffer = 'work') {
  return publishToQueue(api, { queue, principal: ANYONE, batch: batchOf(body) });
}

async function receive(api, queue: string, member = 'worker') {
  const request = { queue, member, max: 1, bytesMax: 1 << 20, waitMs: 0, takeTurn: async () => {} };
  return (await receiveFromQueue(api, request, NEVER)).delivered;
}

function acknowledge(api, queue: string, { token }) {
  return settleInQueue(api, queue, { claim: token, selection: { kind: 'all' } });
}

function requestFigures(what: string, times: readonly (number | undefined)[]) {
  const served = times.filter((ms) => ms !== undefined);
  return { 'failed %': 100 * (1 - served.length / times.length), ...spread(what, served) };
}

function spread(what: string, values: readonly number[]) {
  const sorted = values.toSorted((a, b) => a - b);
  const at = (share: number) => sorted[Math.ceil(share * sorted.length) - 1] ?? Number.NaN;
  return { [`${what} p50 ms`]: at(0.5), [`${what} p99 ms`]: at(0.99), [`${what} max ms`]: at(1) };
}
