/** The warnings that only a creation or a change gets: an ambiguous unit, and a queue that drops a failing job. */
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import { ALL_SCOPES, securedApi } from '../../support/http/secured-api.ts';
import { warned, warnedByImport, warningsOf } from '../../support/warning-steps.ts';

const NO_BACKOFF = 'retries_without_backoff backoff';
const DROPPED = 'dead_letters_dropped dead_letter_queue';
const BACKOFF = { base: '10s' };
const PUSH = { url: 'https://shop.example/hook' };
const inEntry = (warning: string): string => warning.replace(' ', ' queues[0].');

test.for([
  ['streams/new', {}, 'max_age'],
  ['streams/new', { idempotency_window: '1m' }, 'delete_after'],
  ['super-streams/new', { partitions: 1 }, 'max_age'],
  ['queues/new', {}, 'message_ttl'],
  ['queues/new', {}, 'expires'],
  ['streams/s/groups/new', {}, 'inactive_after'],
  ['super-streams/ss/groups/new', {}, 'inactive_after'],
] as const)('T38: %s with %j warns of a new %s in m', async ([path, others, name], { api }) => {
  await api.call('PUT /v1/streams/s');
  await api.call('PUT /v1/super-streams/ss', { body: { partitions: 2 } });
  const expected = [`ambiguous_unit ${name}`];

  expect(await warned(api, `PUT /v1/${path}`, { ...others, [name]: '6m' })).toEqual(expected);
  expect(await warned(api, `PUT /v1/${path}`, { ...others, [name]: '6m' })).toEqual([]);
  for (const line of [`POST /v1/${path}/preview`, `PATCH /v1/${path}`]) {
    expect(await warned(api, line, { [name]: '6m' })).toEqual([]);
    expect(await warned(api, line, { [name]: '7m' })).toEqual(expected);
  }
  expect(await warned(api, `PATCH /v1/${path}`, { [name]: '8min' })).toEqual([]);
});

test('T38: a policy warns of a new value, in either spelling of its key', async ({ api }) => {
  const policy = (definition: object): object => ({ pattern: '^x', definition });
  for (const line of ['POST /v1/policies/p/preview', 'PUT /v1/policies/p'])
    expect(await warned(api, line, policy({ 'max-age': '6m' }))).toEqual([
      'ambiguous_unit definition.max-age',
    ]);
  for (const line of ['POST /v1/policies/p/preview', 'PUT /v1/policies/p'])
    expect(await warned(api, line, policy({ max_age: '6m', max_length: 1e7 }))).toEqual([]);
});

test('T55: the text is true for a caller who wrote 6min, which a client sends as 6m', async ({
  api,
}) => {
  const [warning] = await warningsOf(api, ['PUT /v1/streams/s', { max_age: '6m' }]);

  expect(warning?.message).toBe(
    'max_age 6m means 6 minutes, the same as "6min"; if you meant months, write "6months"',
  );
});

test.for([
  [{ max_attempts: 5 }, [NO_BACKOFF, DROPPED]],
  [{ delivery_limit: 4 }, [NO_BACKOFF, DROPPED]],
  [{ max_attempts: 5, backoff: BACKOFF }, [DROPPED]],
  [{ max_attempts: 5, dead_letter_queue: 'failed' }, [NO_BACKOFF]],
  [{ max_attempts: 5, backoff: BACKOFF, dead_letter_queue: 'failed' }, []],
  [{ max_attempts: 5, backoff: { base: 0 }, dead_letter_queue: 'failed' }, []],
  [{ max_attempts: 1 }, [DROPPED]],
  [{ max_attempts: 5, single_active_consumer: true }, [DROPPED]],
  [{ max_length: 5 }, []],
] as const)('Q17: a new queue with %j gets %j, once', async ([settings, expected], { api }) => {
  await api.call('PUT /v1/queues/failed');
  const document = { queues: [{ name: 'imported', ...settings }] };

  expect(await warned(api, 'PUT /v1/queues/q', settings)).toEqual(expected);
  expect(await warned(api, 'PUT /v1/queues/q', settings)).toEqual([]);
  expect(await warnedByImport(api, document)).toEqual(expected.map(inEntry));
  expect(await warnedByImport(api, document)).toEqual([]);
});

test('Q17: an update and its preview warn only if they change the queue', async ({ api }) => {
  await api.call('PUT /v1/queues/q', { body: { max_attempts: 5, backoff: BACKOFF } });

  for (const line of ['POST /v1/queues/q/preview', 'PATCH /v1/queues/q']) {
    expect(await warned(api, line, { max_attempts: 5 })).toEqual([]);
    expect(await warned(api, line, { backoff: null })).toEqual([NO_BACKOFF, DROPPED]);
  }
  expect(await warned(api, 'PATCH /v1/queues/q', { max_attempts: null })).toEqual([]);
});

test('Q17: the settings of policies count', async ({ api }) => {
  const safe = { backoff: BACKOFF, 'dead-letter-exchange': '', 'dead-letter-routing-key': 'dead' };
  const policies = [
    { name: 'safe', pattern: '^safe', definition: safe },
    { name: 'limit', pattern: '^limited', definition: { 'delivery-limit': 4 } },
  ];
  const queues = [{ name: 'dead' }, { name: 'safe1', max_attempts: 5 }];

  expect(await warnedByImport(api, { policies, queues })).toEqual([]);
  expect(await warnedByImport(api, { queues: [{ name: 'safe2', max_attempts: 5 }] })).toEqual([]);
  expect(await warned(api, 'PUT /v1/queues/safe3', { max_attempts: 5 })).toEqual([]);
  expect(await warned(api, 'PUT /v1/queues/limited', {})).toEqual([NO_BACKOFF, DROPPED]);
});

