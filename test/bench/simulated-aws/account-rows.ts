/** Rows for push under an account's quota, outages and prices. Each figure is the highest of the row's seeds. */

import { AWS_PRICES as PRICES } from '../../../lib/cli/cost/prices.ts';
import { SECONDS_PER_MONTH } from '../../../lib/cli/cost/volume.ts';
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { queueReference } from '../../../lib/services/groups/load-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { batchOf } from '../../support/batches.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { declare, handleWith, percentiles, setFunction } from './push-rows.ts';
import { worstOfSeeds } from './seeds.ts';
import { createStage, type Stage } from './stage.ts';

const SEEDS = 2;
const TENTH = { measure: measureStreams, pushInvocations: 10, seconds: 20 };

const LOW_QUOTA = { quota: 10, pushInvocations: 2 };
const LATE = { measure: measureEventQueue, fault: 'late', minutes: 12 };
const HELD = { measure: measureEventQueue, fault: 'held', minutes: 60 };
const THROTTLED = { ...HELD, fault: 'throttled' };

const ROWS = {
  'events start 90 s late': LATE,
  'events start 90 s late, with a quota of 10': { ...LATE, ...LOW_QUOTA },
  'events are held for an hour': HELD,
  'events are held for an hour, with a quota of 10': { ...HELD, ...LOW_QUOTA },
  'events are throttled for an hour': THROTTLED,
  'events are throttled for an hour, with a quota of 10': { ...THROTTLED, ...LOW_QUOTA },
  '20 messages that always fail, in 20 queues': { measure: measureFailing, queues: 20 },
  '20 messages that always fail, in one queue': { measure: measureFailing, queues: 1 },
  'one failed wake-up': { measure: measureOutage, outageMs: 500 },
  'wake-ups fail for 5 s': { measure: measureOutage, outageMs: 5_000 },
  'a quota of 10, one message for each of 100 streams': {
    measure: measureQuota,
    pushInvocations: 2,
  },
  '3,000 streams, 1,500 messages a second': {
    measure: measureStreams,
    streams: 3_000,
    perSecond: 1_500,
    seconds: 60,
    // Each of its 90,000 publishes takes several times the CPU time of one to a busy stream.
    seeds: 1,
  },
  'a tenth of a stage, quiet streams': { ...TENTH, streams: 300, perSecond: 50 },
  'a tenth of a stage, too many wake-ups': { ...TENTH, streams: 300, perSecond: 150 },
  'a tenth of a stage, with three times the invocations': {
    ...TENTH,
    streams: 300,
    perSecond: 150,
    pushInvocations: 30,
  },
  'a tenth of a stage, busy streams': { ...TENTH, streams: 30, perSecond: 300 },
};

export const ACCOUNT_ROWS = Object.fromEntries(
  Object.entries(ROWS).map(([row, { measure, seeds: count = SEEDS, ...shape }]) => [
    `account: ${row}`,
    ({ seed: first, overrides }) =>
      worstOfSeeds({ first, count, isHigherBetter: () => false }, async (seed) => {
        const options = { ...shape, ...overrides, chance: seededRandom(seed + 99) };
        const stage = createStage(seed, options);
        const figures = await stage.run(measure(stage, options));
        return { ...figures, 'logged errors': stage.figures()['logged errors'] };
      }),
  ]),
);

/** Streams with a target each, and the time from each publish to its handler. */
export async function pushedStreams(stage: Stage, count: number, { chance, fields }) {
  const { clock, sleep, account } = stage;
  const names = Array.from({ length: count }, (_, at) => `s${at}`);
  const [pending, delays] = [new Map<string, number>(), []];
  handleWith(stage, (bodies) => {
    for (const body of bodies) {
      if (pending.has(body)) delays.push(clock.elapsedMs() - pending.get(body));
      pending.delete(body);
    }
  });
  for (const name of names) await setFunction(stage, await declare(stage, name), fields);
  await sleep(5_000);
  account.peak.push = 0;
  return {
    names,
    pending,
    publish(api, stream: string, delayMs = 0) {
      const body = String.fromCharCode(...Array.from({ length: 256 }, () => 128 * chance()));
      pending.set(body, clock.elapsedMs() + delayMs);
      const delayed = [{ index: 0, field: 'delay', delay: { kind: 'after', ms: delayMs } }];
      return publishMessages(api, {
        stream,
        batch: batchOf(body),
        ...(delayMs > 0 && { delayed }),
      });
    },
    figures: () => ({
      unhandled: pending.size,
      ...percentiles('handler', delays),
      'handler max ms': delays.reduce((a, b) => Math.max(a, b), 0),
      'push invocations at once': account.peak.push,
    }),
  };
}

/** The functions and table requests of 48 minutes, in the first hour of failures and after it, less those of an idle stage. */
async function measureFailing(stage: Stage, { queues, chance }) {
  const { fastApi, sleep, totals, account, gibSeconds } = stage;
  let calls = 0;
  stage.push.call = async () => {
    calls++;
    await sleep(120);
    return { kind: 'failed', code: 'http_500' };
  };
  const dollars = () =>
    gibSeconds() * PRICES.lambdaGibSecond +
    (account.invocations.push + account.invocations.deliver) * PRICES.lambdaRequest +
    totals.write * PRICES.writeUnit +
    totals.read * PRICES.readUnit;
  const monthly = async () => {
    await sleep(1_200_000);
    calls = 0;
    const before = dollars();
    await sleep(2_880_000);
    return ((dollars() - before) * SECONDS_PER_MONTH) / 2_880;
  };
  for (let at = 0; at < queues; at++) {
    await declareQueue(fastApi, `q${at}`, { principal, settings: {} });
    await setFunction(stage, queueReference(`q${at}`));
  }
  const idle = await monthly();
  for (let at = 0; at < 20; at++) {
    const request = { principal, queue: `q${at % queues}`, batch: batchOf('m') };
    stage.clock.alarm(300_000 * chance(), () => publishToQueue(fastApi, request));
  }
  return {
    '$/month in the first hour': (await monthly()) - idle,
    '$/month above idle': (await monthly()) - idle,
    's between attempts': (20 * 2_880) / calls,
  };
}

