/** A super stream as an exchange, and the import of RabbitMQ's, on both stores. */
import { describe, expect, test } from 'vitest';
import { runSchedules } from '../../lib/services/schedules/run-schedules.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { requireTokens, sign } from '../support/tokens.ts';
import { codeOf, drain, runningApi, send, startBroker, until } from './broker.ts';

/** Hashes to the last of three partitions. */
const VISITOR = 'visitor-7';
const TO_CLICKS = { destination_type: 'exchange', destination: 'clicks', routing_key: '#' };

async function start(options) {
  const api = runningApi(options);
  const broker = await startBroker(api);
  const call = async (line, body?) => {
    const response = await api.call(line.replace(' ', ' /v1/'), { body });
    return { ...(response.text && response.json()), status: response.status };
  };
  const read = async (stream) =>
    (await api.call(`GET /v1/streams/${stream}/messages?as=text`)).text.replaceAll('\n', '');
  const contents = async (name = 'clicks') =>
    Promise.all(
      (await call(`GET super-streams/${name}`)).partitions.map(({ stream }) => read(stream)),
    );
  await call('PUT super-streams/clicks', { partitions: 3 });
  return { api, broker, call, read, contents, ch: await broker.open() };
}

/** In the form of RabbitMQ 4.2, which lists the bindings in any order. */
function exportOf(keys, exchangeArguments = { 'x-super-stream': true }) {
  const stream = { 'x-queue-type': 'stream', 'x-max-age': '604800s' };
  return {
    rabbit_version: '4.2.5',
    queues: keys.map((key) => ({ name: `bills-${key}`, durable: true, arguments: { ...stream } })),
    exchanges: [{ name: 'bills', type: 'direct', durable: true, arguments: exchangeArguments }],
    bindings: keys
      .map((key, order) => ({
        source: 'bills',
        destination: `bills-${key}`,
        destination_type: 'queue',
        routing_key: key,
        arguments: { 'x-stream-partition-order': order },
      }))
      .reverse(),
  };
}

const listing = (text) => [{ path: 'exchanges[0]', reason: expect.stringContaining(text) }];

