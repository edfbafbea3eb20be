import { describe, expect, test } from 'vitest';
import {
  hashPartition,
  partitionRouter,
} from '../../../lib/core/super-streams/partition-router.ts';

const bytes = (text: string) => new TextEncoder().encode(text);
const byHash = (key: string, partitions: number) => hashPartition(bytes(key), partitions);

test.each([
  ['hello', [1, 0, 1, 0]],
  ['brave', [0, 0, 2, 1]],
  ['new', [0, 0, 2, 1]],
  ['world', [0, 0, 0, 3]],
  ['', [0, 1, 2, 1]],
  ['å', [1, 2, 3, 2]],
  ['abcd', [0, 2, 0, 1]],
  ['日本', [0, 1, 0, 2]],
  ['order-42', [1, 1, 3, 0]],
])('SS2: %j over two, three, four and five partitions', (key, expected) => {
  expect([2, 3, 4, 5].map((partitions) => byHash(key, partitions))).toEqual(expected);
});

test('SS2: hello1 to hello20 and hello88 over three partitions', () => {
  const numbers = [...Array.from({ length: 20 }, (_, index) => index + 1), 88];
  expect(numbers.map((number) => byHash(`hello${number}`, 3))).toEqual([
    ...[1, 0, 1, 2, 0, 2, 0, 1, 0, 2],
    ...[0, 0, 0, 1, 1, 1, 0, 0, 1, 0],
    1,
  ]);
});

describe('a router', () => {
  test('SS2: by hash requires a key, which may be empty', () => {
    const route = partitionRouter({ partitions: 3 });
    expect(route({ routingKey: 'hello' })).toEqual({ kind: 'key_required' });
    expect(route({ key: bytes(''), routingKey: '' })).toEqual({ kind: 'ok', partition: 1 });
  });

  test('SS3: by binding keys uses only the routing key', () => {
    const route = partitionRouter({ partitions: 3, bindingKeys: ['apac', 'emea', ''] });
    expect(route({ routingKey: 'emea' })).toEqual({ kind: 'ok', partition: 1 });
    expect(route({ key: bytes('emea'), routingKey: '' })).toEqual({ kind: 'ok', partition: 2 });
    expect(route({ key: bytes('emea'), routingKey: 'mars' })).toEqual({ kind: 'no_route' });
  });
});
