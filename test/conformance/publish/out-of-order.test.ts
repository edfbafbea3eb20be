/** Messages that are skipped for their publishing ids, and may never have been stored. */
import { describe, expect } from 'vitest';
import { clientOf, fetchOf } from '../../support/client/client-api.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';

const WARNING = { code: 'publishing_id_out_of_order', field: 'publishing_id' };
const TARGETS = ['streams/s', 'queues/q', 'super-streams/wide', 'exchanges/x', 'exchanges/later'];

async function declare(api) {
  const declarations = {
    'streams/s': {},
    'queues/q': {},
    'super-streams/wide': { partitions: 2 },
    'exchanges/x': { type: 'fanout' },
    'exchanges/later': { type: 'fanout', delayed: true },
  };
  for (const [path, body] of Object.entries(declarations))
    await api.call(`PUT /v1/${path}`, { body });
  for (const exchange of ['x', 'later']) {
    const body = { destination_type: 'queue', destination: 'q' };
    await api.call(`POST /v1/exchanges/${exchange}/bindings`, { body });
  }
}

async function send(api, ids, { target = 'streams/s', ...fields } = {}) {
  const messages = ids.map((id) => ({ text: 'm', key: 'k', publishing_id: id, ...fields }));
  const body = { publisher: 'p', messages };
  const response = await api.call(`POST /v1/${target}/messages`, { body });
  expect(response.status, response.text).toBe(200);
  return response.json();
}

async function counted(api) {
  const { text } = await api.call('GET /metrics');
  return Number(/^varve_out_of_order_messages_total (\d+)$/m.exec(text)[1]);
}

describe.each(STORES)('out-of-order publishing ids, in %s', (store) => {
  const test = groupTest(store);

  test.for([
    ...TARGETS.map((target) => ({ target })),
    ...TARGETS.filter((one) => one !== 'exchanges/x').map((target) => ({
      target,
      delay_ms: 9_000,
    })),
  ])('D14: an overtaken message gets a warning, and a retry none: %j', async (options, { api }) => {
    await declare(api);
    expect((await send(api, [11], options)).warnings).toBeUndefined();
    expect((await send(api, [11], options)).warnings).toBeUndefined();
    expect((await send(api, [10], options)).warnings).toMatchObject([WARNING]);
    expect((await send(api, [9, 12], options)).warnings).toMatchObject([WARNING]);
    expect(await counted(api)).toBe(2);
  });

  test.for([
    { latest: [3, 5, 9], ids: [3, 5, 9], lost: 0 },
    { latest: [3, 4, 5], ids: [4, 5, 6], lost: 0 },
    { latest: [3, 4, 5], ids: [3, 4], lost: 0 },
    { latest: [3, 4, 5], ids: [1, 2, 3], lost: 2 },
    { latest: [3, 9], ids: [5], lost: 1 },
    { latest: [3, 9], ids: [3, 5], lost: 1 },
  ])('D14: $ids after $latest counts $lost', async ({ latest, ids, lost }, { api }) => {
    await declare(api);
    await send(api, latest);
    const { warnings = [], start, stored } = await send(api, ids);

    expect(await counted(api)).toBe(lost);
    expect(warnings.map(({ message }) => Number.parseInt(message, 10))).toEqual(lost ? [lost] : []);
    if (lost > 0) expect([start, stored]).toEqual([null, 0]);
  });

  test('D14: the client reports it for every target, but not for its own retries', async ({
    api,
  }) => {
    await declare(api);
    const warnings = [];
    let isLost = false;
    const client = clientOf(api, {
      onWarning: (message) => warnings.push(message),
      retry: { firstMs: 1 },
      async fetch(...request) {
        const response = await fetchOf(api)(...request);
        isLost = !isLost;
        if (isLost) throw new Error('connection reset');
        return response;
      },
    });
    const targets = [
      client.stream('s'),
      client.queue('q'),
      client.superStream('wide'),
      client.exchange('x'),
    ];
    const sendAll = async (publishingId) => {
      const message = { text: 'm', key: 'k', publishingId };
      for (const [n, target] of targets.entries())
        await target.publish(message, { publisher: `p${n}` });
      await client.publisher({ stream: 's', name: 'batching' }).publish(message);
    };

    await sendAll(11);
    expect(warnings).toEqual([]);
    await sendAll(10);
    expect(warnings).toEqual(Array(5).fill(expect.stringContaining('1 message was skipped')));
  });
});
