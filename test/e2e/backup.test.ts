/** Backs up a busy server, restores the copies and compares them with what was published. */

import { hash } from 'node:crypto';
import { globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { copyStore } from '../../lib/stores/embedded/maintenance/copy-store.ts';
import { PACK_BYTES_MIN } from '../../lib/stores/embedded/segments/segment-table.ts';
import { openReadOnly, pragma } from '../../lib/stores/embedded/sqlite/database.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';
import { runScript } from '../support/run-script.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { waitForSweep } from '../support/wait-for-sweep.ts';
import { fixturePath, readFixture } from '../upgrade/fixture-file.ts';

const command = (...args) => runScript(['lib/cli/varve.ts', ...args]).result;
const files = (data) => globSync(join(data, 'segments/*/*-*')).sort();
const bodyAt = (offset) => `${offset} `.padEnd(PACK_BYTES_MIN, '.');
const eventually = (read) => expect.poll(read, { timeout: 30_000 });

/** Each message fills a segment. */
async function serverWithFiles(count) {
  const server = await startServer({ args: ['--maintain-every', '100ms'] });
  const varve = connect({ url: server.url });
  const stream = varve.stream('s');
  await stream.declare({ segmentMaxBytes: 1_024 });
  for (let offset = 0; offset <= count; offset++) await stream.publish({ text: bodyAt(offset) });
  await eventually(
    async () =>
      (await Array.fromAsync(stream.segments())).filter(({ state }) => state === 'packed').length,
  ).toBe(count);
  await waitForSweep(server.data);
  return { ...server, varve, stream };
}

test('a backup taken during publishing, packing and trimming restores one moment', async () => {
  using folder = temporaryFolder();
  const [backup, data] = ['backup', 'restored'].map((name) => join(folder.path, name));
  await using live = await serverWithFiles(10);
  await live.varve.group({ stream: 's', name: 'g' }).declare({ maxAttempts: 9 });
  let [next, isBusy] = [11, true];
  const load = (async () => {
    while (isBusy) {
      await live.stream.publish({ text: bodyAt(next) });
      await live.varve.consumer({ stream: 's', name: 'c' }).set(++next);
      await live.stream.trim(next - 11);
      // Leaves the packer time to keep up.
      await sleep(20);
    }
  })();
  await eventually(() => next).toBeGreaterThan(12);

  const before = next;
  const result = await command('backup', backup, '--data', live.data);
  isBusy = false;
  await load;
  expect(result).toMatchObject({ code: 0 });
  expect(await command('restore', backup, '--data', data)).toMatchObject({ code: 0 });

  await using restored = await startServer({ data });
  const varve = connect({ url: restored.url });
  const info = await varve.stream('s').describe();
  expect(info.next).toBeGreaterThanOrEqual(before);
  expect(info.messages).toBeOneOf([11, 12]);
  expect(
    await Array.fromAsync(varve.read({ stream: 's' }), (message) => hash('sha1', message.body)),
  ).toEqual(
    Array.from({ length: info.messages }, (_, index) => hash('sha1', bodyAt(info.first + index))),
  );
  expect(await varve.consumer({ stream: 's', name: 'c' }).get()).toBeOneOf([
    info.next - 1,
    info.next,
  ]);
  expect(await varve.group({ stream: 's', name: 'g' }).info()).toMatchObject({
    settings: { max_attempts: 9 },
  });
});

test('a copy survives deletion of its files, and overwrites nothing', async () => {
  using folder = temporaryFolder();
  await using live = await serverWithFiles(3);
  await expect(copyStore(live.data, folder.path, { signal: AbortSignal.abort() })).rejects.toThrow(
    'aborted',
  );
  expect(readdirSync(folder.path)).toEqual([]);

  // Its internal stream is not counted.
  await live.varve.exchange('later').declare({ type: 'fanout', delayed: true });

  const copying = copyStore(live.data, folder.path);
  for (const file of files(live.data)) rmSync(file);

  expect(await copying).toEqual({ streams: 1, messages: 4, missing: [] });
  expect(files(folder.path)).toHaveLength(3);
  await expect(copyStore(folder.path, live.data)).rejects.toThrow('is not empty');
});

test('O16 FD43: backups, readers and groups tell lost messages from retention', async () => {
  using folder = temporaryFolder();
  await using live = await serverWithFiles(3);
  await live.stream.trim(1);
  rmSync(files(live.data).at(-1));

  expect((await copyStore(live.data, folder.path, { openFilesMax: 0 })).missing).toEqual([
    expect.stringMatching(/2-0+3$/),
  ]);

  const skip = (name) =>
    command('audit', '--data', folder.path, '--skip-damaged', '--stream', name);
  expect(await skip('typo')).toMatchObject({ code: 2 });
  expect(await skip('s')).toMatchObject({ code: 0 });

  await using restored = await startServer({ data: folder.path });
  const varve = connect({ url: restored.url });
  const gaps = [];
  const onGap = (gap) => gaps.push(gap);
  await Array.fromAsync(varve.read({ stream: 's', from: 0, onGap }));
  const group = varve.group({ stream: 's', name: 'g' });
  await group.declare({ start: 2 });
  for await (const _ of group.claims({ onGap })) break;
  const lost = { requested: 2, firstAvailable: 3, missing: 1, lost: true };
  expect(gaps).toEqual([{ requested: 0, firstAvailable: 1, missing: 1 }, lost, lost]);
  await expect(varve.read({ stream: 's', from: 2 }).next()).rejects.toMatchObject({
    details: { lost: true },
  });
  expect(await runCli(`read s --url ${restored.url}`)).toMatchObject({
    code: 1,
    err: expect.stringContaining('are lost'),
  });
});

test('FD2 FD4: backup and restore report damage, and a group goes on once it is skipped', async () => {
  using folder = temporaryFolder();
  const [backup, data] = ['backup', 'restored'].map((name) => join(folder.path, name));
  for (const volume of [backup, data]) mkdirSync(join(volume, 'lost+found'), { recursive: true });
  await using live = await serverWithFiles(3);
  const bytes = readFileSync(files(live.data)[1]);
  bytes[25] ^= 1;
  writeFileSync(files(live.data)[1], bytes);

  const damaged = { code: 1, output: expect.stringContaining('(messages [1, 2))') };
  expect(await command('backup', backup, '--data', live.data)).toMatchObject(damaged);
  expect(await command('restore', backup, '--data', data)).toMatchObject(damaged);
  expect(readdirSync(data)).toEqual(['lost+found', 'segments', 'varve.db']);
  expect(await command('restore', folder.path, '--data', join(data, 'new'))).toMatchObject({
    code: 1,
    output: expect.stringContaining('is not a backup'),
  });

  expect(await command('audit', '--data', live.data, '--skip-damaged')).toMatchObject({ code: 0 });
  const group = live.varve.group({ stream: 's', name: 'g' });
  await group.declare({ start: 0 });
  const seen = [];
  for await (const claim of group.claims({ onGap: (gap) => seen.push(gap) })) {
    seen.push(...claim.messages.map(({ offset }) => offset));
    await claim.ack();
    if (seen.includes(3)) break;
  }
  expect(seen).toEqual([0, { requested: 1, firstAvailable: 2, missing: 1, lost: true }, 2, 3]);
  expect(await copyStore(live.data, join(folder.path, 'next'))).not.toHaveProperty('damaged');
});

test.for(['1-da2826d', '5-cb1d476'])(
  'a folder of format %s is copied without an upgrade',
  async (name) => {
    using folder = temporaryFolder();
    const [old, copy] = ['old', 'copy'].map((part) => join(folder.path, part));
    for (const [file, bytes] of Object.entries(
      readFixture(fixturePath(`folder-format-${name}`)).files,
    )) {
      mkdirSync(dirname(join(old, file)), { recursive: true });
      writeFileSync(join(old, file), bytes);
    }

    const { messages, streams: _, ...problems } = await copyStore(old, copy);

    expect(messages).toBeGreaterThan(0);
    expect(problems).toEqual({ missing: [] });
    using database = openReadOnly(join(copy, 'varve.db'));
    expect(pragma(database, 'user_version')).toBe(Number(name[0]));

    using source = new DatabaseSync(join(old, 'varve.db'));
    source.exec('UPDATE run SET chunks = zeroblob(length(chunks))');
    expect((await copyStore(old, join(folder.path, 'second'))).damaged).not.toHaveLength(0);
  },
);
