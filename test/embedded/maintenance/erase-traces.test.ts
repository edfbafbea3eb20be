/** What a deletion or a purge leaves in a running folder, and in its backups. */
import { randomBytes } from 'node:crypto';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, onTestFinished, test } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { openFolderAudit } from '../../../lib/stores/embedded/maintenance/audit-folder.ts';
import { copyStore } from '../../../lib/stores/embedded/maintenance/copy-store.ts';
import { REWRITTEN_BYTES_MAX } from '../../../lib/stores/embedded/maintenance/erase-traces.ts';
import { ErasureTable } from '../../../lib/stores/embedded/maintenance/erasure-table.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createApi } from '../../support/api.ts';
import { all, clientOf } from '../../support/client/client-api.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { range } from '../../support/read/read-steps.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { waitForSweep } from '../../support/wait-for-sweep.ts';

function newFolder(): string {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  return folder.path;
}

async function openApi(folder) {
  const erased = [];
  const telemetry = { error: (event) => erased.push(event), info: (_, line) => erased.push(line) };
  const store = await openFolder({ folder, clock: createManualClock(0), telemetry });
  const api = createApi({
    openStore: () => ({ ...store, waker: createLocalWaker(), lanes: 'one' }),
  });
  onTestFinished(() => api.close());
  return { api, erased, client: clientOf(api) };
}

/** Random text, with the stream's mark in every part of a page. */
function markedText(stream, bytes, random) {
  const word = () => Math.floor(random() * 2 ** 31).toString(36);
  return range(0, bytes / 40)
    .map(() => `<${stream}>${range(0, 6).map(word).join('')}`)
    .join('');
}

function tracesIn(folder, stream): number {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true });
  return files
    .filter((file) => file.isFile())
    .map((file) => readFileSync(join(file.parentPath, file.name), 'latin1'))
    .reduce((sum, text) => sum + text.split(`<${stream}>`).length - 1, 0);
}

/** Trims make SQLite move the rows of the other streams between pages. */
async function publishMixed(client, streams) {
  const random = seededRandom(3);
  for (const name of streams) await client.stream(name).declare();
  for (const at of range(0, 600)) {
    const name = streams[Math.floor(random() * streams.length)];
    const text = markedText(name, at % 50 === 0 ? 40_000 : 200, random);
    await client.stream(name).publish({ text });
    if (at % 150 === 149) await client.stream(streams[0]).purge();
  }
}

test('FD50: a running folder and its next backup hold nothing of a deleted stream', async () => {
  const folder = newFolder();
  const { api, client, erased } = await openApi(folder);
  await publishMixed(client, ['purged', 'a', 'b', 'stays']);
  await client.stream('a').publish({ text: '<a>', delay: '1h' });
  const kept = await all(client.stream('stays').read());

  for (const name of ['purged', 'a', 'b']) {
    const { stream_id } = await client.stream(name).declare();
    await client.stream(name).delete();
    await waitForSweep(folder);
    await api.maintain();
    await api.maintain();
    expect([name, tracesIn(folder, name), erased.splice(0)]).toEqual([
      name,
      0,
      [{ stream_id, fragments_possible: false }],
    ]);
  }
  const backup = newFolder();
  await copyStore(folder, backup);

  expect([tracesIn(backup, 'a'), tracesIn(backup, 'stays') > 0]).toEqual([0, true]);
  expect(await all(client.stream('stays').read())).toEqual(kept);
}, 120_000);

test('FD50: an erasure waits for a backup, outlasts a restart, and is made in a copy meanwhile', async () => {
  const folder = newFolder();
  const first = await openApi(folder);
  await publishMixed(first.client, ['purged', 'a', 'stays']);
  await first.client.stream('a').delete();
  await waitForSweep(folder);
  const backup = newFolder();
  await copyStore(folder, backup);
  expect(tracesIn(backup, 'a')).toBe(0);
  {
    using reader = new DatabaseSync(join(folder, 'varve.db'), { readOnly: true });
    reader.exec('BEGIN; SELECT count(*) FROM run');
    await first.api.maintain();
    expect(first.erased).toEqual([]);
  }
  await first.api.close();

  const { api, erased } = await openApi(folder);
  await api.maintain();

  expect([tracesIn(folder, 'a'), erased.length]).toEqual([0, 1]);
}, 120_000);

