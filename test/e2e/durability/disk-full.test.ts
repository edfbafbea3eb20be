/** The embedded store on a full disk. Needs root, to mount a small one. */
import { execFileSync } from 'node:child_process';
import { rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type EmbeddedStore, openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import {
  ErasureTable,
  FREE_PAGES,
} from '../../../lib/stores/embedded/maintenance/erasure-table.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { at, batchOf, idOf, streamName } from '../../support/batches.ts';
import { noise } from '../../support/noise.ts';
import { type TemporaryFolder, temporaryFolder } from '../../support/temporary-folder.ts';

const KIB = 1024;
const STREAMS_MAX = 4_000;
const S = streamName('s');
/** One incompressible message. */
const large = { ...batchOf('x'), records: noise(256 * KIB) };
const append = { stream: S, batch: large, timeMs: 1, createAs: idOf(1) };

let disk: TemporaryFolder;
beforeEach(() => {
  disk = temporaryFolder();
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16m', 'tmpfs', disk.path]);
});
afterEach(() => {
  // Lazily, because a test that fails leaves its store open.
  execFileSync('umount', ['--lazy', disk.path]);
  disk[Symbol.dispose]();
});

describe.each(['inline', 'worker'] as const)('a full disk, written %s', (writer) => {
  const open = (clock = createSystemClock()) =>
    openFolder({ folder: join(disk.path, 'data'), writer, clock });

  test('P7: rejects appends without side effects, and a trim frees space', async () => {
    const store = await open();
    const stored = await fill(store);
    expect(stored).toBeGreaterThan(10);
    expect(await store.log.tail(S)).toMatchObject({ first: 0, next: stored });

    expect(await store.log.trim(idOf(1), 'next')).toMatchObject({ dropped: stored });
    await expect.poll(() => publishes(store), { timeout: 20_000 }).toBe(true);
    expect(await store.log.tail(S)).toMatchObject({ first: stored, next: stored + 1 });
    await store.close();
  });

  test('FD51: the pages that a trim frees without overwriting them are left to its erasure', async () => {
    const store = await open();
    await fill(store);
    await store.log.trim(idOf(1), 'next');
    using database = new DatabaseSync(join(disk.path, 'data/varve.db'), { readOnly: true });
    const due = () => new ErasureTable(database).due();

    await expect
      .poll(due, { timeout: 20_000 })
      .toContainEqual(expect.objectContaining({ stream: FREE_PAGES }));
    await store.close();
  });

  test('FD51: each removal on a full disk gets an erasure of its own, and overwriting resumes after it', async () => {
    const store = await open();
    await fill(store);
    await store.close();
    using database = new DatabaseSync(join(disk.path, 'data/varve.db'));
    const table = new ErasureTable(database);
    const removeRun = database.prepare('DELETE FROM run WHERE base = ?');

    for (const base of [0, 1]) table.deleting(() => removeRun.run(base));

    expect(table.due().filter(({ stream }) => stream === FREE_PAGES)).toHaveLength(2);
    expect(database.prepare('PRAGMA secure_delete').get()).toEqual({ secure_delete: 1 });
  });

  test('FD27: only a commit of nothing but dead letters may use the reserve', async () => {
    const store = await open();
    await store.log.commit([append]);
    leaveFree(700 * KIB);
    const publish = { ...append, batch: batchOf('x') };
    const deadLetter = { ...publish, ifStreamId: idOf(1), isDeadLetter: true };

    await expect(store.log.commit([deadLetter, publish])).rejects.toThrow('nearly full');
    expect(await store.log.commit([deadLetter])).toMatchObject([{ kind: 'stored' }]);
    await store.close();
  });

  test('FD30: a refusal has the size of its whole commit, and ends a minute after it', async () => {
    const clock = createSystemClock();
    let aheadMs = 0;
    const store = await open({ ...clock, elapsedMs: () => clock.elapsedMs() + aheadMs });
    leaveFree(2_000 * KIB);
    const small = { ...append, batch: batchOf('x') };

    await expect(store.log.commit([append, append, append])).rejects.toThrow('nearly full');
    await store.log.commit([small]);
    expect(store.disk.space().missingForPublish).toBeGreaterThan(0);

    aheadMs = 60_000;
    await store.log.commit([small]);
    expect(store.disk.space().missingForPublish).toBe(0);
    await store.close();
  });

  test('P7: rejects large and small writes, and recovers when space is freed', async () => {
    const store = await open();
    await store.log.commit([append]);
    const ballast = join(disk.path, 'ballast');
    fillWithBallast(ballast);

    const refusal = { kind: 'unavailable', sideEffects: 'none' };
    await expect(store.log.commit([append])).rejects.toMatchObject(refusal);
    const created = await createUntilRefused(store);
    const refused = created.find(({ status }) => status === 'rejected');
    expect(refused).toMatchObject({ reason: { ...refusal, message: 'the disk is full' } });
    expect(await store.log.tail(S)).toMatchObject({ next: 1 });
    const range = { streamId: idOf(1), from: at(0), end: at(1), bytesMax: 1 };
    expect(await store.log.readChunks(range)).toMatchObject([{ records: large.records }]);

    rmSync(ballast);
    expect(await publishes(store)).toBe(true);
    await store.close();
    const again = await open();
    expect(await again.log.tail(S)).toMatchObject({ next: 2 });
    const listed = await again.catalog.list({ prefix: 's', startAfter: 's', limit: STREAMS_MAX });
    const acknowledged = created.filter(({ status }) => status === 'fulfilled');
    expect(listed).toHaveLength(acknowledged.length);
    await again.close();
  });
});

/** Publishes until the disk is full, and returns the number of successful publishes. */
async function fill(store: EmbeddedStore): Promise<number> {
  for (let stored = 0; stored < 1_000; stored++) {
    const failure = await store.log.commit([append]).then(
      () => undefined,
      (error: unknown) => error,
    );
    if (failure === undefined) continue;
    expect(failure).toMatchObject({ kind: 'unavailable', sideEffects: 'none' });
    return stored;
  }
  throw new Error('the disk was never full');
}

/** Small writes may use the store's reserve. How many fit depends on how the writer batches them. */
async function createUntilRefused(store: EmbeddedStore) {
  const results = [];
  while (results.length < STREAMS_MAX && results.every(({ status }) => status === 'fulfilled')) {
    const creations = Array.from({ length: 200 }, (_, index) => {
      const n = results.length + index;
      const name = streamName(`s${n}`.padEnd(200, '.'));
      return store.catalog.create({ name, streamId: idOf(100 + n), settings: {}, createdMs: 1 });
    });
    results.push(...(await Promise.allSettled(creations)));
  }
  return results;
}

async function publishes(store: EmbeddedStore): Promise<boolean> {
  return await store.log.commit([append]).then(
    () => true,
    () => false,
  );
}

/** The reserve is 819 KiB. */
function leaveFree(bytes: number): void {
  const { bavail, bsize } = statfsSync(disk.path);
  writeFileSync(join(disk.path, 'filler'), Buffer.alloc(bavail * bsize - bytes));
}

function fillWithBallast(file: string): void {
  for (const bytes of [KIB * KIB, 4 * KIB]) {
    try {
      for (;;) writeFileSync(file, Buffer.alloc(bytes), { flag: 'a' });
    } catch {}
  }
}
