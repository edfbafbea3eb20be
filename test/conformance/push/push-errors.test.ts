/** What a failed call leaves in the status, the history and the dead letter, and who may see it. */

import { describe, expect, test } from 'vitest';
import { diagnoseGroup } from '../../../lib/reports/diagnosis.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { DONE, FAILED, failing, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';
import { deadTo } from '../../support/queues/queue-steps.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';

fileInProcess('its hand on the clock');

const PAGE = { ...FAILED, error: { response: 'private page' } };
const thrown = ({ texts: [type] }) => ({
  kind: 'failed',
  code: 'function_error',
  error: { type, message: 'no total', requestId: 'r-1' },
});
const shown = (type) => ({ type, message: 'no total', request_id: 'r-1' });

async function failed(
  options,
  { path = GROUP, settings = { max_attempts: 1 }, handler, texts = ['TypeError'] },
) {
  const push = Object.assign(pushing(options), { handler });
  await push.declare('/v1/queues/dead');
  await push.declare(path, settings);
  await push.request(`PUT ${path}/push`, { ...HOOK, batch_size: 1 });
  await push.publish(path, ...texts);
  await push.pass(500);
  return push;
}

describe.each(STORES)('%s', (store) => {
  test('PU19: dead messages are counted and selected by error type, and by their unchanged reason', async () => {
    const handler = (call) => (call.texts[0] === 'plain' ? FAILED : thrown(call));
    const push = await failed(
      { store },
      { handler, texts: ['RangeError', 'TypeError', 'TypeError', 'plain'] },
    );
    const failure = { reason: 'function_error', error: shown('RangeError') };
    push.handler = () => DONE;

    expect((await push.request(`GET ${GROUP}/deliveries`)).items[0]).toMatchObject({
      ...failure,
      history: [failure],
    });
    expect(await push.request(`GET ${GROUP}/errors`)).toEqual({
      items: [
        { error_type: 'TypeError', count: 2, reason: 'function_error', error: shown('TypeError') },
        { error_type: 'RangeError', count: 1, ...failure },
        { error_type: 'http_500', count: 1, reason: 'http_500' },
      ],
      has_more: false,
    });
    expect(await push.request(`POST ${GROUP}/redrive`, { error_type: 'TypeError' })).toEqual({
      redriven: 2,
    });
    expect(await push.request(`POST ${GROUP}/discard`, { reason: 'function_error' })).toEqual({
      discarded: 1,
    });
  });

  describe.each([
    [GROUP, { max_attempts: 1 }],
    [QUEUE, { delivery_limit: 0 }],
  ])('a dead letter of %s', (path, limit) => {
    test.each([
      [
        'a thrown error',
        thrown,
        {
          error: 'function_error',
          'error-type': 'TypeError',
          'error-message': 'no total',
          'request-id': 'r-1',
        },
      ],
      [
        'the request that listed it',
        (call) => ({
          ...failing(call, call.texts, { terminal: true }),
          error: { requestId: 'r-1' },
        }),
        { reason: 'rejected', 'request-id': 'r-1' },
      ],
      ['no response', () => PAGE, { error: 'http_500' }],
    ])('PU19: has %s', async (_, handler, expected) => {
      const push = await failed(
        { store },
        { path, handler, settings: { ...limit, ...deadTo('dead') } },
      );

      const { messages } = await push.request('POST /v1/queues/dead/get', {});
      const usual = ['queue', 'group', 'offset', 'count', 'exchange', 'routing-keys', 'time'];
      const fields = Object.entries(messages[0].headers['x-death'][0]).filter(
        ([name]) => !usual.includes(name),
      );
      expect(Object.fromEntries(fields)).toEqual({ reason: 'delivery_limit', ...expected });
    });
  });
});

test('PU19: the status follows a changed error', async () => {
  const push = await failed({}, { handler: thrown });
  await push.pass(5_000, 1_000);
  await push.publish(GROUP, 'RangeError');
  await push.pass(500);

  expect((await push.request(`GET ${GROUP}`)).push.last_error.error).toEqual(shown('RangeError'));
});

