import { describe, expect } from 'vitest';
import { runOf, runsOf } from '../../../lib/core/groups/offset-runs.ts';
import { loadGroup } from '../../../lib/services/groups/load-group.ts';
import { MessageKeys } from '../../../lib/services/groups/message-keys.ts';
import type { LocalApi } from '../../support/api.ts';
import { at, streamName } from '../../support/batches.ts';
import { declareGroup } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { groupName } from '../../support/groups/stored-groups.ts';
import { createStream, publish } from '../../support/publish/publish-steps.ts';
import { range, trim } from '../../support/read/read-steps.ts';

const keyAt = (offset: number) => [undefined, '', `k${offset}`][offset % 3];

/** Six chunks of a hundred messages. */
async function open(api: LocalApi) {
  await createStream(api, { segment_max_bytes: 1 });
  for (const chunk of range(0, 6)) {
    const offsets = range(100 * chunk, 100 * chunk + 100);
    await publish(
      api,
      offsets.map((offset) => ({ text: 'm', key: keyAt(offset) })),
    );
  }
  await declareGroup(api);
  const loaded = await loadGroup(api.components, {
    stream: streamName('s'),
    group: groupName('g'),
  });
  const { log } = api.components;
  const reads: number[] = [];
  const keys = new MessageKeys({
    tail: (stream) => log.tail(stream),
    readChunks: (query) => {
      reads.push(query.from);
      return log.readChunks(query);
    },
  });
  const keysOf = async (first: number, end: number) =>
    range(first, end)
      .map(at)
      .map(await keys.of(loaded, runOf(first, end)));
  return { keysOf, reads, lookUp: (offsets: number[]) => keys.of(loaded, runsOf(offsets)) };
}

describe.each(STORES)('message keys, in %s', (store) => {
  const test = groupTest(store);

  test('S13: are read once, and an empty key counts as a key', async ({ api }) => {
    const { keysOf, reads } = await open(api);
    expect(await keysOf(250, 260)).toEqual(range(250, 260).map(keyAt));
    expect(await keysOf(0, 600)).toEqual(range(0, 600).map(keyAt));
    reads.length = 0;
    expect(await keysOf(0, 600)).toEqual(range(0, 600).map(keyAt));
    expect(reads).toEqual([]);
  });

  test('S13: a cold instance reads each chunk once, however scattered the offsets', async ({
    api,
  }) => {
    const { lookUp, reads } = await open(api);
    const offsets = range(0, 600).filter((offset) => offset % 7 < 3);

    const keyOf = await lookUp(offsets);

    expect(offsets.map(at).map(keyOf)).toEqual(offsets.map(keyAt));
    expect(reads.map((from) => Math.floor(from / 100))).toEqual(range(0, 6));
  });

  test('S13 T10: are found after messages that were dropped since the group was loaded', async ({
    api,
  }) => {
    const { keysOf } = await open(api);
    await trim(api, 300);
    await api.maintain();
    expect((await keysOf(0, 600)).slice(300)).toEqual(range(300, 600).map(keyAt));
  });
});
