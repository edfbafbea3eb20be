/** Whatever fails, a projection behind an ordered group with `hold` ends in the state of a plain read, or is held. */
import { expect, onTestFinished, test } from 'vitest';
import { drawName } from '../../lib/client/work/receive.ts';
import { copyStore } from '../../lib/stores/embedded/maintenance/copy-store.ts';
import { START_MS } from '../support/api.ts';
import { clientOf } from '../support/client/client-api.ts';
import {
  createProjection,
  FAULTS,
  fold,
  HOSTS,
  pathOf,
  TIMEOUT_MS,
} from '../support/client/faulty-projection.ts';
import { IS_FULL } from '../support/full-run.ts';
import { STORES } from '../support/groups/group-test.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { GROUP, pushing, STREAM } from '../support/push/pushing.ts';
import { range } from '../support/read/read-steps.ts';
import { folders, tables } from '../support/restored-stores.ts';
import { seededRandom } from '../support/seeded-random.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const EVENTS_MIN = 60;
/** Only ends a run that is stuck. */
const ROUNDS_MAX = 1_000;

const CASES = range(0, IS_FULL ? 10 : 1)
  .flatMap(() => STORES)
  .flatMap((store) => ['key', 'stream'].map((ordering) => ({ store, ordering })))
  .flatMap((one) => Object.keys(HOSTS).map((host) => ({ ...one, host })))
  .map((one, seed) => ({ ...one, seed }));

/** Some redrives come before the schema's fix, and some take only one message. */
async function redrive(rig, { met, deployed, pick }, group = GROUP): Promise<void> {
  if (met.has('invalid')) deployed.version += pick([0, 1]);
  if (group !== GROUP) return await rig.request(`POST ${group}/redrive`, {});
  const { items } = await rig.request(`GET ${GROUP}/deliveries?status=dead`);
  const one = items.length > 0 ? { offsets: [pick(items).offset] } : {};
  await rig.request(`POST ${GROUP}/redrive`, pick([{}, one]));
}

function setUp({ ordering, seed }, options) {
  const random = seededRandom(seed * 1_000_003);
  const rigOf = (more) => pushing({ ...more, random: { hex128: () => drawName({ random }) } });
  const rig = rigOf(options);
  const keyOf = ({ key }) => (ordering === 'key' ? key : 'all');
  const projection = createProjection({ api: rig.api, random, keyOf });
  const { pick, deployed } = projection;
  const keys = ordering === 'key' ? [...'abc'] : [...'ab', undefined];
  return {
    rig,
    rigOf,
    random,
    keyOf,
    projection,
    settings: {
      ordering,
      on_failure: 'hold',
      lease: TIMEOUT_MS,
      max_attempts: pick([1, 2, 4]),
      max_delays: 1,
      backoff: { base: pick([0, 400]) },
    },
    newEvent: () => ({
      key: pick(keys),
      json: { version: random() < 0.1 ? deployed.version + 1 : 0 },
    }),
  };
}

/** Publishes until `isEnough`, and then lets the group finish. */
async function workOff({ rig, random, projection, newEvent }, isEnough): Promise<void> {
  const { pick } = projection;
  let published = 0;
  for (let round = 0; ; round++) {
    const { lag, ready, inflight, deferred, dead } = await rig.request(`GET ${GROUP}`);
    const open = lag.messages + ready + inflight + deferred + dead;
    if (isEnough(published) && open === 0) break;
    expect(round, JSON.stringify({ lag, ready, inflight, deferred, dead })).toBeLessThan(
      ROUNDS_MAX,
    );
    if (!isEnough(published) && open < 20) {
      const events = range(0, pick([1, 5, 15])).map(newEvent);
      await rig.publish(STREAM, ...events);
      published += events.length;
    }
    if (dead > 0 && random() < 0.6) await redrive(rig, projection);
    await rig.api.clock.run(pick([100, 2_000]));
  }
  // Abandoned handlers end.
  await rig.api.clock.run(TIMEOUT_MS * 4);
}

async function plainRead({ rig, keyOf }) {
  const expected = {};
  for await (const message of clientOf(rig.api).stream('s').read())
    expected[keyOf(message)] = fold(expected[keyOf(message)], message.offset);
  return expected;
}

test.for(CASES)(
  'LR19: $host under $ordering order equals a plain read, on $store with seed $seed',
  async (one) => {
    const run = setUp(one, { store: one.store });
    const { rig, projection } = run;
    await rig.declare(GROUP, run.settings);
    await HOSTS[one.host](rig, projection);
    await workOff(
      run,
      (published) =>
        published >= EVENTS_MIN && [...FAULTS, 'invalid'].every((kind) => projection.met.has(kind)),
    );

    expect(projection.state).toEqual(await plainRead(run));
    expect(rig.api.errors).toEqual([]);
  },
);

/** Each returns the service on which new events get offsets that the model has. */
const CHANGES = {
  async 'a restore'({ rigOf, rig }, backup) {
    return rigOf({ ...backup, startMs: rig.api.clock.nowMs() });
  },
  async 'a recreated stream'({ rig, settings }) {
    await rig.request(`DELETE ${STREAM}`);
    await rig.declare(GROUP, settings);
    return rig;
  },
  async 'a move to partitions'({ rig, settings, projection }) {
    projection.deployed.kind = 'superStream';
    await rig.request(`PUT ${pathOf(projection)}`, { partitions: 4 });
    await rig.request(`PUT ${pathOf(projection)}/groups/g`, settings);
    return rig;
  },
};

const CHANGE_CASES = Object.keys(CHANGES).flatMap((change, changeIndex) =>
  CASES.filter(({ seed }) => IS_FULL || seed % 3 === changeIndex).map((one) => ({
    ...one,
    change,
  })),
);

test.for(CHANGE_CASES)(
  'LR19 O22: after $change, $host under $ordering order is held, on $store with seed $seed',
  async (one) => {
    const root = temporaryFolder();
    onTestFinished(() => root[Symbol.dispose]());
    const stores = one.store === 'aws' ? tables() : folders(root.path, copyStore);
    const isRestore = one.change === 'a restore';
    const options = isRestore ? await stores.open(createManualClock(START_MS)) : {};
    const run = setUp(one, { store: one.store, ...options });
    const { projection } = run;
    await run.rig.declare(GROUP, run.settings);
    await run.rig.publish(STREAM, run.newEvent());
    const backup = isRestore && (await stores.restore(createManualClock(START_MS + 1)));
    const stop = await HOSTS[one.host](run.rig, projection);
    await workOff(run, (published) => published >= 10);
    await stop();
    const before = await plainRead(run);

    const rig = await CHANGES[one.change](run, backup);
    projection.deployed.api = rig.api;
    const group = `${pathOf(projection)}/groups/g`;
    await HOSTS[one.host](rig, projection);
    await rig.publish(group, { key: projection.pick(['a', 'unseen']), json: { version: 0 } });
    // Another fault may have killed the event first.
    for (let round = 0; ; round++) {
      const { items } = await rig.request(`GET ${group}/errors`);
      if (items.some(({ reason }) => reason === 'rebuild this model')) break;
      expect(round, 'the group was never held with the advice').toBeLessThan(100);
      if (items.length > 0) await redrive(rig, projection, group);
      await rig.api.clock.run(2_000);
    }

    expect(projection.state).toEqual(before);
    expect(rig.api.errors).toEqual([]);
  },
);