/** Makes the database too large for a rewrite. */
async function enlarge(client) {
  await client.stream('large').declare();
  for (let bytes = 0; bytes <= REWRITTEN_BYTES_MAX; bytes += 1_000_000)
    await client.stream('large').publish({ body: randomBytes(1_000_000) });
}

/** It cannot be compressed, and has its marks in pages of their own, which SQLite has no reason to move. */
function largeMessage(mark) {
  const marked = () => [randomBytes(15_000), Buffer.from(`<${mark}>`)];
  return { body: Buffer.concat([...marked(), ...marked(), randomBytes(15_000)]) };
}

const REMOVALS = {
  async 'a deleted stream'(client) {
    await client.stream('s').declare();
    await client.stream('s').publish(largeMessage('gone'));
    await client.stream('s').delete();
  },
  async 'a deleted queue'(client) {
    await client.queue('q').declare();
    await client.queue('q').publish(largeMessage('gone'));
    await client.queue('q').delete();
  },
  async 'a purged stream that gets further messages'(client) {
    await client.stream('s').declare();
    await client.stream('s').publish(largeMessage('gone'));
    await client.stream('s').purge();
    await client.stream('s').publish({ text: 'later' });
  },
  async 'a purged queue that was just checked, and gets further messages'(client, api) {
    await client.queue('q').declare();
    await client.queue('q').publish(largeMessage('gone'));
    await checkQueues(api);
    await client.queue('q').purge();
    await client.queue('q').publish({ text: 'later' });
  },
  async 'a queue that is purged up to a waiting message'(client) {
    await client.queue('q').declare();
    await client.queue('q').publish([largeMessage('gone')]);
    await client.queue('q').publish({ text: 'later' });
    await client.queue('q').purge({ before: 1 });
  },
  async 'a job that is discarded before a waiting one'(client, api) {
    await client.queue('q').declare();
    await client.queue('q').publish(largeMessage('gone'));
    await client.queue('q').publish({ text: 'later' });
    await client.queue('q').discard({ offsets: [0] });
    await checkQueues(api);
  },
  async 'a purged queue, 15 s after the ack of a job that was in flight'(client, api) {
    const queue = client.queue('q');
    await queue.declare();
    await queue.publish({ text: 'leased' });
    const claim = await queue.receive({ max: 1 });
    await queue.publish(largeMessage('gone'));
    await queue.purge();
    await checkQueues(api, 5_000);
    await claim.ack();
    await checkQueues(api, 15_000);
  },
};

async function checkQueues(api, afterMs = 10_000) {
  await api.clock.advance(afterMs);
  await api.expire();
}

test.for(Object.keys(REMOVALS))('FD50: a large folder keeps nothing of %s', async (name) => {
  const folder = newFolder();
  const { api, client } = await openApi(folder);
  await enlarge(client);

  await REMOVALS[name](client, api);
  await waitForSweep(folder);
  expect(tracesIn(folder, 'gone')).toBeGreaterThan(0);
  await api.maintain();

  expect(tracesIn(folder, 'gone')).toBe(0);
});

test('FD50: the purged messages of a queue are erased once its earlier ones are settled', async () => {
  const folder = newFolder();
  const { api, client } = await openApi(folder);
  const queue = client.queue('q');
  await queue.declare({ lease: '1h' });
  await queue.publish({ text: '<leased>' });
  const claim = await queue.receive({ max: 1 });
  await queue.publish(largeMessage('gone'));
  await queue.purge();
  await queue.publish({ text: '<later>' });
  async function traces() {
    for (const _ of range(0, 4)) await checkQueues(api);
    await waitForSweep(folder);
    await api.maintain();
    return ['leased', 'gone', 'later'].map((mark) => tracesIn(folder, mark) > 0);
  }

  expect(await traces()).toEqual([true, true, true]);
  await claim.ack();
  expect(await traces()).toEqual([false, false, true]);
});

