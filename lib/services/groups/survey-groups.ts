/** Describes a bounded number of groups across all streams, for monitoring (SPEC S10). */
import type { StreamName } from '../../core/log/ids.ts';
import type { Excess } from '../../core/log/retention.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import { isQueueId } from '../../core/queues/queue.ts';
import type { StreamEntry } from '../../ports/catalog.ts';
import type { Components } from '../components.ts';
import { countQueue, type QueueCounts } from '../queues/manage-queue.ts';
import { queueExcessOf } from '../queues/queue-retention.ts';
import { peekQueue } from '../queues/sweep-queue.ts';
import { assessRetention } from '../segments/assess-retention.ts';
import { isLimited } from '../segments/explain-retention.ts';
import { inWaves } from '../shared/in-waves.ts';
import { ageOf } from './backlog.ts';
import type { CountOptions } from './cold-rows.ts';
import { describeGroup, type GroupDescription } from './describe-group.ts';
import { ignoreGone } from './load-group.ts';

export interface SurveyedGroup extends GroupDescription {
  readonly stream: StreamName;
  /** 0 when no message is open. */
  readonly oldestAgeMs: number;
}

export interface SurveyedQueue extends QueueCounts {
  readonly name: StreamName;
}

/** A stream or queue that is held at over twice its limit. */
export interface SurveyedExcess extends Excess {
  readonly kind: 'stream' | 'queue';
  readonly name: StreamName;
}

export interface GroupSurvey {
  readonly queues: SurveyedQueue[];
  readonly groups: SurveyedGroup[];
  /** Takes further reads, so it is filled only if present. */
  readonly excesses?: SurveyedExcess[];
  /** False while the survey runs, and if it failed or reached a limit. */
  isComplete: boolean;
}

interface SurveyOptions extends CountOptions {
  readonly streamsMax: number;
  /** The name of a stream or queue, or a prefix and `*`. */
  readonly pattern?: string;
  takeTurn(): Promise<void>;
}

/** Each takes a few requests to the store. */
const GROUPS_MAX = 1_000;
const STREAMS_PER_PAGE = 200;

/** Adds to `survey` as it goes, so that a caller that cannot wait has a partial result. */
export async function surveyGroups(
  components: Components,
  survey: GroupSurvey,
  { streamsMax, takeTurn, budget, pattern = '*' }: SurveyOptions,
): Promise<void> {
  const { catalog, groups, clock } = components;
  const prefix = pattern.replace(/\*$/, '');
  const limit = prefix === pattern ? 1 : STREAMS_PER_PAGE;
  let startAfter = '';
  let isCut = false;
  for (let seen = 0; seen <= streamsMax; seen += STREAMS_PER_PAGE) {
    const listed = await catalog.list({ prefix, startAfter, limit, needs: 'grouped' });
    const streams = listed.filter(({ name }) => prefix !== pattern || name === pattern);
    const hasAllQueues = await surveyQueues(components, survey, { streams, takeTurn });
    isCut ||= !hasAllQueues;
    let left = GROUPS_MAX - survey.groups.length;
    const found = await inWaves(streams, async ({ name: stream, streamId }) => {
      if (isQueueId(streamId)) return [];
      await takeTurn();
      const page =
        left < 0
          ? []
          : await groups.list(streamId, { prefix: '', startAfter: '', limit: left + 1 });
      left -= page.length;
      return page.map(({ entry }) => ({ stream, group: entry.name }));
    });
    await inWaves(found.flat().slice(0, GROUPS_MAX - survey.groups.length), async (reference) => {
      await takeTurn();
      const described = await describeGroup(components, reference, { budget }).catch(ignoreGone);
      if (described)
        survey.groups.push({
          ...described,
          stream: reference.stream,
          oldestAgeMs: ageOf(described.oldestTimeMs, clock.nowMs()),
        });
    });
    const grouped = streams.filter((_, index) => found[index]?.length);
    await surveyExcesses(components, survey, { streams: grouped, takeTurn });
    survey.isComplete = !isCut && left >= 0 && streams.length < STREAMS_PER_PAGE;
    if (left < 0 || streams.length < STREAMS_PER_PAGE) return;
    startAfter = streams.at(-1)?.name ?? '';
  }
}

interface SurveyedPage {
  readonly streams: readonly StreamEntry[];
  takeTurn(): Promise<void>;
}

async function surveyExcesses(
  components: Components,
  { excesses }: GroupSurvey,
  { streams, takeTurn }: SurveyedPage,
): Promise<void> {
  if (excesses === undefined) return;
  const { log } = components;
  await inWaves(streams, async ({ name, streamId, settings: stored }) => {
    const settings = effectiveSettings(stored);
    if (!isLimited(settings)) return;
    await takeTurn();
    const state = await log.tail(name);
    // Only a sealed segment can be held.
    if (state?.streamId !== streamId || state.first >= (state.segment?.first ?? 0)) return;
    const [oldest] = await log.segments({ streamId, from: state.first, limit: 1 });
    const { excess } = await assessRetention(components, { name, state, settings, oldest });
    if (excess) excesses.push({ ...excess, kind: 'stream', name });
  });
}

/** Does not sweep, so a scrape writes nothing. Returns false if the limit was reached. */
async function surveyQueues(
  components: Components,
  { queues, excesses }: GroupSurvey,
  { streams, takeTurn }: SurveyedPage,
): Promise<boolean> {
  const entries = streams.filter(({ settings }) => settings.queue);
  const capacity = GROUPS_MAX - queues.length;
  await inWaves(entries.slice(0, capacity), async ({ name }) => {
    await takeTurn();
    const snapshot = await peekQueue(components, name).catch(ignoreGone);
    if (snapshot === undefined) return;
    queues.push({ ...(await countQueue(components, snapshot)), name });
    const found = excesses && (await queueExcessOf(components, snapshot));
    if (found) excesses.push({ ...found, kind: 'queue', name });
  });
  return entries.length <= capacity;
}
