/** Single messages that arrive at random and go to a function with the default settings of a target. */
import { randomBytes } from 'node:crypto';
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { type GroupReference, queueReference } from '../../../lib/services/groups/load-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import { type Arrivals, sendAtRandom } from './arrivals.ts';
import { handleWith, percentiles, setFunction } from './push-rows.ts';
import { createStage, type Stage } from './stage.ts';

interface Source {
  readonly rates: readonly number[];
  /** Orders by key, and draws each message's key from this many. */
  readonly keys?: number;
  /** Makes it a priority queue, and draws each message's priority from this many. */
  readonly priorities?: number;
}

interface Load extends Arrivals, Omit<Source, 'rates'> {
  readonly bytes: number;
}

const SOURCES: Record<string, Source> = {
  "a stream's group": { rates: [10, 50, 150, 300, 400] },
  'a group ordered by 700 keys': { rates: [10, 50, 150, 300], keys: 700 },
  'a priority queue': { rates: [10, 100, 150, 300], priorities: 5 },
};
const SECONDS = 30;
const DRAIN_MS = 10_000;

export const PUSHED_SINGLE_ROWS = Object.fromEntries(
  Object.entries(SOURCES).flatMap(([name, { rates, ...source }]) =>
    rates.flatMap((rate) =>
      [256, 2_048].map((bytes) => [
        `pushed singles: ${name}, ${rate} a second of ${bytes} B`,
        ({ seed }) => measurePushedSingles({ ...source, rate, bytes, seed, seconds: SECONDS }),
      ]),
    ),
  ),
);

/** From the start of the publish to the start of the handler. A target that falls behind is slowest at the end. */
export function measurePushedSingles(load: Load): Promise<object> {
  const stage = createStage(load.seed);
  return stage.run(measure(stage, load));
}

async function measure(stage: Stage, load: Load): Promise<object> {
  const now = stage.clock.elapsedMs;
  const waits: number[] = [];
  handleWith(stage, (bodies) =>
    waits.push(...bodies.map((body) => now() - Number.parseInt(body, 10))),
  );
  await setFunction(stage, await declareSource(stage, load));
  await stage.sleep(2_000);
  const before = { ...stage.totals, gets: stage.objects.calls.get };
  const times = await sendAtRandom(stage, load, (_, random) => publish(stage, load, random));
  await stage.sleep(DRAIN_MS);
  stage.figures();
  const stored = times.filter((ms) => ms !== undefined).length;
  return {
    ...percentiles('handler', waits),
    ...percentiles('last tenth', waits.slice(-Math.ceil(waits.length / 10))),
    'refused publishes': times.length - stored,
    undelivered: stored - waits.length,
    'write units/message': (stage.totals.write - before.write) / stored,
    'read units/message': (stage.totals.read - before.read) / stored,
    'GETs/message': (stage.objects.calls.get - before.gets) / stored,
  };
}

async function declareSource(
  { fastApi }: Stage,
  { keys, priorities }: Load,
): Promise<GroupReference> {
  if (priorities) {
    await declareQueue(fastApi, 's', { principal, settings: { max_priority: priorities } });
    return queueReference('s');
  }
  const owner = { stream: 's', group: 'g' };
  const settings = groupSettings({ ordering: keys ? 'key' : 'none' });
  await declareStream(fastApi, 's', {});
  await declareGroup(fastApi, owner, {
    principal,
    settings,
    start: { position: { kind: 'first' } },
  });
  return owner;
}

function publish(
  stage: Stage,
  { bytes, keys, priorities }: Load,
  random: () => number,
): Promise<number | undefined> {
  const below = (end: number) => Math.floor(random() * end);
  // Incompressible, because a queue's cost depends on the stored size.
  const body = randomBytes(bytes);
  body.write(`${stage.clock.elapsedMs()} `);
  const record = {
    body,
    contentType: 'application/octet-stream',
    ...(keys && { key: Buffer.from(`key-${below(keys)}`) }),
    ...(priorities && { properties: Buffer.from(`{"priority":${below(priorities)}}`) }),
  };
  const batch = encodeBatch([record], true);
  return stage.request((api) =>
    priorities
      ? publishToQueue(api, { queue: 's', principal, batch })
      : publishMessages(api, { stream: 's', batch }),
  );
}
