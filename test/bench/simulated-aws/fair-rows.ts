/** Tenants that share a queue: how long a new key waits behind floods, and what taking turns costs. */
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { queueReference } from '../../../lib/services/groups/load-group.ts';
import { receiveFromQueue } from '../../../lib/services/queues/consume-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { decodeBatch, encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { sendAtRandom } from './arrivals.ts';
import { percentiles, setFunction } from './push-rows.ts';
import { createStage, type Stage } from './stage.ts';

const DEFAULTS = {
  settings: { fairness: 'key' },
  /** The messages that wait at the start, whose keys alternate. */
  backlog: 20_000,
  floods: 1,
  /** Single messages a second, each with one of `keys` other keys. */
  rate: 3,
  keys: 1_000_000,
  /** Each has an instance of its own. If pushed, the target's concurrency. */
  workers: 16,
  isPushed: false,
  max: 1,
  jobMs: 100,
  seconds: 15,
};
const PUBLISH_MESSAGES = 1_000;
const CALL_MS = 20;
const DRAIN_MS = 4_000;

/** Keys in random order, measured after the first scans. */
const TENANTS = { backlog: 5_000, isShuffled: true, rate: 0, warmUpMs: 8_000, seconds: 12 };

const COMPARED = {
  'single claims, empty jobs': { jobMs: 0, seconds: 6 },
  'claims of 100, empty jobs': { backlog: 400_000, max: 100, jobMs: 0, seconds: 5 },
  'push under a flood': { backlog: 1_000_000, workers: 100, isPushed: true },
  '450 pushed singles a second': {
    backlog: 0,
    rate: 450,
    keys: 1_000,
    workers: 100,
    isPushed: true,
    seconds: 10,
  },
};

function* loads() {
  for (const workers of [1, 4, 16]) {
    for (const backlog of [1_000, 1_000_000]) {
      yield [`behind ${backlog}, ${workers} workers`, { backlog, workers }];
      yield [`behind ${backlog}, ${workers} calls`, { backlog, workers, isPushed: true }];
    }
    yield [`behind 8 floods, ${workers} workers`, { floods: 8, workers }];
  }
  yield ['behind 60 floods, 16 workers', { floods: 60 }];
  yield ['behind 60 floods, 64 calls', { floods: 60, workers: 64, isPushed: true }];
  for (const floods of [1, 30, 100, 128])
    for (const workers of [8, 16, 32, 64])
      yield [`${floods} tenants, ${workers} workers`, { ...TENANTS, floods, workers }];
  for (const [name, load] of Object.entries(COMPARED)) {
    yield [`${name}, in turns`, load];
    yield [`${name}, plain`, { ...load, settings: {} }];
  }
  yield [
    '450 pushed singles a second, limited',
    { ...COMPARED['450 pushed singles a second'], settings: { max_in_flight_per_key: 5 } },
  ];
}

export const FAIR_ROWS = Object.fromEntries(
  loads().map(([name, load]) => [
    `fairness: ${name}`,
    ({ seed }) => measureFairness({ ...load, seed }),
  ]),
);

/** A wait is from the start of a single message's publish to the start of its job. */
export function measureFairness(load): Promise<object> {
  const stage = createStage(load.seed);
  return stage.run(measure(stage, { ...DEFAULTS, ...load }));
}

async function measure(stage: Stage, load): Promise<object> {
  const now = stage.clock.elapsedMs;
  await fillQueue(stage, load);
  const waits: number[] = [];
  let handled = 0;
  const handle = async (chunks) => {
    const times = chunks
      .flatMap(decodeBatch)
      .map(({ body }) => Number.parseInt(Buffer.from(body), 10));
    waits.push(...times.filter(Number.isFinite).map((ms) => now() - ms));
    await stage.sleep(load.jobMs);
    handled += times.length;
  };
  const stop = new AbortController();
  const workers = Array.from({ length: load.isPushed ? 0 : load.workers }, (_, at) =>
    work(stage, { member: `w${at}`, max: load.max, handle }, stop.signal),
  );
  if (load.isPushed) await pushTo(stage, load, handle);
  if (load.warmUpMs) await stage.sleep(load.warmUpMs);
  handled = 0;
  const before = { ms: now(), write: stage.totals.write };
  const sent = await sendAtRandom(stage, load, (_, random) => {
    const message = { key: `key-${Math.floor(random() * load.keys)}`, text: `${now()}` };
    return stage.request((api) => publish(api, [message]));
  });
  const rates = {
    'messages/s': (1_000 * handled) / (now() - before.ms),
    'write units/message': (stage.totals.write - before.write) / handled,
  };
  if (sent.length > 0) await stage.sleep(DRAIN_MS);
  stop.abort();
  await Promise.all(workers);
  stage.figures();
  return {
    ...(waits.length > 0 && percentiles('wait', waits)),
    'still waiting': sent.length - waits.length,
    ...rates,
  };
}

async function fillQueue(
  { fastApi }: Stage,
  { settings, backlog, floods, isShuffled, seed },
): Promise<void> {
  const random = seededRandom(seed);
  await declareQueue(fastApi, 'q', { principal, settings });
  for (let first = 0; first < backlog; first += PUBLISH_MESSAGES)
    await publish(
      fastApi,
      Array.from({ length: PUBLISH_MESSAGES }, (_, at) => ({
        key: `flood-${isShuffled ? Math.floor(random() * floods) : (first + at) % floods}`,
        text: '',
      })),
    );
}

function publish(api, messages) {
  const records = messages.map(({ key, text }) => ({
    key: Buffer.from(key),
    body: Buffer.from(text.padEnd(100)),
    contentType: 'application/octet-stream',
  }));
  return publishToQueue(api, { queue: 'q', principal, batch: encodeBatch(records, false) });
}

async function pushTo(stage: Stage, { workers, max }, handle): Promise<void> {
  stage.push.call = async ({ chunks }) => {
    await stage.sleep(CALL_MS);
    await handle(chunks);
    return { kind: 'done', failures: [] };
  };
  await setFunction(stage, queueReference('q'), { concurrency: workers, batch_size: max });
}

async function work(stage: Stage, { handle, ...receiver }, signal: AbortSignal): Promise<void> {
  const api = stage.instance();
  const request = {
    ...receiver,
    queue: 'q',
    bytesMax: 1 << 20,
    waitMs: 5_000,
    takeTurn: async () => {},
  };
  for (let settle: object | undefined; !signal.aborted;) {
    const { delivered } = await receiveFromQueue(api, { ...request, settle }, signal);
    if (delivered) await handle(delivered.chunks);
    settle = delivered && { claim: delivered.token, selection: { kind: 'all' } };
  }
}
