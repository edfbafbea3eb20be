/** Loads what retention would look at now, and explains its verdict without changing anything. */
import type { StreamName } from '../../core/log/ids.ts';
import { agesWithUptime } from '../../core/log/retention.ts';
import type { EffectiveSettings } from '../../core/log/settings.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import { isAgeInDoubt } from '../../core/uptime.ts';
import type { SegmentEntry } from '../../ports/log-store.ts';
import { noneIfCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { explainRetention, type RetentionExplanation } from './explain-retention.ts';

interface AssessedStream {
  readonly name: StreamName;
  readonly state: StreamState;
  readonly settings: EffectiveSettings;
  readonly oldest: SegmentEntry | undefined;
}

export async function assessRetention(
  { groups, uptime, clock }: Components,
  { name, state, settings, oldest }: AssessedStream,
): Promise<RetentionExplanation> {
  const nowMs = clock.nowMs();
  const isAged =
    (oldest?.lastTimeMs ?? nowMs) <= nowMs - (settings.max_age ?? Number.POSITIVE_INFINITY);
  const free = {
    settings,
    first: state.first,
    next: state.next,
    bytes: state.bytes,
    nowMs,
    isAgeInDoubt: isAged && isAgeInDoubt(await uptime.load(), nowMs),
    uptime: agesWithUptime(name) ? await uptime.load() : undefined,
    holders: [],
  };
  const isOverLimit = explainRetention(oldest, free).kept === 'due';
  const holders = isOverLimit ? await groups.holders(state.streamId).catch(noneIfCorrupt) : [];
  return explainRetention(oldest, { ...free, holders });
}
