/** Uses strace to inject write and sync failures. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const stored = (start: number) => ({ kind: 'stored', start, end: start + 1 });
const lost = { kind: 'unavailable', sideEffects: 'possible' };

test.each(['fsync', 'pwrite64'])(
  'P7: a commit whose %s fails may be there, and later ones are stored',
  async (call) => {
    using folder = temporaryFolder();
    // Creates the tables first, so that their writes do not count.
    await openFolder({ folder: folder.path, writer: 'inline', clock: createSystemClock() }).then(
      (store) => store.close(),
    );
    const publisher = join(import.meta.dirname, 'eight-commits.ts');
    const wal = join(folder.path, 'varve.db-wal');
    const run = spawnSync(
      'strace',
      // Only calls on the write-ahead log count. These numbers let some commits succeed first.
      [
        '-f',
        '-qq',
        '-o',
        '/dev/null',
        '-P',
        wal,
        '-e',
        `trace=${call}`,
        '-e',
        `inject=${call}:error=EIO:when=${call === 'fsync' ? '5..6' : '30..31'}`,
        process.execPath,
        publisher,
        folder.path,
      ],
      { encoding: 'utf8' },
    );
    const [outcomes, next, nextAgain] = JSON.parse(run.stdout);
    const before = outcomes.findIndex((outcome: { kind: string }) => outcome.kind !== 'stored');

    expect(before).toBeGreaterThan(0);
    expect(outcomes).toMatchObject([
      ...Array.from({ length: before }, (_, n) => stored(n)),
      lost,
      lost,
      ...Array.from({ length: 6 - before }, (_, n) => stored(before + n)),
    ]);
    expect([next, nextAgain]).toEqual([6, 6]);
  },
);
