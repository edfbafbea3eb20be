import { randomBytes } from 'node:crypto';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parseConfig } from '../../lib/server/config/server-config.ts';
import { createAwsSmallItems } from '../../lib/stores/aws/small-items/aws-small-items.ts';
import { createSystemRandom } from '../../lib/system/system-random.ts';
import { numbers } from '../amqp/broker.ts';
import { createApi, START_MS } from '../support/api.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { loadAws } from '../upgrade/fixture-file.ts';
import { STORES } from './broker.ts';

const version = (tag, bytes = 1) => ({ tag, value: randomBytes(bytes) });

describe.each(STORES)('%s', (store) => {
  function open() {
    const api = createApi({ store });
    onTestFinished(() => api.close());
    return api.components.smallItems;
  }

  test.each([{}, { a: 500_000 }, { a: 800_000, b: 500_000 }])(
    'a swap needs the current tag, and can be repeated: %j',
    async (sizes) => {
      const items = open();
      const swap = (expected, tag) =>
        items.swap({ kind: 'client', key: 'k', expected, next: tag && version(tag, sizes[tag]) });
      for (const [expected, tag, result, stored] of [
        ['gone', 'b', false, undefined],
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
    },
  );

  test.each(['client', 'retained'])('the pages of a list hold each %s item once', async (kind) => {
    const items = open();
    const keys = numbers(20);
    for (const key of keys)
      await items.swap({
        kind,
        key,
        expected: undefined,
        next: { tag: key, value: new Uint8Array(200_000) },
      });
    const pages = [await items.list(kind, {})];
    while (pages.at(-1).next !== undefined)
      pages.push(await items.list(kind, { page: pages.at(-1).next }));
    expect(pages.length).toBeGreaterThan(2);
    expect(pages.flatMap((page) => page.items.map(({ key }) => key)).sort()).toEqual(keys.sort());
  });
});

test('MT20: the table deflates and splits items, and leaves no part behind', async () => {
  const { table } = await loadAws({});
  const tags = [];
  for (const [bytes, field, parts] of [
    [2_000, 'd', 0],
    [800_000, 'n', 3],
    [400_000, 'n', 2],
    [20_000, 'z', 0],
  ]) {
    const items = createAwsSmallItems({
      table,
      clock: createManualClock(START_MS),
      random: createSystemRandom(),
    });
    const next = version(`${bytes}`, bytes);
    await items.swap({ kind: 'retained', key: 't', expected: tags.at(-1), next });
    tags.push(next.tag);
    expect(next.value.equals((await items.load('retained', 't')).value)).toBe(true);
    expect(Object.keys(await table.get({ k: 'mqtt.retained.0', s: 't' }))).toContain(field);
    expect(
      await table.getMany(numbers(4).map((n) => ({ k: `mqtt.retained.0.${n}.t`, s: 'part' }))),
    ).toHaveLength(parts);
  }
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
