/** Dead letters and delayed messages reach each of many queues once, in several steps (PROTOCOL R30). */
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { releaseDue } from '../../../lib/services/delayed/release-due.ts';
import { changeQueue, describeQueue } from '../../../lib/services/queues/manage-queue.ts';
import {
  bindQueue,
  declareFanOut,
  delayWide,
  publishToSource,
  rejectFromSource,
  storedTexts,
} from '../../support/exchanges/fan-out.ts';
import { demand } from '../oracle/violation.ts';
import { runSchedule, schedule } from './clients.ts';
import { DeliveryStage } from './delivery-stage.ts';

const { signal } = new AbortController();
const DEAD = ['a', 'b', 'c'];

function limit(instance, name: string, max_length: number | null) {
  return changeQueue(instance, name, {
    principal: ANYONE,
    change: () => (max_length === null ? {} : { max_length, overflow: 'reject-publish' }),
  });
}

async function begin(world, options) {
  const stage = Object.assign(new DeliveryStage(world, options), {
    required: [...DEAD],
    late: [],
    steps: [],
  });
  await stage.calmly(async (instance) => {
    stage.names = await declareFanOut(instance, 10);
    const share = stage.chance.below(60);
    stage.full = stage.names.filter(() => stage.chance.percent(share));
    for (const name of stage.full) await limit(instance, name, 0);
    await publishToSource(instance, ...DEAD);
  });
  return stage;
}

async function delay(stage) {
  const texts = [0, 1].map(() => `d${stage.newNumber()}`);
  const { result } = await stage.call((instance) => delayWide(instance, ...texts));
  if (result?.routed) stage.required.push(...texts);
}

/** A late copy of an earlier step's write can arrive while another plan is open. */
function release(stage) {
  const { steps, chance } = stage;
  return stage.callIntercepted(
    async ({ args }, send) => {
      const result = await send();
      if (!args[0].update?.includes('#p = :sendings')) return result;
      if (args[0].condition.startsWith('#q')) steps.push(args);
      if (steps.length > 0 && chance.percent(30))
        await stage.call(({ process }) =>
          process.table.update(...steps[chance.below(steps.length)]),
        );
      return result;
    },
    (instance) => releaseDue(instance, signal),
  );
}

async function bindAnother(stage) {
  const name = `late${stage.newNumber()}`;
  const { result } = await stage.call((instance) => bindQueue(instance, name));
  if (result) stage.late.push(name);
}

async function finish(stage) {
  await stage.calmly(async (instance) => {
    for (const name of stage.full) await limit(instance, name, null);
    for (let rounds = 0; ; rounds++) {
      await instance.clock.wait(60_000, signal);
      await rejectFromSource(instance, DEAD.length);
      await releaseDue(instance, signal);
      await runSchedule(instance);
      const { depth, deadLettering, dropped } = await describeQueue(instance, 'source');
      demand(dropped === 0, 'WRONG_DESCRIPTION', () => `${dropped} dropped`);
      if (depth + deadLettering + (await instance.timers.count()) === 0) break;
      demand(rounds < 20, 'NEVER_FINISHED', () => `${deadLettering} dead letters`);
    }
    const stored = new Map();
    for (const name of [...stage.names, ...stage.late])
      stored.set(name, await storedTexts(instance, name));
    const all = new Set([...stage.required, ...[...stored.values()].flat()]);
    for (const [name, texts] of stored) {
      demand(new Set(texts).size === texts.length, 'COPIED_TWICE', () => `${name} has ${texts}`);
      demand(
        stage.late.includes(name) || texts.length === all.size,
        'COPY_MISSING',
        () => `${name} has ${texts} of ${[...all]}`,
      );
    }
  });
}

const calling = (work) => (stage) => stage.call(work);

export const FAN_OUT_SCENARIO = {
  name: 'fanning-out',
  begin,
  finish,
  cast: [
    { work: delay, clients: 1, rounds: 2 },
    { work: calling((instance) => releaseDue(instance, signal)), clients: 1, rounds: 4 },
    { work: release, clients: 2, rounds: 4 },
    { work: calling((instance) => rejectFromSource(instance, 2)), clients: 2, rounds: 2 },
    { work: schedule, clients: 2, rounds: 4 },
    { work: bindAnother, clients: 1, rounds: 2 },
  ],
};
