/** Says whether a server lacks disk space, and how much would end that (SPEC FD30, FD31). */
import { runsOfPlan } from '../../core/dead-letters/outbox.ts';
import { runsOfRows } from '../../core/groups/delivery-row.ts';
import { FOLLOW_UP_MS } from '../../core/groups/next-check.ts';
import { countOf, type OffsetRuns } from '../../core/groups/offset-runs.ts';
import { PARKED_PAGE } from '../../core/groups/parked-page.ts';
import { ignoreCorrupt, StoreError } from '../../ports/store-error.ts';
import { recordBytes } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { hasDeadLetters } from '../dead-letters/forward-dead.ts';
import { ignoreGone, type LoadedGroup, readGroup } from '../groups/load-group.ts';
import { rowPages } from '../groups/open-rows.ts';
import { readStored } from '../queues/queued-messages.ts';

export interface DiskDescription {
  readonly refusesPublishes: boolean;
  /** Absent if the store has no disk. */
  readonly freeBytes?: number;
  /** Set if smaller publishes still fit. */
  readonly refusedBytes?: number | undefined;
  /** The space to free or add, so that the waiting dead letters and then publishes fit. */
  readonly neededBytes: number;
  /** The dead letters that wait for space. */
  readonly deadLetters: number;
  /** False if not all of them could be measured in time. */
  readonly isComplete: boolean;
}

interface Measurement {
  count: number;
  bytes: number;
  isComplete: boolean;
}

interface Limits {
  /** On the elapsed clock. */
  readonly endMs: number;
  takeTurn(): Promise<void>;
}

const MEASURE_MS_MAX = 2_000;
/** With this much beside the reserve, only the size of a publish is in its way. */
const SMALL_PUBLISH_ROOM_BYTES = 256 * 1_024;
const SOURCES_MAX = 10_000;
/** A dead letter has its history and its error in headers. */
const DEATH_HEADERS_BYTES = 1_024;
/** For partly filled pages, and because a larger disk has a larger reserve. */
const MARGIN = 1.1;

export async function describeDisk(
  components: Components,
  takeTurn: () => Promise<void>,
): Promise<DiskDescription> {
  const { disk, clock } = components;
  const space = disk?.space();
  const waiting: Measurement = { count: 0, bytes: 0, isComplete: true };
  if (space === undefined)
    return { refusesPublishes: false, neededBytes: 0, deadLetters: 0, isComplete: true };

  const limits = { endMs: clock.elapsedMs() + MEASURE_MS_MAX, takeTurn };
  if (space.missingForDeadLetters > 0)
    await measureWaiting(components, waiting, limits).catch((error: unknown) => {
      if (!(error instanceof StoreError)) throw error;
      waiting.isComplete = false;
    });
  const refusesPublishes = space.missingForPublish > 0;
  const missing = Math.max(
    space.missingForPublish,
    waiting.count > 0 ? space.missingForDeadLetters : 0,
  );
  // Another reserve leaves room for the ballast, and for the publishes that come first.
  const needed = missing > 0 ? (missing + waiting.bytes + space.reservedBytes) * MARGIN : 0;
  return {
    refusesPublishes,
    freeBytes: space.freeBytes,
    refusedBytes:
      refusesPublishes && space.freeBytes > space.reservedBytes + SMALL_PUBLISH_ROOM_BYTES
        ? space.refusedBytes
        : undefined,
    neededBytes: Math.ceil(needed),
    deadLetters: waiting.count,
    isComplete: waiting.isComplete,
  };
}

/** A group or queue with dead letters always has a check that is due soon. */
async function measureWaiting(
  components: Components,
  total: Measurement,
  limits: Limits,
): Promise<void> {
  const { groups, clock } = components;
  const checks = await groups.dueLeases(clock.nowMs() + FOLLOW_UP_MS + 1, SOURCES_MAX);
  for (const { stream, name: group } of checks) {
    const measuring = readGroup(components, { stream, group }).then((source) =>
      measureSource(components, source, { total, ...limits }),
    );
    await measuring.catch(ignoreGone).catch(ignoreCorrupt);
    if (!total.isComplete) return;
  }
  total.isComplete = checks.length < SOURCES_MAX;
}

async function measureSource(
  components: Components,
  source: LoadedGroup,
  { total, endMs, takeTurn }: Limits & { readonly total: Measurement },
): Promise<void> {
  // Later dead letters most likely have as many destinations as those of the current plan.
  const copies = Math.max(source.state.outbox?.plan?.copies.length ?? 0, 1);
  for await (const runs of waitingRuns(components, source)) {
    total.count += countOf(runs);
    for await (const messages of readStored(components.log, source, runs)) {
      for (const { record } of messages)
        total.bytes += copies * (recordBytes(record) + DEATH_HEADERS_BYTES);
      await takeTurn();
      total.isComplete = components.clock.elapsedMs() < endMs;
      if (!total.isComplete) return;
    }
  }
}

/** Leaves out redrives, and the dead letters that a full destination holds up. */
async function* waitingRuns(
  { groups }: Components,
  source: LoadedGroup,
): AsyncGenerator<OffsetRuns> {
  if (!hasDeadLetters(source)) return;
  const plan = source.state.outbox?.plan;
  if (plan && plan.reason !== 'redrive') yield runsOfPlan(plan);
  const query = { kind: 'dead', from: 0, limit: PARKED_PAGE } as const;
  for await (const rows of rowPages(groups, source.entry, query))
    yield runsOfRows(rows.filter(({ blockedBy }) => blockedBy === undefined));
}
