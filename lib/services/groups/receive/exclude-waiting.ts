/** Applies a changed filter to the messages that were never delivered, when a claim would take them (SPEC F9). */
import type { GroupChange } from '../../../core/groups/group-change.ts';
import type { GroupView } from '../../../core/groups/group-view.ts';
import { neverDelivered, planExclusion } from '../../../core/groups/never-delivered.ts';
import {
  common,
  endOfRuns,
  firstOf,
  type OffsetRuns,
  unionOf,
} from '../../../core/groups/offset-runs.ts';
import { offset } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { LostMessages, noneIfCorrupt } from '../../../ports/store-error.ts';
import type { Components } from '../../components.ts';
import { keyRunsOf } from '../../fairness/scan-keys.ts';
import type { Scan } from '../../read/scan-page.ts';
import type { LoadedGroup } from '../load-group.ts';
import { groupScan, readUnlessLost } from './collect-messages.ts';

/** One excluded message is a sign of more. Without a look ahead, claims of one message would spend a write on each. */
const LOOK_AHEAD_MESSAGES = 1_024;
const LOOK_AHEAD_BYTES = 1024 * 1024;

interface Receiving {
  readonly loaded: LoadedGroup;
  readonly view: GroupView;
  readonly scheduling: Pick<Scan, 'takeTurn' | 'signal'>;
}

/** `chosen` has the messages that the claim would take. Returns undefined, without a read, if it may take them all. */
export async function planExcluded(
  dependencies: Pick<Components, 'log' | 'clock'>,
  { loaded, view, scheduling }: Receiving,
  chosen: readonly StoredChunk[],
): Promise<GroupChange | undefined> {
  const matches = groupScan(dependencies, view.settings, scheduling)?.matches;
  if (matches === undefined) return undefined;
  const unmatchedIn = (chunks: readonly StoredChunk[]): OffsetRuns => {
    const keys = keyRunsOf(chunks, { from: 0, end: view.next, matches });
    return unionOf(keys.filter(({ hash }) => hash === undefined));
  };
  const unmatched = unmatchedIn(chosen);
  if (unmatched.length === 0) return undefined;
  const waiting = neverDelivered(view);
  const from = firstOf(common(unmatched, waiting));
  if (from === undefined) return undefined;
  const ahead = await readUnlessLost(dependencies.log, {
    streamId: loaded.stream.streamId,
    from,
    end: offset(Math.min(from + LOOK_AHEAD_MESSAGES, endOfRuns(waiting))),
    bytesMax: LOOK_AHEAD_BYTES,
    isOneRound: true,
  }).catch(noneIfCorrupt);
  const further = ahead instanceof LostMessages ? [] : unmatchedIn(ahead);
  return planExclusion(view, common(unionOf(unmatched, further), waiting));
}
