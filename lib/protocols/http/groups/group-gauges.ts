/** Per-group and per-queue gauges, refreshed during a scrape at a limited rate and with a timeout. */
import { keepingSourceOf } from '../../../core/dead-letters/keeping.ts';
import { isKeepingName } from '../../../core/log/ids.ts';
import type { LabelledValue } from '../../../ports/meter.ts';
import type { Telemetry } from '../../../ports/telemetry.ts';
import type { Components } from '../../../services/components.ts';
import {
  type GroupSurvey,
  type SurveyedExcess,
  type SurveyedGroup,
  type SurveyedQueue,
  surveyGroups,
} from '../../../services/groups/survey-groups.ts';
import type { PrometheusMeter } from '../../../system/prometheus-meter.ts';

/** A refresh makes one request per stream, so it runs less often where requests are billed. */
const EVERY_MS = { free: 10_000, charged: 60_000 } as const;
const STREAMS_MAX = { free: 100_000, charged: 5_000 } as const;
const TIMEOUT_MS = 2_000;

export interface RefreshDependencies {
  readonly components: Components;
  readonly telemetry: Telemetry;
  readonly pricing: keyof typeof EVERY_MS;
  takeTurn(): Promise<void>;
}

const GAUGES: readonly {
  readonly name: string;
  readonly help: string;
  value(group: SurveyedGroup): number;
}[] = [
  {
    name: 'varve_group_depth',
    help: 'The backlog: messages that are neither finished nor dead.',
    value: ({ depth }) => depth,
  },
  {
    name: 'varve_group_lag_messages',
    help: 'Retained messages from the committed offset on.',
    value: ({ lag }) => lag,
  },
  {
    name: 'varve_group_lag_seconds',
    help: 'Age of the message at the committed offset.',
    value: ({ lagMs }) => lagMs / 1_000,
  },
  {
    name: 'varve_group_ready',
    help: 'Messages awaiting redelivery: failed, postponed, released or with an expired lease.',
    value: ({ ready }) => ready,
  },
  {
    name: 'varve_group_inflight',
    help: 'Messages leased to members.',
    value: ({ inflight }) => inflight,
  },
  {
    name: 'varve_group_deferred',
    help: 'Messages blocked by an earlier message with the same key.',
    value: ({ deferred }) => deferred,
  },
  {
    name: 'varve_group_dead',
    help: 'Dead messages.',
    value: ({ dead }) => dead,
  },
  {
    name: 'varve_group_held',
    help: 'Dead messages that hold back their successors.',
    value: ({ entry, dead }) => (entry.settings.onFailure === 'hold' ? dead : 0),
  },
  {
    name: 'varve_group_dropped',
    help: 'Messages that were removed or lost before the group had finished them.',
    value: ({ dropped }) => dropped,
  },
  {
    name: 'varve_group_committed_offset',
    help: 'All lower offsets are finished or tracked as deliveries.',
    value: ({ committed }) => committed,
  },
  {
    name: 'varve_group_claimed_offset',
    help: 'All lower offsets were delivered or filtered out.',
    value: ({ claimed }) => claimed,
  },
  {
    name: 'varve_group_oldest_seconds',
    help: 'Age of the oldest message that is neither acknowledged nor dead.',
    value: ({ oldestAgeMs }) => oldestAgeMs / 1_000,
  },
  {
    name: 'varve_group_members',
    help: 'Members with an unexpired lease.',
    value: ({ members }) => members.length,
  },
];

const QUEUE_GAUGES: readonly (readonly [
  name: string,
  help: string,
  value: (queue: SurveyedQueue) => number,
])[] = [
  ['varve_queue_depth', 'The backlog: ready and leased messages.', (queue) => queue.depth],
  ['varve_queue_ready', 'Messages waiting for delivery.', (queue) => queue.ready],
  [
    'varve_queue_retrying',
    'Ready messages that were returned with a backoff or delay.',
    (queue) => queue.retrying,
  ],
  ['varve_queue_unacknowledged', 'Leased messages.', (queue) => queue.unacknowledged],
  [
    'varve_queue_dead_lettering',
    'Dead messages that their target has not accepted yet.',
    (queue) => queue.deadLettering,
  ],
  [
    'varve_queue_oldest_seconds',
    'Age of the oldest waiting or leased message.',
    (queue) => queue.oldestAgeMs / 1_000,
  ],
  [
    'varve_queue_retained_bytes',
    'Bytes of the segments from the oldest remaining message on, including settled messages.',
    (queue) => queue.retainedBytes,
  ],
  [
    'varve_queue_dropped',
    'Messages that died without a dead-letter copy, or that storage lost.',
    (queue) => queue.dropped,
  ],
  ['varve_queue_members', 'Present members.', (queue) => queue.members],
];

