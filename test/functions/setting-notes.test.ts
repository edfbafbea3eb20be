/** The construct's check of filters and stream settings at synthesis. */
import { expect, test } from 'vitest';
import type { Sections } from '../../lib/cdk/definitions.ts';
import { settingNotes } from '../../lib/cdk/setting-notes.ts';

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

test('IN28: concludes nothing from a token, and still checks the other settings', () => {
  const sections = {
    streams: [{ name: 's', max_age: '6m', deduplication: { cache_ttl: '1h', cache_size: TOKEN } }],
    queues: [{ name: 'q', max_attempts: 5, backoff: { base: '1h', cap: TOKEN } }],
    policies: [{ name: 'p', pattern: TOKEN, definition: { 'dead-letter-exchange': 'dead' } }],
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
