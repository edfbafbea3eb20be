/** Returns dead letters to the group that they died in, by making their originals ready again (SPEC DL12, PROTOCOL R31). */

import { EMPTY_OUTBOX, type ReturnReceipt } from '../../core/dead-letters/outbox.ts';
import { runsOfRows } from '../../core/groups/delivery-row.ts';
import type { GroupName } from '../../core/groups/group.ts';
import {
  allViews,
  inFlightRuns,
  retainedRuns,
  unscannedRuns,
} from '../../core/groups/group-view.ts';
import {
  hasOffset,
  type OffsetRuns,
  runsOf,
  unionOf,
  without,
} from '../../core/groups/offset-runs.ts';
import { planReturn } from '../../core/groups/plan-redrive.ts';
import type { StreamName } from '../../core/log/ids.ts';
import type { SkipReason } from '../../core/queues/plan-redrive.ts';
import { QUEUE_GROUP } from '../../core/queues/queue.ts';
import type { WireRecord } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { coldRowsOf } from '../groups/cold-rows.ts';
import {
  ignoreGone,
  type LoadedGroup,
  loadGroup,
  viewOf,
  withLanes,
} from '../groups/load-group.ts';
import { retryGroupUpdate, saveChange } from '../groups/save-change.ts';
import { readStored, type StoredMessage } from '../queues/queued-messages.ts';
import { lastDeathOf } from './dead-letter.ts';

export interface GroupDestination {
  readonly name: StreamName;
  readonly group: GroupName;
  /** The group's id. */
  readonly id: string;
}

function originalOffset({ record }: StoredMessage): number {
  return Number(lastDeathOf(record)?.offset);
}

/** For each dead letter, why the group cannot take it back, or undefined if it can. */
export async function verifyReturns(
  components: Components,
  destination: GroupDestination,
  letters: readonly StoredMessage[],
): Promise<readonly (SkipReason | undefined)[]> {
  const loaded = await loadDestination(components, destination);
  if (loaded === undefined) return letters.map(() => 'destination_gone');
  const byOriginal = Map.groupBy(letters, originalOffset);
  const runs = runsOf([...byOriginal.keys()]);
  const { view, finished } = await findFinished(components, loaded, runs);
  const reasons = new Map<StoredMessage, SkipReason>(letters.map((one) => [one, 'original_gone']));
  const verify = (letter: StoredMessage, { offset, record }: StoredMessage) => {
    if (!isCopyOf(letter.record, record)) reasons.set(letter, 'original_differs');
    else if (hasOffset(finished, offset)) reasons.delete(letter);
    else reasons.set(letter, 'already_in_group');
  };
  for await (const originals of readStored(components.log, loaded, retainedRuns(view, runs)))
    for (const original of originals)
      for (const letter of byOriginal.get(original.offset) ?? []) verify(letter, original);
  return letters.map((one) => reasons.get(one));
}

function isCopyOf(copy: WireRecord, original: WireRecord): boolean {
  const none = new Uint8Array();
  return (['key', 'body'] as const).every(
    (part) => Buffer.compare(copy[part] ?? none, original[part] ?? none) === 0,
  );
}

async function loadDestination(components: Components, { name, group, id }: GroupDestination) {
  const loaded = await loadGroup(components, { stream: name, group }).catch(ignoreGone);
  return loaded?.entry.groupId === id ? loaded : undefined;
}

/** The retained messages of `runs` that the group has passed and no longer tracks. */
async function findFinished(components: Components, loaded: LoadedGroup, runs: OffsetRuns) {
  const [view, cold] = await Promise.all([
    viewOf(components, loaded).then((root) => withLanes(components, { loaded, view: root })),
    coldRowsOf(components, loaded, runs),
  ]);
  const open = allViews(view).flatMap((one) => [
    unscannedRuns(one),
    inFlightRuns(one),
    runsOfRows(one.rows),
  ]);
  return { view, finished: without(retainedRuns(view, runs), unionOf(runsOfRows(cold), ...open)) };
}

/** Returns the dead letters that the group has taken. Repeating it changes nothing and gives the same answer. */
export async function returnToGroup(
  components: Components,
  source: LoadedGroup & { readonly firstId: number },
  { letters, ...destination }: GroupDestination & { readonly letters: readonly StoredMessage[] },
): Promise<OffsetRuns> {
  const own = { source: source.stream.streamId, firstId: source.firstId };
  const runs = runsOf(letters.map(originalOffset));
  const refusedRuns = await retryGroupUpdate(components, async () => {
    const loaded = await loadDestination(components, destination);
    // The receipt of a closed plan may be gone, so this must be read after the group.
    if (!(await isOpen(components, own))) return [];
    if (loaded === undefined) return runs;
    const { receipts = [] } = (loaded.state.outbox ?? EMPTY_OUTBOX).returns ?? {};
    const known = receipts.find((one) => one.source === own.source);
    if (known?.firstId === own.firstId) return known.refused;
    const { view, finished } = await findFinished(components, loaded, runs);
    const refused = without(runs, finished);
    const kept = [{ ...own, refused }];
    for (const one of receipts)
      if (one !== known && (await isOpen(components, one))) kept.push(one);
    const { revision, push } = loaded.entry;
    const revival = { epoch: view.state.epoch, revision, hasTarget: !!push, first: view.first };
    const change = { ...planReturn(view, finished, kept), revival };
    return (await saveChange(components, loaded, change).catch(ignoreGone)) && refused;
  });
  return runsOf(
    letters.flatMap((one) => (hasOffset(refusedRuns, originalOffset(one)) ? [] : one.offset)),
  );
}

async function isOpen({ groups }: Components, { source, firstId }: Omit<ReturnReceipt, 'refused'>) {
  return (await groups.load(source, QUEUE_GROUP))?.state.outbox?.sent === firstId;
}
