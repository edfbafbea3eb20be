/** Reads of the active segment through the client, on new instances of the API function, while `maintain` runs on its schedule. */

import { randomFillSync } from 'node:crypto';
import { AWS_PRICES } from '../../../lib/cli/cost/prices.ts';
import { STAGE } from '../../../lib/cli/cost/varve-bill.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { parseGroup } from '../../../lib/core/groups/parse-group.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { DIGEST } from '../../support/batches.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { createApiFunction, runTicking } from './api-function.ts';
import { handleWith, setFunction } from './push-rows.ts';
import { createStage } from './stage.ts';
import { OLD_PIECES, writeHistory } from './written-history.ts';

const KEYS = 100_000;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_EVENTS = 86_400;

function createLog(seed: number) {
  const stage = createStage(seed);
  const random = seededRandom(seed);
  const counts = new Map<string, number>();
  const newKey = () => `k${KEYS + Math.floor(random() * KEYS)}`;
  const note = (key) => counts.set(key, (counts.get(key) ?? 0) + 1);
  const body = () => randomFillSync(Buffer.alloc(256, ' '), 0, 77);
  let published = 0;

  /** One idempotency key in 64 gives the index items of a key on each. */
  async function publish(api = stage.fastApi, size = 1): Promise<void> {
    const keys = Array.from({ length: size }, newKey);
    const events = keys.map((key) => ({
      body: body(),
      contentType: 'application/octet-stream',
      key: Buffer.from(key),
    }));
    const idempotency = {
      kind: 'messages',
      keys: [{ index: 0, key: `event/${published}`, digest: DIGEST }],
    };
    const more = published % 64 === 0 && size === 1 ? { idempotency } : {};
    await publishMessages(api, { stream: 's', batch: encodeBatch(events, true), ...more });
    for (const key of keys) note(key);
    published += size;
  }

  async function publishAt(rate: number, count: number, { api, size = 1 } = {}): Promise<void> {
    await declareStream(stage.fastApi, 's', {});
    const step = Math.ceil(rate / size / 10);
    for (let at = 1; at <= count / size; at++) {
      await publish(api, size);
      if (at % step === 0) await stage.sleep((1_000 * step * size) / rate);
    }
  }

  /** `book()` of examples/ledger. Returns its time in ms. */
  async function command(client): Promise<number> {
    const startMs = stage.clock.elapsedMs();
    const key = newKey();
    for (let stored = 0; stored === 0;) {
      const known = counts.get(key) ?? 0;
      const { length } = await Array.fromAsync(client.stream('s').read({ key, from: 0 }));
      if (length < known) throw new Error(`${key} has ${length} events instead of ${known}`);
      const options = { idempotencyKey: `${key}@${length}` };
      ({ stored } = await client.stream('s').publish({ key, body: body() }, options));
    }
    note(key);
    return stage.clock.elapsedMs() - startMs;
  }
  return { stage, random, publish, publishAt, command, published: () => published };
}

const quantile = (values, share) =>
  values.toSorted((a, b) => a - b)[Math.ceil(share * values.length) - 1];

async function replay({ stage, published }) {
  const startMs = stage.clock.elapsedMs();
  const pages = createApiFunction(stage).client().pages({ stream: 's', from: 0 });
  const counts = await runTicking(stage, () => Array.fromAsync(pages, ({ count }) => count));
  const found = counts.reduce((sum, count) => sum + count);
  if (found !== published()) throw new Error(`found ${found} of ${published()} events`);
  const seconds = (stage.clock.elapsedMs() - startMs) / 1_000;
  return { 'replay s': seconds, 'replayed events/s': found / seconds };
}

async function coldCommands({ stage, command }) {
  const times = [];
  const getsBefore = stage.objects.calls.get;
  while (times.length < 5)
    times.push(await runTicking(stage, () => command(createApiFunction(stage).client())));
  const gets = (stage.objects.calls.get - getsBefore) / times.length;
  return { 'command p50 s': quantile(times, 0.5) / 1_000, 'GETs of a command': gets };
}

/** Commands arrive at random, and are the only writers. */
async function loadedCommands({ stage, random, command }, rate: number, count: number) {
  const { client, usage } = createApiFunction(stage);
  const times = await runTicking(stage, async () => {
    const started = [];
    for (let atMs = stage.clock.elapsedMs(); started.length < count;) {
      atMs -= (1_000 * Math.log(1 - random())) / rate;
      if (atMs - stage.clock.elapsedMs() >= 1) await stage.sleep(atMs - stage.clock.elapsedMs());
      started.push(command(client()));
    }
    return await Promise.all(started);
  });
  return {
    'p50 s': quantile(times, 0.5) / 1_000,
    'p99 s': quantile(times, 0.99) / 1_000,
    instances: usage.instances,
  };
}

