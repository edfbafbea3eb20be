/** Warnings about length limits and `delete_after`. */
import { describe, expect, vi } from 'vitest';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { requireTokens } from '../../support/tokens.ts';
import { warned, warnedByImport, warningsOf } from '../../support/warning-steps.ts';

const S = '/v1/streams/s';
const P = '/v1/policies/p';
const FAILED = '/v1/streams/chat-failed';
const SMALL = 'limit_below_segment';
const WINDOW = 'deleted_within_idempotency_window';
const EXPIRES = 'dead_letter_destination_expires';
const MONTH = { delete_after: '30D' };
const TO_FAILED = { dead_letter_queue: 'chat-failed' };
const CHATS = { pattern: '^chat-', definition: { 'delete-after': '30D' } };

const policy = (definition: object, apply_to = 'all') => ({ pattern: '^s', definition, apply_to });

describe.each(STORES)('length limits, in %s', (store) => {
  const test = groupTest(store);

  test.for([
    [{ max_length: 10 }, ['max_length']],
    [{ max_length: 0, max_length_bytes: 1_000 }, ['max_length', 'max_length_bytes']],
    [{ max_length: 10, max_age: '7D' }, ['max_length']],
    [{ max_length_bytes: 1_000, segment_max_bytes: 1_000_000 }, ['max_length_bytes']],
    [{ max_length: 100_000, max_length_bytes: 10_000_000 }, []],
    [{ max_length: 10, segment_max_bytes: 10_000 }, []],
    [{ max_length: 0, segment_max_bytes: 1 }, []],
    [{ max_length: 10, segment_max_age: '1h' }, []],
    [{ max_length: 10, max_age: '5s' }, []],
  ] as const)('T3: %j warns of %j', async ([settings, fields], { api }) => {
    expect(await warned(api, `PUT ${S}`, settings)).toEqual(fields.map((one) => `${SMALL} ${one}`));
    expect(await warnedByImport(api, { streams: [{ name: 't', ...settings }] })).toEqual(
      fields.map((one) => `${SMALL} streams[0].${one}`),
    );
  });

  test('T3: an update is judged with the settings that stay', async ({ api }) => {
    await ok(api, `PUT ${S}`, { segment_max_bytes: 5_000 });
    expect(await warned(api, `PATCH ${S}`, { max_length: 10 })).toEqual([]);
    expect(await warned(api, `PATCH ${S}`, { segment_max_bytes: null })).toEqual([
      `${SMALL} max_length`,
    ]);
    expect(await warned(api, `PATCH ${S}`, { consumer_limit: 5 })).toEqual([]);
    expect(await warned(api, `PUT ${S}`)).toEqual([]);
  });

  test('T3 T5: the limit keeps its meaning, and retention says what ends the segment', async ({
    api,
  }) => {
    const [warning] = await warningsOf(api, [`PUT ${S}`, { max_length: 1 }]);
    for (const text of 'abc') await ok(api, `POST ${S}/messages`, { messages: [{ text }] });

    const { messages, retention } = await ok(api, `GET ${S}`);
    expect(messages).toBe(3);
    for (const text of [warning?.message, retention.why])
      expect(text).toContain('segment_max_bytes 67108864 or segment_max_age 1D');
  });

  test('T3: a super stream warns like a stream', async ({ api }) => {
    const path = '/v1/super-streams/o';
    expect(await warned(api, `PUT ${path}`, { partitions: 2, max_length: 10 })).toEqual([
      `${SMALL} max_length`,
    ]);
    expect(await warned(api, `PATCH ${path}`, { max_length: 20 })).toEqual([`${SMALL} max_length`]);
    expect(await warned(api, `PATCH ${path}`, { segment_max_bytes: 999 })).toEqual([]);
  });

  test('T3: a policy is judged by its streams, or else by its own values', async ({ api }) => {
    const limit = { 'max-length': 10 };
    const expected = [`${SMALL} definition.max-length`];
    expect(await warned(api, `PUT ${P}`, policy(limit, 'streams'))).toEqual(expected);
    expect(
      await warned(api, `PUT ${P}`, policy({ ...limit, 'segment-max-bytes': 999 }, 'streams')),
    ).toEqual([]);
    await ok(api, 'PUT /v1/queues/some');
    expect(await warned(api, `PUT ${P}`, policy(limit))).toEqual([]);

    expect(await warningsOf(api, [`PUT ${S}`])).toMatchObject([
      { code: SMALL, message: expect.stringContaining('from the policy "p"') },
    ]);
    expect(await warned(api, `PUT ${P}`, policy(limit))).toEqual(expected);
    expect(await warned(api, `PUT ${P}`, policy(limit, 'queues'))).toEqual([]);
    await ok(api, `PATCH ${S}`, { segment_max_bytes: 999 });
    expect(await warned(api, `PUT ${P}`, policy(limit, 'streams'))).toEqual([]);
  });

  test('T3: an import is judged with its policies', async ({ api }) => {
    const document = {
      super_streams: [{ name: 'o', partitions: 2, max_length: 10 }],
      streams: [{ name: 's' }, { name: 'small', max_length: 10 }],
      queues: [{ name: 'q', max_length: 10 }],
      policies: [
        { name: 'p', pattern: '^s$', definition: { max_length_bytes: 10 } },
        { name: 'segments', pattern: '^small', definition: { 'segment-max-bytes': 999 } },
      ],
    };
    expect(await warnedByImport(api, document)).toEqual([
      `${SMALL} policies.p.definition.max_length_bytes`,
      `${SMALL} super_streams[0].max_length`,
    ]);
  });

  test('T3 A5: a policy names no stream that its author may not read', async ({ api }) => {
    await ok(api, `PUT ${S}`);
    await requireTokens(api);
    const request = [`PUT ${P}`, policy({ 'max-length': 10 })] as const;
    expect(await warningsOf(api, request, 'tag:policymaker')).toEqual([]);
    expect(await warningsOf(api, request, 'tag:policymaker read:*/s')).toHaveLength(1);
  });
});