test('FD50: an erasure waits only for its own rows', async () => {
  const folder = newFolder();
  await (await openApi(folder)).api.close();
  using database = new DatabaseSync(join(folder, 'varve.db'));
  const table = new ErasureTable(database);
  for (const stream of [1, 2, 3, 4]) table.add({ stream, below: 5 });
  database.exec(`INSERT INTO removal VALUES (1, 'deleted', 0, 9);
    INSERT INTO run VALUES (2, 4, 5, 0, x'', x''), (4, 4, 6, 0, x'', x'');
    INSERT INTO piece VALUES (3, 0, 5, 0, 0)`);

  expect(table.due()).toEqual([{ stream: 4, below: 5 }]);
});

/** As SQLite leaves it without `secure_delete`: in a page that is in use, and in free pages. */
function leaveTraces(folder, sql = '') {
  using database = new DatabaseSync(join(folder, 'varve.db'));
  const insert = database.prepare("INSERT INTO run VALUES (99, ?, 0, 0, x'', CAST(? AS BLOB))");
  insert.run(0, '<fragment>');
  insert.run(1, '');
  insert.run(2, `${' '.repeat(20_000)}<free>${' '.repeat(20_000)}`);
  database.exec(`DELETE FROM run WHERE stream = 99 AND base <> 1; ${sql}`);
}

async function largeStoppedFolder(): Promise<string> {
  const folder = newFolder();
  const { api, client } = await openApi(folder);
  await enlarge(client);
  await api.close();
  return folder;
}

test('FD51: a large folder is not rewritten and says so, but its backup is', async () => {
  const folder = await largeStoppedFolder();
  leaveTraces(folder);
  const { api, client, erased } = await openApi(folder);
  const { stream_id } = await client.stream('s').declare();
  await client.stream('s').delete();
  await waitForSweep(folder);
  await api.maintain();
  const backup = newFolder();
  await copyStore(folder, backup);

  expect(erased).toEqual([{ stream_id, fragments_possible: true }]);
  expect([tracesIn(folder, 'fragment'), tracesIn(backup, 'fragment')]).toEqual([1, 0]);
});

test('FD51: a repair rewrites a folder only while no server uses it', async () => {
  const folder = await largeStoppedFolder();
  leaveTraces(folder);
  async function repair() {
    const { audit, close } = openFolderAudit(folder, createManualClock(0));
    const lines = await Array.fromAsync(audit.repair());
    close();
    return [lines.at(-1), tracesIn(folder, 'fragment')];
  }
  const { api } = await openApi(folder);

  expect(await repair()).toEqual([expect.stringMatching(/^did not rewrite/), 1]);
  await api.close();
  expect(await repair()).toEqual([expect.stringMatching(/^rewrote/), 0]);
});

test('FD51: a repair rewrites a copy of a folder that was never served, and then audits it', async () => {
  const original = await largeStoppedFolder();
  leaveTraces(original);
  using copy = temporaryFolder();
  cpSync(original, copy.path, { recursive: true });
  const { audit, close } = openFolderAudit(copy.path, createManualClock(0));
  const findings = [];

  const lines = await Array.fromAsync(audit.repair());
  const watcher = { found: (finding) => findings.push(finding), progress() {} };
  await audit.run(watcher, new AbortController().signal);
  close();

  expect(lines.at(-1)).toMatch(/^rewrote/);
  expect([tracesIn(copy.path, 'fragment'), findings]).toEqual([0, []]);
});

test('FD51: a folder of format 18 loses its free pages, and finishes its erasures', async () => {
  const folder = await largeStoppedFolder();
  leaveTraces(
    folder,
    `DROP TABLE erasure; ALTER TABLE idempotency_key DROP digest; ALTER TABLE consumer DROP selection;
     INSERT INTO mqtt_item VALUES ('erasure', 'old', '', x''); PRAGMA user_version = 18`,
  );
  const { api, erased } = await openApi(folder);
  expect(tracesIn(folder, 'free')).toBe(1);

  await api.maintain();

  expect(tracesIn(folder, 'free')).toBe(0);
  expect(erased).toEqual([{ stream_id: 'old', fragments_possible: true }]);
});
