/** Responses and errors that would name a resource on which the caller has no scope. */
import { expect, test } from 'vitest';
import { ALL_SCOPES, securedApi } from '../../support/http/secured-api.ts';

const OWN = 'configure:*/own* write:*/own* read:*/own*';
const DEAD_LETTERS = { dead_letter_exchange: 'secret-x', dead_letter_routing_key: 'secret-q' };

/** Every resource named `own…` refers to one named `secret…`. */
async function setUp(store) {
  const secured = await securedApi(store);
  const bind = (kind, name) => [
    'POST /v1/exchanges/own-x/bindings',
    { destination_type: kind, destination: name },
  ];
  for (const [line, body] of [
    ['PUT /v1/exchanges/secret-x', { type: 'fanout' }],
    ['PUT /v1/exchanges/secret-later', { type: 'fanout', delayed: true }],
    ['PUT /v1/streams/secret-s'],
    ['PUT /v1/queues/secret-q', { max_length: 0, overflow: 'reject-publish' }],
    ['PUT /v1/exchanges/own-x', { type: 'fanout', alternate_exchange: 'secret-x' }],
    ['PUT /v1/queues/own-q', DEAD_LETTERS],
    ['PUT /v1/queues/own-default', { ...DEAD_LETTERS, dead_letter_exchange: '' }],
    ['PUT /v1/queues/own-policy'],
    [
      'PUT /v1/policies/p',
      { pattern: '^own-policy', definition: { 'dead-letter-exchange': 'secret-x' } },
    ],
    ['PUT /v1/streams/own-s'],
    ['PUT /v1/streams/own-s/groups/g', DEAD_LETTERS],
    ['PUT /v1/super-streams/own-p', { partitions: 2 }],
    ['PUT /v1/super-streams/own-p/groups/g', DEAD_LETTERS],
    bind('exchange', 'secret-later'),
    bind('queue', 'secret-q'),
    bind('stream', 'secret-s'),
    bind('stream', 'own-s'),
  ])
    expect(await secured.status(`${ALL_SCOPES} tag:policymaker`, line, body), line).toBe(201);
  return secured;
}

const groupRequests = (parent) => [
  [`GET ${parent}/groups`],
  [`GET ${parent}/groups/g`],
  [`PUT ${parent}/groups/g`],
  [`PUT ${parent}/groups/g`, { dead_letter_exchange: 'own-x' }],
  [`PATCH ${parent}/groups/g`, { max_attempts: 3 }],
];

test.for(['embedded', 'aws'])(
  'A5: no response or error names a resource outside the caller’s scopes (%s)',
  async (store) => {
    const { json } = await setUp(store);
    for (const [line, body] of [
      ['GET /v1/exchanges'],
      ['GET /v1/exchanges/own-x'],
      ['PUT /v1/exchanges/own-x', { type: 'fanout' }],
      ['GET /v1/exchanges/own-x/bindings'],
      ['POST /v1/exchanges/own-x/messages', { messages: [{ text: 'a' }] }],
      [
        'POST /v1/exchanges/own-x/messages',
        { messages: [{ text: 'a', headers: { 'x-delay': 9 } }] },
      ],
      ['GET /v1/delayed'],
      ['GET /v1/queues'],
      ['GET /v1/queues/own-q'],
      ['GET /v1/queues/own-default'],
      ['GET /v1/queues/own-policy'],
      ['PUT /v1/queues/own-q'],
      ['PUT /v1/queues/own-q', {}],
      [
        'PUT /v1/queues/own-default',
        { dead_letter_exchange: '', dead_letter_routing_key: 'own-q' },
      ],
      ['PATCH /v1/queues/own-q', { max_length: 5 }],
      ...groupRequests('/v1/streams/own-s'),
      ...groupRequests('/v1/super-streams/own-p'),
    ]) {
      const [shown, hidden] = [await json(ALL_SCOPES, line, body), await json(OWN, line, body)];
      expect(JSON.stringify(shown), line).toContain('secret');
      expect(JSON.stringify(hidden), line).not.toContain('secret');
      expect(hidden.status, line).toBe(shown.status);
    }
  },
);

test('A5: a hidden name is marked, and a publisher still sees each outcome', async () => {
  const { json, status } = await setUp();
  const published = await json(OWN, 'POST /v1/exchanges/own-x/messages', 'a');
  expect(published.destinations).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ stream: 'own-s', outcome: 'stored' }),
      expect.objectContaining({ stream: 'varve.hidden', outcome: 'stored' }),
      expect.objectContaining({ queue: 'varve.hidden', outcome: 'rejected', code: 'queue_full' }),
    ]),
  );
  const { settings } = await json(OWN, 'GET /v1/queues/own-q');
  expect(settings.dead_letter_exchange).toBe('varve.hidden');
  expect(await status(ALL_SCOPES, 'PATCH /v1/queues/own-q', settings)).toBe(400);
  expect(await json(`${OWN} write:*/secret-x`, 'GET /v1/queues/own-q')).toMatchObject({
    settings: DEAD_LETTERS,
  });
});

test('A5: the pages of a binding list count only readable destinations', async () => {
  const { json } = await setUp();
  expect(await json(OWN, 'GET /v1/exchanges/own-x/bindings?limit=1')).toMatchObject({
    items: [{ destination: 'own-s' }],
    has_more: false,
  });
});

test('A5 Q18: a mismatch does not name a group’s hidden dead-letter queue', async () => {
  const { json } = await setUp();
  const line = 'PUT /v1/streams/own-s/groups/direct';
  await json(ALL_SCOPES, line, { dead_letter_queue: 'secret-q' });
  const errorFor = async (scope) =>
    JSON.stringify(await json(scope, line, { dead_letter_queue: 'own-q' }));

  expect(await errorFor(ALL_SCOPES)).toContain('dead_letter_queue secret-q, not own-q');
  expect(await errorFor(OWN)).toContain('settings_mismatch');
  expect(await errorFor(OWN)).not.toContain('secret');
});
