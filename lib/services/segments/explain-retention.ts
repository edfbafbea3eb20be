/** Explains why a stream's oldest segment is still retained (SPEC T1-T8). */
import {
  type Excess,
  evaluateSegment,
  type RetentionHolder,
  type RetentionInput,
  type RetentionLimit,
  type RetentionVerdict,
} from '../../core/log/retention.ts';
import { type EffectiveSettings, formatSetting } from '../../core/log/settings.ts';
import type { SegmentEntry } from '../../ports/log-store.ts';

export interface RetentionExplanation {
  readonly oldest: SegmentEntry | null;
  readonly kept: 'empty' | 'active' | 'no-limit' | 'within-limits' | 'held' | 'unknown' | 'due';
  readonly why: string;
  /** When it reaches `max_age`. */
  readonly expiresMs?: number;
  readonly heldBy: readonly RetentionHolder[];
  readonly excess?: Excess | undefined;
}

export function explainRetention(
  oldest: SegmentEntry | undefined,
  question: RetentionInput,
): RetentionExplanation {
  const { settings } = question;
  if (oldest === undefined) return keptAs('empty', 'nothing is retained');
  if (!isLimited(settings)) {
    const why = `none of max_age, max_length and max_length_bytes is set`;
    return { ...keptAs('no-limit', why), oldest };
  }
  if (oldest.state === 'active') {
    const bytes = formatSetting('segment_max_bytes', settings.segment_max_bytes);
    const age = formatSetting('segment_max_age', settings.segment_max_age);
    const why = `the oldest segment, ${nameOf(oldest)}, is the active one: it ends with the first publish after it has reached segment_max_bytes ${bytes} or segment_max_age ${age}`;
    return { ...keptAs('active', why), oldest };
  }
  const { first, end, bytes, bytesThrough, lastTimeMs } = oldest;
  const verdict = evaluateSegment({ first, end, bytes, bytesThrough, lastTimeMs }, question);
  return { ...explainVerdict(verdict, oldest, question), oldest };
}

function keptAs(kept: RetentionExplanation['kept'], why: string): RetentionExplanation {
  return { oldest: null, kept, why, heldBy: [] };
}

function explainVerdict(
  verdict: RetentionVerdict,
  oldest: SegmentEntry,
  question: RetentionInput,
): RetentionExplanation {
  if (verdict.kind === 'drop') {
    return keptAs(
      'due',
      `${nameOf(oldest)} exceeds ${verdict.limit} and will be dropped by the next retention run`,
    );
  }
  switch (verdict.why) {
    case 'unknown':
      return keptAs('unknown', `the size or the last timestamp of ${nameOf(oldest)} is not known`);
    case 'clock':
      return keptAs(
        'due',
        `${nameOf(oldest)} exceeds max_age, but waits because the clock has just stepped forward or is ahead of the table's`,
      );
    case 'held': {
      const groups = verdict.heldBy.map(({ group, committed }) => `${group} (at ${committed})`);
      const why = `${verdict.limit} is reached, but ${nameOf(oldest)} is held by ${groups.join(', ')}`;
      return {
        ...keptAs('held', [why, ...verdict.heldBy.flatMap(refusalOf)].join('; ')),
        heldBy: verdict.heldBy,
        excess: verdict.excess,
      };
    }
    case 'within-limits': {
      const { expiresMs } = verdict;
      const why = limitsOf(question.settings)
        .map((limit) => distance(limit, oldest, question))
        .join('; ');
      return { ...keptAs('within-limits', why), ...(expiresMs !== undefined && { expiresMs }) };
    }
  }
}

function refusalOf({ group, refusedBy }: RetentionHolder): string[] {
  if (refusedBy === undefined) return [];
  return [
    `the dead letters of ${group} are refused by ${refusedBy.join(', ')}: make room there, or repair any damage`,
  ];
}

/** A segment is dropped only if the remaining data still reaches the length limit (SPEC T3). */
function distance(
  limit: RetentionLimit,
  { end, bytesThrough = 0 }: SegmentEntry,
  { settings, next, bytes }: RetentionInput,
): string {
  const shown = formatSetting(limit, settings[limit]);
  switch (limit) {
    case 'max_age':
      return `its last message has not reached max_age ${shown} yet`;
    case 'max_length':
      return `without it ${next - end} messages would remain, max_length is ${shown}`;
    case 'max_length_bytes':
      return `without it ${bytes - bytesThrough} bytes would remain, max_length_bytes is ${shown}`;
  }
}

/** Whether any retention limit is set. */
export function isLimited(settings: EffectiveSettings): boolean {
  return limitsOf(settings).length > 0;
}

function limitsOf(settings: EffectiveSettings): readonly RetentionLimit[] {
  const limits = ['max_age', 'max_length', 'max_length_bytes'] as const;
  return limits.filter((limit) => settings[limit] !== null);
}

function nameOf({ first, end }: SegmentEntry): string {
  return `[${first}, ${end})`;
}