/** A new group catches up through its push target. */
async function pushed({ stage, published }, { target = {}, settings = {} }) {
  const owner = { stream: 's', group: 'g' };
  const start = { position: { kind: 'first' } };
  let handled = 0;
  const startMs = stage.clock.elapsedMs();
  handleWith(stage, ({ length }) => {
    handled += length;
  });
  const declared = { principal: ANYONE, settings: parseGroup(settings).settings, start };
  await declareGroup(stage.fastApi, owner, declared);
  await setFunction(stage, owner, target);
  while (handled < published()) await stage.sleep(10);
  return (1_000 * handled) / (stage.clock.elapsedMs() - startMs);
}

/** Publishes for two hours, and then seals, packs and collects. The bill excludes the API's compute, and an idle stage's. */
async function bill({ stage, publish, publishAt, published }) {
  const dollars = () => {
    const { put, list, get } = stage.objects.calls;
    const seconds = (stage.busySeconds('maintain') * STAGE.maintainMemoryMb) / 1_024;
    const s3 = (put + list) * AWS_PRICES.s3Put + get * AWS_PRICES.s3Get;
    const table =
      stage.totals.write * AWS_PRICES.writeUnit + stage.totals.read * AWS_PRICES.readUnit;
    return s3 + table + seconds * AWS_PRICES.lambdaGibSecond;
  };
  const api = stage.instance({ table: stage.connect().table, objects: stage.objects });
  await publishAt(1, 7_200, { api });
  await stage.sleep(24 * HOUR_MS);
  await publish(api);
  await stage.sleep(4 * HOUR_MS);
  const [total, totalMs] = [dollars(), stage.clock.elapsedMs()];
  await stage.sleep(4 * HOUR_MS);
  const idle = ((dollars() - total) * totalMs) / (4 * HOUR_MS);
  return { '$ per million': (1e6 * (total - idle)) / published() };
}

const MEASURES = {
  async '3,600 events at one a second'(log) {
    await log.stage.run(log.publishAt(1, 3_600));
    return { ...(await replay(log)), ...(await coldCommands(log)) };
  },
  async 'a push group on 3,600 events, with a default target'(log) {
    await log.stage.run(log.publishAt(1, 3_600));
    return { 'events/s': await log.stage.run(pushed(log, {})) };
  },
  async 'a push group on 3,600 events, with 100 calls of 100'(log) {
    const target = { batch_size: 100, concurrency: 100 };
    const settings = { max_in_flight: 10_000 };
    await log.stage.run(log.publishAt(1, 3_600));
    return { 'events/s': await log.stage.run(pushed(log, { target, settings })) };
  },
  async 'a nearly full segment, published 64 at a time'(log) {
    await log.stage.run(log.publishAt(100, 230_400, { size: 64 }));
    return { ...(await replay(log)), ...(await coldCommands(log)) };
  },
  async '2.3 hours after a month at one a second, in pieces of 0.5.0'(log) {
    const month = { count: 30 * DAY_EVENTS, bytes: 256, segmentMessages: DAY_EVENTS };
    await log.stage.run(writeHistory(log.stage, { ...month, ...OLD_PIECES, hasAllKeys: true }));
    // The first read by key has the history indexed.
    await runTicking(log.stage, () => log.command(createApiFunction(log.stage).client()));
    await log.stage.run(log.publishAt(1, 8_280));
    return await coldCommands(log);
  },
  async 'ten commands a second on a young stream'(log) {
    await log.stage.run(log.publishAt(10, 1_500));
    return await loadedCommands(log, 10, 200);
  },
  async '100 commands a second, just before maintain runs'(log) {
    await log.stage.run(log.publishAt(100, 9_000));
    return await loadedCommands(log, 100, 400);
  },
  'storing, packing and collecting at one a second': (log) => log.stage.run(bill(log)),
};

export const TODAY_ROWS = Object.fromEntries(
  Object.entries(MEASURES).flatMap(([name, measure]) =>
    [1, 2, 3].map((seed) => [
      `today: ${name}, seed ${seed}`,
      async () => {
        const log = createLog(seed);
        const figures = await measure(log);
        log.stage.figures();
        return figures;
      },
    ]),
  ),
);
