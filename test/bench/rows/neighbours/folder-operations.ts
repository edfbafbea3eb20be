/** The operations whose work grows with a folder's data. Those of one folder run in order, on one server. */
import { setTimeout as wait } from 'node:timers/promises';
import { batchOf } from '../../../support/batches.ts';
import {
  type Call,
  countByKey,
  declareQueuesAndLogs,
  deleteTenants,
  folderBytes,
  keepQueuesActive,
  MIB,
  namesOf,
  publishLogs,
  repeat,
  runCommand,
  seedAccounts,
  seedFolder,
  seedTenants,
} from '../../../support/busy-folder.ts';
import type { Result } from '../../results.ts';

export interface Subject {
  readonly call: Call;
  readonly folder: string;
  readonly size: number;
  /** Scales the durations of sustained loads. */
  readonly timeScale: number;
}

export interface Operation {
  readonly name: string;
  /** May return figures of its own. */
  run(subject: Subject): Promise<Result['figures'] | undefined>;
}

export interface FolderKind {
  readonly unit: string;
  /** With two, the second is ten times the first. */
  readonly sizes: readonly number[];
  readonly quickSizes: readonly number[];
  /** Left out unless `--only` names one of its operations. */
  readonly isOptional?: boolean;
  /** Before the server starts. */
  seed?(folder: string, size: number): void;
  fill?(subject: Subject): Promise<void>;
  readonly operations: readonly Operation[];
}

const BATCH = 1_000;
const COMMANDS = 10;
const MESSAGES = { sizes: [100_000, 1_000_000], quickSizes: [1_000, 10_000] } as const;
const GROUP = '/v1/streams/orders/groups/billing';

function request(name: string, line: string, json?: object): Operation {
  return { name, run: async ({ call }) => void (await call(line, json)) };
}

async function publishAll({ call, size }: Subject, path: string, fields: object): Promise<void> {
  for (let first = 0; first < size; first += BATCH) {
    const messages = Array.from({ length: BATCH }, (_, at) => ({
      key: `order-${first + at}`,
      text: 'x'.repeat(100),
      ...fields,
    }));
    await call(`POST ${path}/messages`, { messages });
  }
}

async function msOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

const STREAMS: FolderKind = {
  unit: 'streams',
  sizes: [2_000, 20_000],
  quickSizes: [20, 200],
  seed: (folder, size) =>
    seedFolder(folder, (commit) =>
      commit(namesOf('user', size).map((name) => [name, batchOf('x')])),
    ),
  operations: [
    {
      name: 'scrape',
      async run({ call }) {
        while (/^varve_groups_not_shown 1/m.test(await call<string>('GET /metrics')));
      },
    },
    request('list queues', 'GET /v1/queues?limit=26'),
    request('export', 'GET /v1/definitions'),
    request('import one stream', 'POST /v1/definitions', { streams: [{ name: 'imported' }] }),
    request('management API', 'GET /api/queues?disable_stats=true'),
    request('policy', 'PUT /v1/policies/ages', {
      pattern: '^user-',
      definition: { 'max-age': '7D' },
    }),
  ],
};

const ACCOUNTS: FolderKind = {
  unit: 'unpacked events',
  sizes: [17_000, 170_000],
  quickSizes: [200, 2_000],
  seed: (folder, size) => seedFolder(folder, (commit) => seedAccounts(commit, size)),
  operations: [
    {
      name: 'read by key and append',
      async run({ call }) {
        const firstMs = await msOf(() => runCommand(call, 'account-0'));
        let laterMs = 0;
        for (let n = 1; n <= COMMANDS; n++)
          laterMs += await msOf(() => runCommand(call, `account-${n}`));
        return { 'first command ms': firstMs, 'later command ms': laterMs / COMMANDS };
      },
    },
  ],
};

/** Every second message is dead, so that the group cannot store them as ranges. */
async function fillGroup(subject: Subject): Promise<void> {
  const { call, size } = subject;
  await call('PUT /v1/streams/orders', {});
  await call(`PUT ${GROUP}`, {});
  await publishAll(subject, '/v1/streams/orders', {});
  for (let settled = 0; settled < size;) {
    const { claim, messages } = await call<{ claim: string; messages: { offset: number }[] }>(
      `POST ${GROUP}/receive`,
      { max: BATCH },
    );
    const offsets = messages.map(({ offset }) => offset).filter((offset) => offset % 2 === 0);
    await call(`POST ${GROUP}/nack`, { claim, offsets, terminal: true });
    await call(`POST ${GROUP}/ack`, { claim });
    settled += messages.length;
  }
}

const ORDERS: FolderKind = {
  unit: 'messages',
  ...MESSAGES,
  fill: fillGroup,
  operations: [
    {
      name: 'trace',
      async run({ call, size }) {
        await countByKey(call, 'orders', `order-${size - 2}`);
        await call(`GET /v1/streams/orders/trace?offsets=${size - 2}`);
      },
    },
    request('redrive', `POST ${GROUP}/redrive`, {}),
    request('seek', `POST ${GROUP}/seek`, { from: 'first' }),
  ],
};

const BACKLOGS: FolderKind = {
  unit: 'messages',
  ...MESSAGES,
  async fill(subject) {
    await subject.call('PUT /v1/queues/backlog', {});
    await subject.call('PUT /v1/streams/reminders', {});
    await publishAll(subject, '/v1/queues/backlog', {});
    await publishAll(subject, '/v1/streams/reminders', { delay_ms: 86_400_000 });
  },
  operations: [
    request('count delays', 'GET /v1/delayed?count=true'),
    request('purge a queue', 'POST /v1/queues/backlog/purge'),
  ],
};

const QUEUES: FolderKind = {
  unit: 'queues',
  sizes: [1_800],
  quickSizes: [20],
  fill: ({ call, size }) => declareQueuesAndLogs(call, size),
  operations: [
    {
      name: 'active queues beside retention',
      async run({ call, folder, size, timeScale }) {
        const signal = AbortSignal.timeout(100_000 * timeScale);
        // The queues begin to trim after 30 s.
        const [earlyBytes] = await Promise.all([
          wait(30_000 * timeScale).then(() => folderBytes(folder)),
          keepQueuesActive(call, size, signal),
          repeat(1_000, signal, () => publishLogs(call)),
        ]);
        return {
          'early folder MiB': earlyBytes / MIB,
          'late folder MiB': folderBytes(folder) / MIB,
        };
      },
    },
  ],
};

function deletion(name: string, sizes: readonly number[]): FolderKind {
  const run: Operation['run'] = async ({ call, folder, size, timeScale }) => {
    const fullBytes = folderBytes(folder);
    await deleteTenants(call, size);
    await wait(size * 300 * timeScale);
    return {
      'folder MiB': fullBytes / MIB,
      'returned MiB': (fullBytes - folderBytes(folder)) / MIB,
    };
  };
  return {
    unit: 'streams of 30 MiB',
    sizes,
    quickSizes: [4],
    seed: (folder, size) => seedFolder(folder, (commit) => seedTenants(commit, size)),
    operations: [{ name, run }],
  };
}

export const FOLDER_KINDS: readonly FolderKind[] = [
  STREAMS,
  ACCOUNTS,
  ORDERS,
  BACKLOGS,
  QUEUES,
  deletion('delete 3 GB', [10, 100]),
  { ...deletion('delete 10 GB', [333]), isOptional: true },
];
