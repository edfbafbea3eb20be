/** Durations and sizes as people write them, in each of their readers. */
import { expect } from 'vitest';
import { millisecondsOf } from '../../../lib/client/shared/duration.ts';
import { writeRejection } from '../../../lib/client/work/nack.ts';
import { Arguments, queueFields, streamFields } from '../../../lib/core/amqp/declarations.ts';
import { parsePolicy } from '../../../lib/core/policies/policy.ts';
import { parseDuration } from '../../../lib/core/values/duration.ts';
import { withoutTightening } from '../../../lib/deploy/cdk/rollback-limits.ts';
import { parseLinger } from '../../../lib/server/config/store-config.ts';
import { test } from '../../support/api-test.ts';

test.for([
  ['30 days', 2_592_000_000],
  ['5min', 300_000],
  ['5 MINUTES', 300_000],
  ['1.5 hrs', 5_400_000],
  ['1 hour, 30 minutes', 5_400_000],
  ['1 week 2 s', 604_802_000],
  ['250 milliseconds', 250],
  ['0', 0],
  ['1 month', 2_592_000_000],
  ['1 YEAR, 2 Months 5min', 36_720_300_000],
])('IN25: the service and the client read %j as %i ms', ([text, ms]) => {
  expect([parseDuration(text).ms, millisecondsOf(text)]).toEqual([ms, ms]);
});

test.for([
  '5',
  '1 000 days',
  '1,5 days',
  '-1 day',
  '5 mi',
  'days',
  '1 hour 30',
  '1 hour 30M',
  '5 min ago',
])('IN25: neither reads %j', (text) => {
  expect([parseDuration(text).kind, millisecondsOf(text)]).toEqual(['reject', Number.NaN]);
});

test('IN25: the client sends a delay as it is written, unless it has a fraction of a millisecond', () => {
  expect(writeRejection({ delay: '5 minutes' }).delay).toBe('5 minutes');
  expect(writeRejection({ delay: '0.0625 months' }).delay).toBe(162_000_000);
});

test('IN25: --linger takes 0', () => {
  expect(parseLinger({ flags: { linger: '0' }, environment: {} }, 'aws').ms).toBe(0);
});

test('IN25: the parameter delay takes words', async ({ api }) => {
  const response = await api.call('POST /v1/streams/s/messages?create=true&delay=5%20minutes', {
    body: 'a',
  });

  expect(response.json().held.map(({ due }) => due - 300_000)).toEqual([api.timeNow()]);
});

test('IN25 IN26: a file is stored without words, and a second import changes nothing', async ({
  api,
}) => {
  const definition = {
    'max-age': '2 years',
    'max-length-bytes': '2kB',
    backoff: { base: '5 sec' },
    'message-ttl': '24h',
    'dead-letter-routing-key': '5 days',
  };
  const body = {
    streams: [
      { name: 's', max_age: '3 months', max_length_bytes: '1GB', segment_max_bytes: '1.5 KiB' },
    ],
    queues: [{ name: 'q', lease: '5min', max_length_bytes: '1M' }],
    policies: [{ name: 'p', pattern: '^x', definition }],
  };
  const apply = async () => (await api.call('POST /v1/definitions', { body })).json().changes;

  expect(await apply()).toHaveLength(3);
  expect(await apply()).toEqual([]);
  expect((await api.call('GET /v1/definitions')).json()).toMatchObject({
    streams: [{ max_age: '3M', max_length_bytes: 1e9, segment_max_bytes: 1_536 }],
    queues: [{ lease: '5m', max_length_bytes: 1e6 }],
    policies: [
      {
        definition: {
          ...definition,
          'max-age': '2Y',
          'max-length-bytes': 2_000,
          backoff: { base: '5s' },
        },
      },
    ],
  });
});

test.for([
  [{ max_age: '7 d' }, 'write "7D"'],
  [{ max_length_bytes: '1 gig' }, 'such as "1GB"'],
  [{ max_length_bytes: '99999TB' }, '2^53'],
  [{ segment_max_bytes: '0MB' }, 'from 1'],
  [{ max_length: '1k' }, 'an integer'],
])('IN25 IN26: %j is refused', async ([body, advice], { api }) => {
  expect((await api.call('PUT /v1/streams/s', { body })).json().message).toContain(advice);
});

test.for([
  ['x-max-age', '30 days', streamFields],
  ['x-stream-max-segment-size-bytes', '1GB', streamFields],
  ['x-max-length-bytes', '1GB', queueFields],
  ['x-message-ttl', '0', queueFields],
  ['x-cache-ttl', '5min', queueFields],
])('IN25 IN26: the argument %s refuses %j', ([name, value, translate]) => {
  const args = new Arguments({ 'x-message-deduplication': true, [name]: value });

  expect(() => translate(args)).toThrow(`${name} must be written as`);
});

test.for([
  ['max_age', '60D', '30 days', '60D'],
  ['max_age', '7D', '30 days', '30 days'],
  ['max_age', '7D', 'forever', '7D'],
  ['max_length_bytes', 2e9, '1GB', 2e9],
  ['max_length_bytes', 5e8, '1GB', '1GB'],
  // Not a month.
  ['max_length_bytes', 2e6, '1M', 2e6],
  ['max_length_bytes', 2e6, 'lots', 2e6],
])('CDK3: a rollback of %s from %j to %j leaves %j', ([field, live, earlier, expected]) => {
  const of = (value) => [{ name: 's', [field]: value }];

  expect(withoutTightening({ streams: [of(earlier)] }, { streams: of(live) }, () => {})).toEqual({
    streams: [of(expected)],
  });
});

test.for(['0', '00'])('IN25: a policy stores %j with the unit that 0.8.0 needs', (zero) => {
  const of = (value) => ({ pattern: '', definition: { 'message-ttl': value } });

  expect(parsePolicy('policy', 'p', of(zero))).toMatchObject(of('0ms'));
});

test('IN26: the parameter max_bytes takes a size', async ({ api }) => {
  const body = { messages: Array(3).fill({ text: 'a'.repeat(400) }) };
  await api.call('POST /v1/streams/s/messages?create=true', { body });
  const read = async (size) =>
    (await api.call(`GET /v1/streams/s/messages?max_bytes=${size}`)).json();

  expect((await read('1kB')).messages).toHaveLength(2);
  expect((await read('4%20MiB')).messages).toHaveLength(3);
  expect((await read('5MB')).message).toContain('at most 4194304');
  expect((await read('1.5')).message).toContain('an integer');
});
