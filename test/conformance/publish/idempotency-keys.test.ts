/** Idempotency keys over HTTP, on every kind of destination. */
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

const DAY_MS = 86_400_000;
const S = 'streams/s/messages?create=true';
const header = (key) => ({ 'Varve-Idempotency-Key': key });
/** Each text is its message's key. */
const keyed = (keys, more = {}) => ({
  messages: keys.map((text) => ({ text, idempotency_key: text, ...more })),
});
const numbered = (count) => Array.from({ length: count }, (_, at) => `${at}`);

async function send(api, line, ...[body, headers = {}]) {
  const response = await api.call(line.replace(' ', ' /v1/'), { body, headers });
  return { ...(response.text && response.json()), status: response.status };
}
const post = (api, path, ...content) => send(api, `POST ${path}`, ...content);
const read = async (api, stream = 's') =>
  (await send(api, `GET streams/${stream}/messages?from=first`)).messages;
const texts = async (api, stream?) => (await read(api, stream)).map(({ text }) => text);

async function bound(api, settings, streams = ['s']) {
  await send(api, 'PUT exchanges/x', { type: 'direct', ...settings });
  for (const destination of streams) {
    await send(api, `PUT streams/${destination}`);
    for (const routing_key of ['', destination])
      await post(api, 'exchanges/x/bindings', {
        destination_type: 'stream',
        destination,
        routing_key,
      });
  }
}

describe('on a stream', () => {
  test('M9 M10: a repeat is a duplicate, and the key is not stored', async ({ api }) => {
    await post(api, S, keyed(['a']));
    const messages = [
      { text: 'b' },
      { text: 'a', idempotency_key: 'a' },
      { text: 'b', idempotency_key: null },
    ];

    expect(await post(api, S, { messages })).toMatchObject({
      stored: 2,
      duplicates: 1,
      deduplicated: [1],
    });
    expect(await read(api)).toEqual(
      ['a', 'b', 'b'].map((text, offset) => ({ text, offset, timestamp: expect.any(Number) })),
    );
  });

  test('M9: a number counts as its text, with all its digits', async ({ api }) => {
    const keys = ['7', '"7"', '7.0', '9007199254740992', '9007199254740993'];
    const lines = keys.map((key) => `{"text":"","idempotency_key":${key}}`).join('\n');
    const type = { 'content-type': 'application/vnd.varve.messages+ndjson' };

    expect(await post(api, S, lines, type)).toMatchObject({ stored: 4, deduplicated: [1] });
  });

  test.for([[''], ['é'.repeat(128)], ['\ud800'], [true], [{}], [['a']]])(
    'M9: invalid key %# is refused',
    async ([idempotency_key], { api }) => {
      expect(await post(api, S, { messages: [{ text: 'a', idempotency_key }] })).toMatchObject({
        status: 400,
        field: 'messages[0].idempotency_key',
        message: expect.not.stringContaining('unknown'),
      });
    },
  );

  const EVENT = { specversion: '1.0', id: '1', source: '/s', type: 't' };
  const frame = encodeBatch(['a', 'b'].map((text) => prepareMessage({ text })));
  test.for([
    ['text/plain', 'a', 1],
    ['application/json', '[{"a":1},{"a":2}]', 2],
    [
      'application/json',
      JSON.stringify({ messages: numbered(500).map((text) => ({ text })) }),
      500,
    ],
    ['application/x-ndjson', '1\n2\n3', 3],
    ['application/vnd.varve.messages+ndjson', '{"text":"a"}', 1],
    ['application/cloudevents+json', JSON.stringify(EVENT), 1],
    ['application/cloudevents-batch+json', JSON.stringify([EVENT, EVENT]), 2],
    [frame.contentType, frame.body, 2],
  ])(
    'M9: the header or the parameter identifies request %#, of %s',
    async ([type, body, count], { api }) => {
      const headers = { 'content-type': type };
      const key = 'k'.repeat(255);
      const repeat = { stored: 0, duplicates: count };

      expect(await post(api, S, body, { ...headers, ...header(key) })).toMatchObject({
        stored: count,
      });
      expect(await post(api, S, body, { ...headers, ...header(key) })).toMatchObject(repeat);
      expect(await post(api, `${S}&idempotency_key=${key}`, body, headers)).toMatchObject(repeat);
    },
  );

  test.for([
    ['', keyed(['a']), header('k'), 'Varve-Idempotency-Key'],
    ['&idempotency_key=k', keyed(['a']), {}, 'idempotency_key'],
    ['&idempotency_key=k', 'a', header('k'), 'Varve-Idempotency-Key'],
    ['', 'a', header('k'.repeat(256)), 'Varve-Idempotency-Key'],
    ['&idempotency_key=', 'a', {}, 'idempotency_key'],
  ])(
    'M9: conflicting or invalid key %# of a request is refused',
    async ([query, body, headers, field], { api }) => {
      expect(await post(api, S + query, body, headers)).toMatchObject({ status: 400, field });
    },
  );

  test.for([
    [{ idempotency_key: 'a' }],
    [[{ text: 'a', idempotency_key: 'a' }]],
    [[{ text: 'a', idempotency_key: null }]],
  ])('M9 IN10: the field of plain JSON %# stays data', async ([body], { api }) => {
    await post(api, S, body);
    await post(api, S, body);

    expect((await read(api)).map(({ json }) => json)).toEqual([body, body].flat());
  });

  test('M9: keys and deduplication values share the limit', async ({ api }) => {
    await send(api, 'PUT streams/s', { deduplication: { header: 'h' } });

    expect(await post(api, S, keyed(numbered(51), { headers: { h: 1 } }))).toMatchObject({
      status: 413,
      limit: 100,
      actual: 102,
      message: expect.stringContaining('idempotency keys and deduplication values together'),
    });
  });

  clocked('M9: the metrics count a repeat', async ({ api }) => {
    await post(api, S, keyed(['a', 'a', 'a']));

    expect(await metricValue(api, 'varve_duplicate_messages_total')).toBe(2);
    expect(await metricValue(api, 'varve_deduplicated_messages_total')).toBe(2);
  });
});

