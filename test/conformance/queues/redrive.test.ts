/** Moving dead letters back from a queue. */
import { expect } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { inProcess, test } from '../../support/api-test.ts';
import {
  deadTo,
  elapse,
  newQueue,
  ok,
  restartServices,
  urgent,
} from '../../support/queues/queue-steps.ts';

const timed = inProcess('its hand on the clock');

async function redriveAll(queue, selection = {}) {
  const total = { redriven: 0, skipped: 0 };
  let cursor: string | undefined;
  do {
    const step = await queue.post('redrive', { ...selection, cursor });
    total.redriven += step.redriven;
    total.skipped += step.skipped;
    ({ cursor } = step);
  } while (cursor);
  return total;
}

async function kill(queue, texts, reason?: string) {
  await queue.publish(...texts);
  const { claim } = await queue.receive({ max: texts.length });
  await queue.post('nack', { claim, requeue: false, reason });
}

async function withDead(api, texts, settings = {}) {
  const dead = await newQueue(api, 'dead');
  const q = await newQueue(api, 'q', deadTo('dead'));
  await kill(q, texts);
  if (Object.keys(settings).length > 0) await q.change(settings);
  return { dead, q };
}

test('DL11: each message returns to its own queue as it was, with its deliveries reset', async ({
  api,
}) => {
  const dead = await newQueue(api, 'dead');
  const a = await newQueue(api, 'a', { ...deadTo('dead'), delivery_limit: 1, deduplication: {} });
  const b = await newQueue(api, 'b', deadTo('dead'));
  const message = {
    text: 'm',
    routing_key: 'eu',
    headers: { n: 1, 'x-deduplication-header': 'once' },
    properties: { message_id: 'id' },
  };
  await a.publish(message);
  await a.nack(true);
  await a.nack(true);
  await kill(b, ['other']);
  expect(await dead.post('redrive')).toEqual({
    redriven: 2,
    destinations: [
      { queue: 'a', count: 1 },
      { queue: 'b', count: 1 },
    ],
    skipped: 0,
  });
  const [back] = await a.nack(true);
  expect(back).toMatchObject({ ...message, redelivered: false });
  expect(back.headers).toEqual(message.headers);
  expect([await a.texts(), await b.texts()]).toEqual([['m'], ['other']]);
  expect(await dead.describe()).toMatchObject({ depth: 0, dead_lettering: 0, dropped: 0 });
});

test('DL11: selects by reason, error or offset, and leaves the rest in order', async ({ api }) => {
  const { dead, q } = await withDead(api, ['a', 'b', 'c']);
  await kill(q, ['d'], 'card declined');
  await kill(q, ['e']);
  expect(await redriveAll(dead, { reason: 'expired' })).toEqual({ redriven: 0, skipped: 0 });
  expect(await redriveAll(dead, { reason: 'card declined' })).toMatchObject({ redriven: 1 });
  expect(await redriveAll(dead, { offsets: [1, 3, 99] })).toMatchObject({ redriven: 1 });
  expect(await dead.texts()).toEqual(['a', 'c', 'e']);
  const { claim } = await dead.receive({ max: 1 });
  expect(await redriveAll(dead, { reason: 'rejected' })).toMatchObject({ redriven: 2 });
  await dead.post('nack', { claim });
  expect([await dead.texts(), await q.texts()]).toEqual([['a'], ['d', 'b', 'c', 'e']]);
});

test('DL11: a message without a queue to return to stays, until one is named', async ({ api }) => {
  const { dead } = await withDead(api, ['orphan']);
  await dead.publish('plain');
  await ok(api, 'DELETE /v1/queues/q');
  expect(await dead.post('redrive')).toMatchObject({
    redriven: 0,
    skipped: 2,
    skips: [{ reason: 'destination_gone' }, { reason: 'not_dead_letter' }],
  });
  const other = await newQueue(api, 'other');
  expect(await dead.post('redrive', { to: 'other' })).toEqual({
    redriven: 2,
    destinations: [{ queue: 'other', count: 2 }],
    skipped: 0,
  });
  expect([await dead.texts(), await other.texts()]).toEqual([[], ['orphan', 'plain']]);
});

test.for([
  [{ to: 'none' }, 404, 'queue_not_found'],
  [{ to: 'dead' }, 400, 'invalid_request'],
  [{ to: 'q', groups: true }, 400, 'invalid_request'],
  [{ error_type: null }, 400, 'invalid_request'],
  [{ cursor: 'x' }, 400, 'invalid_request'],
  [{ reason: null }, 400, 'invalid_request'],
  [{ reason: 'rejected', offsets: [0] }, 400, 'invalid_request'],
])('DL11: %j is refused and moves nothing', async ([body, status, code], { api }) => {
  const { dead } = await withDead(api, ['m']);
  const response = await dead.call('redrive', body);
  expect([response.status, response.json().code]).toEqual([status, code]);
  expect(await dead.texts()).toEqual(['m']);
});

