/** Single jobs of which a share fails, each with its own error text. A push target or four workers handle them. */
import { Nack } from '../../../lib/client/work/nack.ts';
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { queueReference } from '../../../lib/services/groups/load-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { decodeBatch, encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { connectClient, invokeApp, runTicking, startApp } from './api-function.ts';
import { type Arrivals, sendAtRandom } from './arrivals.ts';
import { shortenToBound } from './publish-bound.ts';
import { percentiles, setFunction } from './push-rows.ts';
import { worstOfSeeds } from './seeds.ts';
import { createStage, type Stage } from './stage.ts';

const SOURCES = {
  queue: { isQueue: true },
  group: {},
  'key-ordered group': { settings: { ordering: 'key' }, keys: 100_000 },
  'fair queue': { isQueue: true, settings: { fairness: 'key' }, keys: 20 },
};

interface Load extends Arrivals {
  readonly source: keyof typeof SOURCES;
  readonly by: 'push' | 'workers';
  readonly percent: number;
  readonly outcome: 'retried' | 'dead';
}

interface Job {
  readonly sentMs: number;
  readonly fails: boolean;
  readonly attemptsMs: number[];
  isStored?: boolean;
}

const SECONDS = 180;
const HANDLER_MS = 50;
const BACKOFF_MS = 5_000;
const DRAIN_MS = 12_000;
const WORKERS = 4;
const WORKER_CONCURRENCY = 20;
const POLL_MS = 100;

const LOADS = [
  ['push', 'queue', 750, 0, 'retried'],
  ['push', 'queue', 450, 1, 'retried'],
  ['push', 'queue', 200, 10, 'retried'],
  ['push', 'queue', 200, 10, 'dead'],
  ['workers', 'queue', 200, 10, 'dead'],
  ['workers', 'group', 200, 10, 'dead'],
  ['push', 'group', 450, 1, 'retried'],
  ['push', 'group', 200, 10, 'retried'],
  ['push', 'key-ordered group', 200, 1, 'retried'],
  ['push', 'key-ordered group', 200, 10, 'retried'],
  ['push', 'fair queue', 300, 10, 'retried'],
] as const;

export const FAILURE_ROWS = Object.fromEntries(
  LOADS.map(([by, source, rate, percent, outcome]) => [
    `failures: ${by}, ${source}, ${rate} a second, ${percent}% ${outcome}`,
    ({ seed: first }) =>
      worstOfSeeds({ first, isHigherBetter: (name) => name === 'jobs/s' }, (seed) =>
        measureFailures(
          shortenToBound({ by, source, rate, percent, outcome, seed, seconds: SECONDS }),
        ),
      ),
  ]),
);

/** The lag and the rate are those of first attempts. The rate is that of the load's second half. */
export function measureFailures(load: Load): Promise<object> {
  const stage = createStage(load.seed);
  return runTicking(stage, () => measure(stage, load), 2);
}

