import { Hono } from 'hono';
import { expect, test, vi } from 'vitest';
import { connect, Nack } from '../../lib/client/connect.ts';
import { encodePayload, webhookHeaders } from '../../lib/protocols/http/push/payloads.ts';
import { callOf, SECRET } from '../support/push/calls.ts';

const OTHER = `whsec_${Buffer.alloc(32, 9).toString('base64')}`;
const orders = connect({ url: 'http://127.0.0.1:1', onWarning() {} }).stream('orders');
const SENT = {
  body: '{"n": 12345678901234567890}',
  key: 'ü k',
  routingKey: 'eu.paid',
  headers: '{"x-schedule":"nightly","count":12345678901234567890,"text":"7"}',
  properties: '{"reply_to":"answers"}',
};

function signed(format, { sent = SENT, ageMs = 0, secrets = [SECRET], ...fields } = {}) {
  const again = new Map([[40, { attempt: 3, delays: 2 }]]);
  const call = { ...callOf({ format, secrets }, [sent]), again, ...fields };
  const { body, headers } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
  const signature = webhookHeaders(call, body, Date.now() - ageMs);
  return { method: 'POST', body: Buffer.from(body), headers: { ...headers, ...signature } };
}

async function deliver(request, secret = SECRET, handler = vi.fn()) {
  const hook = orders.webhook(handler, { secret });
  const app = new Hono().post('/hook', (c) => hook(c.req.raw));
  const response = await app.request('/hook', request);
  return { response, messages: handler.mock.calls.map(([message]) => message) };
}

test.each(['raw', 'batch', 'sqs'])('LR16: %s gives the message of work()', async (format) => {
  const failing = vi.fn().mockRejectedValue(new TypeError('no total'));

  const { response, messages } = await deliver(signed(format), SECRET, failing);

  expect(messages).toMatchObject([
    { offset: 40, timestamp: 1_000, attempt: 3, delays: 2, key: 'ü k', routingKey: 'eu.paid' },
  ]);
  expect(messages[0].contentType).toBe('application/json');
  expect(messages[0].text()).toBe(SENT.body);
  expect(messages[0].properties).toEqual({ reply_to: 'answers' });
  if (format !== 'raw') expect(messages[0].headersText).toBe(SENT.headers);
  expect(await response.json()).toMatchObject({
    batchItemFailures: [{ itemIdentifier: 'g-0-40', reason: 'no total', errorType: 'TypeError' }],
  });
});

test.each(['raw', 'batch', 'sqs'])(
  'FD9: %s has another id for a message from after a restore',
  async (format) => {
    const [kept, renewed] = [41, 40].map((next) =>
      signed(format, { restores: [{ at: 36, next }] }),
    );

    const { response, messages } = await deliver(
      renewed,
      SECRET,
      vi.fn().mockRejectedValue(new Error()),
    );

    expect(kept.headers['webhook-id']).toBe(signed(format).headers['webhook-id']);
    expect(renewed.headers['webhook-id']).not.toBe(kept.headers['webhook-id']);
    expect(messages).toMatchObject([{ offset: 40 }]);
    expect(await response.json()).toMatchObject({
      batchItemFailures: [{ itemIdentifier: 'r10_g-0-40' }],
    });
  },
);

test.each(['raw', 'batch', 'sqs'])('LR31: %s reports the pause of a retryAfter', async (format) => {
  const nack = new Nack('rate limited', { retryAfter: '30', delay: '10s', pauseKey: true });

  const { response } = await deliver(signed(format), SECRET, vi.fn().mockRejectedValue(nack));

  expect(await response.json()).toMatchObject({
    batchItemFailures: [{ delay: 30_000, pauseKey: true }],
  });
});

test.each(['raw', 'batch', 'sqs'])('LR16: %s keeps a binary body', async (format) => {
  const sent = { body: Uint8Array.of(0, 255), contentType: 'image/png' };

  const { messages } = await deliver(signed(format, { sent }));

  expect([...messages[0].body]).toEqual([0, 255]);
});

test.each(['batch', 'sqs'])('LR16: a raw body does not pass for %s', async (format) => {
  const body = signed(format).body.toString();
  const raw = signed('raw', { sent: { body } });
  const headers = Object.entries(raw.headers).filter(([name]) => !name.startsWith('varve-'));

  const { messages } = await deliver({ ...raw, headers });

  expect(messages.map((message) => message.text())).toEqual([body]);
});

