/** Unprocessed items of a DynamoDB batch are retried, but not indefinitely. */
import { expect, test } from 'vitest';
import type { ItemKey } from '../../../lib/stores/aws/shared/table.ts';
import { OVER_CAPACITY, RESET } from '../../support/aws/aws-faults.ts';
import { createOfflineAws, result } from '../../support/aws/offline-aws.ts';

const KEYS = ['a', 'b', 'c'].map((s) => ({ k: 'k', s }));
const stored = ({ k, s }: ItemKey) => ({ k: { S: k }, s: { S: s } });
const item = (s: string) => stored({ k: 'k', s });

function unread(...keys: readonly ItemKey[]) {
  return { UnprocessedKeys: { table: { Keys: keys.map(stored) } } };
}

function undeleted(...keys: readonly ItemKey[]) {
  const requests = keys.map((key) => ({ DeleteRequest: { Key: stored(key) } }));
  return { UnprocessedItems: { table: requests } };
}

function numbered(count: number): ItemKey[] {
  return Array.from({ length: count }, (_, n) => ({ k: 'k', s: String(n) }));
}

test('unprocessed keys are read again', async () => {
  const { table, faults } = createOfflineAws();
  faults.next(
    'BatchGetItem',
    result({ Responses: { table: [item('a')] }, ...unread(...KEYS.slice(1)) }),
    OVER_CAPACITY,
    result({ Responses: { table: [] }, ...unread(...KEYS.slice(1)) }),
    result({ Responses: { table: [item('c')] } }),
  );

  expect(await table.getMany(KEYS)).toEqual([item('a'), item('c')]);
  const requested = faults
    .requests('BatchGetItem')
    .map(({ body }) => JSON.parse(body).RequestItems.table);
  expect(requested).toEqual([
    { Keys: KEYS.map(stored), ConsistentRead: true },
    ...Array(3).fill({ Keys: KEYS.slice(1).map(stored), ConsistentRead: true }),
  ]);
});

test('an empty key list sends no request', async () => {
  const { table, faults } = createOfflineAws();

  expect(await table.getMany([])).toEqual([]);
  await table.deleteMany([]);
  expect(faults.requests('BatchGetItem')).toEqual([]);
  expect(faults.requests('BatchWriteItem')).toEqual([]);
});

test('a read that makes no progress fails', async () => {
  const { table, faults } = createOfflineAws();
  faults.next('BatchGetItem', ...Array(9).fill(result(unread(...KEYS))));

  await expect(table.getMany(KEYS)).rejects.toMatchObject({
    kind: 'unavailable',
    sideEffects: 'none',
    message: 'BatchGetItem left 3 items unprocessed after repeated attempts',
  });
  expect(faults.requests('BatchGetItem')).toHaveLength(6);
});

test('a read continues as long as it makes progress', async () => {
  const { table, faults } = createOfflineAws();
  const keys = numbered(9);
  faults.next('BatchGetItem', ...keys.map((_, done) => result(unread(...keys.slice(done + 1)))));

  expect(await table.getMany(keys)).toEqual([]);
  expect(faults.requests('BatchGetItem')).toHaveLength(9);
});

test('deletions are sent in batches of 25, and unprocessed ones are resent', async () => {
  const { table, faults } = createOfflineAws();
  const keys = numbered(60);
  faults.next('BatchWriteItem', RESET, result(undeleted(...keys.slice(0, 2))));
  await table.deleteMany(keys);

  const sent = faults.requests('BatchWriteItem').map(({ body }) => {
    const { RequestItems } = JSON.parse(body);
    return RequestItems.table.map((each: { DeleteRequest: { Key: { s: { S: string } } } }) =>
      Number(each.DeleteRequest.Key.s.S),
    );
  });
  const first = numbered(25).map(({ s }) => Number(s));
  expect(sent).toEqual([
    first,
    first,
    [0, 1],
    first.map((n) => n + 25),
    first.slice(0, 10).map((n) => n + 50),
  ]);
});

test('a failed deletion reports possible side effects', async () => {
  const { table, faults } = createOfflineAws();
  faults.next('BatchWriteItem', ...Array(9).fill(result(undeleted(...KEYS))));

  await expect(table.deleteMany(KEYS)).rejects.toMatchObject({
    kind: 'unavailable',
    sideEffects: 'possible',
  });
});

test.for([
  ['BatchGetItem', 'getMany', result(unread(KEYS[0])), true],
  ['BatchGetItem', 'getMany', OVER_CAPACITY, true],
  ['BatchWriteItem', 'deleteMany', OVER_CAPACITY, false],
])(
  'only a read counts as a throttled read: %s (%#)',
  async ([operation, method, fault, counts]) => {
    const { table, faults, throttledMs } = createOfflineAws();
    faults.next(operation, fault, result({}));
    await table[method](KEYS);

    expect(Number.isFinite(throttledMs('read'))).toBe(counts);
  },
);
