/** A description can be declared again, and a message means the same in every method. */
import { describe, expect } from 'vitest';
import { declarationOf } from '../../lib/client/resources/declaration.ts';
import { pushEvent } from '../../lib/testing/testing.ts';
import OPENAPI from '../golden/openapi.json' with { type: 'json' };
import { test } from '../support/api-test.ts';
import { all, clientOf } from '../support/client/client-api.ts';

const TARGET = { url: 'https://shop.example/hook', paused: true };

/** How to reach a resource by name, and declarations of it. */
const RESOURCES = {
  stream: [
    (client, name) => client.stream(name),
    [{}, { maxAge: '7D', deduplication: { header: 'id', cacheTtl: '1h' } }],
  ],
  queue: [
    (client, name) => client.queue(name),
    [
      {},
      { maxPriority: 3, backoff: { jitter: 0.5 }, messageTtl: '1h', overflow: 'reject-publish' },
    ],
  ],
  group: [
    (client, name) => client.group({ stream: 's', name }),
    [
      {},
      { ordering: 'key', filter: { regionName: 'eu' }, routingKeyGlobs: ['a.*'] },
      { filter: 'a,b' },
    ],
  ],
  'group of a super stream': [
    (client, name) => client.group({ superStream: 'parts', name }),
    [{ maxAttempts: 2 }],
  ],
  'super stream': [
    (client, name) => client.superStream(name),
    [{ partitions: 2, maxLength: 5 }, { bindingKeys: ['eu', 'us'] }],
  ],
  exchange: [
    (client, name) => client.exchange(name),
    [
      { type: 'topic', alternateExchange: 'x', deduplication: {} },
      { type: 'direct', delayed: true },
      { type: 'x-delayed-message', delayedType: 'headers', arguments: { 'x-match': 'any' } },
      { type: 'x-consistent-hash', arguments: { hash_on: 'id' }, internal: true },
    ],
  ],
  policy: [
    (client, name) => client.policy(name),
    [{ pattern: '^z', definition: { 'max-length': 5 }, applyTo: 'queues', priority: 2 }],
  ],
  'operator policy': [
    (client, name) => client.operatorPolicy(name),
    [{ pattern: '^z', definition: { 'max-length': 5 } }],
  ],
  schedule: [
    (client, name) => client.schedule(name),
    [
      {
        exchange: 'x',
        every: '1h',
        message: { json: {}, routingKey: 'a.b', contentType: 'a/b+json' },
      },
      {
        stream: 's',
        cron: '0 9 * * MON',
        timezone: 'Asia/Tokyo',
        message: { text: 'é', key: 'k' },
      },
      {
        queue: 'q',
        at: '2035-01-01T00:00:00Z',
        paused: true,
        message: { body: Uint8Array.of(255) },
      },
    ],
  ],
  'push target': [
    (client, name) => client.queue(`${name}-pushed`).push,
    [{ ...TARGET, format: 'batch', batchSize: 5, rate: { calls: 2 } }],
  ],
};

async function prepared(api, options?) {
  const client = clientOf(api, options);
  await client.stream('s').declare();
  await client.superStream('parts').declare({ partitions: 2 });
  await client.exchange('x').declare({ type: 'topic' });
  for (const name of ['q', 'one-pushed', 'copy-pushed']) await client.queue(name).declare();
  await client.exchange('x').bind({ destination: 's', routingKey: 'a.*' });
  return client;
}

const declare = (resource, fields) => (resource.declare ?? resource.set).call(resource, fields);