const withHeader = (request, name, value) => ({
  ...request,
  headers: { ...request.headers, [name]: value },
});

test.each([
  ['no signature', () => ({ method: 'POST', body: '{}' })],
  ['another key', () => signed('batch', { secrets: [OTHER] })],
  ['a changed body', () => ({ ...signed('raw'), body: '{}' })],
  ['a changed id', () => withHeader(signed('raw'), 'webhook-id', '0'.repeat(32))],
  ['a signed id with a dot', () => signed('raw', { idPrefix: 'g-0-1.2-0-' })],
  ['an empty signature', () => withHeader(signed('raw'), 'webhook-signature', '')],
  ['an old signature', () => signed('batch', { ageMs: 360_000 })],
  ['a signature from the future', () => signed('batch', { ageMs: -360_000 })],
])('LR16: refuses %s', async (_, request) => {
  const { response, messages } = await deliver(request());

  expect([response.status, messages]).toEqual([401, []]);
});

test('LR16: either side can have two secrets', async () => {
  const receiver = await deliver(signed('batch'), [OTHER, SECRET]);
  const sender = await deliver(signed('batch', { secrets: [OTHER, SECRET] }));

  expect([receiver.messages.length, sender.messages.length]).toEqual([1, 1]);
});

test.each([[undefined], [''], [[]], [[SECRET, undefined]], ['whsec_'], ['sesame']])(
  'LR16: the secret %j is an error',
  (secret) => {
    expect(() => orders.webhook(() => {}, { secret })).toThrow(/^secret (is missing|must be)/);
  },
);

test.each([
  ['batch', [9_000]],
  ['raw', []],
])('LR16: a %s call has the alarms %j', async (format, expected) => {
  const after = vi.fn(() => () => {});
  const stream = connect({ url: 'http://127.0.0.1:1', timer: { after } }).stream('orders');
  const body = Buffer.from('{"stream":"orders","timeout_ms":10000,"messages":[]}');
  const headers = webhookHeaders(callOf({ format, secrets: [SECRET] }, [SENT]), body, Date.now());

  const response = await stream.webhook(() => {}, { secret: SECRET })(
    new Request('http://127.0.0.1:1', { method: 'POST', body, headers }),
  );

  expect([response.status, after.mock.calls.map(([ms]) => ms)]).toEqual([200, expected]);
});

test('LR16: the signal of the request aborts that of the handler', async () => {
  const caller = new AbortController();
  const handler = vi.fn(() => caller.abort());

  await deliver({ ...signed('raw'), signal: caller.signal }, SECRET, handler);
  const late = await deliver({ ...signed('raw'), signal: caller.signal });

  expect([handler.mock.calls[0][1].signal.aborted, late.messages]).toEqual([true, []]);
});

const failure = () => Promise.reject(new Error('no total'));

test.each([
  ['raw', '422', failure, 422],
  ['batch', '422', failure, 422],
  ['batch', '422', () => {}, 200],
  ['batch', '', failure, 200],
])('LR36: %s with the failure status %j', async (...[format, offered, handler, status]) => {
  const request = withHeader(signed(format), 'varve-failure-status', offered);

  const { response } = await deliver(request, SECRET, vi.fn(handler));

  expect(response.status).toBe(status);
  expect((await response.json()).batchItemFailures).toHaveLength(handler === failure ? 1 : 0);
});

test.each([
  ['reads', (message) => message.headers.tenant],
  [
    'hides the error of',
    async (message) => void (await Promise.try(() => message.headersText).catch(() => {})),
  ],
  ['republishes', (message) => orders.publish(message)],
])('LR37: a raw call waits if the handler %s its headers', async (_, handler) => {
  const { response } = await deliver(signed('raw'), SECRET, vi.fn(handler));

  expect([response.status, await response.text()]).toEqual([
    503,
    expect.stringContaining("format: 'batch'"),
  ]);
});

test('LR37: so does a raw call whose onFailure reads them', async () => {
  const hook = orders.webhook(failure, { secret: SECRET, onFailure: (_, one) => one.headers });

  expect((await hook(new Request('http://127.0.0.1:1', signed('raw')))).status).toBe(503);
});

test('LR37: a raw call is handled if the handler only traces or logs its message', async () => {
  const handler = vi.fn((message) => [message.trace, JSON.stringify(message)]);

  const { response } = await deliver(signed('raw'), SECRET, handler);

  expect([response.status, await response.json()]).toMatchObject([200, { batchItemFailures: [] }]);
});
