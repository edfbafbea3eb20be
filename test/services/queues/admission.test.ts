/** Every way into a queue, against every kind of queue. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { createSessionQueue } from '../../../lib/services/mqtt/session-queue.ts';
import { appendToQueue } from '../../../lib/services/queues/append-to-queue.ts';
import { createApi } from '../../support/api.ts';
import { batchOf } from '../../support/batches.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { deadTo, newQueue, ok } from '../../support/queues/queue-steps.ts';

const messages = [{ text: 'new' }];
const WAYS = {
  publish: (api, to) => api.call(`POST /v1/queues/${to}/messages`, { body: { messages } }),
  async delay(api, to) {
    const body = { messages: [{ text: 'new', delay_ms: 1_000 }] };
    await api.call(`POST /v1/queues/${to}/messages`, { body });
    await api.clock.advance(1_000);
    await api.release();
  },
  async deadLetter(api, to) {
    const source = await newQueue(api, 'source', deadTo(to));
    await source.publish('new');
    await source.nack(false);
  },
  async redrive(api, to) {
    const source = await newQueue(api, 'source');
    await source.publish('new');
    await source.call('redrive', { to });
  },
};

/** The contents of a queue with `max_length: 1` that held "old". */
const WHEN_FULL = {
  'drop-head': { publish: 'new', delay: 'new', deadLetter: 'new', redrive: 'old' },
  'reject-publish': { publish: 'old', delay: 'old new', deadLetter: 'old', redrive: 'old' },
  'reject-publish-dlx': { publish: 'old', delay: 'old new', deadLetter: 'old', redrive: 'old' },
};

describe.each(STORES)('%s', (store) => {
  function started() {
    const api = createApi({ store });
    onTestFinished(() => api.close());
    return api;
  }

  describe.each(Object.keys(WAYS))('%s', (way) => {
    test.each(Object.keys(WHEN_FULL))('Q5: into a full %s queue', async (overflow) => {
      const api = started();
      const q = await newQueue(api, 'q', { max_length: 1, overflow });
      await q.publish('old');
      await WAYS[way](api, 'q');
      expect((await q.texts()).join(' ')).toBe(WHEN_FULL[overflow][way]);
    });

    test('MT13: never into the queue of a session', async () => {
      const api = started();
      await createSessionQueue(api.components, 'd');
      await WAYS[way](api, 'mqtt.d');
      expect(await ok(api, 'GET /v1/queues/mqtt.d')).toMatchObject({ depth: 0 });
    });
  });

  test.each(['publish', 'dead_letter', 'redrive', 'session'])(
    'MT13: the queue of a session checks the origin %s itself',
    async (origin) => {
      const { components } = started();
      const ifStreamId = await createSessionQueue(components, 'd');
      const append = {
        stream: 'mqtt.d',
        ifStreamId,
        batch: batchOf('m'),
        timeMs: components.clock.nowMs(),
      };
      const { outcome } = await appendToQueue(components, append, { origin });
      expect(outcome.kind).toBe(origin === 'session' ? 'stored' : 'reject');
    },
  );
});
