/**
 * Invokes the deliverer for messages due before its next scheduled run (PROTOCOL R12a). Messages
 * are stored first, and only the writer that sets the shard's flag invokes. A run that has work
 * to wait for sets the other flags too, so that no second run starts. It clears
 * the flags and polls again before exiting, so no wake-up is lost. If a second run starts anyway, the
 * earlier one leaves the work and the flags to it. A flag is attribute w of
 * an item of its own, because an open plan makes the shard's item costly to read.
 */
import { dueMsOf } from '../../../core/delayed/delayed-id.ts';
import type { DelayTarget } from '../../../core/delayed/delayed-message.ts';
import type { AwsContext } from '../aws-context.ts';
import { numberOf, numberValue } from '../shared/attribute.ts';
import { allEnded } from '../shared/slots.ts';
import type { Item, ItemKey, Table } from '../shared/table.ts';
import { TIMER_SHARDS, timerShard, wakeFlagKey } from '../shared/table-key.ts';
import { keyOf } from '../shared/transaction-visibility.ts';
import type { PlannedTimer } from './timer-item.ts';

/** The deliverer's schedule. */
const POLL_INTERVAL_MS = 60_000;

/** Best effort: the next scheduled run finds the messages anyway. */
export async function wakeForDelayed(
  context: AwsContext,
  timers: readonly PlannedTimer[],
): Promise<void> {
  await wakeForDeadlines(
    context,
    timers.map(({ message: { id, target } }) => ({ id: target.id, dueMs: dueMsOf(id) })),
  );
}

export async function wakeForDeadlines(
  context: AwsContext,
  deadlines: readonly { readonly id: DelayTarget['id']; readonly dueMs: number }[],
): Promise<void> {
  const { wakeDeliverer, clock, table, telemetry } = context;
  if (wakeDeliverer === undefined) return;
  const beforeMs = clock.nowMs() + POLL_INTERVAL_MS;
  const shards = new Set(
    deadlines.filter(({ dueMs }) => dueMs < beforeMs).map(({ id }) => timerShard(id)),
  );
  try {
    for (const shard of shards) {
      const key = await findClearFlag(context, shard);
      if (key === undefined || !(await setWakeFlag(table, key))) continue;
      // Otherwise the flag would suppress the next wake-up.
      if (!(await wakeDeliverer())) return await clearWakeFlag(table, key);
    }
  } catch (error) {
    telemetry.error('waking_failed', { error });
  }
}

export function hasWakeFlag(item: Item | undefined): boolean {
  return flagValueOf(item) > 0;
}

function flagValueOf(item: Item | undefined): number {
  return item === undefined ? 0 : numberOf(item, 'w');
}

/** Returns the key of the flag's item, or undefined if the flag is set. */
async function findClearFlag({ table }: AwsContext, shard: number): Promise<ItemKey | undefined> {
  const key = wakeFlagKey(shard);
  // A failed condition would be billed as a write.
  return hasWakeFlag(await table.get(key)) ? undefined : key;
}

/** Returns false if another process has set it. */
async function setWakeFlag(table: Table, key: ItemKey): Promise<boolean> {
  const flagged = await table.update(
    {
      key,
      update: 'SET #w = :one',
      condition: 'attribute_not_exists(#w) OR #w < :one',
      values: { ':one': numberValue(1) },
    },
    'hint',
  );
  return flagged.kind === 'done';
}

async function clearWakeFlag(table: Table, key: ItemKey): Promise<void> {
  await table.update(
    {
      key,
      update: 'SET #w = :zero',
      condition: 'attribute_exists(#k) AND #w > :zero',
      values: { ':zero': numberValue(0) },
    },
    'hint',
  );
}

/** The deliverer's side: tracks the wake flags that it has set or seen, so that it can clear them. */
export class WakeFlags {
  readonly #context: AwsContext;
  /** A poll removes none, because it may have been read before a flag was set. */
  readonly #flagged = new Map<string, ItemKey>();
  /** The time of this run's end, which it wrote into the first shard's flag. A later run replaces it. */
  #mark: { readonly key: ItemKey; readonly endMs: number } | undefined;
  /** The highest value of a flag in the polls since the mark was last written or read. */
  #polledEndMs = 0;