/** Only the first publish wakes the runner. The others take it for awake. */
async function measureOutage(stage: Stage, options) {
  const { publish, figures } = await pushedStreams(stage, 1, options);
  stage.account.outage('lambda:', options.outageMs);
  const publishing = [];
  for (let at = 0; at < 10; at++) {
    publishing.push(stage.request((api) => publish(api, 's0')));
    await stage.sleep(1_000);
  }
  await stage.sleep(70_000);
  return { ...figures(), 'publish max ms': Math.max(...(await Promise.all(publishing))) };
}

/** The messages arrive within a second, as from an exchange. Until all are handled, a client publishes elsewhere. */
async function measureQuota(stage: Stage, options) {
  const { clock, fastApi } = stage;
  await declareStream(fastApi, 'other', {});
  const { names, pending, publish, figures } = await pushedStreams(stage, 100, options);
  stage.account.quota = 10;
  for (const [at, name] of names.entries()) clock.alarm(10 * at, () => publish(fastApi, name));
  const [beganMs, probes] = [clock.elapsedMs(), []];
  while (probes.length < 10 || (pending.size > 0 && probes.length < 3_000)) {
    probes.push(
      stage.request((api) => publishMessages(api, { stream: 'other', batch: batchOf('m') })),
    );
    await stage.sleep(100);
  }
  const seconds = (clock.elapsedMs() - beganMs) / 1_000;
  const refused = (await Promise.all(probes)).filter((ms) => ms === undefined);
  return { seconds, 'API refuses %': (100 * refused.length) / probes.length, ...figures() };
}

/** Pushed streams get a message every 5 s, half with a delay, during a fault of Lambda's event queue and ten minutes more. */
async function measureEventQueue(stage: Stage, options) {
  const { account, clock, sleep } = stage;
  const { fault, minutes, chance, quota = 1_000, lateMs = 90_000 } = options;
  const { names, pending, publish, figures } = await pushedStreams(stage, 20, options);
  const endMs = clock.elapsedMs() + 60_000 * (minutes + chance());
  account.quota = quota;
  if (fault === 'late') account.events.lateMs = lateMs;
  if (fault === 'held') account.events.heldUntilMs = Math.ceil(endMs);
  if (fault === 'throttled') account.reserved = { deliver: 0, maintain: 0, push: 0 };
  clock.alarm(Math.ceil(endMs) - clock.elapsedMs(), () => {
    account.events.lateMs = 0;
    account.reserved = {};
  });
  const lasted = {
    'queued runs, s after': 0,
    'refused publishes, s after': 0,
    'backlog, s after': 0,
  };
  while (clock.elapsedMs() < endMs + 600_000) {
    const stream = names[Math.floor(chance() * names.length)];
    const ms = await stage.request((api) => publish(api, stream, chance() < 0.5 ? 20_000 : 0));
    const seconds = Math.max(clock.elapsedMs() - endMs, 0) / 1_000;
    if (ms === undefined) lasted['refused publishes, s after'] = seconds;
    if (account.events.waiting.values().some(({ sentMs }) => sentMs < endMs))
      lasted['queued runs, s after'] = seconds;
    if (pending.values().some((dueMs) => dueMs < clock.elapsedMs() - 10_000))
      lasted['backlog, s after'] = seconds;
    await sleep(5_000);
  }
  await sleep(30_000);
  return { ...lasted, ...figures(), 'deliver at once': account.peak.deliver };
}

/** Single publishes at random times to random streams. */
async function measureStreams(stage: Stage, options) {
  const { clock, sleep, busySeconds } = stage;
  const { streams, perSecond, seconds, chance } = options;
  const { names, publish, figures } = await pushedStreams(stage, streams, options);
  stage.account.quota = 1_000;
  stage.takeUsage();
  const [beganMs, busyBefore, publishing] = [clock.elapsedMs(), busySeconds('push'), []];
  const gapMs = () => (-1_000 * Math.log(1 - chance())) / perSecond;
  for (let atMs = 0; atMs < 1_000 * seconds; atMs += gapMs()) {
    const leftMs = beganMs + atMs - clock.elapsedMs();
    if (leftMs >= 1) await sleep(leftMs);
    publishing.push(stage.request((api) => publish(api, names[Math.floor(chance() * streams)])));
  }
  await sleep(5_000);
  const { write, read, byPartition } = stage.takeUsage();
  return {
    failed: (await Promise.all(publishing)).filter((ms) => ms === undefined).length,
    ...figures(),
    'push ms/message': (1_000 * (busySeconds('push') - busyBefore)) / publishing.length,
    'write units/message': write / publishing.length,
    'read units/message': read / publishing.length,
    'hottest key, units/s': Math.max(...byPartition.values()) / seconds,
  };
}
