/** The archives that write-archive.ts has saved from releases. */
import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { startServer } from '../../lib/testing/start-server.ts';
import { stepsFor } from '../support/archive-steps.ts';
import { readFixture, unpackFolder } from './fixture-file.ts';

const FOLDER = new URL('archives/', import.meta.url);
const PASSES = { code: 0, err: '' };

test.each(readdirSync(FOLDER))(
  'AR11: the archive %s continues, verifies and erases',
  { timeout: 120_000 },
  async (name) => {
    const fixture = readFixture(new URL(name, FOLDER));
    using data = unpackFolder(fixture.data);
    using files = unpackFolder(fixture.archive);
    await using server = await startServer({ data: data.path, onLog() {} });
    const { client, fill, archive, varve, letters } = await stepsFor(server.url, files.path);
    expect(await letters()).toBe('abcde');
    expect(await varve('--verify')).toMatchObject({ code: 0 });

    await fill('whole', 'g');
    expect(await archive()).toMatchObject(PASSES);
    expect(await letters()).toBe('abcdefg');
    expect(await varve('--verify')).toMatchObject(PASSES);

    await client.stream('whole').delete();
    expect(await varve('--erase', 'whole', '--yes')).toMatchObject(PASSES);
    expect(await letters()).toBe('cde');
    expect(await varve('--verify')).toMatchObject(PASSES);
  },
);
