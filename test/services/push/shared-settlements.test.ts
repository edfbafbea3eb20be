/** What a runner on the AWS store writes for failed messages. */
import { expect, test, vi } from 'vitest';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { changeQueue } from '../../../lib/services/queues/manage-queue.ts';
import { DONE, failing, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';
import { deadTo, newQueue } from '../../support/queues/queue-steps.ts';

async function setUp() {
  const push = pushing({ store: 'aws' });
  const dead = await newQueue(push.api, 'dead');
  await push.declare(QUEUE, deadTo('dead'));
  const { mock } = vi.spyOn(push.api.components.groups, 'change');
  const start = (fields = {}) => push.request(`PUT ${QUEUE}/push`, { ...HOOK, ...fields });
  return { push, dead, start, changes: () => mock.calls.map(([, change]) => change) };
}

test('PU25: the nacks and the ack of a call take one write, and keep their errors', async () => {
  const { push, dead, start, changes } = await setUp();
  const texts = Array.from({ length: 9 }, (_, at) => `${at + 1}`);
  push.handler = ({ offsets }) => ({
    kind: 'done',
    failures: offsets.slice(1).map((offset) => ({ offset, reason: `${offset}`, terminal: true })),
  });
  await push.publish(QUEUE, 'good', ...texts);
  await start();
  await push.pass(1_000);

  const settling = changes().filter(({ claims = [] }) => claims.some(({ before }) => before));
  expect(settling).toHaveLength(1);
  expect(await dead.texts()).toEqual(texts);
  expect((await dead.deaths()).map(([{ error }]) => error)).toEqual(texts);
  expect(await push.request(`GET ${QUEUE}`)).toMatchObject({ ready: 0, unacknowledged: 0 });
});

test('PU25: calls go on while a dead letter is being forwarded', async () => {
  const { push, dead, start } = await setUp();
  const { appends } = push.api.components;
  push.handler = (call) => failing(call, ['bad'], { terminal: true });
  await push.publish(QUEUE, 'bad', 'good');
  vi.spyOn(appends, 'submit').mockImplementationOnce(async (...given) => {
    await push.after(2_000, DONE);
    return await appends.submit(...given);
  });
  await start({ batch_size: 1, concurrency: 1 });
  await push.pass(1_000);
  expect([push.texts(), await dead.texts()]).toEqual([['bad', 'good'], []]);

  await push.pass(1_500);
  expect(await dead.texts()).toEqual(['bad']);
});

test('PU25: a runner that stops waits for the dead letters that it is forwarding', async () => {
  const { push, dead, start } = await setUp();
  const { appends } = push.api.components;
  push.handler = (call) => failing(call, ['bad'], { terminal: true });
  await push.publish(QUEUE, 'bad');
  vi.spyOn(appends, 'submit').mockImplementationOnce(async (...given) => {
    await push.after(2_000, DONE);
    return await appends.submit(...given);
  });
  await start();
  await push.pass(500);
  push.beginShutdown();
  const atEnd = push.hosted.then(() => dead.texts());
  await push.pass(2_000);

  expect(await atEnd).toEqual(['bad']);
});

test('PU7: new messages behind a due retry get no delivery row', async () => {
  const { push, start, changes } = await setUp();
  push.handler = (call) => (push.calls.length === 1 ? failing(call, ['retried']) : DONE);
  await push.publish(QUEUE, 'retried');
  await start();
  await push.pass(500);
  await push.request(`PATCH ${QUEUE}/push`, { paused: true });
  await push.pass(10_000, 1_000);
  await push.publish(QUEUE, 'a', 'b');
  await push.request(`PATCH ${QUEUE}/push`, { paused: false });
  await push.pass(1_000);

  expect(push.texts()).toEqual(['retried', 'retried', 'a b']);
  const runs = changes().flatMap(({ rows = [] }) => rows.flatMap(({ after }) => after?.runs ?? []));
  expect(new Set(runs.map(({ first }) => first))).toEqual(new Set([0]));
});

test('PU25: a dead letter is forwarded at once although the response of its write is lost', async () => {
  const push = pushing({ store: 'aws' });
  const dead = await newQueue(push.api, 'dead');
  await push.declare(QUEUE, deadTo('dead'));
  const { groups } = push.api.components;
  const write = groups.change.bind(groups);
  const spy = vi.spyOn(groups, 'change').mockImplementation(async (group, change) => {
    const outcome = await write(group, change);
    if (!change.rows?.some(({ after }) => after?.state === 'dead')) return outcome;
    spy.mockRestore();
    throw unavailableError('the response was lost');
  });
  push.handler = (call) => failing(call, ['bad'], { terminal: true });
  await push.publish(QUEUE, 'bad', 'good');
  await push.request(`PUT ${QUEUE}/push`, HOOK);

  await push.pass(2_000, 250);

  expect(await dead.texts()).toEqual(['bad']);
});

test('PU25 S8: a nack uses settings that changed during its call', async () => {
  const { push, dead, start } = await setUp();
  const { components } = push.api;
  const other = createComponents({ ...components, store: components, defer: queueMicrotask });
  push.handler = async (call) => {
    await changeQueue(other, 'q', {
      principal: ANYONE,
      change: (declared) => ({ ...declared, delivery_limit: 0 }),
    });
    return failing(call, ['bad']);
  };
  await push.publish(QUEUE, 'bad', 'good');
  await start();
  await push.pass(500);

  expect(await dead.texts()).toEqual(['bad']);
});
