/** `handler()` counts the messages of a chain, and ends a loop. */
import { expect, onTestFinished, test } from 'vitest';
import { reportedResult } from '../../lib/protocols/http/push/failure-report.ts';
import { encodePayload } from '../../lib/protocols/http/push/payloads.ts';
import { pushEvent } from '../../lib/testing/testing.ts';
import { createApi } from '../support/api.ts';
import { all, clientOf } from '../support/client/client-api.ts';
import { pushing, QUEUE } from '../support/push/pushing.ts';

const HOPS = 'x-varve-hops';
const eventAt = (hops: number) => pushEvent({ text: 'in', headers: { [HOPS]: hops } });

async function newStream() {
  const api = createApi();
  onTestFinished(() => api.close());
  const client = clientOf(api);
  const stream = client.stream('s');
  await stream.declare();
  const stored = () => all(stream.read({ from: 'first' }));
  return { api, client, stream, stored };
}

test.for([
  ['sqs', {}, 17],
  ['batch', { maxHops: 3 }, 4],
] as const)('LR38: a loop in %s with %j ends after %i calls', async ([format, options, calls]) => {
  const push = pushing({});
  const queue = clientOf(push.api).queue('q');
  const handler = queue.handler((message) => queue.publish(message), options);
  push.handler = async (call) => {
    const { body } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
    const result = await handler(JSON.parse(Buffer.from(body).toString()));
    return reportedResult(JSON.stringify(result), call);
  };
  await push.declare(QUEUE);
  await push.request(`PUT ${QUEUE}/push`, { function: 'f', format });
  await push.publish(QUEUE, 'again');
  await push.pass(20_000, 250);

  expect(push.calls).toHaveLength(calls);
  expect(await queue.describe()).toMatchObject({ depth: 0, kept: [{ messages: 1 }] });
});

test('LR38: the refusal is terminal and names the ways on', async () => {
  const { stream, stored } = await newStream();
  const handler = stream.handler(() => stream.publish([{ text: 'a' }, { text: 'b' }]));

  expect((await handler(eventAt(16))).batchItemFailures).toMatchObject([
    { terminal: true, reason: expect.stringMatching(/loop.*option delay.*x-delay.*maxHops/) },
  ]);
  expect(await stored()).toEqual([]);
  expect(() => stream.handler(() => {}, { maxHops: 0 })).toThrow('maxHops must be');
});

test('LR38: the count leaves the digits of other headers alone', async () => {
  const { api, stream, stored } = await newStream();
  await api.call('POST /v1/streams/s/messages', {
    headers: { 'content-type': 'application/vnd.varve.messages+ndjson' },
    body: `{"text":"a","headers":{"id":12345678901234567890,"${HOPS}":9}}`,
  });
  const [original] = await stored();

  await stream.handler(() => stream.publish(original))(eventAt(2));

  expect((await stored())[1].headersText).toBe(`{"id":12345678901234567890,"${HOPS}":3}`);
});

test('LR38 LR39: of concurrent publishes through one publisher, only those of handlers count', async () => {
  const { client, stream, stored } = await newStream();
  await using publisher = client.publisher({ stream: 's' });
  const handler = stream.handler(({ headers }) =>
    publisher.publish({ text: `${headers[HOPS] + 1}` }),
  );

  await Promise.all([
    handler(eventAt(1)),
    publisher.publish({ text: 'outside' }),
    handler(eventAt(5)),
  ]);

  const counts = (await stored()).map((message) => [message.text(), message.headers[HOPS]]);
  expect(Object.fromEntries(counts)).toEqual({ 2: 2, 6: 6, outside: undefined });
});

test('LR39: a delay or a schedule starts a new chain, but a delay of 0 does not', async () => {
  const { api, client, stream, stored } = await newStream();
  const later = stream.handler(async ({ headers }) => {
    await stream.publish({ text: 'a', headers, delay: '1s' });
    await client.schedule('once').set({ stream: 's', delay: '1h', message: { text: 'b' } });
  });
  const atOnce = stream.handler(() => stream.publish({ text: 'c', delay: 0 }));

  expect((await later(eventAt(16))).batchItemFailures).toEqual([]);
  expect((await atOnce(eventAt(16))).batchItemFailures).toMatchObject([{ terminal: true }]);
  await api.clock.advance(1_000);
  await api.release();
  expect((await stored()).map(({ headers }) => HOPS in headers)).toEqual([false]);
});

test('LR39: a worker, and work that outlives its handler, are not stopped', async () => {
  const { stream, stored } = await newStream();
  await stream.publish({ text: 'a', headers: { [HOPS]: 16 } });
  const group = stream.group('g');
  await group.create();
  await group.work((message) => message.offset > 0 || stream.publish({ text: 'b' }), {
    stopWhenIdle: true,
  });

  const ended = Promise.withResolvers();
  const outliving = [];
  await stream.handler(
    () => void outliving.push(ended.promise.then(() => stream.publish({ text: 'c' }))),
  )(eventAt(16));
  ended.resolve();
  await Promise.all(outliving);

  expect((await stored()).map(({ headers }) => headers[HOPS])).toEqual([16, undefined, undefined]);
});