/** Create only one per meter. */
export class GroupGauges {
  /** The latest finished survey, or the first one while it runs. */
  #shown: GroupSurvey | undefined;
  #refreshedMs = Number.NEGATIVE_INFINITY;
  #looking: Promise<void> | undefined;

  constructor(meter: PrometheusMeter) {
    for (const { name, help, value } of GAUGES) {
      const labels = ['stream', 'group'] as const;
      meter.readings({ name, help, labels, kind: 'gauge' }, () => this.#values(value));
    }
    for (const [name, help, value] of QUEUE_GAUGES)
      meter.readings({ name, help, labels: ['queue'], kind: 'gauge' }, () =>
        (this.#shown?.queues ?? []).map((queue) => ({
          labels: { queue: queue.name },
          value: value(queue),
        })),
      );
    meter.readings(
      {
        name: 'varve_kept_depth',
        help: 'Messages in the keeping queue of a queue, stream or exchange.',
        labels: ['source', 'kind'],
        kind: 'gauge',
      },
      () => this.#keptDepths(),
    );
    for (const kind of ['stream', 'queue'] as const) {
      const name = `varve_${kind}_retention_held_seconds`;
      const help = `Age of the oldest held segment, while the ${kind} keeps over twice its limit.`;
      meter.readings({ name, help, labels: [kind], kind: 'gauge' }, () => this.#heldSeconds(kind));
    }
    meter.reading(
      {
        name: 'varve_groups_not_shown',
        help: '1 if the group gauges are incomplete: the survey is unfinished, failed or reached a limit.',
        kind: 'gauge',
      },
      () => Number(!this.#shown?.isComplete),
    );
  }

  /** Never rejects. After a store error the gauges are incomplete. */
  async refresh(dependencies: RefreshDependencies): Promise<void> {
    const { clock } = dependencies.components;
    if (clock.elapsedMs() - this.#refreshedMs >= EVERY_MS[dependencies.pricing]) {
      this.#refreshedMs = clock.elapsedMs();
      this.#looking ??= this.#survey(dependencies);
    }
    if (this.#looking === undefined) return;
    const timeout = new AbortController();
    await Promise.race([this.#looking, clock.wait(TIMEOUT_MS, timeout.signal)]);
    timeout.abort();
  }

  async #survey({ components, telemetry, takeTurn, pricing }: RefreshDependencies): Promise<void> {
    const survey: GroupSurvey = { groups: [], queues: [], excesses: [], isComplete: false };
    this.#shown ??= survey;
    try {
      await surveyGroups(components, survey, { streamsMax: STREAMS_MAX[pricing], takeTurn });
    } catch (error) {
      telemetry.error('group_gauges_failed', { error });
    } finally {
      this.#shown = survey;
      this.#looking = undefined;
    }
  }

  #keptDepths(): readonly LabelledValue<'source' | 'kind'>[] {
    return (this.#shown?.queues ?? [])
      .filter(({ name }) => isKeepingName(name))
      .map(({ name, depth }) => {
        const { kind, name: source } = keepingSourceOf(name);
        return {
          labels: { source, kind: kind === 'exchange' ? 'unrouted' : 'dead' },
          value: depth,
        };
      });
  }

  #heldSeconds(kind: SurveyedExcess['kind']): readonly LabelledValue<string>[] {
    return (this.#shown?.excesses ?? [])
      .filter((excess) => excess.kind === kind)
      .map(({ name, ageMs }) => ({ labels: { [kind]: name }, value: ageMs / 1_000 }));
  }

  #values(value: (group: SurveyedGroup) => number): readonly LabelledValue<'stream' | 'group'>[] {
    return (this.#shown?.groups ?? []).map((one) => ({
      labels: { stream: one.stream, group: one.entry.name },
      value: value(one),
    }));
  }
}
