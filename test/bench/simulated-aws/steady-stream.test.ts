import { expect, test } from 'vitest';
import { eventRecord } from './numbered-events.ts';
import { SteadyStream } from './steady-stream.ts';

/** Event 2 was overtaken by event 3. */
const IDS_BY_OFFSET = [0, 1, 3, 2, 4, 5];

async function checkRetained(ids: readonly number[]): Promise<void> {
  const recordOf = (id: number) => eventRecord({ id, key: 0 }, () => 0);
  const handle = { declare() {}, read: () => ids.map(recordOf) };
  const stage = {
    client: () => ({ stream: () => handle }),
    clock: { elapsedMs: () => 0 },
    request: async () => 1,
  };
  const stream = new SteadyStream(stage, 'batches');
  await stream.declare({ maxLength: 3 });
  await stream.publish(() => 0, { batch: IDS_BY_OFFSET.length });
  for (const [offset, id] of IDS_BY_OFFSET.entries()) stream.delivered({ ...recordOf(id), offset });
  await stream.checkRetained();
}

test('under retention by length, an older event does not make up for a lost one', async () => {
  await expect(checkRetained([2, 4, 5])).resolves.toBeUndefined();
  await expect(checkRetained([3, 2, 5])).rejects.toThrow('lost 1 events');
});