describe.each([
  ['streams/d', {}],
  ['queues/d', {}],
  ['super-streams/d', { partitions: 1 }],
])('%s', (path, declared) => {
  const storedBy = async (api, body, headers?) => {
    const result = await post(api, `${path}/messages`, body, headers);
    return (result.partitions?.[0] ?? result).stored;
  };

  clocked.for([
    [{}, DAY_MS],
    [{ idempotency_window: '5s' }, 5_000],
  ])('M9: with %j, a key lasts %i ms', async ([settings, windowMs], { api }) => {
    await send(api, `PUT ${path}`, { ...declared, ...settings });
    const counts = [];
    for (const ms of [0, windowMs - 1, 1]) {
      await api.clock.advance(ms);
      await api.maintain();
      counts.push(await storedBy(api, keyed(['a'], { key: 'k' })));
      counts.push(await storedBy(api, { messages: [{ text: 'b', key: 'k' }] }, header('b')));
    }

    expect(counts).toEqual([1, 1, 0, 0, 1, 1]);
  });

  test('M9: at most 100 messages have their own key', async ({ api }) => {
    await send(api, `PUT ${path}`, declared);

    expect(await post(api, `${path}/messages`, keyed(numbered(101), { key: 'k' }))).toMatchObject({
      status: 413,
      code: 'too_many_messages',
      limit: 100,
      actual: 101,
      message: expect.stringMatching(/publisher\(\).*one key/),
    });
    expect(await storedBy(api, keyed(numbered(100), { key: 'k' }))).toBe(100);
  });
});

