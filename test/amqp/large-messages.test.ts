/** Messages over 1 MiB, which only AMQP can publish and only queues can hold. */
import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { UploadTurns } from '../../lib/protocols/sockets/upload-turns.ts';
import { storesOr } from '../support/full-run.ts';
import { createFetchApp } from '../support/http/fetch-app.ts';
import { HOOK, pushing } from '../support/push/pushing.ts';
import { codeOf, passSeconds, runningApi, send, startBroker } from './broker.ts';

const MIB = 1024 * 1024;
const LARGE = randomBytes(MIB + 1);
const FUNCTION = { authenticated: true, waitMsMax: 0, followMsMax: 0, responseBytesMax: 4 * MIB };

async function start(api) {
  const broker = await startBroker(api, { bodyBytesMax: 16 * MIB });
  const ch = await broker.open();
  await ch.assertQueue('q', { deadLetterExchange: 'dlx' });
  await ch.assertExchange('dlx', 'fanout');
  await ch.assertExchange('later', 'x-delayed-message', {
    arguments: { 'x-delayed-type': 'fanout' },
  });
  const isNext = async (queue, body) => {
    const message = await ch.get(queue);
    expect(body.equals(message.content)).toBe(true);
    return message;
  };
  return { api, broker, ch, isNext };
}

describe.each(storesOr('aws'))('%s', (store) => {
  test('AM19: the largest message is delayed, packed, received and dead-lettered', async () => {
    const { api, ch } = await start(runningApi({ store }));
    const largest = randomBytes(16 * MIB);
    await ch.assertQueue('dead');
    await ch.bindQueue('dead', 'dlx', '');
    await ch.bindQueue('q', 'later', '');

    await send(ch, { exchange: 'later', headers: { 'x-delay': 1_000 } }, ['a', largest, 'b']);
    await passSeconds(api, 2);
    await api.release();
    // Fills the segment. Without a folder, the embedded store does not pack it.
    if (store === 'aws') await send(ch, 'q', Array(4).fill(Buffer.alloc(16 * MIB)));
    await api.clock.advance(60_000);
    await api.maintain();
    const { streamId } = await api.components.log.tail('q');
    const [oldest] = await api.components.log.segments({ streamId, from: 0, limit: 1 });
    expect(oldest).toMatchObject({ state: store === 'aws' ? 'packed' : 'active' });

    const other = await (await startBroker(api)).open();
    expect(String((await other.get('q', { noAck: true })).content)).toBe('a');
    other.reject(await other.get('q'), false);
    expect(String((await other.get('q')).content)).toBe('b');
    const { messages } = (await api.call('POST /v1/queues/dead/receive')).json();
    expect(messages[0].base64 === largest.toString('base64')).toBe(true);
  });

  test('AM19: a stream refuses a large message, and a queue beside it keeps one without a publisher', async () => {
    const { api, broker, ch, isNext } = await start(runningApi({ store }));
    await ch.assertQueue('s', { arguments: { 'x-queue-type': 'stream' } });
    for (const exchange of ['dlx', 'later']) await ch.bindQueue('s', exchange, '');
    const refused = await broker.open();

    await send(refused, 's', ['a', LARGE]);
    await send(ch, 'q', [LARGE, 'b']);
    for (const _ of 'ab') ch.reject(await ch.get('q'), false);
    await send(ch, { exchange: 'later', headers: { 'x-delay': 1_000 } }, [LARGE, 'c']);
    await passSeconds(api, 2);
    await api.release();

    expect((await refused.failure).message).toContain('routed to a stream');
    const { messages } = (await api.call('GET /v1/streams/s/messages')).json();
    expect(messages.map(({ base64 }) => atob(base64))).toEqual(['a', 'b', 'c']);
    for (const _ of 'ab') await isNext('s.oversized', LARGE);
    expect(api.warnings).toContainEqual({
      event: 'message_oversized',
      reason: 'stream',
      stream: 's',
      queue: 's.oversized',
    });
  });
});

