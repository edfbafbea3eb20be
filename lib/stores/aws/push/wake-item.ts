/** The runner's half of the wake-up protocol, and the schedule that covers lost invokes (PROTOCOL R28). */

import { CLOCK_SKEW_MS, isAhead, isWaiting } from '../../../core/clock-skew.ts';
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import {
  type Push,
  RUNNER_LEASE_MS,
  type Sleep,
  type Survey,
  type WakeUp,
} from '../../../ports/push.ts';
import type { AwsContext } from '../aws-context.ts';
import { wakeForDeadlines } from '../delayed/wake-deliverer.ts';
import { hexValue, numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import { queryWindow } from '../shared/scan-position.ts';
import type { Item, Table } from '../shared/table.ts';
import { tailKey, WAKE_SHARDS, wakeKey, wakePartition } from '../shared/table-key.ts';
import { TAIL } from '../streams/tail-item.ts';
import { sameGeneration } from './wake-runner.ts';

/** The attributes of a wake item as paths in an expression. */
const WAKE = {
  /** The highest generation of the tail that a writer has woken the runner for. Every wake item has one. */
  generation: '#g',
  dueMs: '#d',
  /** When the due time was set. */
  dueSetMs: '#t',
  /** Equals the due time if that can wait for the schedule (SPEC PU20). */
  canWaitDueMs: '#z',
  /** The id of the runner that has the lease. */
  runner: '#r',
  leaseEndMs: '#l',
} as const;

/** The attributes that giving up the lease removes. */
const LEASE_PATHS = `${WAKE.runner}, ${WAKE.leaseEndMs}`;

export async function leaseWakeItem(
  { table, clock }: AwsContext,
  id: StreamId,
  { runner, untilMs }: Parameters<Push['lease']>[1],
): Promise<boolean> {
  const nowMs = clock.nowMs();
  const isFreeOrOwn = `attribute_not_exists(${WAKE.runner}) OR ${WAKE.runner} = :runner`;
  // A lease that ends after `:latest` was taken before a clock stepped back.
  const isExpired = `${WAKE.leaseEndMs} <= :now OR ${WAKE.leaseEndMs} > :latest`;
  const { kind } = await table.update(
    {
      key: wakeKey(id),
      update: `SET ${WAKE.runner} = :runner, ${WAKE.leaseEndMs} = :until`,
      condition: `attribute_exists(${WAKE.generation}) AND (${isFreeOrOwn} OR ${isExpired})`,
      values: {
        ':runner': textValue(runner),
        ':until': numberValue(untilMs),
        ':now': numberValue(nowMs),
        ':latest': numberValue(nowMs + RUNNER_LEASE_MS + CLOCK_SKEW_MS),
      },
    },
    'hint',
  );
  return kind === 'done';
}

/** Marks the tail first. A writer that has seen the mark has raised the item's generation, which keeps the item. */
export async function sleepRunner(
  context: AwsContext,
  survey: Survey,
  { runner, dueMs, awaitsAppend, canWait }: Sleep,
): Promise<boolean> {
  const { table } = context;
  if (!(await markTail(table, survey, awaitsAppend))) return false;
  const key = wakeKey(survey.streamId);
  const condition = `${WAKE.runner} = :runner AND ${WAKE.generation} <= :generation`;
  const values = { ':runner': textValue(runner), ':generation': numberValue(survey.generation) };
  if (dueMs === undefined)
    return (await table.delete({ key, condition, values }, 'obsolete')).kind === 'done';
  const waits = canWait && context.runners.invoke !== undefined;
  const update = waits
    ? `SET ${WAKE.dueMs} = :due, ${WAKE.canWaitDueMs} = :due, ${WAKE.dueSetMs} = :now REMOVE ${LEASE_PATHS}`
    : `SET ${WAKE.dueMs} = :due, ${WAKE.dueSetMs} = :now REMOVE ${LEASE_PATHS}, ${WAKE.canWaitDueMs}`;
  const request = {
    key,
    update,
    condition,
    values: { ...values, ':due': numberValue(dueMs), ':now': numberValue(context.clock.nowMs()) },
  };
  if ((await table.update(request, 'hint')).kind === 'conflict') return false;
  if (!waits) await wakeForDeadlines(context, [{ id: survey.streamId, dueMs }]);
  return true;
}

async function markTail(table: Table, survey: Survey, awaitsAppend: boolean): Promise<boolean> {
  const { condition, values } = sameGeneration(survey);
  const { kind } = await table.update(
    {
      key: tailKey(survey.stream),
      update: awaitsAppend
        ? `SET ${TAIL.generation} = :advanced, ${TAIL.sleepingGeneration} = :advanced`
        : `SET ${TAIL.generation} = :advanced REMOVE ${TAIL.sleepingGeneration}`,
      condition: `${TAIL.streamId} = :id AND ${TAIL.next} = :next AND ${TAIL.groups} = :groups AND ${condition}`,
      values: {
        ...values,
        ':advanced': numberValue(survey.generation + 1),
        ':id': hexValue(survey.streamId),
        ':next': numberValue(survey.next),
        ':groups': numberValue(survey.revision),
      },
    },
    'versioned',
  );
  return kind === 'done';
}

export async function resignWakeItem(
  { table, clock }: AwsContext,
  id: StreamId,
  { runner, isGone }: Parameters<Push['resign']>[1],
): Promise<void> {
  const own = { key: wakeKey(id), condition: `${WAKE.runner} = :runner` };
  const values = { ':runner': textValue(runner) };
  const due = { ...values, ':now': numberValue(clock.nowMs()) };
  await (isGone
    ? table.delete({ ...own, values }, 'obsolete')
    : table.update(
        {
          ...own,
          update: `SET ${WAKE.dueMs} = :now, ${WAKE.dueSetMs} = :now REMOVE ${LEASE_PATHS}`,
          values: due,
        },
        'hint',
      ));
}

/** A list stays in use for this long per item, which bounds the cost of polling at about 15 read units a second. */
const REUSE_MS_PER_ITEM = 2;
/** A list then has at most 24,000 items, and is replaced within a minute. More items take turns. */
const ITEMS_PER_PAGE = 2_000;

export function createWakeUpList({
  table,
  clock,
  runners,
}: AwsContext): Pick<Push, 'wakeUps' | 'unfinished'> {
  let items: readonly Item[] = [];
  let leasesAtMs = 0;
  const wakeUps = async (beforeMs: number) => {
    const { listedMs = Number.NEGATIVE_INFINITY } = runners;
    if (clock.elapsedMs() - listedMs >= items.length * REUSE_MS_PER_ITEM) {
      leasesAtMs = clock.nowMs();
      const shards = Array.from({ length: WAKE_SHARDS }, (_, shard) =>
        Array.fromAsync(
          queryWindow(table, { k: wakePartition(shard), limit: ITEMS_PER_PAGE }, leasesAtMs),
        ),
      );
      items = (await Promise.all(shards)).flat();
      runners.listedMs = clock.elapsedMs();
    }
    return items
      .filter((item) => !isWaiting(leaseEndOf(item), leasesAtMs, RUNNER_LEASE_MS))
      .map((item) => decodeWakeUp(item, leasesAtMs))
      .filter(({ dueMs }) => dueMs < beforeMs)
      .sort((a, b) => a.dueMs - b.dueMs);
  };
  return { wakeUps, unfinished: () => items.map((item) => streamId(textOf(item, 's'))) };
}

function leaseEndOf(item: Item): number {
  return item['l'] === undefined ? 0 : numberOf(item, 'l');
}

/** A runner that lost its lease may have started before the due time, and left work behind. */
function decodeWakeUp(item: Item, nowMs: number): WakeUp {
  // `t` is when the due time was set.
  const setMs = leaseEndOf(item) || (item['t'] ? numberOf(item, 't') : 0);
  const dueMs = isAhead(setMs, nowMs) ? nowMs : leaseEndOf(item) || numberOf(item, 'd');
  const canWait = item['z'] !== undefined && numberOf(item, 'z') === dueMs;
  return { streamId: streamId(textOf(item, 's')), dueMs, ...(canWait && { canWait }) };
}
