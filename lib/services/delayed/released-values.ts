/** Keeps a release within what its destinations can deduplicate, so that none refuses its commit (SPEC L16). */
import type { ReleasePlan, Sending } from '../../core/delayed/release-plan.ts';
import {
  isLargeCache,
  LARGE_CACHE_VALUES_MAX,
  type ReadValue,
  TTL_HEADER,
} from '../../core/log/deduplication.ts';
import { messageValue } from '../../core/log/message-value.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import type { DueMessage } from '../../ports/timers.ts';
import { headerTexts } from '../../wire/header-texts.ts';
import { decodeRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';

/** Only the time to live can be invalid, so the result holds for every destination. */
export function hasInvalidValue(message: DueMessage): boolean {
  return valueIn(message, TTL_HEADER).kind === 'reject';
}

/** How many of the plan's leading messages every destination can check in one commit. */
export async function countCheckable(
  components: Pick<Components, 'log'>,
  { count, sendings }: ReleasePlan,
  due: readonly DueMessage[],
): Promise<number> {
  const ends = await inWaves(sendings, (sending) => firstExcess(components, sending, due));
  return Math.min(count, ...ends.map((end) => end ?? count));
}

/** The index of the first message whose value exceeds the limit of a large cache (SPEC M1). */
async function firstExcess(
  { log }: Pick<Components, 'log'>,
  { destination, indexes, recordedBefore }: Sending,
  due: readonly DueMessage[],
): Promise<number | undefined> {
  if (indexes.length - recordedBefore.length <= LARGE_CACHE_VALUES_MAX) return undefined;
  const state = await log.tail(destination.name).catch(ignoreCorrupt);
  const settings = state && effectiveSettings(state.settings).deduplication;
  if (!(settings && isLargeCache(settings))) return undefined;
  const exempt = new Set(recordedBefore);
  return indexes
    .values()
    .filter(
      (index, place) => !exempt.has(place) && valueIn(due[index], settings.header).kind === 'ok',
    )
    .drop(LARGE_CACHE_VALUES_MAX)
    .next().value;
}

/** A message whose body is lost has an empty record. */
function valueIn(message: DueMessage | undefined, header: string): ReadValue {
  if (message === undefined || message.record.length === 0) return { kind: 'none' };
  const record = decodeRecord(new VarintReader(message.record));
  return messageValue({ record, index: 0, count: 1 }, header, headerTexts);
}
