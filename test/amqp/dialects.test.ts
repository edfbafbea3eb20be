/** Behaviours in which the brokers differ from each other, or Varve from them. */
import { once } from 'node:events';
import { expect } from 'vitest';
import { consume, send, test } from './broker.ts';

test('DL4: a queue of the rabbitmq dialect names the last death, in any process', async ({
  api,
  ch,
}) => {
  const expiring = (deadLetterExchange) => ({ messageTtl: 0, deadLetterExchange });
  api.components.dialect = 'rabbitmq';
  await ch.assertQueue('q', expiring('amq.headers'));
  await ch.assertQueue('dead');
  await ch.bindQueue('dead', 'amq.headers', '', {
    'x-match': 'all-with-x',
    'x-last-death-queue': 'q',
  });
  api.components.dialect = 'lavinmq';
  await ch.assertQueue('plain', expiring('amq.fanout'));
  await ch.bindQueue('dead', 'amq.fanout', '');
  const dead = await consume(ch, 'dead');
  const headersAfter = async (key, headers?) => {
    await send(ch, { key, headers }, 'a');
    await api.clock.advance(2_000);
    await api.expire();
    return (await dead.take(1))[0].properties.headers;
  };

  const headers = await headersAfter('q');
  expect(headers).toMatchObject({
    'x-last-death-queue': 'q',
    'x-last-death-reason': 'expired',
    'x-last-death-exchange': '',
  });
  expect(await headersAfter('plain')).not.toHaveProperty('x-last-death-queue');
  expect(await headersAfter('plain', headers)).toMatchObject({
    'x-first-death-queue': 'q',
    'x-last-death-queue': 'plain',
  });
  api.components.dialect = 'rabbitmq';
  expect(await headersAfter('plain')).toHaveProperty('x-last-death-queue', 'plain');
});

test('AM4: get and purge on a stream close only their channel', async ({ ch }) => {
  await ch.assertQueue('s', { arguments: { 'x-queue-type': 'stream' } });
  for (const method of ['get', 'purgeQueue']) {
    const other = await ch.client.createChannel();
    const failed = once(other, 'error');
    await expect(other[method]('s')).rejects.toThrow('540');
    await failed;
  }
  expect(await send(ch, 's', 'a')).toEqual([true]);
});

test('AM4: an unknown exchange type is refused in the words of the brokers', async ({ ch }) => {
  await expect(ch.assertExchange('x', 'none')).rejects.toThrow("unknown exchange type 'none'");
});

test('AM21: a quorum queue that ignores priorities is logged once', async ({ api, ch }) => {
  const quorum = { arguments: { 'x-queue-type': 'quorum' } };
  await ch.assertQueue('q', quorum);
  await ch.assertQueue('ranked', { ...quorum, maxPriority: 9 });
  await ch.assertQueue('classic');
  await send(ch, { key: 'q', priority: 0 }, 'a');
  expect(api.warnings).toEqual([]);

  for (const key of ['q', 'ranked', 'classic', 'q']) await send(ch, { key, priority: 9 }, 'a');
  expect(api.warnings).toEqual([
    { event: 'priority_ignored', queue: 'q', message: expect.stringContaining('x-max-priority') },
  ]);
});
