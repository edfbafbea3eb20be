/** Checks and records one step's change to a tail. */

import type { StreamId } from '../../../lib/core/log/ids.ts';
import type { Tail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { compareBytes } from '../../../lib/stores/format/ulid.ts';
import { checkFirst, type TrimCall } from './check-first.ts';
import { recordCacheSize } from './check-values.ts';
import type { Incarnation } from './incarnation.ts';
import type { PublishCall } from './publish-call.ts';
import { recordCommit } from './record-commit.ts';
import type { StoredRecords } from './stored-records.ts';
import type { StoredStreams, TailChange } from './stored-streams.ts';
import { demand } from './violation.ts';

export interface TailRules {
  readonly stored: StoredStreams;
  readonly calls: readonly PublishCall[];
  /** The created incarnations, and those whose deletion was requested. */
  readonly created: Set<StreamId>;
  readonly removals: ReadonlySet<StreamId>;
  readonly trims: readonly TrimCall[];
  readonly records: StoredRecords;
  readonly nowMs: number;
  readonly moment: number;
}

export function checkTailChange(rules: TailRules, { before, after }: TailChange): void {
  if (before?.streamId === after?.streamId && before && after) {
    checkSame(rules, before, after);
    return;
  }
  demand(!before || !after, 'REPLACED', () => `${before?.streamId} by ${after?.streamId}`);
  if (before) {
    const isAsked = rules.removals.has(before.streamId);
    demand(isAsked, 'DELETED_ANOTHER_INCARNATION', () => `nobody asked for ${before.streamId}`);
  }
  if (after) checkCreated(rules, after);
}

function checkCreated({ stored, created, ...rules }: TailRules, tail: Tail): void {
  const { streamId } = tail;
  demand(!created.has(streamId), 'INCARNATION_USED_TWICE', () => streamId);
  created.add(streamId);
  const incarnation = stored.incarnation(streamId);
  for (const ref of tail.refs) recordCommit(rules, { incarnation, before: undefined, ref });
}

function checkSame(rules: TailRules, before: Tail, after: Tail): void {
  const { stored } = rules;
  const incarnation = stored.incarnation(after.streamId);
  checkRising(before, after);
  const ref = after.refs.at(-1);
  if (after.next > before.next && ref !== undefined) {
    recordCommit(rules, { incarnation, before, ref });
  }
  if (after.epoch > before.epoch) recordCacheSize(incarnation, after);
  checkCancelled(incarnation, before, after);
  checkFirst(incarnation, { before, after }, rules);
}

const RISING = [
  'epoch',
  'next',
  'base',
  'first',
  'sideVersion',
  'timeBelowMs',
  'workVersion',
  'valuesRecorded',
] as const;

function checkRising(before: Tail, after: Tail): void {
  for (const name of RISING) {
    const what = () => `${name} from ${before[name]} to ${after[name]}`;
    demand(after[name] >= before[name], 'WENT_BACK', what);
  }
  const isBack = compareBytes(after.horizon, before.horizon) < 0;
  demand(!isBack, 'WENT_BACK', () => 'horizon');
}

/** A cancelled id is removed only after the horizon has passed it. */
function checkCancelled({ name }: Incarnation, before: Tail, after: Tail): void {
  for (const ulid of before.cancelled) {
    const isKept = after.cancelled.some((other) => compareBytes(other, ulid) === 0);
    const isPassed = compareBytes(ulid, after.horizon) <= 0;
    demand(isKept || isPassed, 'FENCE_GONE', () => `${name}: ${Buffer.from(ulid).toString('hex')}`);
  }
}