describe.each(STORES)('delete_after, in %s', (store) => {
  const test = groupTest(store);

  test('T21: a period below the idempotency window warns, whichever is set', async ({ api }) => {
    const expected = [`${WINDOW} delete_after`];
    expect(await warned(api, `PUT ${S}`, { delete_after: '1h' })).toEqual(expected);
    expect(await warned(api, `PATCH ${S}`, { idempotency_window: '1h' })).toEqual([]);
    expect(await warned(api, `PATCH ${S}`, { idempotency_window: null })).toEqual(expected);
    expect(await warned(api, `PATCH ${S}`, { delete_after: '1D' })).toEqual([]);
    expect(await warnedByImport(api, { streams: [{ name: 't', delete_after: '1h' }] })).toEqual([
      `${WINDOW} streams[0].delete_after`,
    ]);
  });

  test('T21: a policy is compared with the default window, and with those of its streams', async ({
    api,
  }) => {
    const expected = `${WINDOW} definition.delete-after`;
    expect(await warned(api, `PUT ${P}`, policy({ 'delete-after': '1h' }))).toEqual([expected]);
    expect(await warned(api, `PUT ${S}`)).toEqual([]);
    expect(await warned(api, `PUT ${P}`, policy({ 'delete-after': '2D' }))).not.toContain(expected);
    expect(await warned(api, `PATCH ${S}`, { idempotency_window: '7D' })).toEqual([
      `${WINDOW} delete_after`,
    ]);
    expect(await warned(api, `PUT ${P}`, policy({ 'delete-after': '3D' }))).toContain(expected);
  });

  const KEY = 'dead_letter_routing_key';
  const BY_POLICY = {
    pattern: '^q$',
    definition: { 'dead-letter-exchange': '', [KEY]: 'chat-failed' },
  };
  /** Each has a request, and the field of its warning. */
  const SENDERS = {
    queue: ['PUT /v1/queues/work', TO_FAILED, KEY],
    group: [`PUT ${S}/groups/g`, TO_FAILED, KEY],
    'group of a super stream': ['PUT /v1/super-streams/o/groups/g', TO_FAILED, KEY],
    policy: ['PUT /v1/policies/dead', BY_POLICY, 'definition.dead-letter-routing-key'],
    import: [
      'POST /v1/definitions',
      { queues: [{ name: 'work', ...TO_FAILED }] },
      `queues[0].${KEY}`,
    ],
  } as const;
  const DELETERS = {
    update: [`PATCH ${FAILED}`, MONTH, 'delete_after'],
    policy: [`PUT ${P}`, CHATS, 'definition.delete-after'],
    import: [
      'POST /v1/definitions',
      { streams: [{ name: 'chat-failed', ...MONTH }] },
      'streams[0].delete_after',
    ],
    'imported policy': [
      'POST /v1/definitions',
      { policies: [{ name: 'p', ...CHATS }] },
      'policies',
    ],
  } as const;
  const pairs = Object.entries(SENDERS).flatMap(([sender, sending]) =>
    Object.entries(DELETERS).flatMap(([deleter, deleting]) => [
      [`a sending ${sender}`, `a deleting ${deleter}`, sending, deleting] as const,
      [`a deleting ${deleter}`, `a sending ${sender}`, deleting, sending] as const,
    ]),
  );

  test.for(pairs)(
    'T21: after %s, %s warns of the dead-letter destination',
    async ([, , first, second], { api }) => {
      await ok(api, 'POST /v1/definitions', {
        streams: [{ name: 's' }, { name: 'chat-failed' }],
        super_streams: [{ name: 'o', partitions: 2 }],
        queues: [{ name: 'q' }],
      });
      const fieldsOf = async ([line, body]: typeof first) =>
        (await warningsOf(api, [line, body])).flatMap(({ code, field }) =>
          code === EXPIRES ? field : [],
        );

      expect(await fieldsOf(first)).toEqual([]);
      expect(await fieldsOf(second)).toEqual([second[2]]);
    },
  );

  test.for([MONTH, undefined])(
    'T21: a new destination with the settings %j warns',
    async (settings, { api }) => {
      if (!settings) await ok(api, `PUT ${P}`, CHATS);
      await ok(api, 'PUT /v1/queues/work', TO_FAILED);
      expect(await warned(api, 'PUT /v1/streams/chat-1', settings)).toEqual([]);
      expect(await warningsOf(api, [`PUT ${FAILED}`, settings])).toEqual([
        {
          code: EXPIRES,
          field: 'delete_after',
          message: expect.stringMatching(
            /^the queue "work": .*"chat-failed" .* are dropped; remove/,
          ),
        },
      ]);
    },
  );

  test('T21: an import with both settings warns once, and not if it changes the destination', async ({
    api,
  }) => {
    const streams = [{ name: 'chat-failed', ...MONTH }];
    await ok(api, 'PUT /v1/queues/work', TO_FAILED);
    const both = { streams, queues: [{ name: 'work', ...TO_FAILED }] };
    expect(await warned(api, 'POST /v1/definitions?dry_run=true', both)).toEqual([
      `${EXPIRES} queues[0].${KEY}`,
    ]);
    expect(await warnedByImport(api, { streams, queues: [{ name: 'work' }] })).toEqual([]);
  });

  test('T21: deleting the policy that spared a destination warns', async ({ api }) => {
    await ok(api, `PUT ${P}`, CHATS);
    await ok(api, 'PUT /v1/policies/keep', { pattern: 'failed', priority: 1, definition: {} });
    await ok(api, `PUT ${FAILED}`);
    expect(await warned(api, 'PUT /v1/queues/work', TO_FAILED)).toEqual([]);
    expect(await warned(api, 'DELETE /v1/policies/keep')).toContain(`${EXPIRES} policy`);
  });

  test('T21 T22: a queue, or a stream with a binding, is a safe destination', async ({ api }) => {
    const binding = {
      source: 'x',
      destination: 'chat-failed',
      destination_type: 'stream',
      routing_key: '',
    };
    await ok(api, 'PUT /v1/queues/first', TO_FAILED);
    const document = {
      streams: [{ name: 'chat-failed', ...MONTH }],
      queues: [{ name: 'chat-queue' }],
      exchanges: [{ name: 'x', type: 'fanout' }],
      bindings: [binding],
    };
    expect(await warnedByImport(api, document)).toEqual([]);
    expect(await warned(api, 'PUT /v1/queues/second', TO_FAILED)).toEqual([]);
    expect(await warned(api, `PATCH ${FAILED}`, { delete_after: '20D' })).toEqual([]);
    await ok(api, `PUT ${P}`, CHATS);
    expect(await warned(api, 'PUT /v1/queues/third', { dead_letter_queue: 'chat-queue' })).toEqual(
      [],
    );
  });

  test('T21 A5: a caller learns nothing about a sender or destination that it may not read', async ({
    api,
  }) => {
    await ok(api, `PUT ${FAILED}`, MONTH);
    await ok(api, 'PUT /v1/queues/work', TO_FAILED);
    await requireTokens(api);
    const count = async (scope: string, line: string, body: object) =>
      (await warningsOf(api, [line, body], scope)).filter(({ code }) => code === EXPIRES).length;
    const sooner = (days: number) => ({ ...CHATS, definition: { 'delete-after': `${days}D` } });
    const sender = 'configure:*/work write:*/chat-failed';

    expect(await count(sender, 'PATCH /v1/queues/work', { max_length: 9 })).toBe(0);
    expect(await count(`${sender} read:*/chat-*`, 'PATCH /v1/queues/work', { max_length: 9 })).toBe(
      1,
    );
    expect(await count('configure:*/chat-*', `PATCH ${FAILED}`, MONTH)).toBe(0);
    expect(await count('configure:*/chat-* read:*/work', `PATCH ${FAILED}`, MONTH)).toBe(1);
    expect(await count('tag:policymaker read:*/work', `PUT ${P}`, sooner(9))).toBe(0);
    expect(await count('tag:policymaker read:*/chat-*', `PUT ${P}`, sooner(8))).toBe(0);
    expect(await count('tag:policymaker read:*/*', `PUT ${P}`, sooner(7))).toBe(1);
  });

  test('T21: a stream for each user shares one search, until a sender is declared', async ({
    api,
  }) => {
    const streams = Array.from({ length: 40 }, (_, at) => ({ name: `chat-${at}` }));
    await ok(api, 'POST /v1/definitions', { streams });
    const list = vi.spyOn(api.components.catalog, 'list');
    for (const name of 'abc') await ok(api, `PUT /v1/streams/chat-${name}`, MONTH);
    expect(list).toHaveBeenCalledTimes(1);

    await ok(api, 'PUT /v1/queues/work', TO_FAILED);
    expect(await warned(api, `PUT ${FAILED}`, MONTH)).toEqual([`${EXPIRES} delete_after`]);
  });

  test('T21: the search is shared by concurrent users, whose groups have a destination', async ({
    api,
  }) => {
    const streams = Array.from({ length: 40 }, (_, at) => ({ name: `chat-${at}` }));
    await ok(api, 'POST /v1/definitions', { streams, queues: [{ name: 'dead' }] });
    const list = vi.spyOn(api.components.catalog, 'list');
    const join = async (name: string) => {
      await ok(api, `PUT /v1/streams/chat-${name}`, MONTH);
      await ok(api, `PUT /v1/streams/chat-${name}/groups/g`, { dead_letter_queue: 'dead' });
    };
    await Promise.all([...'abc'].map(join));
    expect(list).toHaveBeenCalledTimes(1);
    for (const name of 'def') await join(name);
    expect(list).toHaveBeenCalledTimes(1);
  });

  test('T21: a search that fails does not fail the declaration', async ({ api }) => {
    vi.spyOn(api.components.catalog, 'list').mockRejectedValue(new Error('unavailable'));
    expect(await warned(api, `PUT ${FAILED}`, MONTH)).toEqual([]);
  });
});
