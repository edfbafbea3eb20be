/** Large folders and ordinary loads on them, for the tests and benchmarks of a real server. */
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { Batch } from '../../lib/ports/log-store.ts';
import { inWaves } from '../../lib/services/shared/in-waves.ts';
import { PACK_BYTES_MIN } from '../../lib/stores/embedded/segments/segment-table.ts';
import { openDatabase } from '../../lib/stores/embedded/sqlite/database.ts';
import { createLogWriter } from '../../lib/stores/embedded/writer/log-writer.ts';
import { batchOf, batchWith, idOf, streamName } from './batches.ts';
import { noise } from './noise.ts';

export const MIB = 1024 * 1024;
/** The logical size of each stream of {@link seedTenants}, which stays in its active segment. */
export const TENANT_BYTES = 30 * MIB;
const BLOB = noise(64 * 1024);
const EVENT = 'an event of ordinary size, '.repeat(12);

export const namesOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, n) => `${prefix}-${n}`);

type Commit = (appends: readonly (readonly [stream: string, batch: Batch])[]) => void;

/** Writes to a new folder with the store's own writer, but without syncs. Streams are created as needed. */
export function seedFolder(folder: string, seed: (commit: Commit) => void): void {
  mkdirSync(folder, { recursive: true });
  using database = openDatabase(join(folder, 'varve.db'));
  database.exec('PRAGMA synchronous = OFF; PRAGMA journal_mode = MEMORY');
  const writer = createLogWriter(database, { packBytesMin: PACK_BYTES_MIN });
  let lastId = 0;
  seed((appends) => {
    writer.commit(
      appends.map(([name, batch]) => ({
        stream: streamName(name),
        batch,
        timeMs: Date.now(),
        createAs: idOf(++lastId),
      })),
    );
  });
}

/** Their pages are interleaved, as they would be after concurrent publishes. */
export function seedTenants(commit: Commit, count: number): void {
  const appends = namesOf('tenant', count).map((name) => [name, batchOf(BLOB)] as const);
  for (let bytes = 0; bytes < TENANT_BYTES; bytes += BLOB.length) commit(appends);
}

/** Single publishes to `accounts`, ten for each key. */
export function seedAccounts(commit: Commit, events: number): void {
  for (let n = 0; n < events; n++)
    commit([['accounts', batchWith([EVENT, undefined, `account-${n % (events / 10)}`])]]);
}

/** `call('PUT /v1/streams/s')` returns the body, parsed if it is JSON. It throws unless the request succeeds. */
export type Call = <Body = unknown>(line: string, json?: object) => Promise<Body>;

export function callerOf(url: string): Call {
  return async (line, json) => {
    const [method, path] = line.split(' ');
    const response = await fetch(`${url}${path}`, {
      method,
      ...(json && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(json) }),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${line}: ${response.status} ${text}`);
    return response.headers.get('content-type')?.includes('json') ? JSON.parse(text) : text;
  };
}

/** Calls `run` on a fixed schedule until the signal aborts. A late call delays the next one. */
export async function repeat(
  everyMs: number,
  signal: AbortSignal,
  run: (round: number) => Promise<unknown>,
): Promise<void> {
  const startMs = performance.now();
  for (let round = 0; !signal.aborted; round++) {
    await run(round);
    const leftMs = startMs + (round + 1) * everyMs - performance.now();
    if (leftMs > 0) await wait(leftMs, undefined, { signal }).catch(() => {});
  }
}

export async function workOneJob(call: Call, queue: string): Promise<void> {
  await call(`POST /v1/queues/${queue}/messages`, { messages: [{ text: EVENT }] });
  const { claim } = await call<{ claim?: string }>(`POST /v1/queues/${queue}/receive`, {});
  if (claim === undefined) throw new Error(`queue ${queue} delivered nothing`);
  await call(`POST /v1/queues/${queue}/ack`, { claim });
}

interface Page {
  readonly messages: readonly unknown[];
  readonly next: number;
  readonly up_to_date?: boolean;
}

export async function countByKey(call: Call, stream: string, key: string): Promise<number> {
  let count = 0;
  for (let page: Page = { messages: [], next: 0 }; !page.up_to_date; count += page.messages.length)
    page = await call<Page>(`GET /v1/streams/${stream}/messages?key=${key}&from=${page.next}`);
  return count;
}

/** Reads an account's history and appends to it. Returns the number of events that it read. */
export async function runCommand(call: Call, key: string): Promise<number> {
  const count = await countByKey(call, 'accounts', key);
  const message = { key, text: EVENT, idempotency_key: `${key}@${count}` };
  await call('POST /v1/streams/accounts/messages', { messages: [message] });
  return count;
}

export const LOGS_BYTES_MAX = 8 * MIB;
/** An active queue trims this often. */
const JOB_EVERY_MS = 30_000;
const WORKERS = 10;

/** The stream `logs` has retention, and is newer than the queues. */
export async function declareQueuesAndLogs(call: Call, queues: number): Promise<void> {
  await inWaves(namesOf('jobs', queues), (name) => call(`PUT /v1/queues/${name}`, {}));
  const settings = { max_length_bytes: LOGS_BYTES_MAX, segment_max_bytes: LOGS_BYTES_MAX / 2 };
  await call('PUT /v1/streams/logs', settings);
}

/** Gives each queue a job every 30 s. `queues` is a multiple of ten. */
export async function keepQueuesActive(
  call: Call,
  queues: number,
  signal: AbortSignal,
): Promise<void> {
  const workers = Array.from({ length: WORKERS }, (_, worker) =>
    repeat((JOB_EVERY_MS * WORKERS) / queues, signal, (round) =>
      workOneJob(call, `jobs-${(round * WORKERS + worker) % queues}`),
    ),
  );
  await Promise.all(workers);
}

/** Publishes 1 MiB that does not compress. */
export async function publishLogs(call: Call): Promise<void> {
  const base64 = Buffer.from(noise(MIB / 2)).toString('base64');
  for (let half = 0; half < 2; half++)
    await call('POST /v1/streams/logs/messages', { messages: [{ base64 }] });
}

export async function deleteTenants(call: Call, count: number): Promise<void> {
  await inWaves(namesOf('tenant', count), (name) => call(`DELETE /v1/streams/${name}`), 8);
}

/** The database and the segment files. The write-ahead log has a limit of its own. */
export function folderBytes(folder: string): number {
  const sizeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return names
    .filter((name) => name === 'varve.db' || name.startsWith('segments'))
    .reduce((sum, name) => sum + sizeOf(join(folder, name)), 0);
}
