/** A push target takes turns like any receiver. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { cycle, FAIR } from '../../support/groups/tenant-steps.ts';
import { BUSY, DONE, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

const keyed = (keys) => [...keys].map((key) => ({ key, text: key }));

test.each([
  ['embedded', GROUP],
  ['aws', QUEUE],
])('K5: on the %s store, calls stay within the limit and a new key passes', async (store, path) => {
  const push = pushing({ store });
  push.handler = () => push.after(100, DONE);
  await push.declare(path, { max_in_flight_per_key: 2 });
  await push.publish(path, ...keyed(cycle('a', 100)));
  await push.request(`PUT ${path}/push`, { ...HOOK, batch_size: 1, concurrency: 8 });
  await push.pass(1_000, 20);

  expect(push.openMax).toBe(2);
  expect(push.calls.length).toBeGreaterThan(12);
  await push.publish(path, ...keyed('b'));
  await push.pass(400, 20);
  expect(push.texts()).toContain('b');
});

test('K5: a key whose calls are refused does not keep the others waiting', async () => {
  const push = pushing({});
  push.handler = ({ texts }) => (texts[0] === 'x' ? BUSY : DONE);
  await push.declare(QUEUE, FAIR);
  await push.publish(QUEUE, ...keyed(cycle('x', 100)));
  await push.request(`PUT ${QUEUE}/push`, { ...HOOK, batch_size: 1, concurrency: 2 });
  await push.pass(1_000);
  await push.publish(QUEUE, ...keyed('aaaaa'));
  await push.pass(8_000, 100);

  expect(push.texts().filter((text) => text === 'a')).toHaveLength(5);
});

test('K5: calls go on while the keys of a large backlog are read', { tags: 'slow' }, async () => {
  const push = pushing({});
  push.handler = () => push.after(100, DONE);
  await push.declare(QUEUE, FAIR);
  for (const key of 'aba') await push.publish(QUEUE, ...keyed(cycle(key, 1_000)));
  const { log } = push.api.components;
  const read = log.readChunks.bind(log);
  await push.request(`PUT ${QUEUE}/push`, { ...HOOK, batch_size: 1, concurrency: 1 });
  await push.pass(100);
  const spy = vi.spyOn(log, 'readChunks').mockImplementation(async (range) => {
    if (range.isOneRound) await push.after(90, DONE);
    return await read(range);
  });
  onTestFinished(() => spy.mockRestore());
  await push.pass(1_450, 10);

  expect(push.calls).toHaveLength(16);
  expect(push.texts()).toContain('b');
});

test('K5: a batch mixes keys, and waits for its window', async () => {
  const push = pushing({});
  await push.declare(QUEUE, FAIR);
  await push.publish(QUEUE, ...keyed('aaaab'));
  await push.request(`PUT ${QUEUE}/push`, { ...HOOK, batch_size: 3, batch_window: '1s' });
  await push.pass(500);

  expect(push.texts()).toEqual(['a a b']);
  await push.pass(1_000);
  expect(push.texts()).toEqual(['a a b', 'a a']);
});
