/** AMQP consumers of a queue that has a push target. */
import { expect } from 'vitest';
import { codeOf, consume, send, test } from './broker.ts';

const setTarget = (api, queue) =>
  api.call(`PUT /v1/queues/${queue}/push`, { body: { function: 'f' } });

test('PU2: a target closes the channels of consumers, and keeps the messages', async ({
  api,
  broker,
  ch,
}) => {
  await ch.assertQueue('q');
  await consume(ch, 'q');

  await setTarget(api, 'q');

  expect(await ch.failure).toMatchObject({
    code: 406,
    message: expect.stringContaining('by push'),
  });
  const other = await broker.open();
  await send(other, 'q', 'a');
  expect(await codeOf(broker.open(), (one) => one.get('q'))).toBe(406);
  expect((await other.checkQueue('q')).messageCount).toBe(1);
});

test('PU1: a queue that ends with its consumers cannot have a target', async ({ api, ch }) => {
  await ch.assertQueue('mine', { exclusive: true });
  await ch.assertQueue('auto', { autoDelete: true });

  for (const queue of ['mine', 'auto'])
    expect((await setTarget(api, queue)).json()).toMatchObject({ code: 'setting_not_supported' });
});