describe('on a queue', () => {
  test('M9: a key outlasts the acknowledgement, and a full queue records none', async ({ api }) => {
    await send(api, 'PUT queues/q', { max_length: 1, overflow: 'reject-publish' });
    await post(api, 'queues/q/messages', keyed(['a']));
    expect(await post(api, 'queues/q/messages', keyed(['b']))).toMatchObject({
      code: 'queue_full',
    });
    const { claim } = await post(api, 'queues/q/receive', {});
    await post(api, 'queues/q/ack', { claim });

    expect(await post(api, 'queues/q/messages', keyed(['a', 'b']))).toMatchObject({
      stored: 1,
      deduplicated: [0],
    });
  });

  test('M10: a dead letter, a redrive and a republished message neither carry a key nor are dropped by it', async ({
    api,
  }) => {
    await send(api, 'PUT queues/dead');
    await send(api, 'PUT queues/q', { dead_letter_exchange: '', dead_letter_routing_key: 'dead' });
    const peek = async (queue) => (await post(api, `queues/${queue}/get`, { max: 10 })).messages;
    await post(api, 'queues/dead/messages', {
      messages: [{ text: 'own', idempotency_key: 'secret' }],
    });
    await post(api, 'queues/q/messages', { messages: [{ text: 'a', idempotency_key: 'secret' }] });
    const { claim, messages } = await post(api, 'queues/q/receive', {});
    await post(api, 'queues/q/nack', { claim, requeue: false });
    const dead = await peek('dead');

    expect(await post(api, 'queues/dead/redrive', {})).toMatchObject({ redriven: 1 });
    expect(await post(api, 'queues/q/messages', { messages })).toMatchObject({ stored: 1 });
    expect(dead).toMatchObject([{ text: 'own' }, { text: 'a' }]);
    expect(await peek('q')).toMatchObject([{ text: 'a' }, { text: 'a' }]);
    expect(JSON.stringify([messages, dead, await peek('q')])).not.toContain('secret');
  });
});

describe('with several destinations', () => {
  test('M11: each destination of an exchange checks the keys of its own messages', async ({
    api,
  }) => {
    await bound(api, {}, ['s', 't']);
    await post(api, 'streams/t/messages', keyed(['c']));
    const messages = [
      { text: 'a', routing_key: 's', idempotency_key: 'a' },
      { text: 'b', routing_key: 't' },
      { text: 'c', idempotency_key: 'c' },
    ];
    await post(api, 'exchanges/x/messages', { messages });
    await post(api, 'exchanges/x/messages', { messages });

    expect([await texts(api, 's'), await texts(api, 't')]).toEqual([
      ['a', 'c'],
      ['c', 'b', 'b'],
    ]);
  });

  test('M9 M11: the limit applies to the whole request of an exchange', async ({ api }) => {
    await bound(api, {}, ['s', 't']);
    const messages = numbered(102).map((text) => ({
      text,
      idempotency_key: text,
      routing_key: 'st'[text % 2],
    }));

    expect(await post(api, 'exchanges/x/messages', { messages })).toMatchObject({
      status: 413,
      actual: 102,
    });
    expect(await texts(api)).toEqual([]);
  });

  test('M11: a super stream checks a key in the partition', async ({ api }) => {
    await send(api, 'PUT super-streams/p', { binding_keys: ['eu', 'us'] });
    for (const routing_key of ['eu', 'eu', 'us'])
      await post(api, 'super-streams/p/messages', keyed(['a'], { routing_key }));

    expect([await texts(api, 'p-0'), await texts(api, 'p-1')]).toEqual([['a'], ['a']]);
  });

  faulty.for(['exchanges/x', 'super-streams/p'])(
    'M11: a retry through %s is safe if every message has a key',
    async (path, { api }) => {
      const { appends } = api.components;
      const { submit } = appends;
      const failure = new StoreError('down', { kind: 'unavailable', sideEffects: 'possible' });
      appends.submit = (append) =>
        /^(t|p-1)$/.test(append.stream) ? Promise.reject(failure) : submit(append);
      await bound(api, {}, ['s', 't']);
      await send(api, 'PUT super-streams/p', { binding_keys: ['s', 't'] });
      const advice = async (keys, headers?) => {
        const messages = ['s', 't'].map((routing_key, at) => ({
          text: '',
          routing_key,
          idempotency_key: keys[at],
        }));
        return await post(api, `${path}/messages`, { messages }, headers);
      };
      const all = [await advice(['a', 'b']), await advice([], header('k')), await advice(['c'])];

      const safe = { retryable: true, message: expect.stringContaining('idempotency keys') };
      expect(all).toMatchObject([safe, safe, { status: 409, retryable: false }]);
    },
  );
});

