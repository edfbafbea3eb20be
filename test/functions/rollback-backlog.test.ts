/** A rollback of `varve/cdk` deletes a target only once its backlog is protected. */
import { expect, test, vi } from 'vitest';
import { createStack } from './fake-stack.ts';

test.for([
  { cause: 'a delayed message', message: { delay_ms: 86_400_000 }, targets: {} },
  {
    cause: 'a policy',
    policies: [{ name: 'p', pattern: '.', definition: { expires: 5_400_000 } }],
    targets: { q: 'f' },
  },
  { cause: 'a failing update', failingMethod: 'PATCH', targets: { q: 'f' } },
])(
  'CDK3: a rollback does not leave the backlog of a new queue to expire, with $cause',
  async ({ message, policies, failingMethod, targets }) => {
    await using stack = createStack();
    const queues = ['q', 'idle'].map((name) => ({ name, expires: '1h', push: { function: 'f' } }));
    await stack.update({ queues, policies }, {});
    await stack.api.call('POST /v1/queues/q/messages', {
      body: { messages: [{ text: 'a', ...message }] },
    });
    const send = fetch;
    vi.stubGlobal('fetch', async (url, init) =>
      init.method === failingMethod ? new Response('', { status: 500 }) : send(url, init),
    );

    expect(await stack.undoUpdate({}, { queues, policies })).toBe('SUCCESS');

    for (let quarter = 0; quarter < 8; quarter++) {
      await stack.api.clock.advance(15 * 60_000);
      await stack.api.maintain();
    }
    expect((await stack.api.call('GET /v1/queues/q')).status).toBe(200);
    expect(await stack.targets()).toEqual(targets);
  },
);
