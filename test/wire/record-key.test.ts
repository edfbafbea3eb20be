import { expect, test } from 'vitest';
import { encodeRecords, recordHasKey } from '../../lib/wire/record.ts';
import { VarintReader } from '../../lib/wire/varint.ts';

test.each(['application/json', 'x/y'])('a record of %s has only its own key', (contentType) => {
  const keys = ['a', 'ab', 'bb', 'aa', 'abc', 'a'.repeat(200)].map((key) => Buffer.from(key));
  for (const key of [undefined, ...keys]) {
    // The body looks like the key `a`.
    const body = Buffer.from('\u0001a');
    const reader = new VarintReader(encodeRecords([{ body, contentType, key }]));

    expect(keys.filter((wanted) => recordHasKey(reader, wanted))).toEqual(key ? [key] : []);
    expect(reader.position).toBe(0);
  }
});
