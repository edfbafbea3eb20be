/** An idempotency key names one message, on every kind of destination. */
import { describe, expect, onTestFinished } from 'vitest';
import { prepareMessage } from '../../../lib/client/publish/outgoing-message.ts';
import { encodeBatch } from '../../../lib/client/publish/publish-batch.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { createApi } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { metricValue } from '../../support/http/metric-values.ts';

const clocked = inProcess('its hand on the clock');
const faulty = inProcess('faults in the store');
const custom = inProcess('options of its own');

const HOUR_MS = 3_600_000;
const REFUSED = { status: 409, code: 'idempotency_key_reused', retryable: false };
const OWN = { 'Varve-Idempotency-Key': 'k' };
const USUAL = { 'Idempotency-Key': 'k' };
const PATHS = ['streams/s', 'queues/q', 'super-streams/p', 'exchanges/x'];

const message = (text, idempotency_key, more = {}) => ({
  text,
  idempotency_key,
  key: 'a',
  ...more,
});
const unkeyed = (...texts) => ({ messages: texts.map((text) => message(text, undefined)) });

async function send(api, line, ...[body, headers = {}]) {
  const response = await api.call(line.replace(' ', ' /v1/'), { body, headers });
  return { ...(response.text && response.json()), status: response.status };
}
const texts = async (api, stream) =>
  (await send(api, `GET streams/${stream}/messages?from=first`)).messages.map(({ text }) => text);
const bind = (api, destination, routing_key = '') =>
  send(api, 'POST exchanges/x/bindings', { destination_type: 'stream', destination, routing_key });

/** Returns a function that publishes to the path. Its result counts the accepted messages in `taken`. */
async function declare(api, path) {
  for (const one of ['streams/s', 'streams/t', 'queues/q']) await send(api, `PUT ${one}`);
  await send(api, 'PUT super-streams/p', { partitions: 1 });
  await send(api, 'PUT exchanges/x', { type: 'fanout', delayed: true });
  await bind(api, 's');
  return async (body, { query = '', headers = {} } = {}) => {
    const sent = Array.isArray(body) ? { messages: body } : body;
    const result = await send(api, `POST ${path}/messages${query}`, sent, headers);
    const stored = result.stored ?? result.destinations?.[0].stored ?? 0;
    return { ...result, taken: stored + (result.held?.length ?? 0) };
  };
}

