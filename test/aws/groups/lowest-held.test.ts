/** Retention's scan of dead rows, while another process changes them (PROTOCOL T8). */

import { expect, onTestFinished, test, vi } from 'vitest';
import { rowOffset, UNROUTABLE } from '../../../lib/core/groups/delivery-row.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { forwardDead } from '../../../lib/services/dead-letters/forward-dead.ts';
import { decodeRowItem } from '../../../lib/stores/aws/groups/row-item.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createApi } from '../../support/api.ts';
import {
  declareGroup,
  nack,
  receive,
  redrive,
  storedGroup,
} from '../../support/groups/group-steps.ts';
import { createStream } from '../../support/publish/publish-steps.ts';
import { newQueue } from '../../support/queues/queue-steps.ts';
import { publishEach } from '../../support/read/read-steps.ts';

async function setUp(settings = {}) {
  const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
  const open = (table) => {
    const opened = createApi({ store: 'aws', aws: { ...aws, table } });
    onTestFinished(() => opened.close());
    return opened;
  };
  const api = open(aws.table);
  await createStream(api);
  await declareGroup(api, { dead_letter_queue: 'dead', ...settings });
  const reject = async () => {
    await publishEach(api, 1);
    await nack(api, await receive(api), { terminal: true });
  };
  return {
    api,
    reject,
    /** Leaves the row that 0.11.0 writes for a letter without a destination. */
    async rejectUnroutable() {
      using _ = vi.spyOn(api.components.sweeps, 'run').mockRejectedValue(unavailableError('down'));
      await reject();
      const { groups } = api.components;
      const group = await storedGroup(api);
      const before = (await groups.rows(group, { kind: 'dead', from: 0, limit: 100 })).at(-1);
      const after = { ...before, blockedBy: UNROUTABLE };
      expect(await groups.change(group, { rows: [{ before, after }] })).toMatchObject({
        kind: 'done',
      });
    },
    /** The next `reject` forwards this message too. */
    async rejectUnforwarded() {
      using _ = vi.spyOn(api.components.sweeps, 'run').mockRejectedValue(unavailableError('down'));
      await reject();
    },
    /** `intercept` runs instead of each query of rows, and gets its number. */
    async held(intercept) {
      let count = 0;
      const query = (range) => {
        const send = () => aws.table.query(range);
        return range.k.startsWith('H') ? intercept(send, count++) : send();
      };
      const { groups, log } = open({ ...aws.table, query }).components;
      return (await groups.holders((await log.tail('s')).streamId))[0].committed;
    },
  };
}

/** As while the transaction that creates the row is only partly visible. */
function hiding(page, offset) {
  return { ...page, items: page.items.filter((item) => rowOffset(decodeRowItem(item)) !== offset) };
}

test('T29: messages that keep dying without a destination do not stop the scan', async () => {
  const { reject, held } = await setUp();
  for (let count = 0; count < 3; count++) await reject();
  expect(await held((send) => reject().then(send))).toBe(3);
});

test('T29: messages that keep dying hold nothing below the first uncopied one', async () => {
  const { api, reject, rejectUnforwarded, held } = await setUp();
  await newQueue(api, 'dead');
  await reject();
  await rejectUnforwarded();
  expect(await held((send) => rejectUnforwarded().then(send))).toBe(1);
});

test('T29: a message that is redriven during the scan holds as a retry', async () => {
  const { api, rejectUnforwarded, held } = await setUp();
  await rejectUnforwarded();
  expect(await held((send, at) => (at === 0 ? redrive(api).then(send) : send()))).toBe(0);
});

test('T29: a retry that dies during the scan still holds', async () => {
  const { api, held } = await setUp({ backoff: { base: 0 } });
  await publishEach(api, 1);
  await nack(api, await receive(api));
  const claim = await receive(api);
  vi.spyOn(api.components.sweeps, 'run').mockRejectedValue(unavailableError('down'));
  expect(await held((send) => nack(api, claim, { terminal: true }).then(send))).toBe(0);
});

test('T29: a row without a destination holds until both scans have seen it', async () => {
  const { rejectUnroutable, held } = await setUp();
  await rejectUnroutable();
  const committed = await held(async (send, at) => {
    if (at > 0) return await send();
    const page = hiding(await send(), 0);
    await rejectUnroutable();
    return page;
  });
  expect(committed).toBe(0);
});

test('T29: pages during which a whole plan passed prove nothing', async () => {
  const { api, reject, rejectUnforwarded, held } = await setUp();
  await newQueue(api, 'dead');
  await rejectUnforwarded();
  const committed = await held(async (send) => {
    await reject();
    const page = await send();
    await rejectUnforwarded();
    return page;
  });
  expect(committed).toBe(0);
});

test('T29: rows without a destination do not hide a later one', async () => {
  const { rejectUnroutable, rejectUnforwarded, held } = await setUp();
  await rejectUnroutable();
  await rejectUnroutable();
  await rejectUnforwarded();
  expect(await held((send) => send())).toBe(2);
});

test('T29: a row that a plan takes during the last scan holds through that plan', async () => {
  const { api, held } = await setUp({ backoff: { base: 0 } });
  await newQueue(api, 'dead');
  await publishEach(api, 1);
  await nack(api, await receive(api));
  const claim = await receive(api);
  const sweeps = vi.spyOn(api.components.sweeps, 'run').mockRejectedValue(unavailableError('down'));
  const committed = await held(async (send, at) => {
    if (at === 0) await nack(api, claim, { terminal: true });
    if (at === 1) {
      sweeps.mockRestore();
      vi.spyOn(api.components.appends, 'submit').mockRejectedValue(unavailableError('down'));
      await expect(
        forwardDead(api.components, { stream: 's', group: 'g' }, new Set()),
      ).rejects.toThrow();
    }
    return await send();
  });
  expect(committed).toBe(0);
});

test('T29: a passed row holds if it is redriven and dies again before the second scan', async () => {
  const { api, rejectUnroutable, held } = await setUp();
  await rejectUnroutable();
  vi.spyOn(api.components.sweeps, 'run').mockRejectedValue(unavailableError('down'));
  const committed = await held(async (send, at) => {
    const page = await send();
    if (at === 0)
      await redrive(api).then(async () => nack(api, await receive(api), { terminal: true }));
    return page;
  });
  expect(committed).toBe(0);
});