describe('with a delay', () => {
  clocked.for([
    ['streams/s', {}],
    ['exchanges/x', { delayed: true }],
    ['exchanges/x', { delayed: true, deduplication: { header: 'h' } }],
  ])(
    'M10 M11: %s %j accepts a message once, before and after its time',
    async ([path, settings], { api }) => {
      await bound(api, settings);
      const body = keyed(['a'], { deliver_at: api.clock.nowMs() + 5_000, headers: { h: 1 } });
      const results = [];
      for (const ms of [0, 0, 5_000, 0]) {
        await api.clock.advance(ms);
        results.push(await post(api, `${path}/messages`, body));
        await api.release();
      }

      expect(results.map(({ held }) => held.length)).toEqual([1, 0, 0, 0]);
      expect(results.flatMap(({ warnings }) => warnings ?? [])).toEqual([]);
      expect(await texts(api)).toEqual(['a']);
    },
  );

  clocked('M10 M11: a release is not dropped by the key, and records none', async ({ api }) => {
    await bound(api, { delayed: true });
    await post(api, S, keyed(['a']));
    await post(api, 'exchanges/x/messages', keyed(['a', 'b'], { delay_ms: 1_000 }));
    await api.clock.advance(1_000);
    await api.release();
    await post(api, S, keyed(['b']));

    expect(await texts(api)).toEqual(['a', 'a', 'b', 'b']);
  });

  clocked('M11: a first publish after its time is released at once', async ({ api }) => {
    await bound(api, { delayed: true });
    const body = keyed(['a'], { deliver_at: api.clock.nowMs() - 1 });

    expect(await post(api, 'exchanges/x/messages', body)).toMatchObject({
      held: [{ due: api.clock.nowMs() }],
    });
    await api.release();
    expect(await texts(api)).toEqual(['a']);
  });

  test('M9 M11: the key of a request covers a large delayed batch', async ({ api }) => {
    const body = { messages: numbered(150).map((text) => ({ text, delay_ms: DAY_MS })) };

    expect((await post(api, S, body, header('k'))).held).toHaveLength(150);
    const repeat = await post(api, S, body, header('k'));
    expect(repeat).toMatchObject({ held: [], duplicates: 150 });
    expect(repeat.warnings).toBeUndefined();
  });
});

describe('where a key cannot be honoured', () => {
  test('M12: a schedule refuses it', async ({ api }) => {
    await send(api, 'PUT streams/s');
    const schedule = { stream: 's', every: '1h', message: { text: 'a', idempotency_key: 'a' } };

    expect(await send(api, 'PUT schedules/job', schedule)).toMatchObject({
      status: 400,
      message: expect.stringContaining('remove message.idempotency_key'),
    });
  });
});

test('M9 Q5: a full queue does not dead-letter a duplicate', async ({ api }) => {
  await send(api, 'PUT streams/s');
  const target = { dead_letter_exchange: '', dead_letter_routing_key: 's' };
  await send(api, 'PUT queues/q', { max_length: 1, overflow: 'reject-publish-dlx', ...target });
  await post(api, 'queues/q/messages', keyed(['a']));

  expect(await post(api, 'queues/q/messages', keyed(['a', 'b']))).toMatchObject({ status: 409 });
  expect(await texts(api)).toEqual(['b']);
});

