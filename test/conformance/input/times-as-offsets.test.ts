/** No field of a request takes a time for an offset. */
import { expect } from 'vitest';
import type { Api } from '../../support/api.ts';
import { test } from '../../support/api-test.ts';
import { all, clientOf } from '../../support/client/client-api.ts';
import { newQueue, ok } from '../../support/queues/queue-steps.ts';
import { retained } from '../../support/read/read-steps.ts';

const MONTH_AGO_MS = 1_793_354_400_000;
const [STREAM, GROUP, QUEUE] = ['/v1/streams/s', '/v1/streams/s/groups/g', '/v1/queues/q'];

/** The field, the request, and its body. */
const requestsWith = (time: number): [string, string, object?][] => [
  ['before', `POST ${QUEUE}/purge?before=${time}`],
  ['before', `POST ${QUEUE}/discard`, { key: 'k', before: time }],
  ['before', `POST ${QUEUE}/discard`, { offsets: [0], before: time }],
  ['before', `POST ${QUEUE}/redrive`, { to: 'other', before: time }],
  ['before', `POST ${STREAM}/purge?before=${time}`],
  ['before', `POST ${STREAM}/trim`, { before: time }],
  ['before', `GET ${STREAM}/messages?before=${time}`],
  ['before', `GET ${STREAM}/messages?newest=2&before=${time}`],
  ['from', `GET ${STREAM}/segments?from=${time}`],
  ['commit', `GET ${STREAM}/messages?consumer=c&commit=${time}`],
  ['through', `POST ${STREAM}/consumers/c/ack`, { through: time }],
  ['next', `PUT ${STREAM}/consumers/c`, { next: time }],
  ['from_offset', `POST ${QUEUE}/get`, { from_offset: time }],
  ['start_after', `GET ${GROUP}/deliveries?start_after=${time}`],
  ...[QUEUE, GROUP].flatMap((path) =>
    ['discard', 'redrive', 'retry'].map((action): [string, string, object] => [
      'offsets',
      `POST ${path}/${action}`,
      { offsets: [0, time] },
    ]),
  ),
];

async function setUp(api: Api) {
  await retained(api, 0, 2);
  await ok(api, `PUT ${GROUP}`, {});
  await newQueue(api, 'other');
  const queue = await newQueue(api, 'q');
  await ok(api, `POST ${QUEUE}/messages`, { messages: [{ key: 'k', text: 'today' }] });
  return queue;
}

test.for([
  ['milliseconds', MONTH_AGO_MS],
  ['seconds', MONTH_AGO_MS / 1_000],
] as const)('O30: a time in %s is refused, and removes nothing', async ([, time], { api }) => {
  const queue = await setUp(api);

  for (const [field, line, body] of requestsWith(time)) {
    const response = await api.call(line, body && { body });
    expect(response.json(), line).toMatchObject({ status: 400, field, side_effects: 'none' });
  }
  expect(await queue.texts()).toEqual(['today']);
  expect(await ok(api, `GET ${STREAM}`)).toMatchObject({ first: 0, next: 2 });
});

test('O30: original_offsets refuses milliseconds', async ({ api }) => {
  await setUp(api);
  const body = { original_offsets: [MONTH_AGO_MS] };

  const response = await api.call(`POST ${QUEUE}/discard`, { body });
  expect(response.json()).toMatchObject({ status: 400, field: 'original_offsets' });
});

test('O30: an action takes a before up to the end, and a read also one past it', async ({
  api,
}) => {
  await setUp(api);
  const client = clientOf(api);

  await expect(client.queue('q').purge({ before: 2 })).rejects.toThrow('the queue ends at 1');
  expect(await client.queue('q').purge({ before: 1 })).toMatchObject({ purged: 1 });
  for (const before of [1_000, null])
    expect(await all(client.read({ stream: 's', before }))).toHaveLength(2);
});

test('O30: kept messages stay too', async ({ api }) => {
  const queue = await setUp(api);
  await queue.nack(false);
  const client = clientOf(api);
  const { kept } = client.queue('q');
  const before = MONTH_AGO_MS;

  await expect(kept.discard({ reason: 'rejected', before })).rejects.toThrow('never a time');
  await expect(client.queue('varve.dead.q').purge({ before })).rejects.toThrow('never a time');
  expect(await all(kept.list())).toHaveLength(1);
});