  constructor(context: AwsContext) {
    this.#context = context;
  }

  seen(flagged: readonly Item[]): void {
    for (const item of flagged) this.#track(keyOf(item));
    this.#polledEndMs = Math.max(this.#polledEndMs, ...flagged.map(flagValueOf));
  }

  #track(key: ItemKey): void {
    this.#flagged.set(`${key.k} ${key.s}`, key);
  }

  /** Sets the flags that it can set in time. Never rejects, because a clear flag only costs a further run. */
  async set(untilElapsedMs: number, runEndMs: number): Promise<void> {
    this.#mark = undefined;
    const writes = Array.from({ length: TIMER_SHARDS }, (_, shard) =>
      this.#setInTime(shard, untilElapsedMs).catch(this.#warn),
    );
    await Promise.all(writes);
    await this.#markAsLatest(runEndMs).catch(this.#warn);
    this.#polledEndMs = 0;
  }

  /** Whether a poll has shown the mark of a run that can outlast this one. Only a hint, because that run may have ended. */
  hasSeenSuccessor(): boolean {
    return this.#polledEndMs > (this.#mark?.endMs ?? Number.POSITIVE_INFINITY);
  }

  /** Returns true if that run's mark is still there. That run has then yet to clear the flags and poll, so this one can end. */
  async handOver(): Promise<boolean> {
    const mark = this.#mark;
    this.#polledEndMs = 0;
    if (mark === undefined || (await this.#read(mark.key)) <= mark.endMs) return false;
    this.#flagged.clear();
    return true;
  }

  /** For a run whose time is up. Clears the flags unless a later run stands for them, because the schedule can be late. */
  async leave(): Promise<void> {
    const mark = this.#mark;
    if (mark && (await this.#read(mark.key)) === mark.endMs) await this.clear().catch(this.#warn);
  }

  /** Returns 0 if the read fails. */
  async #read(key: ItemKey): Promise<number> {
    try {
      return flagValueOf(await this.#context.table.get(key));
    } catch (error) {
      this.#warn(error);
      return 0;
    }
  }

  readonly #warn = (error: unknown): void =>
    this.#context.telemetry.warn('wake_flag_failed', { error });

  /** Never sets a clear flag, so a late write suppresses no wake-up. */
  async #markAsLatest(endMs: number): Promise<void> {
    const { table } = this.#context;
    const key = wakeFlagKey(0);
    this.#mark = { key, endMs };
    // Earlier runs rely on this one to clear its mark, even if no poll has shown that flag.
    this.#track(key);
    const values = { ':mark': numberValue(endMs), ':zero': numberValue(0) };
    await table.update({ key, update: 'SET #w = :mark', condition: '#w > :zero', values }, 'hint');
  }

  async #setInTime(shard: number, untilElapsedMs: number): Promise<void> {
    const { table, clock } = this.#context;
    const isLate = (): boolean => clock.elapsedMs() > untilElapsedMs;
    const key = await findClearFlag(this.#context, shard);
    if (key === undefined || isLate()) return;
    // Before the write, whose response may be lost.
    this.#track(key);
    try {
      await setWakeFlag(table, key);
    } finally {
      // Whatever the outcome: a write that was sent twice conflicts with itself.
      if (isLate()) await clearWakeFlag(table, key);
    }
  }

  /** Returns true if any flag was set, in which case the caller must poll again. */
  async clear(): Promise<boolean> {
    const keys = [...this.#flagged.values()];
    await allEnded(keys.map((key) => clearWakeFlag(this.#context.table, key)));
    this.#flagged.clear();
    // A runner may have gone to sleep since the last list, and found its flag set.
    if (keys.length > 0) this.#context.runners.listedMs = undefined;
    return keys.length > 0;
  }
}
