/** Export and import of definitions. The RabbitMQ file is the output of `rabbitmqctl export_definitions`, less its password hash. */
import { readFileSync } from 'node:fs';
import { describe, expect, vi } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { createApi } from '../../support/api.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { told } from '../../support/publish/publish-steps.ts';

const DOCUMENT = {
  streams: [{ name: 's', max_age: '7D', deduplication: { cache_ttl: '1h' } }],
  super_streams: [{ name: 'parts', partitions: 2, max_age: '1h' }],
  queues: [{ name: 'q', max_priority: 3 }],
  exchanges: [{ name: 'x', type: 'x-delayed-message', delayed_type: 'headers' }],
  bindings: [
    {
      source: 'x',
      destination_type: 'queue',
      destination: 'q',
      arguments: { level: JSON.rawJSON('1.0') },
    },
    { source: 'amq.topic', destination_type: 'stream', destination: 'parts-1', routing_key: '#' },
  ],
  policies: [
    { name: 'p', pattern: '', definition: { 'max-length': 9, 'alternate-exchange': 'spare' } },
  ],
  operator_policies: [{ name: 'p', pattern: 'q', definition: { expires: '1D' } }],
};

const load = async (api, body, query = '') =>
  told(await api.call(`POST /v1/definitions${query}`, { body }));
const exported = async (api) => (await api.call('GET /v1/definitions')).text;

describe.each(STORES)('definitions, in %s', (store) => {
  const test = groupTest(store);

  test('POL8: an export imports to the same resources, and a second import changes nothing', async ({
    api,
    onTestFinished,
  }) => {
    const other = createApi({ store });
    onTestFinished(() => other.close());
    expect((await load(api, DOCUMENT)).changes).toHaveLength(8);
    const text = await exported(api);

    expect((await load(other, text)).changes).toHaveLength(8);

    expect(await exported(other)).toBe(text);
    expect(text).toContain('{"level":1.0}');
    expect(await load(other, DOCUMENT)).toMatchObject({ changes: [] });
  });

  test('POL7: a dry run or any invalid entry changes nothing', async ({ api }) => {
    await load(api, { exchanges: [{ name: 'old', type: 'topic' }], queues: [{ name: 'taken' }] });
    const before = await exported(api);

    for (const [field, section, entry] of [
      ['exchanges[1].type', 'exchanges', { name: 'y', type: 'mqtt' }],
      ['exchanges[1].type', 'exchanges', { name: 'old', type: 'direct' }],
      ['queues[1].name', 'queues', { name: 's' }],
      ['streams[1].name', 'streams', { name: 'taken' }],
      ['queues[1].max_priority', 'queues', { name: 'taken', max_priority: 1 }],
      [
        'bindings[2].destination',
        'bindings',
        { source: 'x', destination_type: 'queue', destination: 's' },
      ],
      ['stream', 'stream', {}],
    ]) {
      expect(
        await load(api, { ...DOCUMENT, [section]: [...(DOCUMENT[section] ?? []), entry] }),
      ).toMatchObject({ field, side_effects: 'none' });
    }
    expect((await load(api, DOCUMENT, '?dry_run=true')).changes).toHaveLength(8);
    expect(await exported(api)).toBe(before);
  });

  test('POL8: repeating an interrupted import completes it', async ({ api }) => {
    vi.spyOn(api.components.exchanges, 'bind').mockRejectedValueOnce(
      new StoreError('crashed', { kind: 'unavailable', sideEffects: 'none' }),
    );
    expect(await load(api, DOCUMENT)).toMatchObject({ status: 503, side_effects: 'possible' });
    api.errors.length = 0;

    expect(await load(api, DOCUMENT)).toMatchObject({ status: 200 });

    expect(JSON.parse(await exported(api)).bindings).toHaveLength(2);
  });

  test('POL9: imports an export of RabbitMQ and lists what it leaves out', async ({ api }) => {
    const { unsupported } = await load(
      api,
      readFileSync(new URL('rabbitmq-3.10-export.json', import.meta.url), 'utf8'),
    );

    expect(unsupported.map(({ path }) => path).sort()).toEqual([
      'bindings[1]',
      'bindings[2]',
      'permissions[0]',
      'policies[0].definition.ha-mode',
      'queues[1].arguments.x-queue-mode',
      'users[0]',
    ]);
    expect(JSON.parse(await exported(api))).toMatchObject({
      streams: [{ name: 'events', max_age: '7D', segment_max_bytes: 1_000_000 }],
      queues: [
        { name: 'orders', delivery_limit: 5, dead_letter_exchange: 'unrouted' },
        { name: 'plain' },
        { name: 'urgent', max_priority: 9, message_ttl: '1m' },
      ],
      exchanges: [{ name: 'shop', alternate_exchange: 'unrouted' }, { name: 'unrouted' }],
      bindings: [
        { source: 'amq.topic' },
        { destination: 'orders' },
        { destination_type: 'stream' },
      ],
      policies: [{ apply_to: 'classic_queues', priority: 2 }],
      operator_policies: [{ definition: { 'max-length': 50 } }],
    });
  });
});
