/** Receive and settlement requests: limits, validation and long polling. */
import { describe, expect } from 'vitest';
import type { Answer, LocalApi } from '../../support/api.ts';
import {
  ack,
  askFor,
  declareGroup,
  extend,
  GROUP,
  nack,
  offsetsIn,
  receive,
  receivedIn,
  redrive,
  shown,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { settle } from '../../support/manual-clock.ts';
import {
  createStream,
  numbered,
  publish,
  STREAM,
  told,
} from '../../support/publish/publish-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';

/** Starts a receive and tracks whether it has returned. */
async function begin(api: LocalApi, request: object) {
  let completed: Answer | undefined;
  const response = askFor(api, request).then((result) => {
    completed = result;
    return result;
  });
  await settle();
  return {
    received: async () => receivedIn(await response),
    isAnswered: () => completed !== undefined,
  };
}

describe.each(STORES)('a receive, in %s', (store) => {
  const test = groupTest(store);

  test('LR1 S2: stops waiting at the next publish', async ({ api }) => {
    await createStream(api);
    await declareGroup(api);
    const waiting = await begin(api, { wait: 20 });
    await api.clock.advance(5_000);
    expect(waiting.isAnswered()).toBe(false);
    await publish(api, numbered(1));
    expect(await waiting.received()).toMatchObject({ messages: [{ offset: 0 }], poll_after_ms: 0 });
  });

  test('LR1: returns empty when its wait times out', async ({ api }) => {
    await createStream(api);
    await declareGroup(api);
    const waiting = await begin(api, { wait: 1 });
    await api.clock.advance(999);
    expect(waiting.isAnswered()).toBe(false);
    await api.clock.advance(1);
    expect(await waiting.received()).toMatchObject({ claim: null, messages: [], poll_after_ms: 0 });
  });

  test('LR1 S5 S7: stops waiting when a retry becomes due', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 2);
    await declareGroup(api);
    await receive(api, { member: 'm1', max: 1, lease: '3s' });
    await nack(api, await receive(api, { member: 'm1', max: 1 }));
    const waiting = await begin(api, { member: 'm2', wait: 20 });
    await api.clock.advance(4_999);
    expect(waiting.isAnswered()).toBe(false);
    await api.clock.advance(1);
    expect(offsetsIn(await waiting.received())).toEqual([1]);
  });

  test('LR1 S16: stops waiting when another member leaves and releases messages', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 3);
    await declareGroup(api);
    await receive(api, { member: 'm1' });
    const waiting = await begin(api, { member: 'm2', wait: 20 });
    await api.call(`DELETE ${GROUP}/members/m1`);
    expect(offsetsIn(await waiting.received())).toEqual([0, 1, 2]);
  });

  test('S16: stops waiting when its member leaves, and does not register it again', async ({
    api,
  }) => {
    await createStream(api);
    await declareGroup(api);
    const waiting = await begin(api, { member: 'm1', wait: 20 });
    await api.call(`DELETE ${GROUP}/members/m1`);
    expect(await waiting.received()).toMatchObject({ claim: null, messages: [] });
    expect(await shown(api)).toMatchObject({ members: [] });
  });

  test('P10 X4: returns messages as published, without BCC', async ({ api }) => {
    await createStream(api);
    const body =
      '{"messages":[{"json":{"n":12345678901234567890.10},"key":"k","routing_key":"r","headers":{"BCC":["x"],"CC":["y"],"n":1.0}},{"base64":"/w=="},{"text":"a\\r\\n"}]}';
    const headers = { 'content-type': 'application/json' };
    await api.call(`POST ${STREAM}/messages`, { body, headers });
    await declareGroup(api, { backoff: { base: 0 } });
    const { text } = await api.call(`GET ${STREAM}/messages`);
    const messages = text.slice(text.indexOf('['), text.lastIndexOf(',"next"'));
    const response = await askFor(api);
    expect(response.text).toContain(`"messages":${messages},`);
    expect(response.text).not.toContain('BCC');

    await nack(api, receivedIn(response));
    const again = await askFor(api);
    expect(again.text).toContain('"attempt":2,"json":{"n":12345678901234567890.10}');
    expect(again.text).not.toContain('BCC');
    await nack(api, receivedIn(again), { delay: 0 });
    const encoded = await api.call(`POST ${GROUP}/receive?body=base64`);
    expect(receivedIn(encoded).messages[2]).toMatchObject({
      attempt: 2,
      delays: 1,
      base64: Buffer.from('a\r\n').toString('base64'),
    });
  });

  test('P6 S2: returns as many messages as fit in a response, and at least one', async ({
    api,
  }) => {
    await createStream(api);
    for (let at = 0; at < 6; at++) await publish(api, [{ text: 'x'.repeat(1_000_000) }]);
    await declareGroup(api);
    expect(offsetsIn(await receive(api))).toEqual([0, 1, 2, 3]);
    expect(offsetsIn(await receive(api))).toEqual([4, 5]);
  });

  test.for([
    ['max', 0],
    ['max', 10_001],
    ['max', '5'],
    ['wait', 21],
    ['wait', -1],
    ['lease', '999ms'],
    ['lease', '13h'],
    ['lease', 'soon'],
    ['request_id', ''],
    ['request_id', 'x'.repeat(256)],
    ['settle', {}],
    ['settle', { claim: 'x', offsets: [] }],
    ['limit', 5],
  ] as const)('LR1 S2: is rejected with the field name: %s %j', async ([field, value], { api }) => {
    await createStream(api);
    await publishEach(api, 3);
    await declareGroup(api);
    expect(told(await askFor(api, { [field]: value }))).toMatchObject({
      status: 400,
      code: 'invalid_request',
      field: expect.stringContaining(field),
      side_effects: 'none',
    });
    expect(await shown(api)).toMatchObject({ claimed: 0 });
  });

  test('P9: is rejected for an invalid member name', async ({ api }) => {
    await createStream(api);
    await declareGroup(api);
    for (const member of ['', 'amq.m', 'x'.repeat(256)]) {
      expect(told(await askFor(api, { member }))).toMatchObject({ code: 'invalid_name' });
    }
  });
});

