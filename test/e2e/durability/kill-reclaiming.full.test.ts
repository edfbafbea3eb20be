/** A server reclaims a large deletion beside active queues, retention, scrapes and commands, and is killed meanwhile. */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { AuditFinding } from '../../../lib/ports/audit.ts';
import { openFolderAudit } from '../../../lib/stores/embedded/maintenance/audit-folder.ts';
import { openReadOnly } from '../../../lib/stores/embedded/sqlite/database.ts';
import {
  callerOf,
  declareQueuesAndLogs,
  deleteTenants,
  folderBytes,
  keepQueuesActive,
  LOGS_BYTES_MAX,
  MIB,
  publishLogs,
  repeat,
  runCommand,
  seedAccounts,
  seedFolder,
  seedTenants,
  TENANT_BYTES,
} from '../../support/busy-folder.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { type ServerProcess, startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

/** In the full run, each life of the server lasts for two rounds of jobs, so that every queue trims. */
const SIZE = IS_FULL
  ? { queues: 2_000, tenants: 100, events: 170_000, logsEveryMs: 1_000, logsMib: 65 }
  : { queues: 20, tenants: 8, events: 1_000, logsEveryMs: 100, logsMib: 30 };
const DELETED_BYTES = SIZE.tenants * TENANT_BYTES;
const ACCOUNTS = 20;
const POLL = { timeout: IS_FULL ? 900_000 : 60_000, interval: 50 };

/** Across both lives of the server. */
interface Outcomes {
  readonly failures: unknown[];
  /** By key, the number of events after the last acknowledged command. */
  readonly events: Map<string, number>;
}

interface Load {
  /** Resolves when the stream with retention has received its share, or a request has failed. */
  sustained(): Promise<void>;
  /** Kills the server under load. The requests that this interrupts are no failures. */
  kill(): Promise<void>;
}

function startLoad(server: ServerProcess, { failures, events }: Outcomes): Load {
  const call = callerOf(server.url);
  const stop = new AbortController();
  const { signal } = stop;
  let logsMib = 0;
  const loops = [
    keepQueuesActive(call, SIZE.queues, signal),
    repeat(SIZE.logsEveryMs, signal, () => publishLogs(call).then(() => logsMib++)),
    repeat(1_000, signal, async () => {
      expect(await call('GET /metrics')).toMatch(/^varve_pending_removals \d+$/m);
    }),
    repeat(100, signal, async (round) => {
      const key = `account-${round % ACCOUNTS}`;
      const count = await runCommand(call, key);
      // The kill may have hidden the response to one append.
      expect(count - (events.get(key) ?? 10)).toBeOneOf(round < ACCOUNTS ? [0, 1] : [0]);
      events.set(key, count + 1);
    }),
  ].map((loop) => loop.catch((error: unknown) => signal.aborted || failures.push(error)));
  return {
    async sustained() {
      await expect.poll(() => logsMib >= SIZE.logsMib || failures.length > 0, POLL).toBe(true);
      expect(failures).toEqual([]);
    },
    async kill() {
      stop.abort();
      await server.end('SIGKILL');
      await Promise.all(loops);
    },
  };
}

async function audit(folder: string): Promise<readonly AuditFinding[]> {
  const opened = openFolderAudit(folder, { nowMs: () => Date.now() });
  const findings: AuditFinding[] = [];
  await opened.audit.run(
    { found: (finding) => findings.push(finding), progress: () => {} },
    new AbortController().signal,
  );
  opened.close();
  return findings;
}

function queryNumber(folder: string, sql: string): number {
  using database = openReadOnly(join(folder, 'varve.db'));
  return Number(Object.values(database.prepare(sql).get() ?? {})[0]);
}

const DELETED_RUNS = 'SELECT count(*) FROM run WHERE stream NOT IN (SELECT no FROM stream)';
const LOGS_BYTES = `WITH logs AS (SELECT no FROM stream WHERE name = 'logs')
  SELECT (SELECT total(length(chunks)) FROM run WHERE stream IN logs)
  + (SELECT total(bytes) FROM piece WHERE stream IN logs)`;

test('T13 FL1 FL2: a busy server reclaims a large deletion across a kill, and no request fails', {
  timeout: 3 * POLL.timeout,
}, async () => {
  const data = temporaryFolder();
  const folder = data.path;
  let server: ServerProcess | undefined;
  onTestFinished(async () => {
    await server?.end();
    data[Symbol.dispose]();
  });
  seedFolder(folder, (commit) => {
    seedTenants(commit, SIZE.tenants);
    seedAccounts(commit, SIZE.events);
  });
  const outcomes: Outcomes = { failures: [], events: new Map() };

  server = await startServerProcess({ data: folder });
  await declareQueuesAndLogs(callerOf(server.url), SIZE.queues);
  const first = startLoad(server, outcomes);
  await first.sustained();
  const fullBytes = folderBytes(folder);
  await deleteTenants(callerOf(server.url), SIZE.tenants);
  const freeBytes = (): number => 4_096 * queryNumber(folder, 'PRAGMA freelist_count');
  await expect.poll(freeBytes, { ...POLL, interval: 5 }).toBeGreaterThan(DELETED_BYTES / 4);
  await first.kill();
  const killedBytes = folderBytes(folder);
  expect(await audit(folder)).toEqual([]);

  server = await startServerProcess({ data: folder });
  const second = startLoad(server, outcomes);
  await second.sustained();
  await expect.poll(() => queryNumber(folder, DELETED_RUNS), POLL).toBe(0);
  // The limit, the segment that crosses it, and one that is packed but still in the database.
  await expect
    .poll(() => queryNumber(folder, LOGS_BYTES), POLL)
    .toBeLessThan(2 * LOGS_BYTES_MAX + MIB);
  // Returning all of it takes many times as long.
  const fallenBytes = Math.min(fullBytes, killedBytes) - DELETED_BYTES / 10;
  await expect.poll(() => folderBytes(folder), POLL).toBeLessThan(fallenBytes);
  await second.kill();

  expect(outcomes.failures).toEqual([]);
  expect(outcomes.events.size).toBe(ACCOUNTS);
  expect(await audit(folder)).toEqual([]);
});