test('Q17: a queue with a push target needs no backoff', async ({ api }) => {
  const imported = (entry: object): Promise<readonly string[]> =>
    warnedByImport(api, { queues: [{ name: 'q', ...entry }] });
  const push = { ...PUSH, paused: true };

  expect(await imported({ max_attempts: 5, push })).toEqual([inEntry(DROPPED)]);
  expect(await imported({ max_attempts: 6 })).toEqual([inEntry(DROPPED)]);
  for (const line of ['POST /v1/queues/q/preview', 'PATCH /v1/queues/q'])
    expect(await warned(api, line, { max_attempts: 7 })).toEqual([DROPPED]);
});

test("T38 Q17: a broker's export stays quiet", async ({ api }) => {
  const queue = { vhost: '/', durable: true };
  const exported = {
    rabbit_version: '4.0.0',
    queues: [
      { ...queue, name: 'q', arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 4 } },
    ],
    policies: [{ vhost: '/', name: 'p', pattern: '^s', definition: { 'max-age': '6m' } }],
  };

  expect(await warnedByImport(api, exported)).toEqual([]);
  expect((await api.call('GET /v1/queues/q')).json().settings.delivery_limit).toBe(4);
});

test('IN28: a hundred new warnings do not displace another', async ({ api }) => {
  const queues = Array.from({ length: 60 }, (_, at) => ({ name: `q${at}`, max_attempts: 5 }));
  const last = { name: 'last', message_ttl: 3_600, dead_letter_queue: 'missing' };
  const found = await warned(api, 'POST /v1/definitions?dry_run=true', {
    queues: [...queues, last],
  });

  expect(found).toHaveLength(100);
  expect(found).toContain('duration_in_milliseconds queues[60].message_ttl');
  expect(found).toContainEqual(expect.stringMatching(/^dead_letters_unroutable/));
});

test.for([
  [50, 'dead_letters_dropped queues[49].dead_letter_queue'],
  [51, 'warnings_omitted warnings'],
] as const)('IN30: the hundredth warning for %i queues is %s', async ([length, last], { api }) => {
  const queues = Array.from({ length }, (_, at) => ({ name: `q${at}`, max_attempts: 5 }));
  const found = await warned(api, 'POST /v1/definitions?dry_run=true', { queues });

  expect(found.slice(99)).toEqual([last]);
});

const LIMIT = { pattern: '^plain', definition: { 'delivery-limit': 2 } };
const bothAt = (field: string): string[] => [
  `retries_without_backoff ${field}`,
  `dead_letters_dropped ${field}`,
];

test('Q20: a policy warns once of the queues that it gives a limit', async ({ api }) => {
  for (const name of ['other', 'plain1', 'plain2']) await api.call(`PUT /v1/queues/${name}`);
  const lines = ['POST /v1/policies/p/preview', 'PUT /v1/policies/p'];

  for (const line of lines)
    expect(await warned(api, line, LIMIT)).toEqual(bothAt('definition.delivery-limit'));
  for (const line of lines) expect(await warned(api, line, LIMIT)).toEqual([]);
  const longer = { ...LIMIT, definition: { ...LIMIT.definition, 'max-length': 1e7 } };
  for (const line of lines) expect(await warned(api, line, longer)).toEqual([]);
});

test('Q20: a policy that takes away a backoff names a queue without a push target', async ({
  api,
}) => {
  const settings = { max_attempts: 3, dead_letter_queue: 'failed' };
  await warnedByImport(api, {
    policies: [{ name: 'p', pattern: '^plain', definition: { backoff: BACKOFF } }],
    queues: [
      { name: 'failed' },
      { name: 'plain1', ...settings, push: { ...PUSH, paused: true } },
      { name: 'plain2', ...settings },
    ],
  });
  const policy = { pattern: '^plain', definition: { lease: '1min' } };

  expect(await warningsOf(api, ['PUT /v1/policies/p', policy])).toMatchObject([
    {
      field: 'definition',
      message: expect.stringMatching(/^for the queue "plain2": .* no backoff/),
    },
  ]);
});

test("Q20: an import warns of a queue that it leaves unchanged, unless it is a broker's export", async ({
  api,
}) => {
  await api.call('PUT /v1/queues/plain');
  const policies = [{ name: 'p', ...LIMIT }];
  const dryRun = (document: object): Promise<readonly string[]> =>
    warned(api, 'POST /v1/definitions?dry_run=true', document);

  expect(await dryRun({ rabbit_version: '4.0.0', policies })).toEqual([]);
  expect(await dryRun({ policies, queues: [{ name: 'plain', lease: '1min' }] })).toEqual(
    [NO_BACKOFF, DROPPED].map(inEntry),
  );
  expect(await dryRun({ policies, queues: [{ name: 'plain', push: PUSH }] })).toEqual([
    'dead_letters_dropped policies',
  ]);
  expect(await warnedByImport(api, { policies, queues: [{ name: 'plain' }] })).toEqual(
    bothAt('policies'),
  );
  expect(await warnedByImport(api, { policies })).toEqual([]);
});

test('Q20 A5: a policy names only a queue that its caller may read', async () => {
  const { json } = await securedApi();
  for (const name of ['plain1', 'plain2']) await json(ALL_SCOPES, `PUT /v1/queues/${name}`);

  for (const line of ['POST /v1/policies/p/preview', 'PUT /v1/policies/p']) {
    const { warnings } = await json('tag:policymaker read:*/plain2', line, LIMIT);
    expect(warnings.map(({ message }) => message.split(':')[0])).toEqual([
      'for the queue "plain2"',
      'for the queue "plain2"',
    ]);
  }
});
