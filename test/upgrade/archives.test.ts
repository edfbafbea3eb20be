/** The archives that write-archive.ts has saved from releases. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { copyStore } from '../../lib/stores/embedded/maintenance/copy-store.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { archiveSteps, stepsFor } from '../support/archive-steps.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { readFixture, unpackFolder } from './fixture-file.ts';
import { isUnavailable, unpackRelease } from './released-build.ts';

const RELEASE_0_12 = 'd734bec5';
const FOLDER = new URL('archives/', import.meta.url);
const PASSES = { code: 0, err: '' };

test.each(readdirSync(FOLDER))(
  'AR11: the archive %s continues, verifies, erases and expires',
  { timeout: 120_000 },
  async (name) => {
    const fixture = readFixture(new URL(name, FOLDER));
    using data = unpackFolder(fixture.data);
    using files = unpackFolder(fixture.archive);
    await using server = await startServer({ data: data.path, onLog() {} });
    const { client, fill, archive, varve, letters } = await stepsFor(server.url, files.path);
    expect(await letters()).toBe('abcde');
    expect(await varve('--verify')).toMatchObject({
      code: 1,
      out: expect.stringMatching(
        /^open loss: "gap" has a gap.*\nopen loss: "vanished" has vanished.*\nerased: "erased" \S+$/,
      ),
    });

    await fill('whole', 'g');
    expect(await archive()).toMatchObject(PASSES);
    expect(await letters()).toBe('abcdefg');
    expect(await varve('--accept-loss', '*', '--yes')).toMatchObject({ code: 0 });
    expect(await varve('--verify')).toMatchObject(PASSES);

    await client.stream('whole').delete();
    expect(await varve('--erase', 'whole', '--yes')).toMatchObject(PASSES);
    expect(await letters()).toBe('cde');
    expect(await varve('--verify')).toMatchObject(PASSES);

    const now = vi.spyOn(Date, 'now').mockReturnValue(Date.parse('2100-01-01'));
    onTestFinished(() => now.mockRestore());
    expect(await varve('--streams', '*', '--max-age', '1Y', '--yes')).toMatchObject(PASSES);
    expect(await letters()).toBe('');
    expect(await varve('--verify')).toMatchObject({
      ...PASSES,
      out: expect.stringContaining('expired: 3 messages in 3 files'),
    });
  },
);

test('AR25: a served backup erases nothing in an archive of 0.12.0', {
  timeout: 120_000,
}, async () => {
  const fixture = readFixture(new URL('0.12.0.json.gz', FOLDER));
  using data = unpackFolder(fixture.data);
  using files = unpackFolder(fixture.archive);
  using backup = temporaryFolder();
  await copyStore(data.path, backup.path);
  async function eraseOn(folder: string) {
    await using server = await startServer({ data: folder, onLog() {} });
    const { client, varve, letters } = await stepsFor(server.url, files.path);
    await client.stream('whole').delete();
    return { ...(await varve('--erase', 'whole', '--yes')), letters: await letters() };
  }

  expect(await eraseOn(backup.path)).toMatchObject({
    code: 1,
    err: expect.stringContaining('--adopt'),
    letters: 'abcde',
  });
  expect(await eraseOn(data.path)).toMatchObject({ ...PASSES, letters: 'cde' });
});

test.skipIf(isUnavailable(RELEASE_0_12))('AR12: 0.12.0 refuses the manifests', async () => {
  const { fill, archive, store } = await archiveSteps();
  await fill('s', 'a');
  await archive();
  using release = unpackRelease(RELEASE_0_12, ['lib/cli/archive', 'package.json']);
  const { Journal } = await import(join(release.path, 'lib/cli/archive/manifests.ts'));
  await expect(Journal.load(store)).rejects.toThrow('a newer release of Varve');
});