describe.each(PATHS)('%s', (path) => {
  test.for([{ text: 'placed ' }, { key: 'b' }, { routing_key: 'r' }, { key: 'ap', text: 'laced' }])(
    'M16: a message that differs in %j refuses its request',
    async (change, { api }) => {
      const publish = await declare(api, path);
      await publish([message('placed', '1'), message('placed', '2')]);
      const others = [message('new', '3'), message('placed', '1', change), message('paid', '2')];

      expect(await publish(others)).toMatchObject({
        ...REFUSED,
        side_effects: 'none',
        field: 'messages[1].idempotency_key',
        reused: [
          { index: 1, idempotency_key: '1' },
          { index: 2, idempotency_key: '2' },
        ],
        message: expect.stringMatching(/"1" .* which is stored.*key of its own.*keep_first=true$/),
      });
      expect(await publish([others[0], message('placed', '1')])).toMatchObject({ taken: 1 });
    },
  );

  test('M16: headers, properties, the content type and the format are not compared', async ({
    api,
  }) => {
    const publish = await declare(api, path);
    await publish([message('{"a": 1}', 'k')]);
    const frame = encodeBatch([
      prepareMessage({ text: '{"a": 1}', key: 'a', idempotencyKey: 'k' }),
    ]);
    const changes = {
      headers: { h: 1 },
      properties: { type: 't' },
      content_type: 'text/x',
      routing_key: '',
    };

    expect([
      await publish([message('{"a": 1}', 'k', changes)]),
      await publish(frame.body, { headers: { 'content-type': frame.contentType } }),
      await publish('{"a": 1}', {
        query: '?key=a',
        headers: { ...OWN, 'content-type': 'application/json' },
      }),
      await publish('{"a": 1}', { query: '?key=a&raw=true', headers: USUAL }),
    ]).toMatchObject(Array(4).fill({ status: 200, taken: 0 }));
  });

  test('M16: a request cannot give one key to two different messages', async ({ api }) => {
    const publish = await declare(api, path);

    expect(await publish([message('a', 'k'), message('b', 'k')])).toMatchObject({
      ...REFUSED,
      reused: [{ index: 1 }],
      message: expect.stringContaining('two different messages of this request'),
    });
    expect(await publish([message('b', 'k')])).toMatchObject({ taken: 1 });
  });

  test.for([OWN, USUAL])('M16: the header %j names one batch', async (headers, { api }) => {
    const publish = await declare(api, path);
    await publish(unkeyed('a', 'b'), { headers });

    for (const batch of [unkeyed('a', 'b', 'c'), unkeyed('a'), unkeyed('b', 'a')])
      expect(await publish(batch, { headers })).toMatchObject({
        ...REFUSED,
        reused: [{ idempotency_key: 'k' }],
      });
    expect(await publish(unkeyed('a', 'b'), { headers })).toMatchObject({ status: 200, taken: 0 });
  });

  test('M16: a delayed message is compared without its delay', async ({ api }) => {
    const publish = await declare(api, path);
    await publish([message('a', 'k', { delay_ms: HOUR_MS })]);

    for (const delay of [{ delay_ms: HOUR_MS }, { delay_ms: 2 * HOUR_MS }, {}]) {
      expect(await publish([message('a', 'k', delay)])).toMatchObject({ status: 200, taken: 0 });
      expect(await publish([message('b', 'k', delay)])).toMatchObject(REFUSED);
    }
  });

  test('M17: keep_first makes another message a duplicate, and still records its own', async ({
    api,
  }) => {
    const publish = await declare(api, path);
    const query = '?keep_first=true';

    expect(await publish([message('a', 'k'), message('b', 'k')], { query })).toMatchObject({
      taken: 1,
    });
    expect(await publish(unkeyed('c', 'd'), { query, headers: OWN })).toMatchObject({
      status: 200,
      taken: 0,
    });
    expect(await publish([message('b', 'k')])).toMatchObject(REFUSED);
  });

  test.for([USUAL, { 'X-Idempotency-Key': 'k'.repeat(999) }])(
    'M18: a raw request with header %# is stored once for each body',
    async (headers, { api }) => {
      const publish = await declare(api, path);
      const query = '?raw=true&key=a';
      const results = [];
      for (const body of ['a', 'b', 'a', 'b', 'c'])
        results.push(await publish(body, { query, headers }));
      results.push(await publish('d', { query: `${query}&keep_first=true`, headers }));

      expect(results).toMatchObject([1, 1, 0, 0, 1, 0].map((taken) => ({ status: 200, taken })));
    },
  );

  test('M18: raw does not exempt a key in the header of Varve', async ({ api }) => {
    const publish = await declare(api, path);
    const request = { query: '?raw=true&key=a', headers: { ...OWN, ...USUAL } };
    await publish('a', request);

    expect(await publish('b', request)).toMatchObject(REFUSED);
  });
});

clocked(
  'M16: a key names another message after its window, and a refusal is counted',
  async ({ api }) => {
    const publish = await declare(api, 'streams/s');
    await publish([message('a', 'k')]);
    await publish([message('b', 'k')]);
    await api.clock.advance(24 * HOUR_MS);
    await publish([message('b', 'k')]);

    expect(await texts(api, 's')).toEqual(['a', 'b']);
    expect(
      await metricValue(api, 'varve_refused_appends_total{code="idempotency_key_reused"}'),
    ).toBe(1);
  },
);

