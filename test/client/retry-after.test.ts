/** The option `retryAfter` of a nack. */
import { expect, onTestFinished, vi } from 'vitest';
import { Nack } from '../../lib/client/connect.ts';
import { withRetryAfter } from '../../lib/client/work/retry-after.ts';
import { pushEvent } from '../../lib/testing/testing.ts';
import { clientOf } from '../support/client/client-api.ts';
import { groupTest } from '../support/groups/group-test.ts';

const test = groupTest('embedded');
const NOW_MS = Date.UTC(2027, 3, 6, 8, 49, 7, 400);
const DAY_MS = 86_400_000;

test.for([
  ['30', 30_000],
  [' \t030 ', 30_000],
  [30, 30_000],
  ['2.0', 2_000],
  [0.04, 1_000],
  ['2592000', 30 * DAY_MS],
  ['Tue, 06 Apr 2027 08:49:37 GMT', 30_000],
  [' Tue, 6 Apr 2027 08:49:37 GMT\t', 30_000],
  ['Tuesday, 06-Apr-27 08:49:37 GMT', 30_000],
  ['Tue Apr  6 08:49:37 2027', 30_000],
  ['Fri Apr 16 08:49:07 2027', 10 * DAY_MS],
  ['Tue, 06 Apr 2027 08:49:60 GMT', 53_000],
])('LR31: %j is a delay of %i ms in any time zone', ([retryAfter, delay]) => {
  vi.stubEnv('TZ', 'Asia/Tokyo');
  onTestFinished(() => void vi.unstubAllEnvs());

  expect(withRetryAfter({ retryAfter, delay: '10s' }, NOW_MS)).toEqual({ delay });
  expect(withRetryAfter({ retry_after: retryAfter }, NOW_MS)).toEqual({ delay });
});

test('LR31: a year of two digits can be in the next century', () => {
  const retryAfter = 'Friday, 01-Jan-00 00:00:00 GMT';

  expect(withRetryAfter({ retryAfter }, Date.UTC(2099, 11, 31))).toEqual({ delay: DAY_MS });
});

test.for([
  ['missing', [undefined, null, '', ' ']],
  ['unreadable', ['soon', '30s', '1e3', '0x10', '30, 30', 'May 1 2027', Number.NaN, true, {}, 1n]],
  ['no day or time', ['Sat, 31 Apr 2027 08:49:37 GMT', 'Tue, 06 Apr 2027 25:00:00 GMT']],
  ['not in the future', ['0', 0, '-5', -5, 'Tue, 06 Apr 2027 08:49:07 GMT']],
  ['too far away', ['2592001', Number.POSITIVE_INFINITY, 'Thu, 06 May 2027 08:49:08 GMT']],
])('LR31: delay applies if retryAfter is %s', ([, headers]) => {
  for (const retryAfter of headers)
    expect(withRetryAfter({ retryAfter, delay: '10s' }, NOW_MS)).toEqual({ delay: '10s' });
});

const throwing = (options) => () => {
  throw new Nack('rate limited', options);
};

const WAYS = {
  work: (receiver, options) => receiver.work(throwing(options), { stopWhenIdle: true }),
  async 'claim.nack'(receiver, options) {
    const claim = await receiver.receive();
    await claim.nack(claim.messages, options);
  },
};

async function withJob(api, kind) {
  const onWarning = vi.fn();
  const client = clientOf(api, { onWarning });
  const source = kind === 'queue' ? client.queue('q') : client.stream('s');
  const receiver = kind === 'queue' ? source : source.group('g');
  if (kind === 'group') await source.declare();
  await receiver.declare({ ratePerKey: { messages: 10 }, maxAttempts: 1, lease: '2m' });
  await source.publish({ key: 'a', text: 'job' });
  onWarning.mockClear();
  return { source, receiver, warnings: () => onWarning.mock.calls.map(([text]) => text) };
}

