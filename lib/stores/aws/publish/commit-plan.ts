/**
 * Plans the longest run of appends that one object and one update can store. The plan's assumptions
 * become the update's condition, so a stale plan fails and never corrupts. Pure.
 */
import { assert } from '../../../core/assert.ts';
import type { DelayTarget } from '../../../core/delayed/delayed-message.ts';
import type { RecordClaim } from '../../../core/exchanges/routing-record.ts';
import type { CacheTurnover } from '../../../core/log/cache-turnover.ts';
import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import { planCommit } from '../../../core/log/commit-batch.ts';
import {
  LARGE_CACHE_VALUES_MAX,
  type RecordedValue,
  type ValueCache,
} from '../../../core/log/deduplication.ts';
import type { KeyRecords, RecordedKey } from '../../../core/log/idempotency.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import { offset, type PublisherName } from '../../../core/log/ids.ts';
import type { PublisherRecord } from '../../../core/log/publisher.ts';
import type { StreamState } from '../../../core/log/stream-state.ts';
import type { Append } from '../../../ports/log-store.ts';
import { recordsAt } from '../../../wire/record-list.ts';
import { appendCommand, withoutSkipped } from '../../format/chunk-content.ts';
import type { ObjectPart } from '../../format/chunk-object.ts';
import type { PlannedTimer } from '../delayed/timer-item.ts';

type Stored = Extract<CommitOutcome, { kind: 'stored' }>;

interface PlannedPart {
  /** The append's position in the run. */
  readonly index: number;
  readonly append: Append;
  readonly outcome: Stored;
  /** Its timestamp is at least the previous part's, independent of the stream's. */
  readonly part: ObjectPart;
}

export interface StreamCommitPlan {
  /** One per append in the planned prefix. */
  readonly outcomes: readonly CommitOutcome[];
  readonly parts: readonly PlannedPart[];
  /** The new records of publishers whose ids advance. */
  readonly publishers: ReadonlyMap<PublisherName, PublisherRecord>;
  readonly opensSegment: boolean;
  /** Some outcome depends on the exact next offset. */
  readonly needsNext: boolean;
  /** Each publisher's first request that changes its record. */
  readonly firstClaims: ReadonlyMap<PublisherName, FirstClaim>;
  readonly recorded: readonly RecordedValue[];
  readonly recordedKeys: readonly RecordedKey[];
  /** Set if the commit changes it. */
  readonly turnover: CacheTurnover | undefined;
  /** Exchange records to mark as delivered to this stream. */
  readonly exchangeRecords: readonly RecordClaim[];
  /** The fencing token that some outcome depends on. */
  readonly token: string | undefined;
  /** Some outcome depends on the recorded values or keys. */
  readonly hasValues: boolean;
  /** Delayed messages, in append order. */
  readonly delayed: readonly PlannedTimer[];
  /** Every change comes from a named publisher, whose condition blocks a late commit (SPEC D1). */
  readonly isNamed: boolean;
}

export interface FirstClaim {
  readonly lowestId: number;
  readonly epoch: number | undefined;
}

interface PlanBase {
  readonly state: StreamState | undefined;
  record(name: PublisherName): PublisherRecord | undefined;
  readonly values?: ValueCache;
  readonly keys?: KeyRecords;
  /** Whether one write can record the plan's values. */
  readonly fits?: (plan: StreamCommitPlan) => boolean;
  readonly isOpen?: ((claim: RecordClaim) => boolean) | undefined;
}

/** Fits DynamoDB's limits of 300 operators (four per publisher) and 4,096 bytes per expression. */
const PUBLISHERS_PER_COMMIT_MAX = 64;

export function planStreamCommit(base: PlanBase, appends: readonly Append[]): StreamCommitPlan {
  const plan = planRun(base, appends);
  const { length } = plan.outcomes;
  // Each exchange record and delayed message takes one transaction step.
  const steps = plan.exchangeRecords.length + plan.delayed.length;
  const fits = steps <= LARGE_CACHE_VALUES_MAX && (base.fits?.(plan) ?? true);
  if (fits || length === 1) return plan;
  return planStreamCommit(base, appends.slice(0, Math.ceil(length / 2)));
}

function planRun(base: PlanBase, appends: readonly Append[]): StreamCommitPlan {
  const all = decide(base, appends);
  const length = runLength(appends, all.outcomes);
  const run = length === appends.length ? all : decide(base, appends.slice(0, length));
  const { outcomes, changed, recorded, recordedKeys, taken, state } = run;
  const delayed = plannedTimers(appends, outcomes);
  const parts = plannedParts(appends, outcomes);
  return {
    outcomes,
    parts,
    publishers: changed,
    opensSegment: parts[0]?.outcome.opensSegment ?? false,
    needsNext: appends.slice(0, length).some(({ expectedOffset }) => expectedOffset !== undefined),
    firstClaims: firstClaimsOf(appends, outcomes),
    recorded,
    recordedKeys,
    turnover: state?.turnover === base.state?.turnover ? undefined : state?.turnover,
    exchangeRecords: taken,
    token: appends.find(
      ({ fencingToken }, index) => fencingToken !== undefined && isNew(outcomes[index]),
    )?.fencingToken,
    hasValues:
      recorded.length + recordedKeys.length > 0 || outcomes.some((outcome) => isByValue(outcome)),
    delayed,
    isNamed: outcomes.every((outcome, index) => !isNew(outcome) || isRepeatable(appends[index])),
  };
}

/** With a fencing token, ids cannot rule out a late commit, because a token can be set again. */
function isRepeatable(append: Append | undefined): boolean {
  return append?.publisher !== undefined && append.fencingToken === undefined;
}

