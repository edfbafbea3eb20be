/** Random operations on a queue against an array, with enough requeues and priorities to park rows. */
import { expect, onTestFinished, test } from 'vitest';
import { createApi } from '../../support/api.ts';
import { deadTo, elapse, newQueue, textsIn } from '../../support/queues/queue-steps.ts';
import { seededRandom } from '../../support/seeded-random.ts';

const SETTINGS = [
  {},
  { max_priority: 60 },
  { max_priority: 60, max_length: 90 },
  { max_length_bytes: 3_000, delivery_limit: 1 },
  { max_priority: 60, message_ttl: 9_000 },
];
const SEEDS = Array.from(
  { length: Number(process.env['QUEUE_SEEDS'] ?? 1) * SETTINGS.length },
  (_, n) => n,
);

class Model {
  messages = [];
  dead = [];

  constructor(settings) {
    this.settings = settings;
  }

  get waiting() {
    return this.messages.filter(({ claim }) => !claim).sort((a, b) => b.priority - a.priority);
  }

  remove(some) {
    this.messages = this.messages.filter((one) => !some.includes(one));
  }

  kill(some) {
    this.remove(some);
    this.dead.push(...some);
  }

  enforce(nowMs) {
    const { delivery_limit, max_length, max_length_bytes } = this.settings;
    this.kill(
      this.waiting.filter(({ dueMs, requeues }) => dueMs <= nowMs || requeues > delivery_limit),
    );
    while (
      this.messages.length > max_length ||
      this.messages.reduce((sum, { bytes }) => sum + bytes, 0) > max_length_bytes
    )
      this.kill(this.waiting.sort((a, b) => a.priority - b.priority).slice(0, 1));
  }
}

const STEPS = [
  async function publish({ api, q, model, below, step }) {
    const { max_priority = 0, message_ttl = 1e9 } = model.settings;
    const messages = Array.from({ length: 1 + below(70) }, (_, n) => ({
      text: `${step}.${n}`,
      properties: {
        priority: below(70),
        ...(step > 20 && below(3) === 0 && { expiration: String(below(12_000)) }),
      },
    }));
    await q.publish(...messages);
    for (const { text, properties } of messages)
      model.messages.push({
        text,
        requeues: 0,
        priority: Math.min(properties.priority, max_priority),
        bytes: text.length + JSON.stringify(properties).length,
        dueMs: api.clock.nowMs() + Math.min(properties.expiration ?? 1e9, message_ttl),
      });
  },
  async function receive({ q, model, below }) {
    const { claim, messages } = await q.receive({ max: 1 + below(80), lease: '1h' });
    const next = model.waiting.slice(0, Math.max(messages.length, 1));
    expect(messages).toMatchObject(
      next.map(({ text, requeues }) => ({ text, redelivered: requeues > 0 })),
    );
    for (const [n, one] of next.entries())
      Object.assign(one, { claim, offset: messages[n].offset });
  },
  async function settle({ q, model, below }) {
    for (const one of model.messages.filter(({ claim }) => claim && below(4) > 0)) {
      const [kind, body] = [below(8), { claim: one.claim, offsets: [one.offset] }];
      await (kind === 0 ? q.post('ack', body) : q.post('nack', { ...body, requeue: kind > 1 }));
      Object.assign(one, { claim: undefined, requeues: one.requeues + 1 });
      if (kind < 2) model[kind === 0 ? 'remove' : 'kill']([one]);
    }
  },
  async function discard({ q, model, below }) {
    const isPurge = below(6) === 0;
    const messages = model.waiting.slice(0, isPurge ? undefined : 3);
    if (isPurge) expect(await q.post('purge')).toEqual({ purged: messages.length });
    else
      expect(textsIn(await q.post('get', { max: 3, mode: 'remove' }))).toEqual(
        textsIn({ messages }),
      );
    model.remove(messages);
  },
  ({ api, below }) => elapse(api, below(5_000)),
];

test.each(SEEDS)('Q2 Q3 Q4 Q5 Q6: a queue behaves like a sorted array, seed %i', async (seed) => {
  const api = createApi({ store: seed % 2 ? 'embedded' : 'aws' });
  onTestFinished(() => api.close());
  const random = seededRandom(seed + 1);
  const below = (end) => Math.floor(random() * end);
  const model = new Model(SETTINGS[seed % SETTINGS.length]);
  const dead = await newQueue(api, 'dead');
  const q = await newQueue(api, 'q', { ...model.settings, ...deadTo('dead') });
  for (let step = 0; step < 45; step++) {
    await STEPS[step < 3 ? 0 : below(STEPS.length)]({ api, q, model, below, step });
    model.enforce(api.clock.nowMs());
    if (below(3) > 0) continue;
    expect(await q.texts(), `step ${step}`).toEqual(textsIn({ messages: model.waiting }));
    expect(await q.describe()).toMatchObject({ depth: model.messages.length });
    expect((await dead.texts()).sort()).toEqual(textsIn({ messages: model.dead }).sort());
  }
});
