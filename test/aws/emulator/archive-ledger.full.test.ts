/**
 * An archive goes through 48 runs with kills, expiry, an erasure and a restore. After each, DuckDB and `--verify` must
 * agree with a ledger. ARCHIVE_STREAMS sets the number of streams in the folder.
 */
import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { DynamoDB, paginateScan } from '@aws-sdk/client-dynamodb';
import { afterEach, expect, test, vi } from 'vitest';
import { DAY_MS } from '../../../lib/cli/archive/stored-files.ts';
import { openAws } from '../../../lib/stores/aws/open-aws.ts';
import { copyStore } from '../../../lib/stores/embedded/maintenance/copy-store.ts';
import { createApi } from '../../support/api.ts';
import { stepsFor } from '../../support/archive-steps.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { queryDuckDb } from '../../support/duckdb.ts';
import { listen } from '../../support/http/listen.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { range } from '../../support/read/read-steps.ts';
import { folders } from '../../support/restored-stores.ts';
import { runScript } from '../../support/run-script.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const HOUR_MS = 3_600_000;
const RUNS = 48;
const RUN_GAP_MS = 2 * HOUR_MS;
const KILLED_EVERY = 4;
/** The runs before which something happens. */
const [BACKUP, RESTORE, ERASURE] = [9, 12, 15];
/** From these runs on, this many of the first days have expired. */
const EXPIRIES = new Map([
  [18, 1],
  [40, 3],
]);
/** The command expires files by the real time, so the service runs in the past. */
const START_MS = (Math.floor(Date.now() / DAY_MS) - 10) * DAY_MS;
const [, VIEW] = /```sql\n(CREATE VIEW.*?)```/s.exec(
  readFileSync('docs/reference/archive.md', 'utf8'),
);

const ENVIRONMENT = { ...EMULATOR_ENVIRONMENT, AWS_ENDPOINT_URL: process.env['AWS_ENDPOINT_URL'] };

afterEach(() => vi.unstubAllEnvs());

test('AR4 AR19 AR23: the archive of a folder agrees with a ledger', {
  timeout: 2 * HOUR_MS,
}, async () => {
  using root = temporaryFolder();
  const stores = folders(root.path, copyStore);
  await followLedger({
    streams: Number(process.env['ARCHIVE_STREAMS'] ?? 200),
    destination: join(root.path, 'archive'),
    original: await stores.open(createManualClock(START_MS)),
    backUp: stores.restore,
    localCopy: async () => root.path,
  });
});

test('AR4 AR19 AR23: the archive of a table, in a bucket, agrees with a ledger', {
  timeout: HOUR_MS,
}, async () => {
  for (const [name, value] of Object.entries(EMULATOR_ENVIRONMENT)) vi.stubEnv(name, value);
  await using original = await createAwsStore();
  await using other = await createAwsStore();
  using root = temporaryFolder();
  const { bucket } = original;
  const endpoint = ENVIRONMENT.AWS_ENDPOINT_URL;
  const onTable = (table: string) => ({
    openStore: (_, parts) => ({ ...openAws({ bucket, table, endpoint }, parts), lanes: 'stream' }),
  });
  await followLedger({
    streams: 12,
    destination: `s3://${other.bucket}/audit/`,
    original: onTable(original.table),
    async backUp() {
      await copyTable(original.table, other.table);
      return onTable(other.table);
    },
    async repair() {
      const audit = `audit --store aws --bucket ${bucket} --table ${other.table} --repair --take-over`;
      const { result } = runScript(['lib/cli/varve.ts', ...audit.split(' ')], ENVIRONMENT);
      const { code, output } = await result;
      expect(code, output).toBe(0);
    },
    // DuckDB would have to download an extension to read the bucket.
    async localCopy({ store, paths }) {
      rmSync(join(root.path, 'archive'), { recursive: true, force: true });
      for (const path of await paths()) {
        const file = join(root.path, 'archive', path);
        mkdirSync(dirname(file), { recursive: true });
        writeFileSync(file, await store.read(path));
      }
      return root.path;
    },
  });
});

async function copyTable(from: string, to: string): Promise<void> {
  const client = new DynamoDB({});
  for await (const { Items } of paginateScan({ client }, { TableName: from }))
    for (const Item of Items) await client.putItem({ TableName: to, Item });
  client.destroy();
}