/** True if the outcome changes the stream or a publisher record. */
function isNew(outcome: CommitOutcome | undefined): boolean {
  if (outcome === undefined) return false;
  return outcome.kind === 'stored' || outcome.kind === 'held' || isByValue(outcome);
}

function isByValue(outcome: CommitOutcome): boolean {
  return outcome.kind !== 'reject' && outcome.byValue !== undefined;
}

function firstClaimsOf(appends: readonly Append[], outcomes: readonly CommitOutcome[]) {
  const claims = new Map<PublisherName, FirstClaim>();
  for (const [index, outcome] of outcomes.entries()) {
    const claim = appends[index]?.publisher;
    if (claim === undefined || claims.has(claim.name)) continue;
    if (!isNew(outcome)) continue;
    const { duplicates = 0, byValue = [] } = outcome.kind === 'reject' ? {} : outcome;
    const lowestId = claim.ids[duplicates - byValue.length];
    assert(lowestId !== undefined, 'a changed publisher has no new id');
    claims.set(claim.name, { lowestId, epoch: claim.epoch });
  }
  return claims;
}

function decide(base: PlanBase, appends: readonly Append[]) {
  return planCommit(base, appends.map(appendCommand));
}

/** Segments start at object boundaries, so a run ends before the next append that opens one. */
function runLength(appends: readonly Append[], outcomes: readonly CommitOutcome[]): number {
  const publishers = new Set<PublisherName>();
  let isFirst = true;
  for (const [index, outcome] of outcomes.entries()) {
    if (!isNew(outcome)) continue;
    if (outcome.kind === 'stored') {
      if (outcome.opensSegment && !isFirst) return index;
      isFirst = false;
    }
    const name = appends[index]?.publisher?.name;
    if (name !== undefined) publishers.add(name);
    if (publishers.size > PUBLISHERS_PER_COMMIT_MAX) return index;
  }
  return appends.length;
}

function plannedParts(
  appends: readonly Append[],
  outcomes: readonly CommitOutcome[],
): readonly PlannedPart[] {
  let timeMs = 0;
  return outcomes.flatMap((outcome, index) => {
    const append = appends[index];
    if (outcome.kind !== 'stored' || append === undefined) return [];
    timeMs = Math.max(timeMs, append.timeMs);
    const part = { ...withoutSkipped(append.batch, outcome), timeMs };
    return [{ index, append, outcome, part }];
  });
}

/** The commit's actual position, which concurrent commits may have shifted. */
export interface Placement {
  readonly base: number;
  /** The highest timestamp before the commit. */
  readonly timeBelowMs: number;
}

/** Adjusts planned offsets and timestamps to the actual position (SPEC P3, O18). */
export function placeOutcomes(
  { outcomes, parts }: StreamCommitPlan,
  { base, timeBelowMs }: Placement,
): readonly CommitOutcome[] {
  const planned = parts[0]?.outcome.start;
  assert(planned !== undefined && base >= planned, 'a commit precedes its planned offset');
  const shift = base - planned;
  const times = new Map(
    parts.map(({ index, part }) => [index, Math.max(timeBelowMs, part.timeMs)]),
  );
  return outcomes.map((outcome, index) => {
    if (outcome.kind === 'reject') return outcome;
    if (outcome.kind === 'duplicate') return shiftDuplicate(outcome, { planned, shift });
    if (outcome.kind === 'held') return { ...outcome, next: shifted(outcome.next, shift) };
    const [start, end] = [shifted(outcome.start, shift), shifted(outcome.end, shift)];
    return { ...outcome, start, end, timeMs: times.get(index) ?? outcome.timeMs };
  });
}

type Duplicate = Extract<CommitOutcome, { kind: 'duplicate' }>;

/** A duplicate's range shifts only if its original is in the same run. */
function shiftDuplicate(
  outcome: Duplicate,
  { planned, shift }: { readonly planned: number; readonly shift: number },
): Duplicate {
  const { range, next } = outcome;
  const moved = range !== undefined && range.start >= planned;
  return {
    ...outcome,
    next: shifted(next, shift),
    ...(moved && { range: { start: shifted(range.start, shift), end: shifted(range.end, shift) } }),
  };
}

function shifted(from: Stored['start'], by: number): Stored['start'] {
  return offset(from + by);
}

function plannedTimers(
  appends: readonly Append[],
  outcomes: readonly CommitOutcome[],
): readonly PlannedTimer[] {
  return outcomes.flatMap((outcome, index) => {
    const append = appends[index];
    if (append === undefined || (outcome.kind !== 'stored' && outcome.kind !== 'held')) return [];
    const { held = [], streamId } = outcome;
    return held.length === 0 ? [] : timersOf(append, held, targetOf(append, streamId));
  });
}

function targetOf({ stream: name, heldFor }: Append, id: StreamId): DelayTarget {
  return heldFor === undefined
    ? { kind: 'stream', name, id }
    : { kind: 'exchange', name: heldFor.name, id: heldFor.id };
}

function timersOf(
  { delays = [], batch, timeMs: heldMs }: Append,
  held: readonly number[],
  target: DelayTarget,
): readonly PlannedTimer[] {
  const records = recordsAt(batch.records, held);
  const byIndex = new Map(delays.map((delay) => [delay.index, delay]));
  return held.map((place, at) => {
    const delay = byIndex.get(place);
    const record = records[at];
    assert(delay !== undefined && record !== undefined, 'a delayed message has no delay or record');
    const { id, bytes } = delay;
    return { message: { id, target, heldMs, bytes }, record, jsonChecked: batch.jsonChecked };
  });
}
