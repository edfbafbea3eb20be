/** Warnings about length limits and `delete_after`. */
import { describe, expect } from 'vitest';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { requireTokens } from '../../support/tokens.ts';
import { warned, warnedByImport, warningsOf } from '../../support/warning-steps.ts';

const S = '/v1/streams/s';
const P = '/v1/policies/p';
const SMALL = 'limit_below_segment';
const WINDOW = 'deleted_within_idempotency_window';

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
      `${SMALL} policies.p.definition.max-length-bytes`,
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
});
