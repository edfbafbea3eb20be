/** The dead letters that a queue or group is copying (PROTOCOL R24). */

import type { GroupId } from '../groups/group.ts';
import { type OffsetRuns, unionOf } from '../groups/offset-runs.ts';
import type { PublisherName, StreamId, StreamName } from '../log/ids.ts';
import type { DeadLetterTarget } from './target.ts';

export const DEATH_REASONS = [
  'rejected',
  'expired',
  'delivery_limit',
  'maxlen',
  'maxlenbytes',
] as const;
export type DeathReason = (typeof DEATH_REASONS)[number];

/** Why a dead message has no copy. It is the reason for the death if no target is configured. */
export type LossReason = DeathReason | 'no_dead_letter_target' | 'cycle';

export interface Copy {
  readonly name: StreamName;
  readonly id: StreamId;
  readonly runs: OffsetRuns;
}

/** Fixes the content and destinations of the copies, so that any process can repeat them. */
export interface CopyPlan {
  /** A redrive returns dead letters instead of creating them (SPEC DL11). */
  readonly reason: DeathReason | 'redrive';
  readonly atMs: number;
  /** Undefined if only the messages name a target. */
  readonly target: DeadLetterTarget | undefined;
  /** The reasons of the last nacks, for the messages that had one. */
  readonly errors?: readonly { readonly text: string; readonly runs: OffsetRuns }[];
  readonly copies: readonly Copy[];
}

/** The part of a plan that describes how its messages died. */
export interface PlannedDeath extends Pick<CopyPlan, 'atMs' | 'target'> {
  readonly reason: DeathReason;
}

export interface Outbox {
  /** Messages in completed plans, which is also the first publishing id of the next plan. */
  readonly sent: number;
  /** Messages that died without a copy, or were removed or lost before they were finished. */
  readonly dropped: number;
  readonly plan?: CopyPlan;
}

export const EMPTY_OUTBOX: Outbox = { sent: 0, dropped: 0 };

export function plannedRuns(outbox: Outbox | undefined): OffsetRuns {
  return unionOf(outbox?.plan?.copies.flatMap(({ runs }) => runs) ?? []);
}

/** Reserved, so clients cannot publish under such a name. */
const PUBLISHER_PREFIX = 'varve.dead/';

export function isDeadLetterPublisher(name: string): name is PublisherName {
  return name.startsWith(PUBLISHER_PREFIX);
}

export function deadLetterPublisher(source: GroupId): PublisherName {
  return `${PUBLISHER_PREFIX}${source}` as PublisherName;
}
