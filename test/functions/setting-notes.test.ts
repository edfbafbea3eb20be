/** The construct's check of filters and stream settings at synthesis. */
import { expect, test } from 'vitest';
import type { Sections } from '../../lib/deploy/cdk/definitions.ts';
import { settingNotes } from '../../lib/deploy/cdk/setting-notes.ts';

const TOKEN = 'Token[1]';
const notes = (sections: Sections) => settingNotes(sections, (value) => value === TOKEN);

test('F12 T3 T21: names the entry of each setting that the service would warn of', () => {
  const sections = {
    streams: [{ name: 's', max_length: 10, max_age: TOKEN }],
    groups: [{ stream: 's', name: 'g', filter: 'type=paid' }],
    policies: [{ name: 'p', pattern: '^chat-', definition: { 'delete-after': '1h' } }],
  };

  expect(notes(sections)).toEqual([
    expect.stringMatching(/^definitions: groups\[0\] \("g"\): filter "type=paid" is compared/),
    expect.stringMatching(/^definitions: policy "p": delete_after 1h is shorter/),
    expect.stringMatching(/^definitions: streams\[0\] \("s"\): max_length 10 is far below/),
  ]);
});

test('F12 T3: has no note for ordinary settings', () => {
  const sections = {
    streams: [{ name: 's', max_length: TOKEN, delete_after: '30D' }],
    queues: [{ name: 'q', max_length: 10 }],
    groups: [{ stream: 's', name: 'g', filter: { type: TOKEN } }],
  };

  expect(notes(sections)).toEqual([]);
});

const JOBS = { name: 'jobs', message_ttl: '6m' };
const FIRST = { name: 'a', pattern: '^jobs', definition: { 'max-length': 5 } };
const SECOND = { name: 'b', pattern: '^jobs', definition: { lease: '1min' } };
const AMBIGUOUS = expect.stringContaining('message_ttl 6m means');
const SHADOWED = expect.stringContaining('"a" and "b" both match');

test.for<Sections>([
  { policies: [FIRST, { ...SECOND, priority: TOKEN }] },
  { policies: [{ ...FIRST, definition: { 'max-length': 5, lease: TOKEN } }, SECOND] },
])('IN28: concludes nothing from a token in %j', (sections) => {
  expect(notes(sections)).toEqual([]);
});

test.for<Sections>([
  { queues: [{ name: 'other', rate_per_key: { messages: TOKEN } }, JOBS] },
  { queues: [{ ...JOBS, rate_per_key: { messages: TOKEN } }] },
  { queues: [{ name: 'other', type: TOKEN, max_priority: 5 }, JOBS] },
  { super_streams: [{ name: 's', partitions: TOKEN }] },
  { bindings: [{ source: 'x', destination: 'jobs', destination_type: TOKEN }] },
  { policies: [FIRST, SECOND, { name: 'c', pattern: '^logs', definition: { 'max-age': TOKEN } }] },
  { policies: [FIRST, SECOND, { name: 'c', pattern: '^logs', definition: { backoff: TOKEN } }] },
])('IN28: an unrelated token in %j silences no note', (sections) => {
  expect(notes({ queues: [JOBS], policies: [FIRST, SECOND], ...sections })).toEqual([
    SHADOWED,
    AMBIGUOUS,
  ]);
});

test('IN28: checks the other settings of an entry with a token', () => {
  const sections = {
    streams: [{ name: 's', max_age: '6m', deduplication: { cache_ttl: '1h', cache_size: TOKEN } }],
    queues: [{ name: 'q', backoff: { base: '1h', cap: TOKEN } }],
  };

  expect(notes(sections)).toEqual([expect.stringContaining('max_age 6m means')]);
});

test('IN28: checks bindings and push targets', () => {
  const sections = {
    queues: [{ name: 'q', push: { function: TOKEN, format: 'batch', batch_window: 5 } }],
    bindings: [
      { source: 'mqtt.default', destination_type: 'queue', destination: 'q', routing_key: 'a/+' },
    ],
  };

  expect(notes(sections)).toEqual([
    expect.stringContaining('push.batch_window 5 means 5 milliseconds'),
    expect.stringContaining('looks like an MQTT filter'),
  ]);
});
