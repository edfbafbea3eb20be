import { describe, expect, onTestFinished, test } from 'vitest';
import { parseConfig } from '../../lib/config.ts';
import { numbers } from '../amqp/broker.ts';
import { createApi } from '../support/api.ts';
import { STORES } from './broker.ts';

const version = (tag, bytes = 1) => ({ tag, value: new Uint8Array(bytes) });

describe.each(STORES)('%s', (store) => {
  function open() {
    const api = createApi({ store });
    onTestFinished(() => api.close());
    return api.components.mqtt;
  }

  test('a swap needs the current tag, and can be repeated', async () => {
    const items = open();
    const swap = (expected, tag) =>
      items.swap({ kind: 'client', key: 'k', expected, next: tag && version(tag) });
    for (const [expected, tag, result, stored] of [
      ['a', 'b', false, undefined],
      [undefined, 'a', true, 'a'],
      [undefined, 'a', true, 'a'],
      [undefined, 'b', false, 'a'],
      ['a', 'b', true, 'b'],
      ['a', undefined, false, 'b'],
      ['b', undefined, true, undefined],
      ['b', undefined, true, undefined],
    ])
      expect([await swap(expected, tag), (await items.load('client', 'k'))?.tag]).toEqual([
        result,
        stored,
      ]);
  });

  test.each(['client', 'retained'])('the pages of a list hold each %s item once', async (kind) => {
    const items = open();
    const keys = numbers(20);
    for (const key of keys)
      await items.swap({ kind, key, expected: undefined, next: version(key, 200_000) });
    const pages = [await items.list(kind, {})];
    while (pages.at(-1).next !== undefined)
      pages.push(await items.list(kind, { page: pages.at(-1).next }));
    expect(pages.length).toBeGreaterThan(2);
    expect(pages.flatMap((page) => page.items.map(({ key }) => key)).sort()).toEqual(keys.sort());
  });
});

test('MT13: the session expiry is a duration', () => {
  const parse = (text) =>
    parseConfig({
      flags: { 'mqtt-port': '1883' },
      environment: { VARVE_MQTT_SESSION_EXPIRY: text },
    });
  expect(parse('2h').config).toMatchObject({ mqttPort: 1883, mqttExpiryMs: 7_200_000 });
  expect(parse('soon').reason).toContain('--mqtt-session-expiry must be a duration');
});
