/** Divides the reclaiming of storage into short transactions, because each one blocks all other writes (SPEC FL2). */
import type { DatabaseSync } from 'node:sqlite';
import { releaseFreePages } from '../sqlite/disk-space.ts';
import type { RemovalQueue } from './removal-queue.ts';

/** A step starts no further work after this time. */
const STEP_MS_MAX = 10;

/**
 * The returned function runs one step, and returns false if no work remains. Removals and the release of free pages
 * alternate, because a busy store may always have a removal pending.
 */
export function createSweep(
  database: DatabaseSync,
  removals: RemovalQueue,
  elapsedMs: () => number = () => performance.now(),
): () => boolean {
  const kinds: ((hasTime: () => boolean) => boolean)[] = [
    (hasTime) => releaseFreePages(database, hasTime),
    (hasTime) => removals.step(hasTime),
  ];
  return () => {
    const endMs = elapsedMs() + STEP_MS_MAX;
    kinds.reverse();
    return kinds.some((step) => step(() => elapsedMs() < endMs));
  };
}

/** One step of releasing every free page, because some still hold deleted data. Returns false if none is left. */
export function releaseAllPages(database: DatabaseSync): boolean {
  const endMs = performance.now() + STEP_MS_MAX;
  return releaseFreePages(database, () => performance.now() < endMs, 'any');
}
