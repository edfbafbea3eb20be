/** Reading a few scattered messages, as a plan of dead letters does. */
import { expect, onTestFinished, test } from 'vitest';
import { runsOf } from '../../../lib/core/groups/offset-runs.ts';
import { loadGroup, queueReference } from '../../../lib/services/groups/load-group.ts';
import { readStored } from '../../../lib/services/queues/queued-messages.ts';
import { createApi } from '../../support/api.ts';
import { newQueue } from '../../support/queues/queue-steps.ts';

test.each([100, 1])(
  'with up to %i chunks a read, each message comes once, and no chunk between them is read',
  async (chunksMax) => {
    const api = createApi({ store: 'aws' });
    onTestFinished(() => api.close());
    const queue = await newQueue(api, 'q');
    await queue.publish('0', '1', '2');
    for (let at = 3; at < 10; at++) await queue.publish(String(at));
    const bases = new Set<number>();
    const log = {
      async readChunks(range) {
        const chunks = (await api.components.log.readChunks(range)).slice(0, chunksMax);
        for (const { base } of chunks) bases.add(base);
        return chunks;
      },
    };
    const wanted = [0, 2, 5, 6, 9];
    const loaded = await loadGroup(api.components, queueReference('q'));
    const messages = (await Array.fromAsync(readStored(log, loaded, runsOf(wanted)))).flat();

    expect(messages.map(({ record }) => Number(Buffer.from(record.body)))).toEqual(wanted);
    expect(bases).toEqual(new Set([0, 5, 6, 9]));
  },
);
