import { join } from 'node:path';
import { expect } from 'vitest';
import { openReadOnly } from '../../lib/stores/embedded/sqlite/database.ts';

/**
 * Waits until an open folder store has finished its queued removals. Call it before damaging a segment file: a packed
 * segment is readable without its files until its database rows are removed.
 */
export async function waitForSweep(folder: string): Promise<void> {
  using database = openReadOnly(join(folder, 'varve.db'));
  const removals = database.prepare('SELECT * FROM removal');
  await expect.poll(() => removals.all(), { timeout: 30_000 }).toEqual([]);
}
