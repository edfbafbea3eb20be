/** Key order with many keys that each have a backlog. */
import { expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import {
  cycle,
  distinct,
  keysIn,
  offsetsIn,
  withTenants,
} from '../../support/groups/tenant-steps.ts';

fileInProcess('a store of its own');

test.for([
  ['embedded', 9],
  ['aws', 64],
])('S13: on the %s store, a new key passes %i busy keys', async ([store, count]) => {
  const { publish, receive, post, describe } = await withTenants(
    { store, kind: 'group' },
    { ordering: 'key' },
  );
  await publish([...cycle(distinct(count), 20_000), 'new']);
  const { claim } = await receive(count);

  expect(keysIn(await receive())).toBe('new');
  expect(await describe()).not.toHaveProperty('waiting_keys_full');
  await post('ack', { claim, offsets: [3] });
  expect(offsetsIn(await receive(2))).toEqual([3 + count, 3 + 2 * count]);
});
