/** A worker's reason is only text, and every view of a dead message has the same one. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { createApi } from '../../support/api.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { elapse, newQueue, ok, withBackOff } from '../../support/queues/queue-steps.ts';

fileInProcess('its hand on the clock');

const STREAM = '/v1/streams/s';
const GROUP = `${STREAM}/groups/g`;
const TEXTS = ['', 'no stock', 'rejected', 'delivery_limit', 'delay_limit', 'lease_expired'];

/** `usual` is the reason without a text, and `cause` that of the dead letter. */
const WAYS = {
  'a rejection': { attempts: 5, nack: { terminal: true }, usual: 'rejected', cause: 'rejected' },
  'a rejected last attempt': {
    attempts: 1,
    nack: { terminal: true },
    usual: 'rejected',
    cause: 'rejected',
  },
  'a last attempt': { attempts: 1, nack: {}, usual: 'delivery_limit' },
  'a lowered limit': {
    attempts: 5,
    nack: {},
    change: { max_attempts: 1 },
    usual: 'delivery_limit',
  },
  'too many delays': { attempts: 5, nack: { delay: 0 }, rounds: 2, always: 'delay_limit' },
  'an expired lease': { attempts: 1, always: 'lease_expired' },
};

describe.each(STORES)('%s', (store) => {
  async function start(settings, count) {
    const api = createApi({ store });
    onTestFinished(() => api.close());
    const dead = await newQueue(api, 'dead');
    await ok(api, `PUT ${STREAM}`);
    await ok(api, `PUT ${GROUP}`, { lease: '5s', max_delays: 1, ...settings });
    await ok(api, `POST ${STREAM}/messages`, { messages: Array(count).fill({ text: 'm' }) });
    return { api, dead, post: (action, body) => ok(api, `POST ${GROUP}/${action}`, body) };
  }

  /** Makes one message dead for each text. */
  async function kill({ attempts, nack, rounds = 1, change }, settings = {}) {
    const started = await start({ max_attempts: attempts, ...settings }, TEXTS.length);
    const { api, post } = started;
    for (const [at, reason] of TEXTS.entries())
      for (let round = 0; round < rounds; round++) {
        const { claim } = await post('receive', { max: 1, member: `m${at}` });
        if (nack) await post('nack', { claim, reason, ...nack });
      }
    if (change) await ok(api, `PATCH ${GROUP}`, change);
    if (!nack) await withBackOff(api, elapse(api, 10_000));
    return started;
  }

  async function expectReasons({ api, post }, reasons, action) {
    const { items } = await ok(api, `GET ${GROUP}/deliveries?status=dead&limit=1000`);
    expect(items.map(({ reason, error }) => error ?? reason)).toEqual(reasons);
    const trace = await ok(
      api,
      `GET ${STREAM}/trace?offsets=${items.slice(0, 6).map(({ offset }) => offset)}`,
    );
    expect(trace.items[0].messages.map(({ delivery }) => delivery.reason)).toEqual(
      reasons.slice(0, 6),
    );
    const errors = (await ok(api, `GET ${GROUP}/errors`)).items;
    for (const [reason, { length: count }] of Map.groupBy(reasons, String)) {
      expect(errors).toContainEqual({ error_type: reason, reason, count });
      expect(Object.values(await post(action, { reason }))[0], reason).toBe(count);
    }
  }

  describe.each(Object.entries(WAYS))('after %s', (_, way) => {
    test.for(['redrive', 'discard'])(
      'S23: the list, trace, error counts and %s agree',
      async (action) => {
        const reasons = TEXTS.map((text) => way.always ?? (text || way.usual));
        await expectReasons(await kill(way), reasons, action);
      },
    );

    test("S23 DL9: no text changes a dead letter's cause", async () => {
      const { api, dead } = await kill(way, { dead_letter_queue: 'dead' });
      await withBackOff(api, elapse(api, 120_000));
      const deaths = (await dead.deaths()).flat().sort((a, b) => a.offset - b.offset);
      expect(deaths.map(({ reason, error = '' }) => [reason, error])).toEqual(
        TEXTS.map((text) => [way.cause ?? 'delivery_limit', way.always ?? text]),
      );
    });
  });

  test('S8 S23: a lowered limit keeps the reasons of retries that share a row', async () => {
    const texts = Array.from({ length: 120 }, (_, at) => TEXTS[at % 3]);
    const started = await start({}, texts.length);
    const { api, post } = started;
    const { claim } = await post('receive', { max: texts.length });
    for (const [offset, reason] of texts.entries())
      await post('nack', { claim, offsets: [offset], reason });
    await withBackOff(api, elapse(api, 60_000));
    const { messages } = await post('receive', { max: texts.length, member: 'm' });
    expect(messages).toHaveLength(texts.length);
    await ok(api, `DELETE ${GROUP}/members/m?unstarted=true`);
    await post('ack', { claim: (await post('receive', { max: 1 })).claim });
    await ok(api, `PATCH ${GROUP}`, { max_attempts: 1 });
    await expectReasons(
      started,
      texts.slice(1).map((text) => text || 'delivery_limit'),
      'redrive',
    );
  });

  test.for(
    ['connection_reset', 'lease_expired', 'http_502'].flatMap((reason) => [
      { reason },
      { reason, delay: 0 },
    ]),
  )('S23: nacks with %j isolate no message', async (nack) => {
    const { post } = await start({ backoff: { base: 0 }, max_delays: 9 }, 100);
    for (let attempt = 1; attempt <= 4; attempt++) {
      const { claim, messages } = await post('receive', { max: 100 });
      expect(messages).toHaveLength(100);
      await post('nack', { claim, ...nack });
    }
  });
});
