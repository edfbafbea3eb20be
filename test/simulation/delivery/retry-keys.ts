/** The root's entries and notes for the retries under keys, after each step (SPEC K16-K19, PROTOCOL R34b). */
import { keyHash } from '../../../lib/core/fairness/lines.ts';
import { NOTES_MAX, retryKeysOf } from '../../../lib/core/fairness/retry-keys.ts';
import type { GroupState } from '../../../lib/core/groups/group-state.ts';
import { demand } from '../oracle/violation.ts';
import type { Places } from './places.ts';

export class RetryKeys {
  /** The runs of `retry` that may still write. */
  openRetryRuns = 0;
  /** The most writers without a version since the root last had room for a note. */
  #writers = 0;

  check(root: GroupState, places: Places, keyOf: (at: number) => Uint8Array | undefined): void {
    const entries = new Map(retryKeysOf(root).map((entry) => [entry.hash, entry]));
    const parked = [...places].filter(([, { row }]) => row?.isParked && row.owner);
    for (const [at, { row }] of parked) {
      demand(row.owner.hash === keyHash(keyOf(at)), 'WRONG_KEY', () => `retry of offset ${at}`);
      demand(entries.get(row.owner.hash)?.dueMs <= row.dueMs, 'RETRY_NEVER_DUE', () => `${at}`);
    }
    for (const { hash, count } of entries.values()) {
      const actual = parked.filter(([, { row }]) => row.owner.hash === hash).length;
      demand(count === actual, 'WRONG_RETRY_COUNT', () => `${count} under ${hash}, not ${actual}`);
    }
    this.#checkNotes(root);
  }

  /**
   * A writer that has seen room may still add its note. That is one nack for each claim, one write for each run of
   * `retry`, and one versioned change.
   */
  #checkNotes({ retryNotes, claims }: GroupState): void {
    const notes = retryNotes?.size ?? 0;
    const writers = claims.size + this.openRetryRuns + 1;
    this.#writers = notes < NOTES_MAX ? writers : Math.max(this.#writers, writers);
    demand(notes < NOTES_MAX + this.#writers, 'TOO_MANY_NOTES', () => `${notes}`);
  }
}
