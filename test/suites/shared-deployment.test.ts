/** What lets the conformance tests run one after another on a deployment. */
import { describe, expect, test, vi } from 'vitest';
import { createApi } from '../support/api.ts';
import { groupTest, STORES } from '../support/groups/group-test.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { removeAll } from '../support/remove-all.ts';

const POLICY = { pattern: '.*', definition: { 'max-length': 5 } };
const ONE_OF_EACH = {
  'PUT /v1/streams/a%2Fb': {},
  'PUT /v1/queues/q': {},
  'PUT /v1/super-streams/o': { partitions: 2 },
  'PUT /v1/exchanges/e': { type: 'fanout' },
  'POST /v1/exchanges/amq.topic/bindings': {
    destination_type: 'queue',
    destination: 'q',
    routing_key: 'a.#',
  },
  'POST /v1/queues/q/messages': { messages: [{ text: 'm', delay_ms: 60_000 }] },
  'PUT /v1/schedules/hourly': { queue: 'q', every: '1h', message: { text: 'm' } },
  'PUT /v1/policies/p': POLICY,
  'PUT /v1/operator-policies/p': POLICY,
};

/** Taken from the API's description, so that a new kind of resource fails the test until it is covered. */
async function topLevelLists(api) {
  const paths = Object.keys((await ok(api, 'GET /v1/openapi.json')).paths);
  return [...new Set(paths.flatMap((path) => /^\/v1\/[\w-]+(?=\/\{)/.exec(path) ?? []))];
}

describe.each(STORES)('the cleanup, in %s', (store) => {
  groupTest(store)('leaves only standard exchanges without bindings', async ({ api }) => {
    const lists = await topLevelLists(api);
    const itemsOf = async (list) => (await ok(api, `GET ${list}`)).items;
    const everything = async () => (await Promise.all(lists.map(itemsOf))).flat();
    expect(await everything()).toEqual([]);
    for (const [line, body] of Object.entries(ONE_OF_EACH)) await ok(api, line, body);
    for (const list of lists) expect(await itemsOf(list), list).not.toEqual([]);

    await removeAll(api.call);

    expect(await everything()).toMatchObject([{ name: 'amq.topic' }]);
    expect(await itemsOf('/v1/exchanges/amq.topic/bindings')).toEqual([]);
  });
});

test('a test that creates its own API is skipped on a deployment', ({ task }) => {
  vi.stubEnv('VARVE_TEST_URL', 'http://127.0.0.1:1');
  vi.spyOn(task.context, 'skip').mockImplementation((note) => {
    throw new Error(`skipped: ${note}`);
  });

  expect(() => createApi()).toThrow('skipped: in process only');
});
