import { describe, expect, test } from 'vitest';
import {
  parseSuperStream,
  superStreamFields,
} from '../../../lib/core/super-streams/parse-super-stream.ts';
import {
  partitionId,
  partitionNameError,
  partitionRef,
  partitionsOf,
  type SuperStreamName,
  superStreamDifference,
  superStreamId,
} from '../../../lib/core/super-streams/super-stream.ts';

const name = (text: string) => text as SuperStreamName;
const keys = (count: number) => Array.from({ length: count }, (_, index) => `k${index}`);

describe('a declaration', () => {
  test.each([
    [{ partitions: 1 }, { partitions: 1 }],
    [{ partitions: 1_000, binding_keys: null }, { partitions: 1_000 }],
    [{ binding_keys: ['b', 'a', ''] }, { partitions: 3, bindingKeys: ['b', 'a', ''] }],
    [{ binding_keys: keys(1_000) }, { partitions: 1_000, bindingKeys: keys(1_000) }],
  ])('SS1: %j is accepted', (fields, layout) => {
    const parsed = parseSuperStream({ ...fields, max_age: '1D' });
    const declaration = { layout, settings: { max_age: 86_400_000 } };
    expect(parsed).toEqual({ kind: 'ok', declaration });
    expect(parseSuperStream(superStreamFields(declaration))).toEqual(parsed);
  });

  test.each([
    [{}, 'partitions'],
    [{ partitions: null }, 'partitions'],
    [{ partitions: 2, binding_keys: ['a', 'b'] }, 'binding_keys'],
    ...['3', 0, -5, 1.5, 1_001, 500_000_000, true, [3]].map((partitions) => {
      return [{ partitions }, 'partitions'] as const;
    }),
    [{ binding_keys: [] }, 'binding_keys'],
    [{ binding_keys: 'a' }, 'binding_keys'],
    [{ binding_keys: keys(1_001) }, 'binding_keys'],
    [{ binding_keys: ['a', 1] }, 'binding_keys[1]'],
    [{ binding_keys: ['a', 'b', 'a'] }, 'binding_keys[2]'],
    [{ binding_keys: ['x'.repeat(256)] }, 'binding_keys[0]'],
    [{ binding_keys: ['\ud800'] }, 'binding_keys[0]'],
    [{ partitions: 2, max_age: 0 }, 'max_age'],
    [{ partitions: 2, foo: 0 }, 'foo'],
  ] as const)('SS1: %j is rejected', (fields, field) => {
    expect(parseSuperStream(fields)).toMatchObject({ kind: 'reject', field });
  });
});

test('SS1: partition names and ids are derived from the super stream', () => {
  const id = superStreamId(`${'f'.repeat(31)}e`);
  expect(partitionsOf(name('o'), id, { partitions: 2 })).toEqual([
    { number: 0, name: 'o-0', streamId: 'f'.repeat(32) },
    { number: 1, name: 'o-1', streamId: '0'.repeat(32) },
  ]);
  expect(partitionId(superStreamId('0'.repeat(32)), 15)).toBe(`${'0'.repeat(30)}10`);
});

test.each([
  ['o-0', { superStream: 'o', partition: 0 }],
  ['a-1-999', { superStream: 'a-1', partition: 999 }],
  ['a--1', { superStream: 'a-', partition: 1 }],
  ['o-01', undefined],
  ['o-1000', undefined],
  ['-1', undefined],
  ['o', undefined],
  ['o-', undefined],
])('SS1: partitionRef parses %j', (stream, expected) => {
  expect(partitionRef(stream)).toEqual(expected);
});

test('SS1: the name must leave space for the partition suffix', () => {
  expect(partitionNameError(name('x'.repeat(253)), 10)).toBeUndefined();
  expect(partitionNameError(name('x'.repeat(253)), 11)).toMatch(/256 bytes/);
  expect(partitionNameError(name('x'.repeat(254)), 3)).toMatch(/256 bytes/);
});

describe('a difference', () => {
  const declared = (layout: object, settings = {}) => {
    const parsed = parseSuperStream({ ...layout, ...settings });
    if (parsed.kind === 'reject') throw new Error(parsed.reason);
    return parsed.declaration;
  };

  test.each([
    [{ partitions: 2 }, { partitions: 2 }, undefined],
    [{ partitions: 3 }, { partitions: 2 }, { field: 'partitions', expected: 3, actual: 2 }],
    [
      { binding_keys: ['a', 'b'] },
      { partitions: 2 },
      { field: 'binding_keys', expected: 'set', actual: null },
    ],
    [
      { binding_keys: ['a', 'b'] },
      { binding_keys: ['a', 'c'] },
      { field: 'binding_keys[1]', expected: 'b', actual: 'c' },
    ],
    [
      { partitions: 2, max_length: 5 },
      { partitions: 2 },
      { field: 'max_length', expected: 5, actual: null },
    ],
  ])('SS4 T17: of %j and %j', (wanted, existing, difference) => {
    expect(superStreamDifference(declared(wanted), declared(existing))).toEqual(difference);
  });
});
