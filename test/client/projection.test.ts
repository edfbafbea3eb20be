/** Whatever fails, a projection behind an ordered group with `hold` ends in the state of a plain read. */
import { expect, test } from 'vitest';
import { drawName } from '../../lib/client/receive.ts';
import { clientOf } from '../support/client/client-api.ts';
import {
  createProjection,
  FAULTS,
  fold,
  HOSTS,
  TIMEOUT_MS,
} from '../support/client/faulty-projection.ts';
import { IS_FULL } from '../support/full-run.ts';
import { STORES } from '../support/groups/group-test.ts';
import { GROUP, pushing, STREAM } from '../support/push/pushing.ts';
import { range } from '../support/read/read-steps.ts';
import { seededRandom } from '../support/seeded-random.ts';

const EVENTS_MIN = 60;
/** Only ends a run that is stuck. */
const ROUNDS_MAX = 1_000;

const CASES = range(0, IS_FULL ? 10 : 1)
  .flatMap(() => STORES)
  .flatMap((store) => ['key', 'stream'].map((ordering) => ({ store, ordering })))
  .flatMap((one) => Object.keys(HOSTS).map((host) => ({ ...one, host })))
  .map((one, seed) => ({ ...one, seed }));

/** Some redrives come before the schema's fix, and some take only one message. */
async function redrive(rig, { met, deployed, pick }): Promise<void> {
  if (met.has('invalid')) deployed.version += pick([0, 1]);
  const { items } = await rig.request(`GET ${GROUP}/deliveries?status=dead`);
  const one = items.length > 0 ? { offsets: [pick(items).offset] } : {};
  await rig.request(`POST ${GROUP}/redrive`, pick([{}, one]));
}

test.for(CASES)(
  'LR19: $host under $ordering order equals a plain read, on $store with seed $seed',
  async ({ store, ordering, host, seed }) => {
    const random = seededRandom(seed * 1_000_003);
    const rig = pushing({ store, random: { hex128: () => drawName({ random }) } });
    const { api } = rig;
    const keyOf = ({ key }) => (ordering === 'key' ? key : 'all');
    const keys = ordering === 'key' ? [...'abc'] : [...'ab', undefined];
    const projection = createProjection({ api, random, keyOf });
    const { pick, met, deployed } = projection;
    await rig.declare(GROUP, {
      ordering,
      on_failure: 'hold',
      lease: TIMEOUT_MS,
      max_attempts: pick([1, 2, 4]),
      max_delays: 1,
      backoff: { base: pick([0, 400]) },
    });
    await HOSTS[host](rig, projection);
    const newEvent = () => ({
      key: pick(keys),
      json: { version: random() < 0.1 ? deployed.version + 1 : 0 },
    });
    let published = 0;

    for (let round = 0; ; round++) {
      const { lag, ready, inflight, deferred, dead } = await rig.request(`GET ${GROUP}`);
      const open = lag.messages + ready + inflight + deferred + dead;
      const isEnough =
        published >= EVENTS_MIN && [...FAULTS, 'invalid'].every((kind) => met.has(kind));
      if (isEnough && open === 0) break;
      expect(round, JSON.stringify({ lag, ready, inflight, deferred, dead })).toBeLessThan(
        ROUNDS_MAX,
      );
      if (!isEnough && open < 20) {
        const events = range(0, pick([1, 5, 15])).map(newEvent);
        await rig.publish(STREAM, ...events);
        published += events.length;
      }
      if (dead > 0 && random() < 0.6) await redrive(rig, projection);
      await api.clock.run(pick([100, 2_000]));
    }
    // Abandoned handlers end.
    await api.clock.run(TIMEOUT_MS * 4);

    const expected = {};
    for await (const message of clientOf(api).stream('s').read())
      expected[keyOf(message)] = fold(expected[keyOf(message)], message.offset);
    expect(projection.state).toEqual(expected);
    expect(api.errors).toEqual([]);
  },
);
