/** Switching a single-active queue or group between push and workers. */
import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { DONE, FAILED, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';
import { textsIn } from '../../support/queues/queue-steps.ts';

fileInProcess('its hand on the clock');

const SOURCES = [
  [QUEUE, { single_active_consumer: true }],
  [GROUP, { mode: 'single_active' }],
];

describe.each(STORES)('%s', (store) => {
  describe.each(SOURCES)('%s', (path, settings) => {
    async function started() {
      const push = pushing({ store });
      await push.declare(path, settings);
      const receive = async () =>
        textsIn(await push.request(`POST ${path}/receive`, { member: 'worker', lease: '1h' }));
      return { push, receive };
    }

    test('PU2: a worker takes over as soon as the last call of a deleted target ends', async () => {
      const { push, receive } = await started();
      push.handler = () => push.after(1_000, DONE);
      await push.request(`PUT ${path}/push`, HOOK);
      await push.publish(path, 'a');
      await push.pass(500);
      await push.request(`DELETE ${path}/push`);
      await push.publish(path, 'b');

      expect(await receive()).toEqual([]);
      await push.pass(1_000);
      expect(await receive()).toEqual(['b']);
    });

    test('PU2: a new target goes on as soon as the last call of a deleted one ends', async () => {
      const { push } = await started();
      push.handler = () => push.after(1_000, DONE);
      await push.request(`PUT ${path}/push`, HOOK);
      await push.publish(path, 'a');
      await push.pass(200);
      await push.request(`DELETE ${path}/push`);
      await push.pass(200);
      await push.request(`PUT ${path}/push`, HOOK);
      await push.publish(path, 'b');
      await push.pass(1_000);

      expect(push.texts()).toEqual(['a', 'b']);
    });

    test('PU2: a failed call does not keep a worker waiting', async () => {
      const { push, receive } = await started();
      push.handler = () => FAILED;
      await push.request(`PUT ${path}/push`, HOOK);
      await push.publish(path, 'a');
      await push.pass(500);
      await push.request(`DELETE ${path}/push`);
      await push.pass(5_000, 1_000);

      expect(await receive()).toEqual(['a']);
    });

    test('PU2: a new target does not wait for an idle worker', async () => {
      const { push, receive } = await started();
      await receive();
      await push.request(`PUT ${path}/push`, HOOK);
      await push.publish(path, 'a');
      await push.pass(500);

      expect(push.texts()).toEqual(['a']);
    });
  });
});