describe.each(['embedded', 'aws'])('on the %s store', (store) => {
  const PATHS = ['streams/s', 'queues/q', 'super-streams/p', 'exchanges/x'];
  const X = 'exchanges/x/messages';
  const batch = (...delays) => ({
    messages: delays.map((delay_ms, at) => ({ text: `${at}`, key: 'k', delay_ms })),
  });

  async function start() {
    const api = createApi({ store });
    onTestFinished(() => api.close());
    await bound(api, { delayed: true });
    await send(api, 'PUT queues/q', { idempotency_window: '7D' });
    await send(api, 'PUT super-streams/p', { partitions: 1 });
    return api;
  }

  custom.for(PATHS)(
    'M11: a repeat to %s names the first messages that still wait',
    async (path) => {
      const api = await start();
      const publish = (...content) => post(api, `${path}/messages`, ...content);
      const requests = [
        [keyed(['a', 'b'], { key: 'k', delay_ms: DAY_MS })],
        [keyed(numbered(40), { key: 'k', deliver_at: api.clock.nowMs() + DAY_MS })],
        [batch(DAY_MS, 0, ...Array(120).fill(DAY_MS), 9_000), header('batch')],
      ];
      for (const content of requests) {
        const [cancelled, ...waiting] = (await publish(...content)).held;
        await publish(batch(DAY_MS, DAY_MS));
        await send(api, `DELETE delayed/${cancelled.id}`);
        await api.clock.advance(2_000);

        expect(await publish(...content)).toMatchObject({ held: [], already_held: waiting });
      }
    },
  );

  custom.for([0, -5, undefined])(
    'M11: a delayed exchange knows a retry whose delay is %s',
    async (late) => {
      const api = await start();
      await send(api, 'PUT exchanges/front', { type: 'fanout' });
      await post(api, 'exchanges/front/bindings', {
        destination_type: 'exchange',
        destination: 'x',
      });
      for (const delay_ms of [1_000, late]) {
        await post(api, X, keyed(['a'], { delay_ms }));
        await post(
          api,
          'exchanges/front/messages',
          keyed(['b'], { headers: { 'x-delay': delay_ms } }),
        );
        await post(api, X, batch(delay_ms), header('one'));
        await post(api, X, batch(delay_ms, delay_ms), header('two'));
        await api.clock.advance(2_000);
        await api.release();
      }
      await post(api, X, keyed(['a', 'new'], { delay_ms: late }));

      expect(await texts(api)).toEqual(['a', 'b', '0', '0', '1', 'new']);
    },
  );

  custom('M11: the key of a partly delayed batch does not drop its unrouted message', async () => {
    const api = await start();
    const messages = [
      { text: 'later', delay_ms: DAY_MS },
      { text: 'now', delay_ms: 0, routing_key: 't' },
    ];
    expect(await post(api, `${X}?mandatory=false`, { messages }, header('k'))).toMatchObject({
      unrouted: 1,
    });
    await bound(api, { delayed: true }, ['t']);
    await post(api, X, { messages }, header('k'));

    expect(await texts(api, 't')).toEqual(['now']);
  });

  custom.for(['streams/s', 'queues/q'])(
    'M9: a purge of %s warns while keys remain',
    async (path) => {
      const api = await start();
      const purge = async () => (await post(api, `${path}/purge`)).warnings?.[0].code;
      expect(await purge()).toBeUndefined();
      await post(api, `${path}/messages`, keyed(['a']));
      expect(await purge()).toBe('idempotency_keys_remain');
      await api.clock.advance(7 * DAY_MS);
      expect(await purge()).toBeUndefined();
    },
  );

  custom('M9: the usual header counts unless the request has another key', async () => {
    const api = await start();
    const storedBy = async (path, body, headers) => {
      const response = await post(api, `${path}/messages`, body, headers);
      const parts = response.destinations ?? response.partitions ?? [response];
      return parts.some(({ stored }) => stored > 0);
    };
    for (const path of PATHS) {
      for (const usual of [{ 'Idempotency-Key': path }, { 'X-Idempotency-Key': path.repeat(99) }]) {
        expect(await storedBy(path, batch(0), usual), path).toBe(true);
        expect(await storedBy(path, batch(0), usual), path).toBe(false);
      }
      const usual = { 'Idempotency-Key': path };
      expect(await storedBy(path, batch(0), { ...usual, ...header(`own ${path}`) })).toBe(true);
      expect(await storedBy(path, keyed([`in ${path}`], { key: 'k' }), usual)).toBe(true);
      expect(await storedBy(path, batch(0), { 'Idempotency-Key': '' })).toBe(true);
    }
  });
});
