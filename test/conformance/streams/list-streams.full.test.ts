import { describe, expect } from 'vitest';
import type { Api } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { create, list } from './list-steps.ts';

const bulkTest = inProcess('thousands of requests');
const numbers = (count: number) =>
  Array.from({ length: count }, (_, index) => `s${String(index).padStart(4, '0')}`);

/** Lists all pages, calling `between` between them. */
async function listAll(
  api: Api,
  between: (page: number) => Promise<unknown> = async () => undefined,
) {
  const found: string[] = [];
  for (let page = 0, after = ''; ; page++) {
    const { items, has_more } = await list(
      api,
      `?limit=1000&start_after=${encodeURIComponent(after)}`,
    );
    found.push(...items.map(({ name }) => name));
    if (!has_more) return found;
    after = found.at(-1) ?? '';
    await between(page);
  }
}

describe('the list of streams', () => {
  bulkTest('returns each of 2500 streams once, in order', async ({ api }) => {
    for (const name of numbers(2_500)) await create(api, name);

    expect(await listAll(api)).toEqual(numbers(2_500));
  });

  bulkTest(
    'returns each surviving stream once despite concurrent creations and deletions',
    async ({ api }) => {
      for (const name of numbers(2_500)) await create(api, name);
      const found = await listAll(api, async (page) => {
        // Delete the last listed stream, one before it and one after it, and create new ones on both sides.
        const last = (page + 1) * 1_000 - 1;
        for (const gone of [last, last - 1, last + 2]) {
          await api.call(`DELETE /v1/streams/${numbers(2_500)[gone]}`);
        }
        await create(api, `a${page}`);
        await create(api, `z${page}`);
      });

      expect(found).toEqual([...new Set(found)].sort());
      const removed = new Set(['s1001', 's2001']);
      const expected = numbers(2_500).filter((name) => !removed.has(name));
      expect(found.filter((name) => name.startsWith('s'))).toEqual(expected);
    },
  );
});