test('DL11: finds every message among the rows of many priorities', async ({ api }) => {
  const dead = await newQueue(api, 'dead', { max_priority: 40, max_length_bytes: 1e6 });
  const q = await newQueue(api, 'q');
  const texts = Array.from({ length: 240 }, (_, at) => String(at));
  await dead.publish(...texts.map((text, at) => urgent(text, (at * 7) % 41)));
  const offsets = texts.map(Number).filter((at) => at % 3 === 1);
  expect(await redriveAll(dead, { to: 'q', offsets })).toMatchObject({ redriven: 80 });
  expect(await redriveAll(dead, { to: 'q' })).toMatchObject({ redriven: 160 });
  expect(await q.texts()).toEqual([
    ...offsets.map(String),
    ...texts.filter((_, at) => at % 3 !== 1),
  ]);
  expect(await dead.describe()).toMatchObject({ depth: 0 });
});

timed(
  'DL11: a cursor resumes on another instance, and ends at the first request’s tail',
  async ({ api }) => {
    const dead = await newQueue(api, 'dead');
    const q = await newQueue(api, 'q');
    for (let batch = 0; batch < 2; batch++) await dead.publish(...Array(6_000).fill('old'));
    const { redriven, cursor } = await dead.post('redrive', { to: 'q' });
    expect(redriven).toBe(10_000);
    await dead.publish('new');
    restartServices(api);
    expect(await dead.post('redrive', { to: 'q', cursor })).toEqual({
      redriven: 2_000,
      destinations: [{ queue: 'q', count: 2_000 }],
      skipped: 0,
    });
    expect([await dead.texts(), await q.describe()]).toMatchObject([['new'], { depth: 12_000 }]);
  },
);

async function crash(api, dead, when) {
  const { appends } = api.components;
  const { submit } = appends;
  appends.submit = async (append) => {
    if (when === 'after') await submit(append);
    throw new StoreError('injected', { kind: 'unavailable', sideEffects: 'possible' });
  };
  expect((await dead.call('redrive', {})).status).toBe(503);
  restartServices(api);
}

for (const when of ['before', 'after'])
  timed(
    `DL11: the schedule completes a redrive that crashed ${when} its append`,
    async ({ api }) => {
      const { dead, q } = await withDead(api, ['a', 'b']);
      await crash(api, dead, when);
      await elapse(api, 5_000);
      expect(await q.texts()).toEqual(['a', 'b']);
      expect(await dead.describe()).toMatchObject({ depth: 0, dead_lettering: 0, dropped: 0 });
    },
  );

timed(
  'DL11: messages return to the source if their destination is deleted meanwhile',
  async ({ api }) => {
    const { dead } = await withDead(api, ['a', 'b']);
    const deaths = await dead.deaths();
    await crash(api, dead, 'before');
    await ok(api, 'DELETE /v1/queues/q');
    await elapse(api, 5_000);
    expect([await dead.texts(), await dead.deaths()]).toEqual([['a', 'b'], deaths]);
    expect(await dead.describe()).toMatchObject({ dead_lettering: 0, dropped: 0 });
  },
);

timed('DL11: messages wait for a full destination', async ({ api }) => {
  const limit = { max_length: 2, overflow: 'reject-publish' };
  const { dead, q } = await withDead(api, ['a', 'b', 'c'], limit);
  const { redriven, cursor } = await dead.post('redrive');
  expect([redriven, await q.texts()]).toEqual([3, ['a', 'b']]);
  expect((await dead.call('redrive', { cursor })).json()).toMatchObject({ code: 'queue_full' });
  await q.post('get', { mode: 'remove' });
  expect(await dead.post('redrive', { cursor })).toEqual({ redriven: 0, skipped: 0 });
  expect(await q.texts()).toEqual(['b', 'c']);
});

test.for([
  { max_length: 3 },
  { max_length: 3, max_priority: 5 },
  { max_length: 3, overflow: 'reject-publish-dlx' },
  { max_length_bytes: 3, limits_apply_to: 'waiting' },
])('DL11: a redrive into %j evicts nothing', async (limits, { api }) => {
  const dead = await newQueue(api, 'dead');
  const q = await newQueue(api, 'q', { ...limits, ...deadTo('dead') });
  await q.publish('1', '2');
  await dead.publish('a', 'b', 'c');
  const { cursor, ...result } = await dead.post('redrive', {
    to: 'q',
    ...(limits.overflow && { when_full: 'stop' }),
  });
  expect(result).toEqual({
    redriven: 1,
    destinations: [{ queue: 'q', count: 1 }],
    skipped: 0,
    destination_full: true,
  });
  expect([await q.texts(), await dead.texts()]).toEqual([
    ['1', '2', 'a'],
    ['b', 'c'],
  ]);
  await q.post('get', { mode: 'remove', max: 2 });
  await dead.post('redrive', { to: 'q', cursor });
  expect([await q.texts(), await dead.texts()]).toEqual([['a', 'b', 'c'], []]);
});