describe.for(['embedded', 'aws'])('on the %s store', (store) => {
  test('SS8: a publish goes by key, partition number or binding key, or is returned', async () => {
    const { ch, call, contents } = await start({ store });
    await call('PUT super-streams/regions', { binding_keys: ['eu', 'us'] });
    const returned = [];
    ch.on('return', ({ fields }) => returned.push(fields.routingKey));
    const publish = ([exchange, key], text, options?) =>
      send(ch, { exchange, key, mandatory: true, ...options }, text);

    await publish(['clicks', '1'], 'a');
    await publish(['clicks', '0'], 'b', { CC: ['1'] });
    await publish(['clicks', '0'], 'c', { headers: { 'x-varve-key': VISITOR } });
    await publish(['regions', 'us'], 'd');
    await publish(['clicks', '3'], 'x');
    await publish(['regions', '0'], 'x');

    expect(await contents()).toEqual(['b', 'ab', 'c']);
    expect(await contents('regions')).toEqual(['', 'd']);
    expect(returned).toEqual(['3', '0']);
  });

  test('SS8: a binding spreads messages by routing key, once for each idempotency key', async () => {
    const { call, contents } = await start({ store });
    const asStream = { ...TO_CLICKS, destination_type: 'stream' };
    expect(await call('POST exchanges/amq.topic/bindings', asStream)).toMatchObject({
      status: 404,
      actual_kind: 'super_stream',
    });
    await call('POST exchanges/amq.topic/bindings', TO_CLICKS);
    const message = { text: 'a', idempotency_key: 'once', routing_key: VISITOR };

    await call('POST exchanges/amq.topic/messages', {
      messages: [message],
    });
    expect(await contents()).toEqual(['', '', 'a']);
    const again = { messages: [{ ...message, key: VISITOR }] };
    expect(await call('POST super-streams/clicks/messages?keep_first=true', again)).toMatchObject({
      duplicates: 1,
    });
    expect(await contents()).toEqual(['', '', 'a']);
  });

  test('SS7: it takes unrouted and delayed messages as an alternate exchange', async () => {
    const { api, call, contents } = await start({ store });
    await call('PUT exchanges/later', {
      type: 'direct',
      delayed: true,
      alternate_exchange: 'clicks',
    });
    await call('POST exchanges/later/messages', {
      messages: [
        { text: 'b', key: VISITOR, delay_ms: 60_000 },
        { text: 'a', routing_key: VISITOR },
      ],
    });
    await api.clock.advance(60_000);
    await api.release();

    expect(await contents()).toEqual(['', '', 'ab']);
  });

  test('SS7: it takes the messages of a schedule', async () => {
    const { api, call, contents } = await start({ store });
    await call('PUT schedules/n', {
      exchange: 'clicks',
      delay: '1m',
      message: { text: 'a', key: VISITOR },
    });
    await api.clock.advance(60_000);
    await runSchedules(api.components, api.clock.nowMs());
    await api.release();

    expect(await contents()).toEqual(['', '', 'a']);
  });

  test('SS7: it takes dead letters', async () => {
    const { ch, call, contents } = await start({ store });
    await call('PUT queues/q', { dead_letter_exchange: 'clicks', dead_letter_routing_key: '0' });

    await call('POST queues/q/messages', { messages: [{ text: 'a', key: VISITOR }] });
    ch.reject(await ch.get('q'), false);

    await until(async () => expect(await contents()).toEqual(['', '', 'a']));
  });

  test('SS7: a client can declare it, and bind its partitions and other queues', async () => {
    const { ch, contents } = await start({ store });
    await ch.assertExchange('clicks', 'direct');
    await ch.assertExchange('clicks', 'direct', { arguments: { 'x-super-stream': true } });
    await ch.assertQueue('clicks-0', { arguments: { 'x-queue-type': 'stream' } });
    await ch.bindQueue('clicks-0', 'clicks', '0');
    await ch.assertQueue('audit');
    await ch.bindQueue('audit', 'clicks', '1');

    await send(ch, { exchange: 'clicks', key: '0', headers: { 'x-varve-key': VISITOR } }, 'a');
    await send(ch, { exchange: 'clicks', key: '1' }, 'b');

    expect(await contents()).toEqual(['a', 'b', '']);
    expect(await drain(ch, 'audit')).toBe('b');
  });

  test('SS7: another exchange of its name is refused over HTTP, and otherwise keeps its meaning and outlives it', async () => {
    const { ch, call, contents } = await start({ store });
    expect(await call('PUT exchanges/clicks', { type: 'direct' })).toMatchObject({
      status: 409,
      code: 'name_taken',
    });
    await call('POST definitions', { exchanges: [{ name: 'clicks', type: 'direct' }] });
    expect(await call('PUT exchanges/clicks', { type: 'direct' })).toMatchObject({ status: 200 });
    await ch.assertExchange('clicks', 'direct');
    await send(ch, { exchange: 'clicks', key: '1' }, 'a');
    expect(await contents()).toEqual(['', '', '']);

    await call('DELETE super-streams/clicks');
    expect(await call('GET exchanges/clicks')).toMatchObject({ status: 200 });
  });

  test('SS9: its deletion removes the exchange and the bindings to it', async () => {
    const { broker, ch, call, contents } = await start({ store });
    const publish = (channel) => send(channel, { exchange: 'clicks', key: '0' }, 'a');
    await ch.bindExchange('clicks', 'amq.topic', '#');
    await call('DELETE super-streams/clicks');
    expect((await call('GET exchanges/amq.topic/bindings')).items).toEqual([]);
    expect(await codeOf(broker.open(), publish)).toBe(404);

    // As after an interrupted deletion.
    await call('PUT exchanges/clicks', { type: 'direct', arguments: { super_stream: true } });
    expect(await codeOf(broker.open(), publish)).toBe(404);

    await call('PUT super-streams/clicks', { partitions: 1 });
    await publish(ch);
    expect(await contents()).toEqual(['a']);
  });

  test("SS9: its deletion leaves an exchange with the application's own bindings", async () => {
    const { api, ch, call, contents } = await start({ store });
    await ch.assertExchange('clicks', 'direct');
    await ch.assertQueue('mail');
    await ch.bindQueue('mail', 'clicks', 'created');
    await ch.bindExchange('clicks', 'amq.fanout', '');
    const logged = { event: 'exchange_feeds_super_stream', exchange: 'clicks' };
    expect(api.warnings).toMatchObject([logged, logged]);

    await call('DELETE super-streams/clicks');
    await send(ch, { exchange: 'amq.fanout', key: 'created' }, 'a');
    await send(ch, { exchange: 'clicks', key: 'created' }, 'b');
    expect((await call('GET queues/mail')).depth).toBe(2);

    await call('PUT super-streams/clicks', { partitions: 1 });
    await send(ch, { exchange: 'clicks', key: '0' }, 'c');
    expect(await contents()).toEqual(['c']);
  });

  test('SS7 POL8: definitions use it as an exchange, and their export restores that', async () => {
    const { call } = await start({ store });
    const imported = await call('POST definitions', {
      super_streams: [{ name: 'views', partitions: 3 }],
      queues: [{ name: 'q', dead_letter_exchange: 'views' }],
      bindings: [{ ...TO_CLICKS, source: 'amq.topic', destination: 'views' }],
    });
    expect([imported.status, imported.warnings]).toEqual([200, undefined]);
    const { status: _, ...exported } = await call('GET definitions');

    const copy = await start({ store });
    await copy.call('POST definitions', exported);
    await send(copy.ch, { exchange: 'amq.topic', key: VISITOR }, 'a');
    expect(await copy.contents('views')).toEqual(['', '', 'a']);
  });

  test('POL14: an exported super stream is imported as one, once', async () => {
    const { ch, call, contents } = await start({ store });
    const exported = exportOf(['0', '1', '2']);
    expect(await call('POST definitions', exported)).toMatchObject({ unsupported: [] });
    expect(await call('POST definitions', exported)).toMatchObject({
      changes: [],
      unsupported: [],
    });
    expect((await call('GET definitions')).super_streams[0]).toEqual({
      name: 'bills',
      partitions: 3,
      max_age: '7D',
    });

    await send(ch, { exchange: 'bills', key: '2' }, 'a');
    expect(await contents('bills')).toEqual(['', '', 'a']);
  });

  test('POL14: an imported binding decides before the key of a message', async () => {
    const { ch, call, contents } = await start({ store });
    await call('POST definitions', exportOf(['0', '1', '2']));
    await send(ch, { exchange: 'bills', key: '0', headers: { 'x-varve-key': VISITOR } }, 'a');

    expect(await contents('bills')).toEqual(['a', '', '']);
  });

  test('POL14: streams that are named after binding keys keep their names', async () => {
    const { ch, call, read } = await start({ store });
    const { unsupported } = await call('POST definitions', exportOf(['us', 'eu']));
    await send(ch, { exchange: 'bills', key: 'eu' }, 'a');

    expect(await read('bills-eu')).toBe('a');
    expect(unsupported).toEqual(listing('"bills-us" would be renamed to "bills-0"'));
  });

  test('POL14: a super stream that was created first replaces them, and their other bindings follow', async () => {
    const { ch, call, contents } = await start({ store });
    const exported = exportOf(['us', 'eu']);
    const [{ reason }] = (await call('POST definitions?dry_run=true', exported)).unsupported;
    await call('PUT super-streams/bills', JSON.parse(reason.slice(reason.indexOf('{'))));
    exported.bindings.push({
      source: 'amq.fanout',
      destination: 'bills-us',
      destination_type: 'queue',
    });
    const { unsupported } = await call('POST definitions', exported);
    expect(unsupported[1].reason).toContain('"bills-eu" is named "bills-1"');

    await send(ch, { exchange: 'amq.fanout' }, 'a');
    await send(ch, { exchange: 'bills', key: 'eu' }, 'b');
    expect(await contents('bills')).toEqual(['a', 'b']);
  });
});

