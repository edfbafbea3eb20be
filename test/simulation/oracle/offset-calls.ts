/** A save that has ended can write its offset only until a later set or removal succeeds (SPEC C1). */
import type {
  OffsetChange,
  OffsetOutcome,
  StoredOffset,
} from '../../../lib/core/consumers/stored-offset.ts';
import { demand } from './violation.ts';

/** Consumers with this name prefix get only the commits of HTTP readers, and seeks. */
export const CHECKED = 'c';

interface Save {
  readonly name: string;
  readonly change: OffsetChange;
  hasEnded: boolean;
}

export class OffsetCalls {
  /** The saves that may still write. */
  readonly #open = new Set<Save>();

  checkWrite(name: string, after: StoredOffset, before: StoredOffset | undefined): void {
    const { next, writtenMs } = after;
    const saves = [...this.#open].filter(
      (save) => save.name === name && save.change.next === next && save.change.nowMs === writtenMs,
    );
    demand(saves.length > 0, 'OFFSET_INVENTED', () => `a late write moved ${name} to ${next}`);
    if (!name.startsWith(CHECKED)) return;
    const what = () => `${name} went from ${JSON.stringify(before)} to ${JSON.stringify(after)}`;
    const current = saves.filter(({ change }) => keepsRewind(change, before));
    demand(current.length > 0, 'REWIND_UNDONE', what);
    const isKept = current.some(({ change }) => keepsSelection(change, before, after));
    demand(isKept, 'SELECTION_LOST', what);
  }

  async save(name: string, change: OffsetChange, call: () => Promise<OffsetOutcome | undefined>) {
    const earlier = this.#ended(name);
    const save = { name, change, hasEnded: false };
    this.#open.add(save);
    const outcome = await call().finally(() => {
      save.hasEnded = true;
    });
    if (change.kind === 'set' && outcome?.kind === 'stored') {
      this.#close(earlier);
      const { next, writtenMs } = outcome.stored;
      const isOwn = next === change.next;
      const isEarlier = earlier.some(
        (one) => one.change.next === next && one.change.nowMs === writtenMs,
      );
      demand(isOwn || !isEarlier, 'OFFSET_LOST', () => `${name} stayed at ${next}`);
    }
    return outcome;
  }

  async remove(name: string, call: () => Promise<boolean>): Promise<boolean> {
    const earlier = this.#ended(name);
    const isRemoved = await call();
    if (isRemoved) this.#close(earlier);
    return isRemoved;
  }

  #ended(name: string): Save[] {
    return [...this.#open].filter((save) => save.name === name && save.hasEnded);
  }

  #close(saves: readonly Save[]): void {
    for (const save of saves) this.#open.delete(save);
  }
}

/** SPEC C14. */
function keepsRewind(
  { kind, generation }: OffsetChange,
  before: StoredOffset | undefined,
): boolean {
  return kind === 'set' || !before?.generation || generation === before.generation;
}

/** SPEC C15. */
function keepsSelection(
  { kind, selection }: OffsetChange,
  before: StoredOffset | undefined,
  after: StoredOffset,
): boolean {
  if (kind === 'set') return after.selection === undefined;
  return after.selection === selection && (before?.selection ?? selection) === selection;
}
