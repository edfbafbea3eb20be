import { expect, test } from 'vitest';
import { NEVER_MS } from '../../../lib/core/log/deduplication.ts';
import {
  loadEntries,
  putEntries,
  removeObsoleteEntries,
} from '../../../lib/stores/aws/values/entry-items.ts';
import { STREAM_ID } from '../../contract/contract-steps.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';

const entry = (value, number) => ({
  hash: Buffer.from(value.padStart(16, '0')),
  position: number,
  number,
  expiresMs: NEVER_MS,
});

test('M3: of two evicted values, the one that is recorded again after the scan stays', async () => {
  const table = createMemoryTable();
  const evicted = [entry('c', 1), entry('d', 2)];
  const added = [entry('a', 3), entry('b', 4)];
  const again = entry('c', 5);
  await putEntries(table, STREAM_ID, [...evicted, ...added]);
  const racing = {
    ...table,
    async delete(...request) {
      await putEntries(table, STREAM_ID, [again]);
      return await table.delete(...request);
    },
  };

  await removeObsoleteEntries(racing, STREAM_ID, { added, evicted: 2, nowMs: 0 });

  const hashes = evicted.map(({ hash }) => hash);
  expect(await loadEntries(table, STREAM_ID, hashes)).toEqual([again]);
});
