/** Delivery order when requests alternate between instances that share only the store. */
import { describe, expect } from 'vitest';
import { createComponents } from '../../../lib/services/create-components.ts';
import { type Api, type LocalApi, readAnswer, sentOf } from '../../support/api.ts';
import { GROUP, offsetsIn, receive } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { SUPER_GROUP } from '../../support/groups/super-group-steps.ts';
import { createFetchApp } from '../../support/http/fetch-app.ts';
import { ok } from '../../support/queues/queue-steps.ts';

const QUEUE = '/v1/queues/q';
const SINGLE = { mode: 'single_active', backoff: { base: 0 }, max_attempts: 100 };

/** A second instance with its own caches, and a clock that is ahead by `skewMs`. */
function otherInstance({ components, http, clock }: LocalApi, skewMs = 0) {
  const other = createComponents({
    ...components,
    store: components,
    clock: { ...components.clock, nowMs: () => clock.nowMs() + skewMs },
    defer: setImmediate,
  });
  const app = createFetchApp({ ...http, components: other });
  return {
    components: other,
    async call(line, options = {}) {
      const { path, ...init } = sentOf(line, options);
      return await readAnswer(await app.fetch(new Request(`http://127.0.0.1:4600${path}`, init)));
    },
  };
}

function fill(api: Api, path: string, count = 5) {
  return ok(api, `POST ${path}/messages`, { messages: Array(count).fill({ text: 'm' }) });
}

async function declareGroup(api: Api, settings: object, count?: number): Promise<string> {
  await ok(api, 'PUT /v1/streams/s');
  await fill(api, '/v1/streams/s', count);
  await ok(api, `PUT ${GROUP}`, settings);
  return GROUP;
}

const CONSUMERS = {
  group: (api: Api) => declareGroup(api, SINGLE),
  async 'super-stream group'(api: Api) {
    await ok(api, 'PUT /v1/super-streams/o', { partitions: 1 });
    await fill(api, '/v1/streams/o-0');
    await ok(api, `PUT ${SUPER_GROUP}`, SINGLE);
    return SUPER_GROUP;
  },
  async queue(api: Api) {
    await ok(api, `PUT ${QUEUE}`, { single_active_consumer: true });
    await fill(api, QUEUE);
    return QUEUE;
  },
};

const take = (api: Api, max = 1, path = GROUP) => receive(api, { member: 'a', max }, path);

describe.each(STORES)('%s', (store) => {
  const test = groupTest(store);

  for (const [kind, declare] of Object.entries(CONSUMERS)) {
    test.for(['nack', 'release'])(
      `S16 Q9: a single active member of a ${kind} gets a message again after a %s on another instance`,
      async (verb, { api }) => {
        const path = await declare(api);
        const other = otherInstance(api, 2_000);
        for (let round = 0; round < 3; round++) {
          const { claim, ...received } = await take(api, 1, path);
          expect(offsetsIn(received)).toEqual([0]);
          await ok(other, `POST ${path}/${verb}`, { claim });
        }
      },
    );
  }

  test('S16: a nack between the read and the write of a receive is not overtaken', async ({
    api,
  }) => {
    await declareGroup(api, SINGLE);
    const { claim } = await take(api);
    const other = otherInstance(api);
    const { groups } = other.components;
    const { change } = groups;
    groups.change = async (...args) => {
      groups.change = change;
      await ok(api, `POST ${GROUP}/nack`, { claim });
      return await change(...args);
    };

    expect(offsetsIn(await take(other))).toEqual([0]);
  });

  test('S16: the next member gets returned and inherited messages in offset order', async ({
    api,
  }) => {
    await declareGroup(api, SINGLE, 8);
    const [first] = [await take(api, 3), await take(api, 2), await take(api, 2)];
    await ok(api, `POST ${GROUP}/nack`, { claim: first.claim, offsets: [1] });
    const ahead = otherInstance(api, 2_000);
    await ok(ahead, `DELETE ${GROUP}/members/a`);

    const offsets = [];
    for (let round = 0; round < 8 && offsets.length < 8; round++)
      offsets.push(...offsetsIn(await receive(round === 0 ? ahead : api, { member: 'b', max: 2 })));

    expect(offsets).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  });

  test('S16: more returned messages than a group keeps open stay in order', async ({ api }) => {
    await declareGroup(api, SINGLE, 41);
    const { claim } = await take(api, 40);
    for (let at = 39; at >= 0; at--) await ok(api, `POST ${GROUP}/nack`, { claim, offsets: [at] });

    expect(offsetsIn(await take(api))).toEqual([0]);
  });

  test('S2: a shared group sees a nack on another instance after 250 ms', async ({ api }) => {
    await declareGroup(api, { backoff: { base: 0 } });
    await ok(otherInstance(api), `POST ${GROUP}/nack`, { claim: (await take(api)).claim });

    api.clock.advance(250);
    expect(offsetsIn(await take(api))).toEqual([1]);
    api.clock.advance(1);
    expect(offsetsIn(await take(api))).toEqual([0]);
  });
});