describe.each(['embedded', 'aws'])('on the %s store', (store) => {
  async function start() {
    const api = createApi({ store });
    onTestFinished(() => api.close());
    return { api, publish: await declare(api, 'streams/s') };
  }

  custom('M18: a later body has its own window', async () => {
    const { api, publish } = await start();
    const request = { query: '?raw=true', headers: USUAL };
    for (const body of ['a', 'b', 'b']) {
      await publish(body, request);
      await api.clock.advance(13 * HOUR_MS);
    }

    expect(await texts(api, 's')).toEqual(['a', 'b']);
  });

  custom('M18 M11: a delayed repeat names the message with its own body', async () => {
    const { api, publish } = await start();
    const query = `?raw=true&deliver_at=${api.clock.nowMs() + HOUR_MS}`;
    const first = [];
    for (const body of ['a', 'b']) {
      first.push((await publish(body, { query, headers: USUAL })).held);
      await api.clock.advance(100);
    }

    for (const [at, body] of ['a', 'b'].entries())
      expect((await publish(body, { query, headers: USUAL })).already_held).toEqual(first[at]);
  });
});

describe('with several destinations', () => {
  async function start(api) {
    for (const stream of ['s', 't']) await send(api, `PUT streams/${stream}`);
    await send(api, 'PUT exchanges/x', { type: 'direct' });
    await send(api, 'PUT super-streams/p', { binding_keys: ['eu', 'us'] });
    await bind(api, 's', 'eu');
    await bind(api, 't', 'us');
  }
  const to = (routing_key, text, key) => message(text, key, { routing_key });

  test('M16: a repeat is a duplicate although its bindings have changed', async ({ api }) => {
    await start(api);
    const body = { messages: [to('eu', 'a'), to('us', 'b')] };
    await send(api, 'POST exchanges/x/messages', body, OWN);
    await bind(api, 's', 'us');

    expect(await send(api, 'POST exchanges/x/messages', body, OWN)).toMatchObject({
      destinations: [{ outcome: 'duplicate' }, { outcome: 'duplicate' }],
    });
  });

  test.for([
    ['exchanges/x', 'destinations'],
    ['super-streams/p', 'partitions'],
  ])(
    'M19: %s lists the reused keys of all, and those that stored',
    async ([path, list], { api }) => {
      await start(api);
      const publish = (...messages) => send(api, `POST ${path}/messages`, { messages });
      await publish(to('eu', 'a', '1'), to('us', 'a', '2'));

      expect(
        await publish(to('us', 'b', '2'), to('us', 'b', '3'), to('eu', 'b', '1')),
      ).toMatchObject({
        ...REFUSED,
        side_effects: 'none',
        reused: [{ index: 0 }, { index: 2 }],
      });
      const partial = await publish(to('eu', 'b', '3'), to('us', 'b', '2'));
      expect(partial).toMatchObject({
        ...REFUSED,
        side_effects: 'possible',
        reused: [{ index: 1, idempotency_key: '2' }],
        [list]: [{ outcome: 'stored' }, { outcome: 'rejected', code: REFUSED.code }],
        message: expect.stringContaining('publish only what is missing'),
      });
      expect(JSON.stringify(partial)).not.toContain('key of its own');
    },
  );

  faulty(
    'M19: a destination that failed comes first, so that a retry reaches it',
    async ({ api }) => {
      await start(api);
      const publish = (...messages) => send(api, 'POST exchanges/x/messages', { messages });
      await publish(to('eu', 'a', '1'));
      const { appends } = api.components;
      const { submit } = appends;
      const failure = new StoreError('down', { kind: 'unavailable', sideEffects: 'none' });
      appends.submit = (append) =>
        append.stream === 't' ? Promise.reject(failure) : submit(append);

      expect(await publish(to('eu', 'b', '1'), to('us', 'b', '2'))).toMatchObject({
        status: 503,
        retryable: true,
      });
    },
  );
});

test('M16: the refusal of a batch that has grown advises neither a loss nor a repeat', async ({
  api,
}) => {
  const publish = (...texts) =>
    api.call('POST /v1/streams/outbox/messages?create=true', {
      headers: OWN,
      body: { messages: texts.map((text) => ({ text })) },
    });
  await publish('a', 'b');

  expect((await publish('a', 'b', 'c')).json()['detail']).toMatch(
    /send only what the first one lacked.*each message its own key.*to drop everything in this request/,
  );
});
