/** Finds the maintenance tasks that are due, in the whole stage or in one assistant's share. */
import type { StreamId } from '../../../core/log/ids.ts';
import type { TaskShare } from '../../../ports/assistants.ts';
import type { AwsContext } from '../aws-context.ts';
import { textOf } from '../shared/attribute.ts';
import type { ItemKey } from '../shared/table.ts';
import { TOMBSTONES, tombstoneKey } from '../shared/table-key.ts';
import { getAll } from '../shared/table-reads.ts';
import { type DueItem, decodeDue, findDue } from './due-work.ts';
import { decodeTombstone, dueTombstones, type Tombstone } from './sweep-streams.ts';

/** With less than a core, listing a very large backlog could take the whole run. */
const LISTING_MS_MAX = 5_000;
/** A new task is dated at most a minute back, by a clock that can be a minute slow. */
const NEW_TASK_AGE_MS_MAX = 120_000;

export interface TombstoneTask extends Tombstone {
  readonly kind: 'tombstone';
  readonly key: ItemKey;
}

export type DueTask = DueItem | TombstoneTask;

/** Tombstones are not sorted by due time, so finding the due ones reads up to three pages. */
export type ListTasks = (
  context: AwsContext,
  options: { readonly withTombstones: boolean },
) => Promise<readonly DueTask[]>;

export const listAllTasks: ListTasks = async ({ table, clock }, { withTombstones }) => {
  const nowMs = clock.nowMs();
  const tombstones = withTombstones ? await dueTombstones(table, nowMs) : [];
  const endMs = clock.elapsedMs() + LISTING_MS_MAX;
  const items = await findDue(table, nowMs, { hasTime: () => clock.elapsedMs() < endMs });
  return [...tombstones.map(tombstoneTask), ...items];
};

/**
 * Reads the share's tasks by key, and then looks only among recent tasks for those that continue its sequences. If every
 * assistant listed the whole backlog, they would exhaust the read capacity of its partitions.
 */
export function listShare(share: TaskShare): ListTasks {
  let keys: readonly ItemKey[] = share.flat().map(keyOf);
  let sequences: ReadonlySet<string> | undefined;
  let streamIds: readonly StreamId[] = [];
  return async ({ table, clock }) => {
    const nowMs = clock.nowMs();
    const known = (await getAll(table, keys)).flatMap((item): DueTask | [] => {
      if (textOf(item, 'k') !== TOMBSTONES) return decodeDue(item) ?? [];
      const task = tombstoneTask(decodeTombstone(item));
      return task.dueMs <= nowMs ? task : [];
    });
    const recent = await findDue(table, nowMs, { fromMs: nowMs - NEW_TASK_AGE_MS_MAX, streamIds });
    if (sequences === undefined) {
      sequences = new Set(known.map(sequenceOf));
      streamIds = known.map(({ streamId }) => streamId);
    }
    const own = [...known, ...recent].filter((task) => sequences?.has(sequenceOf(task)));
    const tasks = [...new Map(own.map((task) => [idOf(task), task])).values()];
    keys = tasks.map(({ key }) => key);
    return tasks;
  };
}

function tombstoneTask(tombstone: Tombstone): TombstoneTask {
  return { ...tombstone, kind: 'tombstone', key: tombstoneKey(tombstone.streamId) };
}

export function idOf({ key }: DueTask): string {
  return `${key.k} ${key.s}`;
}

function keyOf(id: string): ItemKey {
  const [k = '', s = ''] = id.split(' ');
  return { k, s };
}

/** Tasks that complete under a stream's work version would undo each other's completion, so they form one sequence. */
export function sequenceOf({ kind, streamId }: DueTask): string {
  const isOnTail = kind === 'segments' || kind === 'cancelled';
  return `${isOnTail ? 'tail' : kind} ${streamId}`;
}

/** Late drafts and key indexes only make reads slower. */
export function isDerived(kind: DueTask['kind']): boolean {
  return kind === 'drafts' || kind === 'keys';
}
