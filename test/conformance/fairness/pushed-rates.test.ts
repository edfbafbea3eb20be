/** A push target under a rate per key. */
import { expect, test, vi } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { cycle } from '../../support/groups/tenant-steps.ts';
import { DONE, failing, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

const keyed = (keys) => [...keys].map((key) => ({ key, text: key }));
const secondsOf = ({ calls }, key) =>
  calls.filter(({ texts }) => texts.includes(key)).map(({ atMs }) => Math.round(atMs / 1_000));

test.each([
  ['embedded', GROUP],
  ['aws', QUEUE],
])('K10 K11: on the %s store, calls follow the rate and a pause', async (store, path) => {
  const push = pushing({ store });
  const pause = { delayMs: 90_000, pausesKey: true };
  push.handler = (call) => (push.calls.length === 1 ? failing(call, ['a'], pause) : DONE);
  await push.declare(path, { rate_per_key: { messages: 1, per: '5s' } });
  await push.publish(path, ...keyed(cycle('ab', 6)));
  await push.request(`PUT ${path}/push`, HOOK);
  await push.pass(110_000, 100);

  expect(secondsOf(push, 'b')).toEqual([0, 5, 10]);
  expect(secondsOf(push, 'a')).toEqual([0, 90, 95, 100]);
});

test.each([
  ['embedded', QUEUE],
  ['aws', QUEUE],
  ['aws', GROUP],
])('K10: on the %s store, a faster rate wakes the runner of %s', async (store, path) => {
  const push = pushing({ store });
  await push.declare(path, { rate_per_key: { messages: 1, per: '1D' } });
  await push.publish(path, ...keyed('aaa'));
  await push.request(`PUT ${path}/push`, HOOK);
  await push.pass(15_000, 500);
  expect(push.calls).toHaveLength(1);
  await push.request(`PATCH ${path}`, { rate_per_key: { messages: 2 } });
  await push.pass(1_000);

  expect(push.calls).toHaveLength(3);
});

test('K10: a runner claims nothing ahead, so a slow call does not bunch the next ones', async () => {
  const push = pushing({});
  push.handler = () => push.after(push.calls.length === 20 ? 5_000 : 20, DONE);
  await push.declare(QUEUE, { rate_per_key: { messages: 1, per: '1s' } });
  const keys = Array.from({ length: 40 }, (_, at) => `k${at}`);
  await push.publish(QUEUE, ...keyed(cycle(keys, 200)));
  await push.request(`PUT ${QUEUE}/push`, { ...HOOK, batch_size: 1, concurrency: 1 });
  await push.pass(2_000, 10);

  expect(push.calls).toHaveLength(20);
  expect(await push.request(`GET ${QUEUE}`)).toMatchObject({ unacknowledged: 1 });
});

test.each([
  [{}, { delayMs: 1_000 }, 'pause_ignored'],
  [{ rate_per_key: { messages: 100 } }, {}, 'pause_ignored'],
  [{ rate_per_key: { messages: 100 } }, { delayMs: 60 }, 'duration_in_milliseconds'],
])('K11: with %j, a pause of %j is logged once', async (settings, failure, code) => {
  const push = pushing({});
  const warn = vi.spyOn(push.api.http.telemetry, 'warn');
  push.handler = (call) => failing(call, ['a'], { ...failure, pausesKey: true });
  await push.declare(QUEUE, settings);
  await push.publish(QUEUE, ...keyed('aaa'));
  await push.request(`PUT ${QUEUE}/push`, { ...HOOK, batch_size: 1 });
  await push.pass(500);

  expect(push.calls.length).toBeGreaterThan(1);
  expect(warn.mock.calls.filter(([event]) => event === 'push_pause_suspect')).toMatchObject([
    ['push_pause_suspect', { queue: 'q', code }],
  ]);
});

test.each([
  ['keyless', [['push_pause_suspect', { code: 'pause_ignored' }]]],
  ['a', []],
])('K15: the pause of the message %j is logged as %j', async (text, logged) => {
  const push = pushing({});
  const warn = vi.spyOn(push.api.http.telemetry, 'warn');
  push.handler = (call) => failing(call, [text], { delayMs: 30_000, pausesKey: true });
  await push.declare(QUEUE, { rate_per_key: { messages: 100 } });
  await push.publish(QUEUE, ...keyed('a'), { text: 'keyless' });
  await push.request(`PUT ${QUEUE}/push`, HOOK);
  await push.pass(500);

  expect(push.calls.flatMap(({ texts }) => texts).sort()).toEqual(['a', 'keyless']);
  expect(warn.mock.calls.filter(([event]) => event === 'push_pause_suspect')).toMatchObject(logged);
});
