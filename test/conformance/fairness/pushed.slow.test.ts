import { expect, onTestFinished, test, vi } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { cycle, FAIR } from '../../support/groups/tenant-steps.ts';
import { DONE, FAILED, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

const keyed = (keys) => [...keys].map((key) => ({ key, text: key }));

test('K5: calls go on while the keys of a large backlog are read', async () => {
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

test.each([
  ['embedded', GROUP, 'a'],
  ['embedded', QUEUE, 'abc'],
  ['aws', QUEUE, 'a'],
])(
  'PU17: on the %s store, %s with the keys %s passes failing retries',
  async (store, path, keys) => {
    const push = pushing({ store });
    push.handler = ({ texts }) => push.after(50, texts[0] === 'bad' ? FAILED : DONE);
    const attempts = path === GROUP ? { max_attempts: 20 } : { delivery_limit: 19 };
    await push.declare(path, { ...FAIR, ...attempts, backoff: { base: '1s', cap: '1s' } });
    const orders = [...cycle(keys, 60)].flatMap((key) => [
      { key, text: 'bad' },
      { key, text: 'good' },
    ]);
    await push.publish(path, ...orders);
    await push.request(`PUT ${path}/push`, { ...HOOK, batch_size: 1, concurrency: 2 });
    await push.pass(20_000, 50);

    expect(push.texts().filter((text) => text === 'good')).toHaveLength(60);
  },
);
