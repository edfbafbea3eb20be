/** `handler()` in the calls of a target without a `batch_size`. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect, Nack } from '../../lib/client/connect.ts';
import { reportedResult } from '../../lib/protocols/http/push/failure-report.ts';
import { encodePayload } from '../../lib/protocols/http/push/payloads.ts';
import { callOf } from '../support/push/calls.ts';

/** Each message takes `ms`. Returns what the service makes of the response. */
async function respond({ count = 100, ms = 0, mayGrow = true, format = 'sqs', work = () => {} }) {
  let nowMs = 0;
  const timer = { now: () => nowMs, after: () => () => {} };
  const stream = connect({ url: 'http://127.0.0.1:1', onWarning() {}, timer }).stream('s');
  const sent = Array.from({ length: count }, () => ({ body: '1' }));
  const call = { ...callOf({ format, timeoutMs: 300_000 }, sent), mayGrow };
  const { body } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
  const response = await stream.handler(() => {
    nowMs += ms;
    work();
  })(JSON.parse(Buffer.from(body)));
  const { failures, maxBatchSize } = reportedResult(JSON.stringify(response), call);
  const unstarted = failures.filter(({ isUnstarted }) => isUnstarted).length;
  return { maxBatchSize, unstarted, failed: failures.length - unstarted };
}

test.each([
  ['256', { format: 'sqs' }, 1_000],
  ['256', { format: 'batch' }, 1_000],
  ['255', {}, 250],
  ['256', { mayGrow: false }, undefined],
])('LR40: in a function of %s MB, a call with %j asks for %s', async (memoryMb, call, asked) => {
  vi.stubEnv('AWS_LAMBDA_FUNCTION_MEMORY_SIZE', memoryMb);
  onTestFinished(() => vi.unstubAllEnvs());

  expect(await respond(call)).toEqual({ maxBatchSize: asked, unstarted: 0, failed: 0 });
});

test.each([
  [{ count: 100, ms: 250 }, 96],
  [{ count: 100, ms: 5_000 }, 99],
  [{ count: 10, ms: 250 }, 0],
  [{ count: 100, ms: 250, mayGrow: false }, 0],
])('LR41: a slow call with %j returns %i messages', async (call, unstarted) => {
  expect(await respond(call)).toMatchObject({ unstarted, failed: 0 });
});

test.each([
  [true, { failed: 16, unstarted: 84 }],
  [false, { failed: 100, unstarted: 0 }],
])('LR42: only a grown call stops after 16 failures: %s', async (mayGrow, expected) => {
  const work = () => {
    throw new Nack('the database is down');
  };

  expect(await respond({ mayGrow, work })).toMatchObject(expected);
});

test.each([
  ['{"maxBatchSize":200}', 200],
  ['{"batchItemFailures":[],"max_batch_size":200}', 200],
  ['{"body":{"maxBatchSize":200}}', undefined],
  ['{"maxBatchSize":"200"}', undefined],
  ['{"maxBatchSize":20.5}', undefined],
  ['{"maxBatchSize":-1}', undefined],
])('PU65: the response %s asks for %s', (text, maxBatchSize) => {
  const result = reportedResult(text, callOf({}, [{ body: '1' }]));

  expect(result).toEqual({ kind: 'done', failures: [], maxBatchSize });
});
