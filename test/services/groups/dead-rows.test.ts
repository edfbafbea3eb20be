/** The store calls needed to handle many dead messages. */
import { describe, expect } from 'vitest';
import type { Groups } from '../../../lib/ports/groups.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { describeGroup } from '../../../lib/services/groups/describe-group.ts';
import { allRows, OpenRows } from '../../../lib/services/groups/open-rows.ts';
import { redriveGroup } from '../../../lib/services/groups/redrive-group.ts';
import type { LocalApi } from '../../support/api.ts';
import { streamName } from '../../support/batches.ts';
import {
  declareGroup,
  nack,
  receive,
  redrive,
  shown,
  storedGroup,
  whileTimePasses,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { groupName } from '../../support/groups/stored-groups.ts';
import { createStream } from '../../support/publish/publish-steps.ts';
import { publishEach, range, trim } from '../../support/read/read-steps.ts';

const REFERENCE = { stream: streamName('s'), group: groupName('g') };
const ROWS = 120;

/** Two messages per row. */
async function killAll(api: LocalApi): Promise<void> {
  await createStream(api);
  await publishEach(api, 2 * ROWS);
  await declareGroup(api);
  const claim = await receive(api, { max: 2 * ROWS });
  for (const row of range(0, ROWS)) {
    await nack(api, claim, { offsets: [2 * row, 2 * row + 1], terminal: true });
  }
}

function componentsWith({ components }: LocalApi, replaced: Partial<Groups>) {
  const groups = { ...components.groups, ...replaced };
  return { ...components, groups, openRows: new OpenRows(groups) };
}

describe.each(STORES)('dead rows, in %s', (store) => {
  const test = groupTest(store);

  test('S12: are read once by a redrive', async ({ api }) => {
    await killAll(api);
    let read = 0;
    const counting = componentsWith(api, {
      async rows(...args) {
        const rows = await api.components.groups.rows(...args);
        read += rows.length;
        return rows;
      },
    });
    expect(await redriveGroup(counting, REFERENCE, {})).toEqual({ count: 2 * ROWS });
    expect(read).toBe(ROWS);
  });

  test('S12: are all redriven even if a concurrent redrive takes part of one', async ({ api }) => {
    await killAll(api);
    const overtaken = componentsWith(api, {
      async change(...args) {
        await redrive(api, { offsets: [0] });
        return await api.components.groups.change(...args);
      },
    });
    const all = whileTimePasses(api, redriveGroup(overtaken, REFERENCE, {}));
    expect(await all).toEqual({ count: 2 * ROWS - 1 });
    expect(await shown(api)).toMatchObject({ dead: 0, ready: 2 * ROWS });
  });

  test('T10 S12: do not restore dropped messages in a redrive', async ({ api }) => {
    await killAll(api);
    await trim(api, 2 * ROWS - 3);
    expect(await redrive(api)).toMatchObject({ redriven: 3 });
  });

  test('T10: of dropped messages are removed when the group is described', async ({ api }) => {
    await killAll(api);
    await trim(api, 2 * ROWS - 3);
    expect(await shown(api)).toMatchObject({ dead: 3 });
    expect(
      await allRows(api.components.groups, await storedGroup(api), { kind: 'dead' }),
    ).toHaveLength(2);
  });

  test('T10: can be counted while the store rejects writes', async ({ api }) => {
    await killAll(api);
    await trim(api, 2 * ROWS - 3);
    const full = new StoreError('the disk is full', { kind: 'unavailable', sideEffects: 'none' });
    const failing = componentsWith(api, { change: () => Promise.reject(full) });
    expect(await describeGroup(failing, REFERENCE)).toMatchObject({ dead: 3 });
  });
});