test.for([
  ['its own', (exported) => exported.queues.pop()],
  ['different arguments', (exported) => delete exported.queues[0].arguments['x-max-age']],
  ['"bills-1"', (exported) => exported.queues.push({ name: 'bills-1' })],
  ['1 to 1000', (exported) => exported.bindings.splice(0)],
  ['"bills-eu" already exists', (_, call) => call('PUT streams/bills-eu')],
  ['"bills" already exists', (_, call) => call('POST definitions', exportOf(['us', 'eu'], {}))],
])(
  'POL14: an export stays an exchange and streams, with the cause: %s',
  async ([cause, change]) => {
    const { call } = await start();
    const exported = exportOf(['us', 'eu']);
    await change(exported, call);

    expect((await call('POST definitions', exported)).unsupported.slice(0, 1)).toEqual(
      listing(cause),
    );
    expect(await call('GET super-streams/bills')).toMatchObject({ status: 404 });
    expect(await call('GET streams/bills-us')).toMatchObject({ status: 200 });
  },
);

test.for([
  [{ alternateExchange: 'amq.fanout' }, ''],
  [{ autoDelete: true }, ''],
  [{ alternateExchange: 'amq.fanout', arguments: { 'x-super-stream': true } }, 'a'],
])('SS7: a direct exchange with options joins only on request: %j', async ([options, stored]) => {
  const { ch, read } = await start();
  await ch.assertExchange('clicks', 'direct', options);
  await send(ch, { exchange: 'clicks', key: '1' }, 'a');

  expect(await read('clicks-1')).toBe(stored);
});

