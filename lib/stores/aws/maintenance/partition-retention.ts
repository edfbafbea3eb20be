/**
 * Passes the inactive groups of super streams in one run of maintenance (PROTOCOL T8). If each partition read all the
 * others, a run's reads would grow with the square of their number. So the partitions plan on one shared read, which
 * can only keep messages. A trim that passes a group needs a read that follows its plan, and shares that one too.
 */
import type { GroupName } from '../../../core/groups/group.ts';
import { offset, type StreamId } from '../../../core/log/ids.ts';
import { groupRecheckMs } from '../../../core/log/retention.ts';
import { partitionsOf, type SuperStreamId } from '../../../core/super-streams/super-stream.ts';
import type { SuperStreamEntry } from '../../../ports/super-streams.ts';
import type { AwsContext, PartitionSharing } from '../aws-context.ts';
import { readUse, SharedUse, superStreamOf } from '../groups/partition-use.ts';
import { planDrop } from '../segments/retain-stream.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import { advanceFirst } from '../streams/change-tail.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { contextUntil } from './run-context.ts';

const PARTITIONS_AT_ONCE = 32;

interface PlannedTrim {
  readonly stream: CachedStream;
  readonly dropBelow: number;
  readonly passed: readonly GroupName[];
}

export class PartitionRetention {
  readonly #context: AwsContext;
  readonly #trimmed: Set<StreamId>;
  #round: { readonly sharing: PartitionSharing; readonly endMs: number } | undefined;

  /** Adds the partitions that it trims to `trimmed`. */
  constructor(
    context: AwsContext,
    { signal, trimmed }: { readonly signal: AbortSignal; readonly trimmed: Set<StreamId> },
  ) {
    // Shared work outlives the interruption of the task that began it.
    this.#context = contextUntil(context, signal);
    this.#trimmed = trimmed;
  }

  /** A run that lasts until its held partitions are due again starts afresh. */
  sharing(): PartitionSharing {
    const nowMs = this.#context.clock.elapsedMs();
    if (this.#round === undefined || nowMs >= this.#round.endMs)
      this.#round = { sharing: this.#newSharing(), endMs: nowMs + groupRecheckMs() };
    return this.#round.sharing;
  }

  #newSharing(): PartitionSharing {
    const context = this.#context;
    const trims = new Map<SuperStreamId, Promise<void>>();
    return {
      use: new SharedUse(context.table),
      takeOverTrim: async (stream) => {
        const superStream = await superStreamOf(context, stream);
        if (superStream === undefined) return false;
        const trim = trims.get(superStream.superStreamId) ?? this.#trimTogether(superStream);
        trims.set(superStream.superStreamId, trim);
        await trim;
        return true;
      },
    };
  }

  /** Plans every partition, then reads the passed groups again, and then trims. A conflict waits for the next check. */
  async #trimTogether(superStream: SuperStreamEntry): Promise<void> {
    const context = this.#context;
    const use = new SharedUse(context.table);
    const plans = await planTrims({ ...context, partitionSharing: { use } }, superStream);
    const resumed = new Set<GroupName>();
    const passed = new Set(plans.flatMap((plan) => plan.passed));
    for (const group of passed) {
      const query = { superStream, group };
      if ((await readUse(context.table, query)) > (await use.read(query))) resumed.add(group);
    }
    const slots = new Slots(PARTITIONS_AT_ONCE);
    const confirmed = plans.filter((plan) => !plan.passed.some((group) => resumed.has(group)));
    await allEnded(confirmed.map((plan) => slots.run(() => this.#trim(plan))));
  }

  async #trim({ stream, dropBelow }: PlannedTrim): Promise<void> {
    const trim = { before: offset(dropBelow), respectGroups: true };
    if (await advanceFirst(this.#context, stream, trim)) this.#trimmed.add(stream.tail.streamId);
  }
}

/** The trims that pass a group. The others are left to the tasks of their partitions. */
async function planTrims(
  context: AwsContext,
  { name, superStreamId, layout }: SuperStreamEntry,
): Promise<readonly PlannedTrim[]> {
  async function plan(streamId: StreamId): Promise<readonly PlannedTrim[]> {
    // The deadline does not stop the stream loader.
    context.signal?.throwIfAborted();
    const stream = await context.streams.loadById(streamId);
    if (stream === undefined) return [];
    const { dropBelow, passed } = await planDrop(context, stream, { nowMs: context.clock.nowMs() });
    return passed.length > 0 ? [{ stream, dropBelow, passed }] : [];
  }
  const slots = new Slots(PARTITIONS_AT_ONCE);
  // A damaged partition must not hold the others. Its own task reports the failure.
  const plans = partitionsOf(name, superStreamId, layout).map(({ streamId }) =>
    slots.run(() => plan(streamId).catch(() => [])),
  );
  return (await Promise.all(plans)).flat();
}
