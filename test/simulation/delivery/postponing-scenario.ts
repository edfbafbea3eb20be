/** Delayed messages pass damaged queues, and reach each of them once after its repair (SPEC L15). */

import { corruptError } from '../../../lib/ports/store-error.ts';
import { releaseDue } from '../../../lib/services/delayed/release-due.ts';
import { exchangeKey, tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { declareFanOut, delayWide, storedTexts } from '../../support/exchanges/fan-out.ts';
import { demand } from '../oracle/violation.ts';
import { createInstance, DeliveryStage } from './delivery-stage.ts';

const { signal } = new AbortController();
const TEXTS = ['a', 'b', 'c'];
const POSTPONED_MS = 300_000;

async function begin(world, options) {
  const stage = Object.assign(new DeliveryStage(world, options), { tails: new Map() });
  await stage.calmly(async (instance) => {
    const takesSteps = stage.chance.percent(50);
    stage.losesExchange = stage.chance.percent(50);
    // A message that is postponed between two steps starts its fan-out again.
    stage.mayRepeat = takesSteps && stage.losesExchange;
    stage.names = await declareFanOut(instance, takesSteps ? 7 : 3);
    await delayWide(instance, ...TEXTS);
  });
  await stage.calmly(async ({ process: { table }, clock }) => {
    for (const name of stage.names.filter(() => stage.chance.percent(35))) {
      const item = await table.get(tailKey(name));
      stage.tails.set(name, item);
      await table.put({ item: { ...item, n: { S: 'damaged' } }, lateEffect: 'hint' }, 'once');
    }
    await clock.wait(1_000, signal);
  });
  return stage;
}

function release(stage) {
  return stage.call((instance) => releaseDue(instance, signal));
}

/** Other instances route from their caches meanwhile. */
function releaseWithoutExchange(stage) {
  return stage.callIntercepted(
    ({ args }, send) =>
      stage.losesExchange && [args[0]].flat().some(({ k }) => k === exchangeKey('wide').k)
        ? Promise.reject(corruptError('the exchange is damaged'))
        : send(),
    (instance) => releaseDue(instance, signal),
  );
}

async function expectReleased({ mayRepeat }, instance, names) {
  for (let round = 0; round < 4; round++) {
    await instance.clock.wait(POSTPONED_MS, signal);
    await releaseDue(instance, signal);
  }
  for (const name of names) {
    const texts = await storedTexts(instance, name);
    const { size } = new Set(texts);
    demand(mayRepeat || size === texts.length, 'COPIED_TWICE', () => `${name} has ${texts}`);
    demand(size === TEXTS.length, 'COPY_MISSING', () => `${name} has ${texts}`);
  }
}

function finish(stage) {
  const { names, tails } = stage;
  const healthy = names.filter((name) => !tails.has(name));
  return stage.calmly(async (warm) => {
    // The simulation rejects the invalid write that a tail from before the damage would cause.
    const instance = createInstance(warm.process);
    await expectReleased(stage, instance, healthy);
    for (const item of tails.values())
      await instance.process.table.put({ item, lateEffect: 'hint' }, 'once');
    await expectReleased(stage, instance, names);
  });
}

export const POSTPONING_SCENARIO = {
  name: 'postponing',
  begin,
  finish,
  cast: [
    { work: release, clients: 3, rounds: 3 },
    { work: releaseWithoutExchange, clients: 1, rounds: 2 },
  ],
};
