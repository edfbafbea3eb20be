import { expect } from 'vitest';
import { clientOf } from '../support/client/client-api.ts';
import { groupOf, QUIET } from '../support/client/client-group-steps.ts';
import { createManualTimer } from '../support/client/client-timers.ts';
import { shown } from '../support/groups/group-steps.ts';
import { groupTest } from '../support/groups/group-test.ts';
import { settle } from '../support/manual-clock.ts';
import { createStream } from '../support/publish/publish-steps.ts';
import { publishEach, range } from '../support/read/read-steps.ts';

const test = groupTest('embedded');

test.for([{ stream: 's' }, { superStream: 's' }])(
  'LR11: stopWhenIdle ends after the backlog and its due retries: %j',
  async (source, { api }) => {
    const client = clientOf(api);
    const target = 'stream' in source ? client.stream('s') : client.superStream('s');
    await target.declare('stream' in source ? {} : { partitions: 3 });
    await target.publish(range(0, 12).map((n) => ({ json: n, key: `k${n % 4}` })));
    const group = client.group({ ...source, name: 'g' });
    await group.declare({ ...QUIET, ordering: 'key' });
    const done: unknown[] = [];

    await group.work(
      async (message) => {
        await settle();
        if (message.json() === 11 && message.attempt === 1) throw new Error('once');
        done.push(message.json());
      },
      { stopWhenIdle: true, concurrency: 5 },
    );

    expect(new Set(done)).toEqual(new Set(range(0, 12)));
    expect(await group.describe()).toMatchObject({
      lag: { messages: 0 },
      inflight: 0,
      members: [],
    });
  },
);

test('LR11: a message restarts the idle time, and a last receive precedes the stop', async ({
  api,
}) => {
  await createStream(api);
  const timer = createManualTimer();
  const group = groupOf(clientOf(api, { timer }));
  await group.declare(QUIET);
  const seen: number[] = [];
  const working = group.work(({ offset }) => seen.push(offset), { stopWhenIdle: '3s' });
  await settle();

  await publishEach(api, 1);
  timer.fire(3_000);
  await settle();
  expect(seen).toEqual([0]);
  timer.fire(3_000);

  await working;
  expect(timer.waiting()).toEqual([]);
  expect(await shown(api)).toMatchObject({ committed: 1 });
});

test('LR11: stopAfter finishes the running handler and releases the rest', async ({ api }) => {
  await createStream(api);
  await publishEach(api, 3);
  const timer = createManualTimer();
  const group = groupOf(clientOf(api, { timer }));
  await group.declare(QUIET);

  await group.work(() => timer.fire(50_000), { stopAfter: '50s', max: 3 });
  await group.work(() => expect.unreachable(), { stopAfter: -1 });

  expect((await group.receive())?.messages).toMatchObject([
    { offset: 1, attempt: 1 },
    { offset: 2, attempt: 1 },
  ]);
});

test.for([{ stopAfter: 'soon' }, { stopAfter: 2 ** 31 }, { stopWhenIdle: '' }])(
  'LR11: %j is rejected',
  async (options, { api }) => {
    await expect(groupOf(clientOf(api)).work(() => {}, options)).rejects.toThrow(
      `${Object.keys(options)} must be milliseconds or a duration`,
    );
  },
);
