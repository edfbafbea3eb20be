/** What an archive's manifests store, and what `--verify` makes of them. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { acceptLoss } from '../../lib/cli/archive/accept-loss.ts';
import { Journal } from '../../lib/cli/archive/journal.ts';
import { manifestPath } from '../../lib/cli/archive/manifests.ts';
import { verifyArchive } from '../../lib/cli/archive/verify-archive.ts';
import { archiveSteps, killBeforeFiles } from '../support/archive-steps.ts';

const PASSES = { code: 0, err: '' };
const lines = ({ out }) => out.split('\n').map((line) => line.replace(/[:;] [^"].*| \(.*/, ''));

test('AR12: the manifests grow with the changes, and always give back the saved state', async () => {
  const { store } = await archiveSteps();
  let journal = await Journal.load(store);
  for (let index = 0; index < 100; index++)
    journal.state.streams.push({ name: `s${index}`, stream_id: `id${index}`, reserved: [] });
  await journal.commit();
  for (let step = 0; step < 60; step++) {
    const { state } = journal;
    const stream = state.streams[(step * 7) % 10];
    stream.next = step;
    stream.vanished = step % 3 === 0 || undefined;
    state.stopped_at = step % 2 ? stream.stream_id : undefined;
    if (step % 4 === 0) journal.recordEvent(stream, { kind: 'vanished' });
    if (step % 5 === 0) journal.recordEvent(stream, { kind: 'erased' });
    if (step % 9 === 0) state.unreported.splice(0);
    await journal.commit();
    const loaded = await Journal.load(store);
    expect(loaded.state).toEqual(state);
    if (step % 2) journal = loaded;
  }
  const sizes = await Array.fromAsync(store.versions('manifests/'), ({ bytes }) => bytes);
  expect(sizes.filter((bytes) => bytes > 1_000)).toHaveLength(3);
});

test('AR12: a run refuses a state of which a manifest is missing', async () => {
  const { fill, archive, destination } = await archiveSteps();
  await fill('s', 'a');
  await archive();
  rmSync(join(destination, manifestPath(1)));
  expect((await archive()).err).toContain(`${manifestPath(1)} is missing`);
});

test('AR13 AR14: --verify lists each loss, and fails until it is accepted or erased', async () => {
  const { client, fill, archive, varve, paths, destination } = await archiveSteps();
  for (const name of ['file', 'gap', 'gone', 'tenant']) await fill(name, 'a');
  await archive();
  rmSync(join(destination, (await paths())[0]));
  for (const name of ['gap', 'tenant']) {
    await fill(name, 'X');
    await client.stream(name).purge();
    await archive(name);
  }
  for (const name of ['gone', 'tenant']) await client.stream(name).delete();
  await archive();
  await varve('--erase', 'tenant', '--yes');
  expect(await varve('--accept-loss', 'g*')).toMatchObject({ code: 2 });
  expect(await varve('--accept-loss', 'tenant', '--yes')).toMatchObject({ code: 1 });
  const { losses } = JSON.parse((await varve('--verify', '--json')).out);
  expect(losses).toMatchObject([
    { stream: 'gap', kind: 'gap', first: 1, next: 2, status: 'open' },
    { stream: 'tenant', kind: 'gap', status: 'erased' },
    { stream: 'gone', kind: 'vanished', status: 'open' },
  ]);

  await varve('--accept-loss', 'file', '--yes');
  await varve('--accept-loss', 'gap', '--yes');
  expect(await varve('--verify')).toMatchObject({
    code: 1,
    out: expect.not.stringContaining('verified'),
    err: expect.stringContaining('lacks messages in 1 place'),
  });
  await varve('--accept-loss', '*', '--yes');
  const verified = await varve('--verify');
  expect(verified).toMatchObject(PASSES);
  expect(lines(verified)).toEqual([
    'accepted loss: "gap" has a gap',
    'erased loss: "tenant" has a gap',
    expect.stringContaining('accepted loss: "gone" has vanished'),
    expect.stringContaining('accepted loss: "file" has lost the file data/stream=file/'),
    'erased: "tenant"',
    'verified 2 messages in 2 files',
  ]);
});

test('AR14: a gap that is recorded during the question stays open', async () => {
  const { client, fill, archive, store } = await archiveSteps();
  await fill('s', 'a');
  await archive();
  async function lose() {
    await fill('s', 'X');
    await client.stream('s').purge();
    await archive();
  }
  await lose();
  await acceptLoss({ store, pattern: 's', confirm: lose });
  const { losses } = await verifyArchive(store);
  expect(losses.map(({ status }) => status)).toEqual(['accepted', 'open']);
});

test('AR14: no loss is accepted while a manifest, which may record another, is missing', async () => {
  const { client, fill, archive, varve, paths, store, destination } = await archiveSteps();
  await fill('s', 'a');
  await archive();
  const gapManifest = manifestPath((await paths('manifests/')).length + 1);
  for (let gaps = 0; gaps < 4; gaps++) {
    await fill('s', 'X');
    await client.stream('s').purge();
    await archive();
  }
  expect(String(await store.read(gapManifest))).toContain('"gap"');
  rmSync(join(destination, gapManifest));
  expect(await varve('--accept-loss', 's', '--yes')).toMatchObject({
    code: 1,
    err: expect.stringContaining(`${gapManifest} is missing`),
  });
});

test('AR15: --verify keeps 32 downloads open', async () => {
  const { fill, archive, store } = await archiveSteps();
  for (let index = 0; index < 34; index++) await fill(`s${index}`, 'a');
  await archive();
  const digest = store.digest.bind(store);
  const full = Promise.withResolvers<void>();
  let [open, most] = [0, 0];
  vi.spyOn(store, 'digest').mockImplementation(async (path) => {
    most = Math.max(most, ++open);
    if (open === 32) full.resolve();
    await full.promise;
    return await digest(path).finally(() => open--);
  });
  expect(await verifyArchive(store)).toMatchObject({ files: 34, findings: [] });
  expect(most).toBe(32);
});

test.each([false, true])(
  'AR16: a run copies the messages after a short file (after a kill: %s)',
  async (isKilled) => {
    const { fill, archive, runWith, varve, letters, destination } = await archiveSteps();
    for (const pair of ['ab', 'cd', 'ef']) {
      await fill('s', pair);
      await archive();
    }
    for (const number of [3, 4, 5, 6]) rmSync(join(destination, manifestPath(number)));
    await fill('s', 'gh');
    if (isKilled) await expect(runWith(killBeforeFiles)).rejects.toThrow('killed');
    expect(await archive()).toMatchObject(PASSES);
    expect(await letters()).toBe('abcdefgh');
    expect(await varve('--verify')).toMatchObject(PASSES);
  },
);

test('AR18: a hidden file is ignored, unless a query would read it', async () => {
  const { fill, archive, varve, destination } = await archiveSteps();
  mkdirSync(join(destination, 'data'), { recursive: true });
  writeFileSync(join(destination, 'data/.gitkeep'), '');
  await fill('s', 'a');
  expect(await archive()).toMatchObject(PASSES);
  for (const folder of ['manifests', 'data/stream=s'])
    writeFileSync(join(destination, folder, '.DS_Store'), '');
  expect(await varve('--verify')).toMatchObject(PASSES);
  writeFileSync(join(destination, 'data/stream=s/._a.jsonl.gz'), '');
  expect((await varve('--verify')).out).toBe('added: data/stream=s/._a.jsonl.gz');
});
