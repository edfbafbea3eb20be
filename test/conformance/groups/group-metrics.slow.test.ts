import { describe, expect } from 'vitest';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { declareGroup } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream } from '../../support/publish/publish-steps.ts';

describe.each(STORES)('group metrics, in %s', (store) => {
  const test = groupTest(store);

  test('S10: finds a group after many streams, and reports an unfinished survey', async ({
    api,
  }) => {
    for (let at = 0; at < 1_001; at++) await declareStream(api.components, `a${at}`, {});
    await createStream(api);
    await declareGroup(api);
    const { promise, resolve } = Promise.withResolvers<void>();
    const { catalog } = api.components;
    const { list } = catalog;
    catalog.list = (query) => promise.then(() => list(query));
    const scraping = api.call('GET /metrics');
    await api.clock.advance(0);
    await api.clock.advance(2_000);
    expect((await scraping).text).toContain('\nvarve_groups_not_shown 1');

    resolve();
    expect((await api.call('GET /metrics')).text).toMatch(
      /varve_group_dead\{stream="s".*\nvarve_groups_not_shown 0/s,
    );
  });
});