describe('a description', () => {
  const cases = Object.entries(RESOURCES).flatMap(([kind, [open, declarations]]) =>
    declarations.map((declaration, number) => [kind, number, open, declaration]),
  );

  test.for(cases)(
    'LR14: of a %s is declared again unchanged (%i)',
    async ([, , open, declaration], { api }) => {
      const client = await prepared(api);
      const one = open(client, 'one');
      const copy = open(client, 'copy');
      await declare(one, declaration);
      await declare(copy, await one.describe());
      const before = await client.definitions.export();

      await declare(one, await one.describe());
      await declare(one, JSON.parse(JSON.stringify(await (one.info?.() ?? one.describe()))));
      await declare(copy, declaration);

      expect(await client.definitions.export()).toBe(before);
    },
  );

  test('LR14: from a list is declared again, without the values of a policy', async ({ api }) => {
    const client = await prepared(api);
    await client.group({ stream: 's', name: 'g' }).declare({ maxAttempts: 2 });
    const definition = { 'max-length': 5, 'alternate-exchange': 'other' };
    await client.policy('p').set({ pattern: '.', definition });
    const before = await client.definitions.export();

    for await (const one of client.queues()) await client.queue(one.name).declare(one);
    for await (const one of client.streams({ prefix: 's' }))
      await client.stream(one.name).declare(one);
    for await (const one of client.superStreams()) await client.superStream(one.name).declare(one);
    for await (const one of client.exchanges({ prefix: 'x' }))
      await client.exchange(one.name).declare(one);
    for await (const one of client.exchange('x').bindings()) await client.exchange('x').bind(one);
    for await (const one of client.policies()) await client.policy(one.name).set(one);
    for await (const one of client.stream('s').groups())
      await client.group({ stream: 's', name: one.name }).declare(one);

    expect(await client.definitions.export()).toBe(before);
  });

  test('LR14: yields to a setting beside it, and hides no misspelt one', async ({ api }) => {
    const client = await prepared(api);
    const described = await client.stream('t').declare({ maxLength: 5, maxAge: '7D' });

    const { settings } = await client.stream('u').declare({ ...described, maxLength: 6 });

    expect(settings).toEqual({ max_length: 6, max_age: '7D' });
    await expect(client.stream('v').declare({ ...described, maxLenght: 6 })).rejects.toThrow(
      'max_lenght',
    );
    await expect(client.stream('v').declare({ messages: 6 })).rejects.toThrow('"messages"');
  });

  test('LR14: of a push target keeps its credentials, or asks for them', async ({ api }) => {
    const client = await prepared(api);
    const { push } = client.queue('q');
    const described = await push.set({ ...TARGET, authorization: 'Bearer a', headers: { a: 'b' } });

    expect(await push.set({ ...described, concurrency: 3 })).toMatchObject({
      concurrency: 3,
      has_authorization: true,
      has_headers: true,
    });
    const refusal = { code: 'invalid_request', details: { field: 'authorization' } };
    await expect(push.set({ ...described, url: `${TARGET.url}/2` })).rejects.toMatchObject(refusal);
    await expect(client.queue('one-pushed').push.set(described)).rejects.toMatchObject(refusal);
    expect(await push.set({ ...described, authorization: null, headers: null })).toMatchObject({
      has_authorization: false,
    });
  });

  const TICK = { queue: 'q', every: '1h', message: { text: 'a' } };

  test.for([
    ['schedule', 'state', { ...TICK, state: 'paused' }],
    ['schedule', 'state', { ...TICK, state: 'DISABLED', name: 'one' }],
    ['push target', 'status', { url: TARGET.url, status: 'paused' }],
    ['push target', 'status', { url: TARGET.url, status: { state: 'paused' } }],
    ['group', 'settings', { settings: { lease: '1m' }, push: TARGET }],
    ['policy', 'name', { name: 'other', pattern: '^z', definition: {} }],
    ['policy', 'name', { name: 'a', pattern: '^z', definition: {}, applyTo: 'all', priority: 1 }],
  ])('LR14: of a %s is not assumed from the word %s', async ([kind, field, given], { api }) => {
    const resource = RESOURCES[kind][0](await prepared(api), 'one');

    await expect(declare(resource, given)).rejects.toThrow(field);
  });

  test.for([
    ['queue', { push: TARGET }],
    ['group', { push: TARGET }],
    ['stream', { retention: '7D' }],
    ['push target', { status: 'paused' }],
  ])('LR14: of a %s hides no %j beside it', async ([kind, mistake], { api }) => {
    const [open, [declaration]] = RESOURCES[kind];
    const resource = open(await prepared(api), 'one');
    await declare(resource, declaration);

    await expect(declare(resource, { ...(await resource.describe()), ...mistake })).rejects.toThrow(
      Object.keys(mistake)[0],
    );
  });

  test('LR14: of a schedule is paused and resumed by paused, not by state', async ({ api }) => {
    const schedule = (await prepared(api)).schedule('c');
    const refusal = { details: { field: 'state' }, message: expect.stringContaining('set paused') };
    const active = await schedule.set(TICK);

    for (const state of ['paused', 'DISABLED'])
      await expect(schedule.set({ ...active, state })).rejects.toMatchObject(refusal);
    const paused = await schedule.set({ ...active, paused: true });
    expect(paused.state).toBe('paused');
    await expect(schedule.set({ ...paused, state: 'active' })).rejects.toMatchObject(refusal);
    expect(await schedule.set({ ...paused, paused: false })).toMatchObject({ state: 'active' });
  });

  test('LR14: of a target with credentials replaces it as any other does', async ({ api }) => {
    const { push } = (await prepared(api)).queue('q');
    const { secrets, concurrency, ...described } = await push.set({
      ...TARGET,
      authorization: 'Bearer a',
      concurrency: 3,
      rate: { calls: 2 },
    });
    await push.update({ headers: { a: 'b' } });

    const replaced = await push.set({ ...described, rate: undefined, paused: null });

    expect(replaced).toMatchObject({
      rate: null,
      concurrency: 10,
      paused: true,
      has_authorization: true,
      has_headers: false,
    });
    expect(replaced.secrets).toBeUndefined();
  });

  test.for([
    ['stream', '/v1/streams/{stream}'],
    ['queue', '/v1/queues/{queue}'],
    ['group', '/v1/streams/{stream}/groups/{group}'],
    ['group', '/v1/super-streams/{super_stream}/groups/{group}'],
    ['superStream', '/v1/super-streams/{super_stream}'],
    ['exchange', '/v1/exchanges/{exchange}'],
    ['policy', '/v1/policies/{policy}'],
    ['schedule', '/v1/schedules/{schedule}'],
    ['push', '/v1/queues/{queue}/push'],
  ])('LR14: of a %s has no field that its declaration would refuse (%s)', ([kind, path]) => {
    const fieldsOf = ({ $ref, properties, allOf = [] }) =>
      $ref
        ? fieldsOf(OPENAPI.components.schemas[$ref.split('/').pop()])
        : [...Object.keys(properties ?? {}), ...allOf.flatMap(fieldsOf)];
    const fieldsIn = ({ content }) => fieldsOf(content['application/json'].schema);
    const { get, put } = OPENAPI.paths[path];
    const described = [get.responses[200], put.responses[201]].flatMap(fieldsIn);
    const report = { state: 'idle', kept: 'all' };
    const fields = described.map((name) => [name, name === 'settings' ? {} : report]);

    const sent = declarationOf(kind, Object.fromEntries(fields));

    expect(fieldsIn(put.requestBody)).toEqual(expect.arrayContaining(Object.keys(sent)));
  });
});

