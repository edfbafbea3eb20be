/** Rows for named schedules. They run in virtual time. */
import { randomBytes } from 'node:crypto';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { setSchedule } from '../../../lib/services/schedules/manage-schedule.ts';
import { batchOf } from '../../support/batches.ts';
import { createStage } from './stage.ts';

const principal = ANYONE;

async function setAll(api, { count, queues = 1, bytes = 256, timing }) {
  const message = { record: batchOf(randomBytes(bytes)).records, jsonChecked: true };
  for (let at = 0; at < count; at++) {
    const destination = { kind: 'queue', name: `q${at % queues}` };
    if (at < queues) await declareQueue(api, destination.name, { principal, settings: {} });
    await setSchedule(
      api,
      { name: `reminder-${at}`, principal },
      { destination, timing, message, paused: false },
    );
  }
}

/** A delayed publish starts a second run of `deliver`, which competes with the scheduled one. */
export async function measureDueTogether(stage, { count = 5_000, queues, bytes, runs = 1 }) {
  const { fastApi, setUp, clock, sleep } = stage;
  const at = clock.nowMs() + 70_000;
  await setAll(fastApi, { count, queues, bytes, timing: { at } });
  await sleep(at - clock.nowMs() - 2_000);
  const delayed = [{ index: 0, field: 'at', delay: { kind: 'after', ms: 1_000 } }];
  if (runs > 1)
    await publishMessages(fastApi, { stream: 's', create: true, batch: batchOf('a'), delayed });
  let [published, lastMs] = [0, 0];
  while (published < count && clock.nowMs() < at + 120_000) {
    await sleep(1_000);
    [published, lastMs] = [0, clock.nowMs()];
    for (let queue = 0; queue < queues; queue++)
      published += (await setUp.log.tail(`q${queue}`)).next;
  }
  return {
    published,
    'last after s': (lastMs - at) / 1_000,
    'write units each': stage.totals.write / count,
  };
}

async function measureIdle(stage, count) {
  await setAll(stage.setUp, { count, timing: { every: 86_400_000 } });
  await stage.sleep(600_000);
  return { 'read units/min': stage.totals.read / 10, 'write units/min': stage.totals.write / 10 };
}

const row = (name, measure) => [
  `named schedules: ${name}`,
  async ({ seed }) => {
    const stage = createStage(seed);
    return { ...(await stage.run(measure(stage))), ...stage.figures() };
  },
];

export const NAMED_SCHEDULE_ROWS = Object.fromEntries([
  ...[
    [1, 256, 1],
    [1, 256, 2],
    [1, 4_096, 1],
    [1, 65_536, 2],
    [1_000, 256, 2],
  ].map(([queues, bytes, runs]) =>
    row(`5 000 of ${bytes} B due together for ${queues} queue(s), ${runs} run(s)`, (stage) =>
      measureDueTogether(stage, { queues, bytes, runs }),
    ),
  ),
  ...[1, 100_000].map((count) => row(`${count} idle`, (stage) => measureIdle(stage, count))),
]);
