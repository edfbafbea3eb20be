/** The construct's check of dead-letter settings at synthesis. */
import { expect, test, vi } from 'vitest';
import { deadLetterNotes } from '../../lib/cdk/dead-letter-notes.ts';

const TOKEN = 'Token[1]';
const notes = (sections) => deadLetterNotes(sections, (value) => value === TOKEN);
const mail = (exchange, key?) => ({
  name: 'mail',
  dead_letter_exchange: exchange,
  dead_letter_routing_key: key,
});
const bound = (routing_key) => ({
  queues: [mail('dead', 'mail'), { name: 'failed' }],
  exchanges: [{ name: 'dead', type: 'direct' }],
  bindings: [{ source: 'dead', destination: 'failed', destination_type: 'queue', routing_key }],
});

test('DL2: names the entry and the form that works, also beside tokens', () => {
  const sections = {
    streams: [{ name: TOKEN, max_age: TOKEN }],
    queues: [{ ...mail('failed'), push: { function: TOKEN } }, { name: 'failed' }],
    groups: [{ stream: TOKEN, name: 'g', filter: { a: 1 }, dead_letter_exchange: 'absent' }],
    schedules: [{ name: 's', queue: 'mail', every: '1h', message: { json: {} } }],
  };

  expect(notes(sections)).toEqual([
    expect.stringMatching(/^definitions: queues\[0\] \("mail"\): .*dead_letter_queue to "failed"/),
    expect.stringMatching(/^definitions: groups\[0\] \("g"\): .*"absent" names no exchange/),
  ]);
  expect(notes(bound('other'))).toEqual([expect.stringContaining('routes the key "mail" to no')]);
});

test('T21: names a destination with delete_after', () => {
  const streams = [{ name: 'failed', delete_after: '30D' }];
  expect(notes({ streams, queues: [mail('', 'failed')] })).toEqual([
    expect.stringContaining('"failed" names a stream that delete_after deletes'),
  ]);
});

test.each([
  ['a queue that is declared later', { queues: [mail('', 'failed'), { name: 'failed' }] }],
  ['a matching binding', bound('mail')],
  ['a binding whose key is a token', bound(TOKEN)],
  ['an exchange that is a token', { queues: [mail(TOKEN)] }],
  ['a routing key that is a token', { queues: [mail('', TOKEN)] }],
  ['definitions that fail validation', { queues: [{ ...mail('absent'), unknown: 1 }] }],
])('DL2: has no note for %s', (_, sections) => {
  expect(notes(sections)).toEqual([]);
});

test.each([
  ['a bound key', bound('mail'), []],
  [
    'no key',
    { ...bound('other'), queues: [mail('dead'), { name: 'failed' }] },
    [expect.any(String)],
  ],
  [
    "a broker's super stream",
    {
      queues: [{ name: 's-0', durable: true, arguments: { 'x-queue-type': 'stream' } }],
      exchanges: [{ name: 's', type: 'direct', arguments: { 'x-super-stream': true } }],
    },
    [],
  ],
])(
  'CDK2: checks definitions with %s without Map.groupBy, which Node 20 lacks',
  (_, sections, expected) => {
    using _groupBy = vi.spyOn(Map, 'groupBy').mockImplementation(() => {
      throw new TypeError('Map.groupBy is not a function');
    });

    expect(notes(sections)).toEqual(expected);
  },
);