describe.each(STORES)('a settlement, in %s', (store) => {
  const test = groupTest(store);

  test.for([
    ['through', { offsets: [0], through: 0 }],
    ['all', { through: 0, all: true }],
    ['all', { all: false }],
    ['offsets', { offsets: [] }],
    ['offsets.0', { offsets: ['0'] }],
    ['offsets', { offsets: range(0, 10_001) }],
    ['delay', { delay: '1s', terminal: true }],
    ['delay', { delay: '31D' }],
    ['delay', { delay: -1 }],
    ['terminal', { terminal: 'yes' }],
    ['requeue', { requeue: true }],
  ] as const)('S3 S7: is rejected with the field name: %s %j', async ([field, what], { api }) => {
    await createStream(api);
    await publishEach(api, 3);
    await declareGroup(api);
    const claim = await receive(api);
    expect(await nack(api, claim, what)).toMatchObject({
      status: 400,
      code: 'invalid_request',
      field,
      side_effects: 'none',
    });
    expect(await shown(api)).toMatchObject({ inflight: 3, ready: 0 });
  });

  test('S3: is rejected for a malformed or unknown claim', async ({ api }) => {
    await createStream(api);
    await declareGroup(api);
    for (const claim of ['', 'x', `${'0'.repeat(32)}-0`, `${'0'.repeat(32)}-1e3`]) {
      const rejected = { status: 400, code: 'invalid_request', field: 'claim' };
      expect(await ack(api, { claim })).toMatchObject(rejected);
      expect(await extend(api, { claim })).toMatchObject(rejected);
    }
    const other = { claim: `${'0'.repeat(32)}-1` };
    expect(await ack(api, other)).toMatchObject({ status: 409, code: 'claim_lost' });
    expect(await ack(api, { claim: null })).toMatchObject({ status: 400, field: 'claim' });
  });

  test('S3: accepts ten thousand offsets', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10_000);
    await declareGroup(api, { max_in_flight: 10_000 });
    const claim = await receive(api, { max: 10_000 });
    const offsets = range(0, 10_000);
    expect(await ack(api, claim, { offsets })).toMatchObject({ settled: 10_000 });
    const both = { offsets: [1], reason: 'x' };
    expect(await redrive(api, both)).toMatchObject({ status: 400, field: 'reason' });
    expect(await redrive(api, { offsets })).toMatchObject({ status: 200, redriven: 0 });
  });
});

describe.each(STORES)('the list of groups, in %s', (store) => {
  const test = groupTest(store);

  test("S10: reports each group's progress, in pages", async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    for (const group of ['b', 'a', 'c']) await declareGroup(api, { start: 4 }, group);
    await receive(api, { max: 3 }, `${STREAM}/groups/b`);
    const list = async (query: string) => told(await api.call(`GET ${STREAM}/groups${query}`));
    expect(await list('?limit=2')).toMatchObject({
      items: [
        { name: 'a', stream: 's', committed: 4, claimed: 4, lag: { messages: 6 }, inflight: 0 },
        { name: 'b', committed: 4, claimed: 7, lag: { messages: 6 }, inflight: 3 },
      ],
      has_more: true,
    });
    expect(await list('?start_after=b')).toMatchObject({ items: [{ name: 'c' }], has_more: false });
    expect(await list('?prefix=x')).toEqual({ status: 200, items: [], has_more: false });
  });
});