async function measure(stage: Stage, load: Load): Promise<object> {
  const now = stage.clock.elapsedMs;
  const jobs: Job[] = [];
  const stop = new AbortController();
  await clientOf(stage).queue('dead').declare();
  await consume(stage, { ...load, signal: stop.signal }, async (body) => {
    const index = Number(Buffer.from(body));
    const { attemptsMs, fails } = jobs[index];
    const attempt = attemptsMs.push(now());
    await stage.sleep(HANDLER_MS);
    if (fails && attempt === 1)
      throw new Nack(`the supplier refused order ${index}`, { terminal: load.outcome === 'dead' });
  });
  const watching = watchDeadLetters(stage, stop.signal);
  const halfMs = 500 * load.seconds;
  const middleMs = now() + halfMs;
  await sendAtRandom(stage, load, async (index, random) => {
    jobs[index] = { sentMs: now(), fails: 100 * random() < load.percent, attemptsMs: [] };
    jobs[index].isStored = (await publish(stage, load, { index, random })) !== undefined;
  });
  await stage.sleep(DRAIN_MS);
  stop.abort();
  const arrivalsMs = await watching;
  const stored = jobs.filter(({ isStored }) => isStored);
  const firstMs = ({ attemptsMs }: Job) => attemptsMs[0] ?? now();
  const surplus = ({ attemptsMs, fails }: Job) =>
    attemptsMs.length - (fails && load.outcome === 'retried' ? 2 : 1);
  const counted = stored.map(firstMs).filter((ms) => ms > middleMs && ms <= middleMs + halfMs);
  const lags = stored.map((job) => firstMs(job) - job.sentMs);
  const failuresMs = jobs.flatMap(({ fails, attemptsMs }) => (fails ? attemptsMs.slice(0, 1) : []));
  // The nth arrival is compared with the nth failure.
  const waits = failuresMs.sort((a, b) => a - b).map((ms, at) => (arrivalsMs[at] ?? now()) - ms);
  return {
    'jobs/s': (1_000 * counted.length) / halfMs,
    ...percentiles('lag', lags),
    ...(load.outcome === 'dead' && {
      'dead letter max ms': Math.max(...waits),
      'dead letters missing or extra': Math.abs(failuresMs.length - arrivalsMs.length),
    }),
    unfinished: stored.filter((job) => surplus(job) < 0).length,
    repeated: stored.filter((job) => surplus(job) > 0).length,
    'refused publishes': jobs.length - stored.length,
    'write units/job': stage.totals.write / stored.length,
    'logged errors': stage.figures()['logged errors'],
  };
}

function clientOf(stage: Stage) {
  return connectClient(stage, async (url, init) => {
    let result = { status: 429, bytes: [] };
    await stage.request(async (_, instance) => {
      instance.app ??= startApp(instance);
      result = await invokeApp(instance.app, url, init);
    });
    return result;
  });
}

async function consume(
  stage: Stage,
  { source, by, signal }: Load & { readonly signal: AbortSignal },
  handle: (body: Uint8Array | string) => Promise<void>,
): Promise<void> {
  const { isQueue, settings } = SOURCES[source];
  const receiver = () =>
    isQueue ? clientOf(stage).queue('s') : clientOf(stage).stream('s').group('g');
  if (!isQueue) await clientOf(stage).stream('s').declare();
  const backoff = { base: BACKOFF_MS };
  await receiver().declare({ ...settings, maxAttempts: 5, backoff, deadLetterQueue: 'dead' });
  if (by === 'workers') {
    const options = { concurrency: WORKER_CONCURRENCY, signal, onFailure() {} };
    for (let count = 0; count < WORKERS; count++)
      void receiver().work((message) => handle(message.text()), options);
    return;
  }
  const failuresOf = (chunk) =>
    decodeBatch(chunk).map(({ body }, at) =>
      handle(body).then(
        () => [],
        ({ message, options }) => ({ ...options, offset: chunk.base + at, reason: message }),
      ),
    );
  stage.push.call = async ({ chunks }) => ({
    kind: 'done',
    keepsKeyOrder: true,
    failures: (await Promise.all(chunks.flatMap(failuresOf))).flat(),
  });
  await setFunction(stage, isQueue ? queueReference('s') : { stream: 's', group: 'g' });
}

/** Returns when each dead letter arrived. It reads only the destination, so it prompts no forwarding. */
async function watchDeadLetters(stage: Stage, signal: AbortSignal): Promise<number[]> {
  const arrivalsMs: number[] = [];
  while (!signal.aborted) {
    await stage.sleep(POLL_MS);
    const { next } = await stage.fastApi.log.tail('dead');
    while (arrivalsMs.length < next) arrivalsMs.push(stage.clock.elapsedMs());
  }
  return arrivalsMs;
}

function publish(stage: Stage, { source }: Load, { index, random }) {
  const { isQueue, keys } = SOURCES[source];
  const record = {
    body: Buffer.from(`${index}`.padEnd(256)),
    contentType: 'text/plain',
    ...(keys && { key: Buffer.from(`key-${Math.floor(random() * keys)}`) }),
  };
  const batch = encodeBatch([record], true);
  return stage.request((api) =>
    isQueue
      ? publishToQueue(api, { queue: 's', principal, batch })
      : publishMessages(api, { stream: 's', batch }),
  );
}
