/** The requests that take a key, among 100,000 messages of which 1,000 have it, beside workers that handle new ones. */

import { ANYONE } from '../../../lib/core/access/permission.ts';
import { FRESH } from '../../../lib/core/groups/delivery-row.ts';
import { runOf } from '../../../lib/core/groups/offset-runs.ts';
import { nextStructure } from '../../../lib/core/groups/plan-maintenance.ts';
import { LAST_RANK } from '../../../lib/core/queues/queue-state.ts';
import { redriveQueue } from '../../../lib/services/dead-letters/redrive-queue.ts';
import { countErrors, countSelected } from '../../../lib/services/groups/count-errors.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { listDeliveries } from '../../../lib/services/groups/list-deliveries.ts';
import {
  loadGroup,
  queueReference,
  viewWithoutRows,
} from '../../../lib/services/groups/load-group.ts';
import { searchFor } from '../../../lib/services/groups/message-search.ts';
import { redrivePartitions } from '../../../lib/services/groups/redrive-group.ts';
import { retryWaiting } from '../../../lib/services/groups/retry-waiting.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { receiveFromQueue, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { discardSelected, getSelected } from '../../../lib/services/queues/search-waiting.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { batchOf, batchWith } from '../../support/batches.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import { createFleet } from './fleet.ts';

const MESSAGES = 100_000;
const KEYS = 100;
const WORKERS = 4;
const ROWS_PER_WRITE = 25;
const DAY_MS = 86_400_000;
const QUEUE = queueReference('jobs');
const GROUP = { stream: 's', group: 'g' };
const NEVER = new AbortController().signal;
const principal = ANYONE;

export const KEY_SELECTION_ROWS = {
  'functions: select a key among the backlog of a queue': measureBacklog,
  'functions: select a key among 2,000 messages that were published singly': measureSingles,
  ...Object.fromEntries(
    [1, 100].flatMap((size) => [
      [
        `functions: select a key among retries from nacks of ${size}`,
        (options) => measureRetries(options, size),
      ],
      [
        `functions: select a key among dead messages from nacks of ${size}`,
        (options) => measureDead(options, size),
      ],
    ]),
  ),
};

const keyed = (from: number, count: number) =>
  batchWith(
    ...Array.from({ length: count }, (_, at) => [
      'x'.repeat(200),
      undefined,
      `t${(from + at) % KEYS}`,
    ]),
  );

async function fillQueue({ setUp, run }, count = MESSAGES, size = 1_000): Promise<void> {
  await run(declareQueue(setUp, 'jobs', { principal, settings: {} }));
  for (let at = 0; at < count; at += size)
    await run(publishToQueue(setUp, { principal, queue: 'jobs', batch: keyed(at, size) }));
}

/** Writes the rows that the nacks would have left, which is much faster. */
async function failAll({ setUp }, reference, { size, ...fields }): Promise<void> {
  for (let from = 0; from < MESSAGES; from += ROWS_PER_WRITE * size) {
    const loaded = await loadGroup(setUp, reference);
    const rows = Array.from({ length: ROWS_PER_WRITE }, (_, index) => ({
      after: {
        ...FRESH,
        ...fields,
        runs: runOf(from + index * size, from + (index + 1) * size),
        epoch: loaded.state.epoch,
        failures: 1,
        reason: 'the receiver is down',
      },
    }));
    const claimed = from + ROWS_PER_WRITE * size;
    const structure = { ...nextStructure(viewWithoutRows(setUp, loaded)), claimed };
    await setUp.groups.change(loaded.entry, { structure, rows });
  }
}

/** Each command gets a new instance, with empty caches. `send` returns a count, and a cursor until it is complete. */
async function timeCommands(fleet, commands) {
  const figures = { 'longest request s': 0 };
  for (const [name, send] of Object.entries(commands)) {
    const instance = fleet.instance();
    const startMs = fleet.clock.elapsedMs();
    let total = 0;
    let cursor: unknown;
    do {
      const sentMs = fleet.clock.elapsedMs();
      const part = await fleet.run(send(instance, cursor));
      const seconds = (fleet.clock.elapsedMs() - sentMs) / 1_000;
      figures['longest request s'] = Math.max(figures['longest request s'], seconds);
      total += part.count;
      cursor = part.cursor;
    } while (cursor !== undefined);
    figures[`${name} s`] = (fleet.clock.elapsedMs() - startMs) / 1_000;
    figures[`${name} count`] = total;
  }
  return figures;
}

const sumOf = (items) => items.reduce((sum, { count }) => sum + count, 0);

const QUEUE_COMMANDS = {
  async get(instance, cursor) {
    const request = { key: 't1', cursor, max: 1_000, mode: 'peek', bytesMax: 1 << 20 };
    const page = await getSelected(instance, 'jobs', request);
    return { count: sumOf(page.chunks), cursor: page.cursor };
  },
  async discard(instance, cursor) {
    const part = await discardSelected(instance, 'jobs', { key: 't2', cursor });
    return { count: part.discarded, cursor: part.cursor };
  },
};