test('DL11: a message that can never fit stays, and holds up no other', async ({ api }) => {
  const large = 'x'.repeat(200);
  const { dead, q } = await withDead(api, [large, 'small'], { max_length_bytes: 100 });
  expect(await dead.post('redrive')).toMatchObject({
    redriven: 1,
    skips: [{ reason: 'exceeds_limits', count: 1 }],
  });
  expect([await dead.texts(), await q.texts()]).toEqual([[large], ['small']]);
  await newQueue(api, 'closed', { max_length: 0 });
  expect(await dead.post('redrive', { to: 'closed' })).toMatchObject({ redriven: 0, skipped: 1 });
});

test('DL11: a full destination holds up no other redrive', async ({ api }) => {
  const { dead, q } = await withDead(api, ['a', 'b'], { max_length: 1 });
  const other = await newQueue(api, 'other', deadTo('dead'));
  await kill(other, ['c']);
  const { cursor } = await dead.post('redrive');
  expect((await dead.call('redrive', { cursor })).json()).toMatchObject({ code: 'queue_full' });
  expect(await dead.post('redrive', { cursor, when_full: 'skip' })).toMatchObject({
    redriven: 1,
    skips: [{ reason: 'destination_full', count: 1 }],
  });
  expect([await q.texts(), await dead.texts(), await other.texts()]).toEqual([['a'], ['b'], ['c']]);
});

timed(
  'DL11 DL6: a redrive passes stalled dead letters, except to their destination',
  async ({ api }) => {
    const { dead, q } = await withDead(api, ['a', 'b', 'c']);
    const full = await newQueue(api, 'full', { max_length_bytes: 50, overflow: 'reject-publish' });
    await dead.change(deadTo('full'));
    await dead.nack(false);
    expect(await dead.post('redrive', { offsets: [1] })).toEqual({
      redriven: 1,
      destinations: [{ queue: 'q', count: 1 }],
      skipped: 0,
    });
    expect((await dead.call('redrive', { to: 'full' })).json()).toMatchObject({
      redriven: 0,
      destination_full: true,
    });
    await full.change({ max_length_bytes: null });
    await elapse(api, 5_000);
    expect([await full.texts(), await q.texts(), await dead.texts()]).toEqual([
      ['a'],
      ['b'],
      ['c'],
    ]);
  },
);

for (const overflow of ['drop-head', 'reject-publish'])
  timed(
    `DL11: deleting a full ${overflow} destination brings back no finished job`,
    async ({ api }) => {
      const { dead, q } = await withDead(api, ['a', 'b', 'c'], { max_length: 1, overflow });
      const { cursor } = await dead.post('redrive');
      await q.post('get', { mode: 'remove' });
      await dead.call('redrive', { cursor });
      await ok(api, 'DELETE /v1/queues/q');
      await elapse(api, 5_000);
      expect(await dead.texts()).toEqual(['c']);
    },
  );

test('DL11: counts and selects dead letters by error type', async ({ api }) => {
  const { dead, q } = await withDead(api, ['a']);
  await kill(q, ['b', 'c'], 'declined');
  await dead.publish('plain');
  expect(await ok(api, 'GET /v1/queues/dead/errors')).toMatchObject({
    items: [
      { error_type: 'declined', count: 2 },
      { error_type: 'rejected', count: 1 },
    ],
    has_more: false,
  });
  expect(await dead.post('redrive', { error_type: 'rejected' })).toEqual({
    redriven: 1,
    destinations: [{ queue: 'q', count: 1 }],
    skipped: 0,
  });
  expect(await q.texts()).toEqual(['a']);
});

test.for([{}, { max_priority: 30, max_length_bytes: 1e6 }])(
  'Q14: discards by offset, and pages through all of %j',
  async (settings, { api }) => {
    const q = await newQueue(api, 'q', settings);
    const all = Array.from({ length: 2_100 }, (_, at) => at);
    await q.publish(...all.map((at) => urgent('m', at < 3 ? 30 : at % 30)));
    const { claim } = await q.receive({ max: 3 });
    await q.post('nack', { claim, offsets: [1, 2], delay: '1h' });
    const offsets = all.filter((at) => at % 41 < 2);
    expect(await q.post('discard', { offsets: [...offsets, 9_999] })).toEqual({
      discarded: offsets.length - 1,
    });
    const seen = [];
    for (let page = 0; page < 3; page++) {
      const { messages } = await q.post('get', { max: 900, from_offset: (seen.at(-1) ?? -1) + 1 });
      seen.push(...messages.map(({ offset }) => offset));
    }
    expect(seen).toEqual(all.filter((at) => at % 41 >= 2));
    expect(await q.describe()).toMatchObject({ ready: seen.length, unacknowledged: 1, dropped: 0 });
  },
);
