/** `varve archive --max-age`, and `maxAge` in a function. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { archiveHandler } from '../../lib/cli/archive/handler.ts';
import { runArchive } from '../../lib/cli/archive/run-archive.ts';
import { DAY_MS } from '../../lib/cli/archive/stored-files.ts';
import { verifyArchive } from '../../lib/cli/archive/verify-archive.ts';
import { archiveSteps } from '../support/archive-steps.ts';

const PASSES = { code: 0, err: '' };

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** The stream `s` has a letter on each of the days 0 to 3, and it is the start of day 4. */
async function fourDays() {
  const steps = await archiveSteps();
  const { api, client, store, fill } = steps;
  const startMs = Math.floor(api.clock.nowMs() / DAY_MS) * DAY_MS;
  for (const letter of 'abcd') {
    await fill('s', letter);
    await api.clock.advance(DAY_MS);
  }
  const setDay = (day, ms = 0) =>
    vi.spyOn(Date, 'now').mockReturnValue(startMs + day * DAY_MS + ms);
  setDay(4);
  const { signal } = new AbortController();
  const expiry = (days) => ({ maxAgeMs: days * DAY_MS, confirm: async () => {} });
  return {
    ...steps,
    setDay,
    withAge: (age, ...flags) => steps.varve('--streams', '*', '--max-age', age, ...flags),
    expire: (days) => runArchive({ client, store, pattern: '*', signal, expiry: expiry(days) }),
  };
}

test('AR19: a file expires once its whole day has passed the age', async () => {
  const { withAge, setDay, archive, varve, letters, paths, destination } = await fourDays();
  setDay(4, -1);
  expect(await withAge('3D')).toMatchObject(PASSES);
  expect(await letters()).toBe('abcd');
  setDay(5);
  await archive();
  expect(await letters()).toBe('abcd');
  expect((await withAge('3D')).out).toContain('removed 2 expired files');
  expect(await letters()).toBe('cd');
  expect(await varve('--verify')).toMatchObject({
    ...PASSES,
    out: expect.stringMatching(/^expired: 2 messages in 2 files\nverified 2 messages/),
  });

  const [young] = await paths();
  rmSync(join(destination, young));
  expect(await varve('--verify')).toMatchObject({
    code: 1,
    out: expect.stringContaining(`missing: ${young}`),
  });
});

test('AR19: a run lists only streams with something to expire, and notices their later files', async () => {
  const { expire, setDay, fill, letters, store } = await fourDays();
  setDay(9);
  expect(await expire(1)).toMatchObject({ expired: 4 });
  const spies = ['versions', 'create'].map((name) => vi.spyOn(store, name));
  setDay(10);
  await expire(1);
  for (const spy of spies) expect(spy).not.toHaveBeenCalled();
  await fill('s', 'e');
  expect(await expire(1)).toMatchObject({ files: 1, expired: 1 });
  expect(await letters()).toBe('');
});

test('AR19: an expiry that is interrupted verifies, and continues', async () => {
  const { expire, letters, store } = await fourDays();
  const remove = store.remove.bind(store);
  vi.spyOn(store, 'remove').mockImplementationOnce(async (versions) => {
    await remove(versions.slice(0, 1));
    throw new Error('killed');
  });
  expect(await expire(1)).toMatchObject({ problems: ['killed'] });
  expect(await verifyArchive(store)).toMatchObject({
    files: 3,
    expired: { files: 1 },
    findings: [],
  });
  expect(await expire(1)).toMatchObject({ expired: 2, problems: [] });
  expect(await letters()).toBe('d');
});

test('AR19: an expiry leaves a file that no manifest has recorded', async () => {
  const { runWith, varve, fill, letters } = await fourDays();
  let hasFiles = false;
  const killAfterFiles = (path, create) => {
    if (path.startsWith('data/')) hasFiles = true;
    else if (hasFiles) return Promise.reject(new Error('killed'));
    return create();
  };
  await expect(runWith(killAfterFiles)).rejects.toThrow('killed');
  await fill('other', 'e');
  expect(await varve('--streams', 'other', '--max-age', '1D', '--yes')).toMatchObject(PASSES);
  expect(await letters()).toBe('abcde');
});

test('AR19: an expiry leaves the files that are not the archive’s', async () => {
  const { archive, expire, paths, destination } = await fourDays();
  await archive();
  const notes = join(destination, dirname((await paths())[0]), 'notes.txt');
  writeFileSync(notes, 'mine');
  expect(await expire(1)).toMatchObject({ expired: 3 });
  expect(existsSync(notes)).toBe(true);
});

test('AR19: --verify passes beside an expiry', async () => {
  const { expire, archive, store } = await fourDays();
  await archive();
  const digest = store.digest.bind(store);
  let expiry: Promise<unknown> | undefined;
  vi.spyOn(store, 'digest').mockImplementation(async (path) => {
    expiry ??= expire(1);
    await expiry;
    return await digest(path);
  });
  expect(await verifyArchive(store)).toMatchObject({ files: 1, findings: [] });
});

test('AR20: a first or lower age needs a yes to remove files, and is at least a day', async () => {
  const { withAge, letters } = await fourDays();
  const asks = (text) => ({ code: 1, err: expect.stringContaining(`add --yes to set ${text}`) });
  expect(await withAge('23h', '--yes')).toMatchObject({ code: 2 });
  expect(await withAge('3D')).toMatchObject(asks('the age 3D, which removes 1 file'));
  expect(await letters()).toBe('abcd');
  expect(await withAge('3D', '--yes')).toMatchObject(PASSES);
  expect(await withAge('1D')).toMatchObject(asks('the age 1D, which removes 2 files'));
  expect(await withAge('1Y')).toMatchObject(PASSES);
  expect(await letters()).toBe('bcd');
  expect(() => archiveHandler({ streams: '*', destination: 'a', maxAge: 30 })).toThrow('a day');
});

test('AR21: a function with an unconfirmed age archives, keeps to the stored age, and fails', async () => {
  const { url, withAge, setDay, fill, letters, destination } = await fourDays();
  await withAge('4D');
  await fill('s', 'e');
  setDay(5);
  vi.stubEnv('VARVE_URL', url);
  const handler = archiveHandler({ streams: '*', destination, maxAge: '2D' });
  const invoke = () => handler({}, { getRemainingTimeInMillis: () => 900_000 });
  await expect(invoke()).rejects.toThrow("--streams '*' --max-age 2D");
  expect(await letters()).toBe('bcde');
  await withAge('2D', '--yes');
  setDay(6);
  expect(await invoke()).toMatchObject({ expired: 1, complete: true });
  expect(await letters()).toBe('e');
});

test('AR17 AR22: a locked file waits for a later day, and so does one with an unknown lock', async () => {
  const { expire, setDay, letters, store } = await fourDays();
  const lockOf = vi.spyOn(store, 'lockOf').mockRejectedValue(new Error('denied'));
  expect(await expire(1)).toMatchObject({ expired: 0, problems: ['denied'] });
  lockOf.mockImplementation(async ({ path }) =>
    path.endsWith('1.jsonl.gz') ? { untilMs: Number.POSITIVE_INFINITY } : undefined,
  );
  expect(await expire(1)).toMatchObject({ expired: 2, problems: [] });
  expect(await letters()).toBe('bd');
  expect(await verifyArchive(store)).toMatchObject({
    files: 2,
    expired: { files: 2 },
    findings: [],
  });
  lockOf.mockRestore();
  setDay(5);
  expect(await expire(1)).toMatchObject({ expired: 2 });
});
