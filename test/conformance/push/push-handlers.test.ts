/** The client's handlers against the server: unstarted messages, and the class of an error. */
import { describe, expect, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { reportedResult } from '../../../lib/protocols/http/push/failure-report.ts';
import { encodePayload } from '../../../lib/protocols/http/push/payloads.ts';
import { exampleText } from '../../../lib/reports/diagnosis.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';
import { deadTo } from '../../support/queues/queue-steps.ts';

fileInProcess('its hand on the clock');

const source = connect({ url: 'http://127.0.0.1:1', onWarning() {} }).stream('s');

function through(handler, context = {}) {
  return async (call) => {
    const { body } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
    const result = await source.handler(handler)(JSON.parse(Buffer.from(body)), context);
    return reportedResult(JSON.stringify(result), call);
  };
}

async function pushed({ store, path, settings, handler }, messages) {
  const push = Object.assign(pushing({ store }), { handler });
  await push.declare('/v1/queues/dead');
  await push.declare(path, settings);
  await push.publish(path, ...messages);
  await push.request(`PUT ${path}/push`, { ...HOOK, concurrency: 1, timeout: '7s' });
  await push.pass(1_000);
  return push;
}

function throwing(message) {
  throw new (message.offset < 2 ? TypeError : RangeError)(`order ${message.offset}`);
}

describe.each(STORES)('%s', (store) => {
  test.each([
    [GROUP, { max_delays: 1 }],
    [GROUP, { ordering: 'key' }],
    [QUEUE, {}],
  ])('PU8: an unstarted message of %s with %j costs nothing', async (path, settings) => {
    const seen = [];
    const record = (message) => seen.push([message.text(), message.attempt, message.delays]);
    const handler = through(record, { getRemainingTimeInMillis: () => 0 });
    const messages = [...'abcd'].map((text) => ({ text, key: 'k' }));

    const push = await pushed({ store, path, settings, handler }, messages);

    expect(seen).toEqual([...'abcd'].map((text) => [text, 1, 0]));
    expect(push.texts()).toEqual([settings.ordering ? 'a' : 'a b c d', 'b c d', 'c d', 'd']);
    expect(push.calls[0].ordering).toBe(settings.ordering ?? 'none');
    expect((await push.request(`GET ${path}/push`)).status.last_error).toBeNull();
  });

  test('PU61: handler() costs a busy key only one more call', async () => {
    const source = { store, path: GROUP, settings: { ordering: 'key' } };
    const messages = Array.from({ length: 50 }, (_, at) => ({ text: `${at}`, key: 'k' }));

    const push = await pushed({ ...source, handler: through(() => {}) }, messages);

    expect(push.calls.map(({ texts }) => texts.length)).toEqual([1, 9, 36, 4]);
  });

  test('PU8: a response that starts no message is invalid', async () => {
    const push = await pushed({ store, path: GROUP, handler: through(throwing) }, ['a']);
    const [call] = push.calls;
    const batchItemFailures = [{ itemIdentifier: `${call.idPrefix}0`, unstarted: true }];

    expect(reportedResult(JSON.stringify({ batchItemFailures }), call)).toEqual({
      kind: 'failed',
      code: 'invalid_response',
    });
  });

  test.each([
    [GROUP, { max_attempts: 1 }, GROUP],
    [QUEUE, { delivery_limit: 0, ...deadTo('dead') }, '/v1/queues/dead'],
  ])('PU19: listed failures of %s count by class', async (path, settings, dead) => {
    const push = await pushed({ store, path, settings, handler: through(throwing) }, [...'abc']);
    const { status } = await push.request(`GET ${path}/push`);
    await push.request(`DELETE ${path}/push`);
    const redrive = (error_type) => push.request(`POST ${dead}/redrive`, { error_type });

    expect(status.last_error.error.type).toMatch(/^(Type|Range)Error$/);
    const { items } = await push.request(`GET ${dead}/errors`);
    expect(exampleText(items[1])).toBe('RangeError: order 2');
    expect(items).toMatchObject([
      { error_type: 'TypeError', count: 2 },
      { error_type: 'RangeError', count: 1, reason: 'order 2', error: { type: 'RangeError' } },
    ]);
    expect(await redrive('TypeError')).toMatchObject({ redriven: 2 });
    expect(await redrive('order 2')).toMatchObject({ redriven: 1 });
  });
});