test('AM19: a function passes over a large message, which stays for a server', async () => {
  const { api, ch, isNext } = await start(runningApi({ store: 'aws' }));
  const app = createFetchApp(api.http);
  const call = async (action, body) => {
    const init = {
      method: 'POST',
      body: JSON.stringify(body),
      headers: { 'content-type': 'application/json' },
    };
    const request = new Request(`http://localhost/v1/queues/q/${action}`, init);
    const { messages, code } = await (await app.fetch(request, undefined, FUNCTION)).json();
    return code ?? messages.map(({ base64 }) => atob(base64)).join('');
  };
  await send(ch, 'q', [LARGE, 'a']);

  expect(await call('get', { mode: 'remove' })).toBe('a');
  expect(await call('get', { mode: 'remove' })).toBe('message_too_large');
  await send(ch, 'q', 'b');
  expect(await call('receive', { lease: '1h' })).toBe('b');

  expect(api.warnings).toEqual([
    { event: 'message_oversized', reason: 'function', queue: 'q', offset: 0 },
  ]);
  await passSeconds(api, 11);
  await isNext('q', LARGE);
});

test('AM19: push sends a large message by itself', async () => {
  const push = pushing({ store: 'embedded' });
  const { ch } = await start(push.api);
  await send(ch, 'q', ['a', LARGE, 'b']);

  await push.request('PUT /v1/queues/q/push', HOOK);
  await push.pass(500);

  expect(push.texts().length).toBe(3);
  expect(await push.request('GET /v1/queues/q')).toMatchObject({
    depth: 0,
    dropped: 0,
  });
});

test('AM19: the limit is refused by name', async () => {
  const plain = await (await startBroker(runningApi())).open();
  await send(plain, 'q', [LARGE]);
  expect((await plain.failure).message).toContain('--amqp-max-message-size raises for queues');

  const { broker } = await start(runningApi());
  expect(await codeOf(broker.open(), (one) => send(one, 'q', [Buffer.alloc(16 * MIB + 1)]))).toBe(
    406,
  );
});

test('AM19 AM4: a large message that is refused as immediate gives up its turn', async () => {
  const { broker, ch } = await start(runningApi());
  for (let turn = 0; turn < 4; turn++) {
    const refused = await broker.open();
    refused.sendMessage({ exchange: '', routingKey: 'q', immediate: true }, {}, LARGE);
    expect(await refused.failure).toMatchObject({ code: 540 });
  }

  expect(await send(ch, 'q', [LARGE])).toEqual([true]);
});

test('AM19: connections take turns at uploading, also with interleaved channels and transactions', async () => {
  const { broker, ch } = await start(runningApi());
  const upload = async () => {
    const first = await broker.open();
    const [second, transactional] = [
      await first.client.createConfirmChannel(),
      await first.client.createChannel(),
    ];
    await transactional.rpc(0x5a_000a, {}, 0x5a_000b);
    for (const _ of 'ab') transactional.sendToQueue('q', LARGE);
    await Promise.all([
      send(first, 'q', [LARGE, LARGE]),
      send(second, 'q', [LARGE]),
      transactional.rpc(0x5a_0014, {}, 0x5a_0015),
    ]);
  };

  await Promise.all(numbersOf(6).map(upload));

  expect((await ch.checkQueue('q')).messageCount).toBe(30);
});

test('AM19: stalled uploads give way to one that waits', async () => {
  const { api, broker, ch } = await start(runningApi());
  const stalled = await Promise.all(numbersOf(4).map(() => broker.open()));
  for (const { connection } of stalled) {
    const write = connection.stream.write.bind(connection.stream);
    // Only the frames of the body are this long.
    connection.stream.write = (bytes) => bytes.length > 1_000 || write(bytes);
    connection.channels[1].channel.sendToQueue('q', Buffer.alloc(MIB + 2_000));
  }
  await ch.checkQueue('q');
  await ch.checkQueue('q');

  const confirmed = send(ch, 'q', [LARGE]);
  const timer = setInterval(() => api.clock.advance(5_000), 20);

  expect(await confirmed.finally(() => clearInterval(timer))).toEqual([true]);
  expect((await Promise.race(stalled.map(({ failure }) => failure))).code).toBe(506);
});

test('AM19: only four uploads run at a time, in order of arrival', () => {
  const turns = new UploadTurns();
  const granted = [];
  const taken = numbersOf(7).map((index) => turns.take(() => granted.push(index)));

  taken[4].end();
  expect(granted).toEqual([]);
  taken[1].end();

  expect(granted).toEqual([5]);
  expect(taken[6].isGranted).toBe(false);
});

function numbersOf(count) {
  return [...Array(count).keys()];
}
