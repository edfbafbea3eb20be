/** Verifies with strace that a backup has synced all of its files and folders before it reports success. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import process from 'node:process';
import { expect, test } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createApi, START_MS } from '../../support/api.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { parseTrace } from './traced-calls.ts';

async function writePackedSegment(folder: string): Promise<void> {
  const options = { writer: 'inline', packing: { segmentBytesMin: 1 } };
  const store = await openFolder({ folder, clock: createManualClock(START_MS), ...options });
  const api = createApi({
    openStore: () => ({ ...store, waker: createLocalWaker(), lanes: 'stream' }),
  });
  await ok(api, 'PUT /v1/streams/s', { segment_max_age: '1s' });
  for (const text of ['packed', 'active']) {
    await ok(api, 'POST /v1/streams/s/messages', { messages: [{ text }] });
    await api.clock.advance(2_000);
  }
  await api.maintain();
  await api.close();
}

test('FD4: a backup syncs what it wrote, and both folders of each move', async () => {
  using root = temporaryFolder();
  const [data, backup, trace] = ['data', 'backup', 'trace'].map((name) => join(root.path, name));
  await writePackedSegment(data);
  const strace = ['-f', '-y', '-e', 'trace=/^rename,fsync,fdatasync', '-o', trace];
  const command = [process.execPath, 'lib/cli/varve.ts', 'backup', backup, '--data', data];
  execFileSync('strace', [...strace, ...command]);

  const text = readFileSync(trace, 'utf8');
  const syncs = parseTrace(text).filter(({ result }) => result === 0);
  const isSynced = (path: string, afterLine = 0) =>
    syncs.some(({ target, began }) => target === path && began > afterLine);
  const moves = text.split('\n').flatMap((line, at) => {
    const paths = /rename.*?"(.+?)".*?"(.+?)"/.exec(line)?.slice(1);
    return paths?.[1].startsWith(backup) ? [{ paths, at }] : [];
  });
  const published = moves.filter(({ paths }) => dirname(paths[1]) === backup);
  expect(published.map(({ paths }) => basename(paths[1]))).toEqual(['segments', 'varve.db']);
  for (const { paths, at } of moves)
    expect(paths.filter((path) => !isSynced(dirname(path), at))).toEqual([]);

  const staging = dirname(published[0].paths[0]);
  const firstNames = new Map(moves.map(({ paths }) => paths.toReversed()));
  const written = readdirSync(backup, { recursive: true })
    .map((name) => join(staging, name))
    .map((path) => firstNames.get(path) ?? path);
  expect([root.path, ...written].filter((path) => !isSynced(path))).toEqual([]);
});