test('PU19: a response is shown only with tag:push, and is not logged', async () => {
  const { api } = await failed({}, { handler: () => PAGE });
  const places = ['/push', '/deliveries', '/errors'];
  await requireTokens(api);
  const showing = async (scope) => {
    const headers = await bearer(scope);
    const found = [];
    for (const place of ['', ...places]) {
      const { text } = await api.call(`GET ${GROUP}${place}`, { headers });
      expect(text).toContain('http_500');
      if (text.includes('private page')) found.push(place);
    }
    return found;
  };

  expect(await showing('read:*/* tag:push')).toEqual(places);
  expect(await showing('read:*/*')).toEqual([]);
  expect(api.warnings).toContainEqual(expect.objectContaining({ event: 'push_call_failed' }));
  expect(JSON.stringify(api.warnings)).not.toContain('private page');
});

test('PU19: the reason of a nack cannot pass for an error', async () => {
  const { declare, publish, request } = pushing({});
  await declare(GROUP);
  await publish(GROUP, 'a');
  const { claim } = await request(`POST ${GROUP}/receive`, { member: 'm' });
  await request(`POST ${GROUP}/nack`, {
    claim,
    terminal: true,
    reason: [...'abcde'].join('\uffff'),
  });

  expect((await request(`GET ${GROUP}/errors`)).items[0].error_type).toBe(
    [...'abcde'].join('\ufffd'),
  );
});

test('S13: a group says that it has stopped at its limit of waiting keys', async () => {
  const { declare, publish, request } = pushing({});
  await declare(GROUP, { ordering: 'key', backoff: { base: '1h', cap: '1h' } });
  for (let round = 0; round < 10; round++) {
    expect(await request(`GET ${GROUP}`)).not.toHaveProperty('waiting_keys_full');
    await publish(
      GROUP,
      ...Array.from({ length: 1_000 }, (_, at) => ({ text: '', key: `${round} ${at}` })),
    );
    const { claim } = await request(`POST ${GROUP}/receive`, { member: 'm', max: 1_000 });
    await request(`POST ${GROUP}/nack`, { claim });
  }
  await publish(GROUP, { text: '', key: 'new' });

  expect((await request(`POST ${GROUP}/receive`, { member: 'm' })).messages).toEqual([]);
  expect(diagnoseGroup(await request(`GET ${GROUP}`), 0)).toContainEqual({
    tone: 'bad',
    text: 'stopped at its limit of waiting keys',
  });
});

test('MO2: a target whose messages all die is failing until a call succeeds', async () => {
  const push = await failed({}, { handler: thrown, texts: [...'abc'] });
  const findings = async () => diagnoseGroup(await push.request(`GET ${GROUP}`), 0);
  expect(await findings()).toContainEqual({
    tone: 'warn',
    text: 'calls to the target fail',
    isFailure: true,
  });
  await push.pass(300_000, 60_000);
  await push.publish(GROUP, 'd');
  await push.pass(500);
  expect(
    push.api.warnings.findLast(({ event }) => event === 'push_failing').failing_ms,
  ).toBeGreaterThan(300_000);

  push.handler = () => DONE;
  await push.request(`POST ${GROUP}/redrive`, {});
  await push.pass(500);
  expect(await findings()).toEqual([]);
});

test.each([
  ['one type', () => 'Declined', 14, 20],
  ['a type each', (offset) => `Type${offset}`, 14, 14],
])(
  'PU19: of 20 dying messages with %s, as many as fit keep their reasons, before retried ones',
  async (...[, typeOf, reasons, types]) => {
    const push = pushing({});
    push.handler = ({ offsets }) => ({
      kind: 'done',
      failures: offsets.map((offset) => ({
        offset,
        reason: `card ${offset}`,
        errorType: typeOf(offset),
        terminal: offset >= 20,
      })),
    });
    await push.declare(GROUP);
    await push.publish(GROUP, ...Array.from({ length: 40 }, String));
    await push.request(`PUT ${GROUP}/push`, { ...HOOK, format: 'batch', batch_size: 40 });
    await push.pass(500);

    const { items } = await push.request(`GET ${GROUP}/deliveries`);
    const dead = items.filter(({ status }) => status === 'dead');
    expect(dead.filter(({ offset, reason }) => reason === `card ${offset}`)).toHaveLength(reasons);
    expect(dead.filter(({ error }) => error?.type)).toHaveLength(types);
  },
);
