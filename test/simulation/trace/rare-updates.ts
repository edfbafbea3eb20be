/** Makes the writes to wake items, slots and a group's hot item that the other scenarios rarely or never make. */

import { EMPTY_OUTBOX } from '../../../lib/core/dead-letters/outbox.ts';
import { newGroupState } from '../../../lib/core/groups/group-state.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { encodeHot, groupUpdate } from '../../../lib/stores/aws/groups/group-update.ts';
import { hotKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { type Chance, createChance } from '../chance.ts';
import { CALM } from '../faults.ts';
import { createWorld, type Process, type World } from '../world.ts';

const RUNNERS = 3;
const STREAMS_PER_RUNNER = 2;
const ROUNDS = 6;
const STEPS_MAX = 20_000;

export async function runRareUpdates(seed: number, onWorld: (world: World) => void): Promise<void> {
  const chance = createChance(seed, 'rare-updates');
  const world = createWorld({ seed, faults: { ...CALM, clockStep: 2 } });
  onWorld(world);
  for (let number = 0; number < RUNNERS; number++)
    world.process(`runner ${number}`).run((process) => wakeAndSleep(chance, process));
  world.process('group').run((process) => changeHotItem(chance, process));
  await world.run({ stepsMax: STEPS_MAX });
}

/** Ends each lease in a random way, and in some processes fails every invocation. */
async function wakeAndSleep(chance: Chance, process: Process): Promise<void> {
  const { name: runner, clock } = process;
  const isThrottled = chance.percent(30);
  const { catalog, push } = createAwsStore({
    ...process,
    telemetry: { error() {}, warn() {} },
    meter: createPrometheusMeter(),
    pushInvocations: chance.percent(50) ? 1 : 8,
    async invokeRunner() {
      if (isThrottled) throw new Error('the function is throttled');
    },
  });
  const streamIds = Array.from({ length: STREAMS_PER_RUNNER }, () => chance.hex128());
  for (const streamId of streamIds)
    await catalog.create({ name: streamId, streamId, settings: {}, createdMs: clock.nowMs() });
  for (let round = 0; round < ROUNDS; round++) {
    const streamId = streamIds[chance.below(streamIds.length)];
    await push.wake(streamId);
    await push.lease(streamId, { runner, untilMs: clock.nowMs() + 1_000 });
    const survey = await push.survey(streamId);
    if (chance.percent(30)) await push.resign(streamId, { runner, isGone: chance.percent(50) });
    await push.sleep(survey, {
      runner,
      dueMs: chance.percent(80) ? clock.nowMs() + 1_000 : undefined,
      awaitsAppend: chance.percent(50),
      canWait: chance.percent(50),
    });
    await push.wakeUps(Number.POSITIVE_INFINITY);
    push.unfinished();
  }
}

/** Sets and clears the attributes that only a loss or a repair writes. */
async function changeHotItem(chance: Chance, { table }: Process): Promise<void> {
  const key = hotKey(chance.hex128());
  const state = { ...newGroupState(0, 0), rowsVersion: chance.below(2) };
  await table.put({ item: encodeHot(key, state, 1) }, 'repair');
  for (let version = 0; version < ROUNDS; version++) {
    const structure = {
      epoch: state.epoch,
      version,
      nextVersion: version + 1,
      gap: chance.percent(50) ? { requested: 0, firstAvailable: 2, missing: 2 } : null,
      outbox: { ...EMPTY_OUTBOX, dropped: version },
      isolatingUntilMs: version,
    };
    await table.update(groupUpdate(key, { structure }), 'versioned');
  }
}