async function followLedger({ streams, destination, original, backUp, repair, localCopy }) {
  const random = seededRandom(1);
  const ledger = new Ledger();
  let names = range(0, streams).map((at) => `audit.Tenant ${at}`);
  let service = await serve(original, START_MS, destination);
  let backup: object | undefined;
  let [expiredDays, kills] = [0, 0];
  try {
    for (const run of range(0, RUNS)) {
      const { clock } = service.api;
      if (run === BACKUP) backup = await backUp(clock);
      if (run === RESTORE) {
        await service.close();
        await repair?.();
        service = await serve(backup, clock.nowMs(), destination);
        expect((await service.archive()).err).toContain('another copy');
        expect(await service.varve('--adopt')).toMatchObject({ code: 0 });
      }
      if (run === ERASURE) {
        await service.client.stream(names[0]).delete();
        expect(await service.varve('--erase', names[0], '--yes')).toMatchObject({ code: 0 });
        ledger.erase(names[0]);
        names = names.slice(1);
      }
      const some = () => range(0, 10).map(() => names[Math.floor(random() * names.length)]);
      await ledger.publish(service, run === 0 ? names : some());
      if (run % KILLED_EVERY === 0 && (await killRun(service, run, random))) {
        kills++;
        expect(await service.varve('--verify'), `kill ${run}`).toMatchObject({ code: 0 });
      }
      expiredDays = EXPIRIES.get(run) ?? expiredDays;
      const ageHours = Math.round((Date.now() - START_MS) / HOUR_MS) - expiredDays * 24 - 12;
      const done = await service.varve('--streams', '*', '--max-age', `${ageHours}h`, '--yes');
      expect(done, `run ${run}`).toMatchObject({ code: 0 });
      ledger.expire(expiredDays);

      await ledger.check(service, await localCopy(service), `run ${run}`);
      await service.api.clock.advance(RUN_GAP_MS);
      await service.api.maintain();
    }
  } finally {
    await service.close();
  }
  expect(kills).toBeGreaterThan(0);
}

async function serve(options, startMs: number, destination: string) {
  const api = createApi({ ...options, startMs });
  const listening = await listen(api);
  return {
    ...(await stepsFor(`http://127.0.0.1:${listening.port}`, destination, ENVIRONMENT)),
    api,
    async close() {
      await listening[Symbol.asyncDispose]();
      await api.close();
    },
  };
}

/** Kills the command soon after its first manifest, or in turn after its first file. Returns false if it has ended before. */
async function killRun({ url, destination, paths }, run: number, random): Promise<boolean> {
  const watched = run % (2 * KILLED_EVERY) === 0 ? 'manifests/' : 'data/';
  const before = (await paths(watched)).length;
  const command = ['lib/cli/varve.ts', 'archive', destination, '--streams', '*', '--url', url];
  const child = spawn(process.execPath, command, { stdio: ['ignore', 'ignore', 'pipe'] });
  const errors = text(child.stderr);
  const exit = once(child, 'exit');
  while (child.exitCode === null && (await paths(watched)).length === before) await sleep(5);
  await sleep(random() * 20);
  child.kill('SIGKILL');
  const [code, signal] = await exit;
  expect(code ?? 0, await errors).toBe(0);
  return signal !== null;
}

/** The events that a query must return, in the order of their numbers. */
class Ledger {
  #events = [];
  #published = 0;
  #expired = 0;
  #erased = [];

  async publish({ api, client }, streams: readonly string[]): Promise<void> {
    const day = Math.floor((api.clock.nowMs() - START_MS) / DAY_MS);
    for (const stream of streams) {
      const body = String(this.#published++);
      await client.stream(stream).publish([{ text: body }], { create: true });
      this.#events.push({ stream, body, day });
    }
  }

  erase(name: string): void {
    this.#events = this.#events.filter(({ stream }) => stream !== name);
    this.#erased.push(name);
  }

  expire(days: number): void {
    this.#expired += this.#events.filter(({ day }) => day < days).length;
    this.#events = this.#events.filter(({ day }) => day >= days);
  }

  async check({ varve }, folder: string, when: string): Promise<void> {
    const count = this.#events.length;
    const lines = this.#events.map(({ stream, body }) => `${stream} ${body}`).join();
    const query = `SELECT count(*), md5(string_agg(stream_name || ' ' || body, ',' ORDER BY body::INT)) FROM events`;
    expect(await queryDuckDb(VIEW + query, folder), when).toEqual([[count, hash('md5', lines)]]);

    const { code, out } = await varve('--verify');
    const expired = Number(/^expired: (\d+) messages/m.exec(out)?.[1] ?? 0);
    const verified = Number(/^verified (\d+) messages/m.exec(out)?.[1]);
    const erased = out.split('\n').filter((line) => line.startsWith('erased'));
    expect({ code, verified, expired, erased }, when).toEqual({
      code: 0,
      verified: count,
      expired: this.#expired,
      erased: this.#erased.map((name) => expect.stringContaining(name)),
    });
  }
}
