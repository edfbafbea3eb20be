/**
 * The Schedules port (PROTOCOL R32). A schedule has three items, which change in one transaction: its state (g tag,
 * d JSON), its message (b record, or c if its JSON was validated), and an entry that sorts by the time of its next work.
 */

import { streamId } from '../../../core/log/ids.ts';
import {
  type DamagedSchedule,
  isDamaged,
  type ScheduledMessage,
  wakeMsOf,
} from '../../../core/schedules/schedule.ts';
import type {
  Schedules,
  ScheduleVersion,
  ScheduleWake,
  ScheduleWrite,
} from '../../../ports/schedules.ts';
import { decodeSchedule, decodeScheduledMessage } from '../../format/stored-records.ts';
import type { AwsContext } from '../aws-context.ts';
import {
  putDelayedObject,
  removeBodies,
  storedTimers,
  timerPuts,
} from '../delayed/delayed-bodies.ts';
import { wakeForDeadlines, wakeForDelayed } from '../delayed/wake-deliverer.ts';
import { mintUlid, transactionToken } from '../publish/mint-ulid.ts';
import { bytesValue, textIn, textOf, textValue } from '../shared/attribute.ts';
import { underGeneration } from '../shared/generations.ts';
import type { Item, ItemKey, Table, TransactionStep } from '../shared/table.ts';
import { offsetSortKey } from '../shared/table-key.ts';
import { listByName, queryAll } from '../shared/table-reads.ts';

export const STATES = 'schedules';
/** An occurrence takes four write units of these partitions, and two of the states' partition. */
const WAKE_PARTITIONS = ['schedules.due.0', 'schedules.due.1'] as const;
/** All schedules share the wake flag of the first shard of delayed messages. */
const FLAG_OWNER = streamId('0'.repeat(32));

const stateKey = (name: string): ItemKey => ({ k: STATES, s: name });
const messageKey = (name: string): ItemKey => ({ k: `schedule=${name}`, s: 'm' });

/** The tag keeps a key from ever being used again. */
function wakeKey({ name, tag, wakeMs }: ScheduleWake): ItemKey {
  return { k: WAKE_PARTITIONS[tag < '8' ? 0 : 1], s: `${offsetSortKey(wakeMs)} ${tag} ${name}` };
}

function wakesOf(schedule: ScheduleWrite['before']): ScheduleWake[] {
  // Its entry cannot be found, and is dropped when it is due.
  if (isDamaged(schedule)) return [];
  const wakeMs = schedule && wakeMsOf(schedule);
  return schedule && wakeMs !== undefined ? [{ ...schedule, wakeMs }] : [];
}

function decodeWake(item: Item): ScheduleWake {
  const [time, tag = '', ...name] = textOf(item, 's').split(' ');
  return { wakeMs: Number(time), tag, name: name.join(' ') };
}

function decodeState(item: Item): ScheduleVersion | DamagedSchedule {
  return decodeSchedule(textIn(item, 'd'), { name: textOf(item, 's'), tag: textIn(item, 'g') });
}

function decodeMessage(item: Item | undefined): ScheduledMessage | undefined {
  const record = item?.['c'] ?? item?.['b'];
  return decodeScheduledMessage(record && 'B' in record && record.B, item?.['c'] !== undefined);
}

function put({ k, s }: ItemKey, attributes?: Item) {
  return { kind: 'put', item: { k: textValue(k), s: textValue(s), ...attributes } } as const;
}

export function createAwsSchedules(context: AwsContext): Schedules {
  const { table } = context;
  return {
    // An occurrence takes three write units of its destination's shard, so this leaves a third to other delayed messages.
    gapMs: 4.5,
    async load(name) {
      const items = await table.transactGet([stateKey(name), messageKey(name)]);
      const state = items.find((item) => textOf(item, 'k') === STATES);
      const schedule = state && decodeState(state);
      if (schedule === undefined || isDamaged(schedule)) return schedule;
      return { schedule, message: decodeMessage(items.find((item) => item !== state)) };
    },
    list: (query) =>
      listByName(table, { k: STATES, entriesOf: (items) => items.map(decodeState) }, query),
    save: (write) => save(context, write),
    async wakes(untilMs, limit) {
      const read = async (k: string) => {
        const found: ScheduleWake[] = [];
        const range = { k, to: offsetSortKey(untilMs + 1) };
        for await (const item of queryAll(table, range, () => limit - found.length))
          found.push(decodeWake(item));
        return found;
      };
      const all = (await Promise.all(WAKE_PARTITIONS.map(read))).flat();
      return all.sort((a, b) => a.wakeMs - b.wakeMs).slice(0, limit);
    },
    async dropWake(wake) {
      // Usually a concurrent run has replaced it, and a read is cheaper than a delete.
      if (await table.get(wakeKey(wake))) await table.deleteMany([wakeKey(wake)]);
    },
  };
}

async function save(context: AwsContext, write: ScheduleWrite): Promise<boolean> {
  const { after, occurrence } = write;
  const ulid = mintUlid(context);
  const timers = occurrence ? [{ ...occurrence, message: occurrence }] : [];
  if (occurrence)
    await putDelayedObject(context, timers, { streamId: streamId(occurrence.target.id), ulid });
  const steps = [...stepsOf(write), ...timerPuts(timers, ulid)];
  // The tag is enough for a run that keeps the schedule.
  const isFenced = write.isRequested || !write.before || !after;
  const { table } = isFenced ? underGeneration(context, stateKey(write.name)) : context;
  if ((await table.transact(steps, transactionToken(context))).kind === 'conflict') {
    await removeBodies(
      context,
      storedTimers(timers, ulid),
      write.isRequested ? 'request' : undefined,
    );
    return false;
  }
  await wakeForDelayed(context, timers);
  await wakeForDeadlines(
    context,
    wakesOf(after).map(({ wakeMs }) => ({ id: FLAG_OWNER, dueMs: wakeMs })),
  );
  return true;
}

function* stepsOf({ name, before, after, message }: ScheduleWrite): Generator<TransactionStep> {
  const guard =
    before?.tag !== undefined
      ? { condition: '#g = :read', values: { ':read': textValue(before.tag) } }
      : { condition: 'attribute_not_exists(#g)' };
  if (after)
    yield {
      ...put(stateKey(name), { g: textValue(after.tag), d: textValue(JSON.stringify(after)) }),
      ...guard,
    };
  else {
    yield { kind: 'delete', key: stateKey(name), ...guard };
    yield { kind: 'delete', key: messageKey(name) };
  }
  if (message)
    yield put(messageKey(name), { [message.jsonChecked ? 'c' : 'b']: bytesValue(message.record) });
  for (const wake of wakesOf(before)) yield { kind: 'delete', key: wakeKey(wake) };
  for (const wake of wakesOf(after)) yield put(wakeKey(wake));
}

/** A restore can cut through a transaction, and a schedule without its entry would never run. */
export async function* repairSchedules(table: Table): AsyncGenerator<string> {
  for await (const item of queryAll(table, { k: STATES })) {
    const name = textOf(item, 's');
    if ((await table.get(messageKey(name))) === undefined) {
      await table.delete({ key: stateKey(name) }, 'repair');
      yield `schedule ${JSON.stringify(name)}: removed it, because it was being created or deleted`;
      continue;
    }
    for (const wake of wakesOf(decodeState(item))) {
      if (await table.get(wakeKey(wake))) continue;
      await table.put(put(wakeKey(wake)), 'repair');
      yield `schedule ${JSON.stringify(wake.name)}: restored its next time`;
    }
  }
}