describe('a message', () => {
  /** Each returns the message as it is stored or pushed. */
  const TAKERS = {
    async publish(client, message) {
      await client.stream('s').publish(message);
      return (await all(client.read({ stream: 's' })))[0];
    },
    async publisher(client, message) {
      await client.publisher({ stream: 's' }).publish(message);
      return (await all(client.read({ stream: 's' })))[0];
    },
    async queue(client, message) {
      await client.queue('q').publish(message);
      return (await client.queue('q').get())[0];
    },
    async exchange(client, message) {
      await client.exchange('x').publish(message);
      return (await all(client.read({ stream: 's' })))[0];
    },
    async 'super stream'(client, message) {
      const [{ stream }] = await client.superStream('parts').publish(message);
      return (await all(client.read({ stream })))[0];
    },
    async schedule(client, message) {
      const { message: set } = await client
        .schedule('c')
        .set({ stream: 's', every: '1h', message });
      return { routingKey: set.routing_key, contentType: set.content_type };
    },
    pushEvent(_client, message, onWarning) {
      const [{ varve }] = pushEvent({ ...message, offset: 3, attempt: 2 }, { onWarning }).Records;
      return { routingKey: varve.routing_key, contentType: varve.content_type };
    },
  };

  test.for(Object.keys(TAKERS))(
    'LR14: has the same meaning and warnings in %s',
    async (taker, { api }) => {
      const warnings = [];
      const onWarning = (message) => warnings.push(message);
      const client = await prepared(api, { onWarning });
      const message = {
        text: 'a',
        key: 'k',
        routing_key: 'a.b',
        content_type: 'text/csv',
        headers: { 'x-geo-lat': 1 },
      };

      const taken = await TAKERS[taker](client, message, onWarning);
      await expect(
        async () => await TAKERS[taker](client, { ...message, header: {} }, onWarning),
      ).rejects.toThrow('unknown message option "header"');

      expect(taken).toMatchObject({ routingKey: 'a.b', contentType: 'text/csv' });
      expect(warnings).toEqual([expect.stringContaining('no geo filter matches')]);
    },
  );

  test('LR14: of a schedule is refused with a delay in either spelling', async ({ api }) => {
    const schedule = (await prepared(api)).schedule('c');
    for (const delay of [{ delayMs: 5 }, { delay_ms: 5 }])
      await expect(
        schedule.set({ stream: 's', every: '1h', message: { text: '', ...delay } }),
      ).rejects.toThrow('remove message.delay_ms');
  });

  const BODY = '{"id": 12345678901234567890, "price": 1.10}';
  const HEADERS = '{"id":12345678901234567890}';
  const LINE = `{"json":${BODY},"key":"k","headers":${HEADERS},"properties":{"priority":1}}`;
  const headers = { 'content-type': 'application/json' };

  test('LR14: from a description keeps its digits until it is changed', async ({ api }) => {
    const schedule = (await prepared(api)).schedule('c');
    const body = `{"stream":"s","every":"1h","message":${LINE}}`;
    await api.call('PUT /v1/schedules/c', { headers, body: Buffer.from(body) });
    const shown = async () => Buffer.from((await api.call('GET /v1/schedules/c')).bytes).toString();

    const described = await schedule.set({ ...(await schedule.describe()), every: '2h' });
    expect(await shown()).toContain(`"message":${LINE}`);

    described.message.json.id = 1;
    await schedule.set(described);
    expect(await shown()).toContain('"json":{"id":1,"price":1.1}');
  });

  test('LR14: that is one long number keeps its digits until it is changed', async ({ api }) => {
    const schedule = (await prepared(api)).schedule('c');
    const json = '"json":12345678901234567890';
    const body = `{"stream":"s","every":"1h","message":{${json}}}`;
    await api.call('PUT /v1/schedules/c', { headers, body: Buffer.from(body) });
    const shown = async () => Buffer.from((await api.call('GET /v1/schedules/c')).bytes).toString();
    const described = await schedule.describe();

    await schedule.set({ ...described, message: { ...described.message, key: 'k' } });
    expect(await shown()).toContain(json);

    await schedule.set({ ...described, message: { ...described.message, json: 7 } });
    expect(await shown()).toContain('"json":7');
  });

  test('LR14: that was read and spread must not lose its headers', async ({ api }) => {
    const warnings = [];
    const client = await prepared(api, { onWarning: (message) => warnings.push(message) });
    await client.stream('s').publish({ text: 'a', headers: { a: 1 } });
    const [read] = await all(client.read({ stream: 's' }));

    await client
      .queue('q')
      .publish({ ...read, headers: read.headers, properties: read.properties });
    await expect(client.queue('q').publish({ ...read, key: 'z' })).rejects.toThrow(
      'would lose its headers and properties',
    );
    expect(warnings).toEqual([]);
  });

  test('LR14: that was read or is delayed can be published as it is', async ({ api }) => {
    const warnings = [];
    const client = await prepared(api, { onWarning: (message) => warnings.push(message) });
    const body = `{"messages":[${LINE},${LINE.slice(0, -1)},"delay_ms":60000}]}`;
    await api.call('POST /v1/streams/s/messages', { headers, body: Buffer.from(body) });
    const [read] = await all(client.read({ stream: 's' }));
    const [{ id }] = await all(client.delayed.list());
    const delayed = [(await client.delayed.get(id)).message, await client.delayed.getMessage(id)];

    await client.queue('q').publish([read, ...delayed]);

    const copies = await client.queue('q').get({ max: 3 });
    expect(
      copies.map((one) => [one.text(), one.headersText, one.key, one.properties.priority]),
    ).toEqual(Array(3).fill([BODY, HEADERS, 'k', 1]));
    expect(warnings).toEqual([]);
  });
});

test('IN20: the client passes on the warnings of a declaration', async ({ api }) => {
  const warnings = [];
  const client = clientOf(api, { onWarning: (message) => warnings.push(message) });

  await client.stream('s').declare({ maxAge: '60m' });
  await client.policy('p').set({ pattern: '^z', definition: { 'max-age': '61m' } });
  await client.definitions.apply({ streams: [{ name: 't', max_age: '62m' }] });

  expect(warnings).toEqual(
    [60, 61, 62].map((count) => expect.stringContaining(`${count} minutes`)),
  );
});