test('SS7: looking for its exchange creates none, and does not advise hiding it', async () => {
  const { ch, call } = await start();
  await ch.checkExchange('clicks');

  for (const path of ['clicks', 'clicks/bindings'])
    expect(await call(`GET exchanges/${path}`)).toMatchObject({
      code: 'exchange_not_found',
      actual_kind: 'super_stream',
      hint: expect.stringContaining('without declaring'),
    });
});

test('SS7: an instance follows a super stream that another recreates with more or fewer partitions', async () => {
  const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
  const { ch } = await start({ store: 'aws', aws });
  const { call, contents } = await start({ store: 'aws', aws });
  await ch.assertExchange('front', 'direct', { alternateExchange: 'clicks' });

  for (const partitions of [3, 5, 1]) {
    await call('DELETE super-streams/clicks');
    await call('PUT super-streams/clicks', { partitions });
    const key = String(partitions - 1);
    await send(ch, { exchange: 'front', key }, 'a');
    await send(ch, { exchange: 'clicks', key }, 'b');
    expect(await contents()).toEqual([...Array(partitions - 1).fill(''), 'ab']);
  }
});

test('SS7 MG1: the management API shows its exchange and bindings before their first use', async () => {
  const { api } = await start();
  const get = async (path) => (await api.call(`GET /api/exchanges/%2F/clicks${path}`)).json();

  expect(await get('')).toMatchObject({ type: 'direct', arguments: { 'x-super-stream': true } });
  expect((await get('/bindings/source'))[2]).toMatchObject({
    destination: 'clicks-2',
    routing_key: '2',
    arguments: { 'x-stream-partition-order': 2 },
  });
});

test('SS7 A5: publishing and binding need write on its name', async () => {
  const { api } = await start();
  await requireTokens(api);
  const broker = await startBroker(api);
  const as = async (scope) => broker.open({ username: '', password: await sign({ scope }) });
  const publish = (ch) => send(ch, { exchange: 'clicks', key: '0' }, 'a');
  const bind = (ch) => ch.bindExchange('clicks', 'amq.topic', '#');

  for (const act of [publish, bind]) {
    expect(await codeOf(as('read:*/* write:*/clicks-0'), act)).toBe(403);
    expect(await codeOf(as('read:*/amq.topic write:*/clicks'), act)).toBe(200);
  }
});
