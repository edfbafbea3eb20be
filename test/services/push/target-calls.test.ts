import { expect, test } from 'vitest';
import { DONE, GROUP, HOOK, pushing } from '../../support/push/pushing.ts';

test('PU7: the acks of each claim wait 200 ms for its other calls, whenever those of another claim are due', async () => {
  const push = pushing({ store: 'aws' });
  // Each claim has a quick call and a slow one.
  const durations = [1_000, 9_000, 650, 9_000];
  push.handler = () => push.after(durations.shift(), DONE);
  await push.declare(GROUP);
  await push.request(`PUT ${GROUP}/push`, { ...HOOK, batch_size: 1 });
  const inFlightAfter = async (ms: number) => {
    await push.pass(ms);
    return (await push.request(`GET ${GROUP}`)).inflight;
  };
  await push.publish(GROUP, 'a', 'b');
  await push.pass(500);
  await push.publish(GROUP, 'c', 'd');

  expect(await inFlightAfter(675)).toBe(4);
  expect(await inFlightAfter(150)).toBe(3);
  expect(await inFlightAfter(150)).toBe(2);
});

test('PU7: a runner that stops writes its waiting acks at once', async () => {
  const push = pushing({ store: 'aws' });
  const durations = [1_000, 4_000];
  push.handler = () => push.after(durations.shift(), DONE);
  await push.declare(GROUP);
  await push.publish(GROUP, 'a', 'b');
  await push.request(`PUT ${GROUP}/push`, { ...HOOK, batch_size: 1 });
  await push.pass(1_100);
  expect(await push.request(`GET ${GROUP}`)).toMatchObject({ inflight: 2 });

  push.beginShutdown();
  await push.pass(0);
  expect(await push.request(`GET ${GROUP}`)).toMatchObject({ inflight: 1 });
});
