/**
 * Invokes the deliverer for messages due before its next scheduled run (PROTOCOL R12a). Messages
 * are stored first, and only the writer that sets the shard's flag invokes. The deliverer clears
 * the flag and polls again before exiting, so no wake-up is lost.
 */
import { dueMsOf } from '../../core/delayed/delayed-id.ts';
import type { DelayTarget } from '../../core/delayed/delayed-message.ts';
import type { AwsContext } from '../aws-context.ts';
import { numberOf, numberValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { shardKey, timerShard } from '../shared/table-key.ts';
import { newShard } from './shard-item.ts';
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
      if (!(await setWakeFlag(table, shard))) continue;
      // Otherwise the flag would suppress the next wake-up.
      if (!(await wakeDeliverer())) return await clearWakeFlag(table, shard);
    }
  } catch (error) {
    telemetry.error('waking_failed', { error });
  }
}

/** Returns false if the flag was already set. */
async function setWakeFlag(table: Table, shard: number): Promise<boolean> {
  // A failed condition is billed as a write of the whole item, which an open plan makes large.
  const item = await table.get(shardKey(shard));
  if (item === undefined) {
    if ((await table.put(newShard(shard, true), 'versioned')).kind === 'done') return true;
  } else if (numberOf(item, 'w') > 0) return false;
  const flagged = await table.update(
    {
      key: shardKey(shard),
      update: 'SET #w = :one',
      condition: 'attribute_exists(#k) AND #w < :one',
      values: { ':one': numberValue(1) },
    },
    'hint',
  );
  return flagged.kind === 'done';
}

async function clearWakeFlag(table: Table, shard: number): Promise<void> {
  await table.update(
    {
      key: shardKey(shard),
      update: 'SET #w = :zero',
      condition: 'attribute_exists(#k) AND #w > :zero',
      values: { ':zero': numberValue(0) },
    },
    'hint',
  );
}

/** Tracks the shards whose wake flag was set at the last poll, so that the deliverer can clear them. */
export class WakeFlags {
  readonly #table: Table;
  readonly #flagged = new Set<number>();

  constructor(table: Table) {
    this.#table = table;
  }

  seen(shard: number, isSet: boolean): void {
    if (isSet) this.#flagged.add(shard);
    else this.#flagged.delete(shard);
  }

  /** Returns true if any flag was set, in which case the caller must poll again. */
  async clear(): Promise<boolean> {
    const shards = [...this.#flagged];
    for (const shard of shards) await clearWakeFlag(this.#table, shard);
    this.#flagged.clear();
    return shards.length > 0;
  }
}