const errorCommands = (reference, isWaiting: boolean) => ({
  async errors(instance) {
    const { keys } = await countErrors(instance, [reference], { isWaiting, countsKeys: true });
    return { count: keys.items[0].count };
  },
  async 'errors --key'(instance, cursor) {
    const part = await countSelected(instance, [reference], { key: 't3', isWaiting, cursor });
    return { count: sumOf(part.items), cursor: part.cursor };
  },
});

async function measureBacklog({ seed }) {
  const fleet = createFleet(seed);
  await fillQueue(fleet);
  await fleet.run(declareQueue(fleet.setUp, 'other', { principal, settings: {} }));
  return await timeCommands(fleet, {
    ...QUEUE_COMMANDS,
    async redrive(instance, cursor) {
      const part = await redriveQueue(instance, 'jobs', {
        principal,
        key: 't4',
        to: 'other',
        cursor,
      });
      return { count: part.redriven, cursor: part.cursor };
    },
  });
}

async function measureSingles({ seed }) {
  const fleet = createFleet(seed);
  await fillQueue(fleet, 2_000, 1);
  return await timeCommands(fleet, QUEUE_COMMANDS);
}

async function measureRetries({ seed }, size: number) {
  const fleet = createFleet(seed);
  await fillQueue(fleet);
  const dueMs = fleet.clock.nowMs() + DAY_MS;
  await fleet.run(
    failAll(fleet, QUEUE, { size, state: 'ready', dueMs, rank: LAST_RANK, isParked: true }),
  );
  const work = keepWorking(fleet);
  const figures = await timeCommands(fleet, {
    ...errorCommands(QUEUE, true),
    ...QUEUE_COMMANDS,
    retry: (instance, cursor) => retryWaiting(instance, [QUEUE], { key: 't4', cursor }),
  });
  return { ...figures, 'new jobs p99 ms': await work.stop() };
}

/** Publishes and handles five new jobs a second. `stop` returns the p99 of their waits. */
function keepWorking(fleet) {
  const lagsMs: number[] = [];
  let isOver = false;
  const workers = Array.from({ length: WORKERS }, async (_, index) => {
    const instance = fleet.instance();
    const request = {
      queue: 'jobs',
      member: `w${index}`,
      max: 100,
      bytesMax: 1 << 20,
      waitMs: 1_000,
      takeTurn: async () => {},
    };
    while (!isOver) {
      const { delivered } = await receiveFromQueue(instance, request, NEVER);
      if (!delivered) continue;
      for (const { base, timeMs } of delivered.chunks)
        if (base >= MESSAGES) lagsMs.push(fleet.clock.nowMs() - timeMs);
      await fleet.sleep(100);
      await settleInQueue(instance, 'jobs', { claim: delivered.token, selection: { kind: 'all' } });
    }
  });
  const publishing = (async () => {
    for (const instance = fleet.instance(); !isOver; await fleet.sleep(200))
      await publishToQueue(instance, { principal, queue: 'jobs', batch: batchOf('new') });
  })();
  return {
    async stop(): Promise<number> {
      isOver = true;
      await fleet.run(Promise.all([...workers, publishing]));
      return lagsMs.sort((a, b) => a - b)[Math.floor(lagsMs.length * 0.99)];
    },
  };
}

async function measureDead({ seed }, size: number) {
  const fleet = createFleet(seed);
  const { setUp, run } = fleet;
  await run(declareStream(setUp, 's', {}));
  await run(
    declareGroup(setUp, GROUP, {
      principal,
      settings: groupSettings({}),
      start: { position: { kind: 'next' } },
    }),
  );
  for (let at = 0; at < MESSAGES; at += 1_000)
    await run(publishMessages(setUp, { stream: 's', batch: keyed(at, 1_000) }));
  await run(failAll(fleet, GROUP, { size, state: 'dead', dueMs: fleet.clock.nowMs() }));
  return await timeCommands(fleet, {
    ...errorCommands(GROUP, false),
    async dead(instance, after = -1) {
      const search = searchFor(instance, { key: 't1' });
      const page = await listDeliveries(instance, GROUP, {
        status: 'dead',
        from: after + 1,
        limit: 1_000,
        search,
      });
      const cursor = page.hasMore ? (page.searchedTo ?? page.items.at(-1).offset) : undefined;
      return { count: page.items.length, cursor };
    },
    discard: (instance, cursor) =>
      redrivePartitions(instance, [GROUP], { key: 't2', discards: true, cursor }),
    redrive: (instance, cursor) => redrivePartitions(instance, [GROUP], { key: 't4', cursor }),
  });
}
