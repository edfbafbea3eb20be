/** What a deleted stream leaves in a running folder, and in its backups. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, onTestFinished, test } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { copyStore } from '../../../lib/stores/embedded/maintenance/copy-store.ts';
import { Eraser } from '../../../lib/stores/embedded/maintenance/erase-traces.ts';
import {
  EARLIER_STREAMS,
  ErasureTable,
} from '../../../lib/stores/embedded/maintenance/erasure-table.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createApi } from '../../support/api.ts';
import { all, clientOf } from '../../support/client/client-api.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { range } from '../../support/read/read-steps.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { waitForSweep } from '../../support/wait-for-sweep.ts';

const GIB = 1024 ** 3;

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
    expect([name, tracesIn(folder, name), erased.splice(0)]).toEqual([name, 0, [{ stream_id }]]);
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

test('FD51: a folder of an earlier release loses its traces once, after it has opened', async () => {
  const folder = newFolder();
  await (await openApi(folder)).api.close();
  {
    using database = new DatabaseSync(join(folder, 'varve.db'));
    database.exec(`INSERT INTO run VALUES (9, 0, 1, 0, x'', CAST('<old>' AS BLOB)),
      (9, 1, 2, 0, x'', x''); DELETE FROM run WHERE base = 0; DELETE FROM mqtt_item`);
  }
  const { api, erased } = await openApi(folder);
  expect(tracesIn(folder, 'old')).toBe(1);

  await api.maintain();

  expect([tracesIn(folder, 'old'), erased]).toEqual([0, []]);
  using database = new DatabaseSync(join(folder, 'varve.db'), { readOnly: true });
  expect(database.prepare('SELECT kind FROM mqtt_item').all()).toEqual([{ kind: 'erased' }]);
}, 120_000);

function openEraser(disk) {
  const clock = createManualClock(0);
  const [calls, lines] = [[], []];
  const eraser = new Eraser({
    table: {
      due: () => [disk.due ?? 'id'],
      usedBytes: () => disk.bytes,
      hasRoom: () => disk.hasRoom,
      progress: () => disk.progress,
    },
    writer: {
      async call(method) {
        calls.push(method);
        if (method === 'rewrite') await clock.advance(1_000);
        return method !== 'releaseAllPages';
      },
    },
    clock,
    telemetry: { info: (event, { reason }) => lines.push(reason ?? event) },
    hasDelayedOrphans: () => false,
  });
  const runAfter = async (ms) => {
    await clock.advance(ms);
    await eraser.run(new AbortController().signal);
    return calls.splice(0);
  };
  return { runAfter, lines };
}

const RELEASE = ['releaseAllPages', 'truncateLog'];
const REWRITE = ['rewrite', 'finishErasure'];

test('FD51: without room, only the free pages are released', async () => {
  const disk = { bytes: 1, hasRoom: false, progress: 0 };
  const { runAfter, lines } = openEraser(disk);

  expect([await runAfter(0), await runAfter(60_000)]).toEqual([RELEASE, []]);
  disk.hasRoom = true;

  expect(await runAfter(0)).toEqual(REWRITE);
  expect(lines).toEqual(['disk_space', 'stream_erased']);
});

test('FD51: a large database is rewritten in a pause that grows with it, and not again at once', async () => {
  const disk = { bytes: GIB, hasRoom: true, progress: 0 };
  const { runAfter, lines } = openEraser(disk);

  expect(await runAfter(0)).toEqual(RELEASE);
  disk.progress++;
  expect([await runAfter(80_000), await runAfter(79_000)]).toEqual([[], []]);
  expect(await runAfter(1_000)).toEqual(REWRITE);
  expect(lines).toEqual(['traffic', 'stream_erased']);
  expect([await runAfter(10_000), await runAfter(40_000)]).toEqual([[], REWRITE]);
});

test('FD51: workers that drain a backlog are no pause, but idle ones are', async () => {
  const folder = newFolder();
  const { api } = await openApi(folder);
  await api.call('PUT /v1/queues/q', { body: {} });
  await api.call('POST /v1/queues/q/messages', { body: { messages: [{ text: 'job' }] } });
  using database = new DatabaseSync(join(folder, 'varve.db'), { readOnly: true });
  const table = new ErasureTable(database);
  const isProgress = async () => {
    const before = table.progress();
    await api.call('POST /v1/queues/q/receive', { body: {} });
    return table.progress() !== before;
  };

  expect([await isProgress(), await isProgress()]).toEqual([true, false]);
});

test('FD51: a busy folder of an earlier release loses its free pages, and logs that it waits', async () => {
  const disk = { due: EARLIER_STREAMS, bytes: GIB, hasRoom: true, progress: 0 };
  const { runAfter, lines } = openEraser(disk);

  expect([await runAfter(0), await runAfter(0), lines]).toEqual([RELEASE, [], ['traffic']]);
});
