/** Writes the publishes and the changes of groups that arrive together in one transaction, so that they share a sync. */
import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import type { ChangeOutcome } from '../../../ports/groups.ts';
import type { Append } from '../../../ports/log-store.ts';
import { StoreError } from '../../../ports/store-error.ts';
import type { GroupSave } from '../groups/group-writer.ts';
import type { Guard } from '../shared/guard.ts';
import { SaveQueue } from '../shared/save-queue.ts';
import { SMALL_BYTES_MAX } from './adaptive-writer.ts';
import type { StoreWriter } from './store-writer.ts';

export interface SharedSync {
  change(save: GroupSave): Promise<ChangeOutcome>;
  commit(appends: readonly Append[]): Promise<readonly CommitOutcome[]>;
}

export function createSharedSync(writer: StoreWriter, guard: Guard): SharedSync {
  const changeAlone = (some: readonly GroupSave[]) =>
    guard.write(() => writer.call('changeGroups', some));
  const saves = new SaveQueue(changeAlone);
  return {
    change: (save) => saves.submit(save),
    commit(appends) {
      const commitAlone = () => guard.write(() => writer.call('commit', appends));
      saves.expectsCompany = true;
      if (saves.isEmpty || bytesOf(appends) > SMALL_BYTES_MAX) return commitAlone();
      const committed = Promise.withResolvers<readonly CommitOutcome[]>();
      void saves.writeWith((some) => {
        const both = guard.write(() => writer.call('commitWithChanges', appends, some));
        both
          .then(({ outcomes }) => outcomes, orElse(commitAlone))
          .then(committed.resolve, committed.reject);
        return both.then(
          ({ changes }) => changes,
          orElse(() => changeAlone(some)),
        );
      });
      return committed.promise;
    },
  };
}

function bytesOf(appends: readonly Append[]): number {
  return appends.reduce((sum, { batch }) => sum + batch.records.length, 0);
}

/** A full disk must not fail an acknowledgement, nor a damaged group a publish. */
function orElse<Result>(alone: () => Promise<Result>): (error: unknown) => Promise<Result> {
  return (error) =>
    error instanceof StoreError && error.sideEffects === 'none' ? alone() : Promise.reject(error);
}
