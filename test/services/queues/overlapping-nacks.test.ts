/** A nack on one instance, while another forwards the queue's dead letters. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { QUEUE_REJECTIONS, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { createApi } from '../../support/api.ts';
import { deadTo, newQueue } from '../../support/queues/queue-steps.ts';

async function setUp(store = 'aws', aws = undefined) {
  const api = createApi({ store, aws });
  onTestFinished(() => api.close());
  const { components, clock } = api;
  const dead = await newQueue(api, 'dead');
  const queue = await newQueue(api, 'q', deadTo('dead'));
  await queue.publish('a', 'b', 'c');

  /** Nacks the next message on a new instance. If it `pauses`, each of its appends waits for `resume`. */
  async function nack({ pauses = false, rejection = QUEUE_REJECTIONS.deadLetter } = {}) {
    const { claim } = await queue.receive({ max: 1 });
    const instance = createComponents({ ...components, store: components, defer: queueMicrotask });
    const submit = instance.appends.submit.bind(instance.appends);
    const state = { appends: 0, hasReturned: false, resume() {} };
    vi.spyOn(instance.appends, 'submit').mockImplementation(async (...given) => {
      state.appends++;
      if (pauses) await new Promise((resume) => Object.assign(state, { resume }));
      return await submit(...given);
    });
    void settleInQueue(instance, 'q', { claim, selection: { kind: 'all' }, rejection }).then(() => {
      state.hasReturned = true;
    });
    for (let turns = 0; turns < 3; turns++) await clock.advance(0);
    return state;
  }
  return { api, clock, queue, dead, nack };
}

test('DL13: a lone nack forwards its dead letter without waiting', async () => {
  const { dead, nack } = await setUp();

  expect(await nack()).toMatchObject({ hasReturned: true });
  expect(await dead.texts()).toEqual(['a']);
});

test('DL13: a lone nack repeats a copy that failed', async () => {
  const { api, queue, dead } = await setUp();
  vi.spyOn(api.components.appends, 'submit').mockRejectedValueOnce(unavailableError('throttled'));
  await queue.nack(false);

  expect(await dead.texts()).toEqual(['a']);
});

test('DL13: a nack waits until the forwarder has sent its dead letter too', async () => {
  const { clock, dead, nack } = await setUp();
  const first = await nack({ pauses: true });
  const second = await nack();
  first.resume();
  await clock.run(200);
  expect(second.hasReturned).toBe(false);

  first.resume();
  await clock.run(100);
  expect(second).toMatchObject({ hasReturned: true, appends: 0 });
  expect(await dead.texts()).toEqual(['a', 'b']);
});

test('DL13: after half a second, a nack takes over from a forwarder that stands still', async () => {
  const { clock, dead, nack } = await setUp();
  const first = await nack({ pauses: true });
  const second = await nack();
  await clock.run(499);
  expect(await dead.texts()).toEqual([]);

  await clock.run(101);
  expect(second).toMatchObject({ hasReturned: true, appends: 2 });
  first.resume();
  await clock.run(100);
  expect(await dead.texts()).toEqual(['a', 'b']);
});

test('DL13: of several waiting nacks, only the last takes over', async () => {
  const { clock, dead, nack } = await setUp();
  await nack({ pauses: true });
  const second = await nack();
  await nack();
  await clock.run(600);

  expect(second).toMatchObject({ hasReturned: true, appends: 0 });
  expect(await dead.texts()).toEqual(['a', 'b', 'c']);
});

test('DL13 DL8: what a busy forwarder has not sent after half a second is due at once', async () => {
  const { api, clock, dead, nack } = await setUp();
  const first = await nack({ pauses: true });
  const second = await nack();
  first.resume();
  await clock.run(500);
  expect(second).toMatchObject({ hasReturned: true, appends: 0 });

  await api.expire();
  expect(await dead.texts()).toEqual(['a', 'b']);
});

test('DL13: a nack that leaves its dead letter to a check that is already due wakes the deliverer', async () => {
  const wakeDeliverer = vi.fn(async () => true);
  const { clock, queue, nack } = await setUp('aws', { wakeDeliverer });
  // Its plan schedules a check in 5 s.
  await queue.nack(false);
  await clock.advance(6_000);
  const first = await nack({ pauses: true });
  const second = await nack();
  first.resume();
  expect(wakeDeliverer).not.toHaveBeenCalled();

  await clock.run(500);

  expect(second).toMatchObject({ hasReturned: true, appends: 0 });
  expect(wakeDeliverer).toHaveBeenCalledOnce();
});

test('DL13: a nack that requeues neither waits for the forwarder nor races with it', async () => {
  const { nack } = await setUp();
  await nack({ pauses: true });

  const second = await nack({ rejection: QUEUE_REJECTIONS.requeue });
  expect(second).toMatchObject({ hasReturned: true, appends: 0 });
});

test('DL13: in a folder, a nack that requeues also forwards dead letters that were left', async () => {
  const { api, queue, dead } = await setUp('embedded');
  const submit = vi.spyOn(api.components.appends, 'submit');
  const { claim } = await queue.receive({ max: 1 });
  submit.mockRejectedValue(unavailableError('the disk is full'));
  await queue.nack(false);
  submit.mockRestore();
  await queue.post('nack', { claim, requeue: true });

  expect(await dead.texts()).toEqual(['b']);
});

test.each([
  ['in a folder', 'embedded', 0],
  ['beside a plan that is 5 s old', 'aws', 5_000],
])('DL13: %s, a nack forwards at once', async (_, store, ageMs) => {
  const { clock, dead, nack } = await setUp(store);
  await nack({ pauses: true });
  await clock.advance(ageMs);

  expect(await nack()).toMatchObject({ hasReturned: true });
  expect(await dead.texts()).toEqual(['a', 'b']);
});