for (const [way, nack] of Object.entries(WAYS)) {
  test.for([
    ['queue', '30', 30_000],
    ['group', '432', 432_000],
    ['queue', null, 10_000],
    ['group', 'soon', 10_000],
  ])(
    `LR31: in ${way} of a %s, %j pauses the key for %i ms and uses no attempt`,
    async ([kind, retryAfter, ms], { api }) => {
      const { source, receiver, warnings } = await withJob(api, kind);
      await nack(receiver, { retryAfter, delay: '10s', pauseKey: true });
      await source.publish({ key: 'a', text: 'next' });

      await api.clock.advance(ms - 1);
      expect(await receiver.receive({ requestId: 'early' })).toBeUndefined();
      await api.clock.advance(101);
      expect((await receiver.receive({ requestId: 'due' })).messages).toMatchObject([
        { offset: 0, attempt: 1, delays: 1 },
      ]);
      expect(warnings()).toEqual([]);
    },
  );

  test(`LR31: in ${way}, terminal wins over retryAfter`, async ({ api }) => {
    const { receiver, warnings } = await withJob(api, 'group');
    await nack(receiver, { retryAfter: '30', terminal: true });

    expect(await receiver.describe()).toMatchObject({ dead: 1 });
    expect(warnings()).toEqual([]);
  });
}

test.for([
  ['Tue, 06 Apr 2027 08:49:37 GMT', 30_000],
  ['45', 45_000],
  [null, 10_000],
])('LR31: handler() reports %j as a pause of %i ms', async ([retryAfter, delay], { api }) => {
  const now = vi.spyOn(Date, 'now').mockReturnValue(NOW_MS);
  onTestFinished(() => now.mockRestore());
  const { receiver, warnings } = await withJob(api, 'queue');
  const handler = receiver.handler(throwing({ retryAfter, delay: '10s', pauseKey: true }));

  const { batchItemFailures } = await handler(pushEvent([{ key: 'a', text: 'job' }]));

  expect(batchItemFailures).toMatchObject([{ delay, pauseKey: true }]);
  expect(warnings()).toEqual([]);
});

test.for(['30', 'Tue, 06 Apr 2027 08:49:37 GMT', new Date(NOW_MS), Number.NaN])(
  'LR32: the delay %s counts as a failure, and its warning names retryAfter',
  async (delay, { api }) => {
    const { receiver, warnings } = await withJob(api, 'group');
    const advice = () => warnings().filter((text) => text.endsWith('use the option retryAfter'));

    await WAYS.work(receiver, { delay, pauseKey: true });
    expect(await receiver.describe()).toMatchObject({ dead: 1 });
    expect(advice()).toHaveLength(1);

    const handler = receiver.handler(throwing({ delay, pauseKey: true }));
    const { batchItemFailures } = await handler(pushEvent([{ key: 'a', text: 'job' }]));
    expect(batchItemFailures[0]).not.toHaveProperty('delay');
    expect(advice()).toHaveLength(2);
  },
);

test('LR32: the refusal of a readable delay does not name retryAfter', async ({ api }) => {
  const { receiver, warnings } = await withJob(api, 'group');
  await WAYS.work(receiver, { delay: '1h', terminal: true });

  expect(warnings()).toEqual([expect.not.stringContaining('retryAfter')]);
});

test('K15: work() and handler() each warn once of pauses without a key', async ({ api }) => {
  const { source, receiver, warnings } = await withJob(api, 'queue');
  const jobs = [{ text: 'one' }, { text: 'two' }];
  const pause = { retryAfter: '3600', pauseKey: true };
  const warning = expect.stringContaining('a message without a key pauses nothing');
  await source.publish(jobs);

  await WAYS.work(receiver, pause);
  expect(warnings()).toEqual([warning]);

  await receiver.handler(throwing(pause))(pushEvent(jobs));
  expect(warnings()).toEqual([warning, warning]);
});
