/** Keeps the invocations of the push function within the stage's limit, with one item for each slot (PROTOCOL R28a). */

import { isWaiting } from '../../../core/clock-skew.ts';
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import { splitInvocations } from '../../../core/push/invocations.ts';
import type { Slot, SlotInbox } from '../../../ports/push.ts';
import type { AwsContext } from '../aws-context.ts';
import { numberOf, numberValue, setOf, textOf, textValue } from '../shared/attribute.ts';
import type { Attribute, Item } from '../shared/table.ts';
import { slotKey, WAKE_SHARDS, wakeKey } from '../shared/table-key.ts';

/** The attributes of a slot item as paths in an expression. */
const SLOT = {
  /** The id of the invocation that holds the slot. */
  holder: '#h',
  leaseEndMs: '#l',
  /** The streams whose runners the holder has yet to start. */
  waiting: '#w',
  /** The latest holder that has begun to run. */
  begunHolder: '#r',
} as const;

const LEASE_MS = 10_000;
const RENEWAL_MS = 3_000;
/** A process that wakes only one stream, and found it alone, looks again after this long. */
const ALONE_MS = 300_000;

/** Call after the stream's wake item is written. */
export async function placeRunner(context: AwsContext, id: StreamId): Promise<void> {
  const { table, clock, random, runners } = context;
  const { own, slots } = splitInvocations(runners.invocationsMax);
  if (own > 0 && (await hasRoom(context, id, own / WAKE_SHARDS)))
    return void (await runners.invoke?.({ stream_id: id }));
  // The partitions of a super stream differ in their last digits.
  const slot = { index: Number.parseInt(id.slice(-8), 16) % slots, holder: random.hex128() };
  const takeIfFree = [
    `${SLOT.holder} = if_not_exists(${SLOT.holder}, :holder)`,
    `${SLOT.leaseEndMs} = if_not_exists(${SLOT.leaseEndMs}, :until)`,
  ];
  const { item = {} } = await table.update(
    {
      key: slotKey(slot.index),
      update: `SET ${takeIfFree.join(', ')} ADD ${SLOT.waiting} :ids`,
      values: { ...leaseOf(context, slot), ':ids': idSet([id]) },
    },
    'hint',
  );
  const holder = textOf(item, 'h');
  if (holder === slot.holder) await invokeHolder(context, slot, id);
  else if (!isWaiting(numberOf(item, 'l'), clock.nowMs(), LEASE_MS))
    await passOn(context, { ...slot, holder }, id);
}

/** Whether the stream's partition has at most `max` wake items, including its own. */
async function hasRoom(context: AwsContext, id: StreamId, max: number): Promise<boolean> {
  const { table, clock, runners } = context;
  if (runners.alone?.id === id && isWaiting(runners.alone.untilMs, clock.nowMs(), ALONE_MS))
    return true;
  const { items } = await table.query({ k: wakeKey(id).k, limit: max + 1 });
  runners.alone = items.length > 1 ? undefined : { id, untilMs: clock.nowMs() + ALONE_MS };
  return items.length <= max;
}

function idSet(ids: readonly StreamId[]): Attribute {
  return { BS: ids.map((id) => Buffer.from(id, 'hex')) };
}

function waitingOf(item: Item): readonly StreamId[] {
  const ids = setOf(item, 'w').map((bytes) => streamId(Buffer.from(bytes).toString('hex')));
  return ids.sort();
}

function leaseOf({ clock }: AwsContext, { holder }: Slot): Item {
  return { ':holder': textValue(holder), ':until': numberValue(clock.nowMs() + LEASE_MS) };
}

/** Gives the slot to a new invocation, unless another process has done so. */
async function passOn(context: AwsContext, { index, holder }: Slot, id: StreamId): Promise<void> {
  const slot = { index, holder: context.random.hex128() };
  const { kind } = await context.table.update(
    {
      key: slotKey(index),
      update: `SET ${SLOT.holder} = :holder, ${SLOT.leaseEndMs} = :until`,
      condition: `${SLOT.holder} = :before OR ${SLOT.holder} = :holder`,
      values: { ...leaseOf(context, slot), ':before': textValue(holder) },
    },
    'hint',
  );
  if (kind === 'done') await invokeHolder(context, slot, id);
}

async function invokeHolder(context: AwsContext, slot: Slot, id: StreamId): Promise<void> {
  if (await context.runners.invoke?.({ stream_id: id, slot })) return;
  // Otherwise the lease would suppress the next invoke.
  const values = { ':holder': textValue(slot.holder), ':zero': numberValue(0) };
  const request = {
    update: `SET ${SLOT.leaseEndMs} = :zero`,
    condition: `${SLOT.holder} = :holder`,
    values,
  };
  await context.table.update({ key: slotKey(slot.index), ...request }, 'hint');
}

/**
 * An invocation that Lambda starts late finds its slot passed on, to one that will be just as late. So it takes the slot
 * back, unless that one has begun. Returns the item as it then is.
 */
async function takeBack(context: AwsContext, slot: Slot): Promise<Item | undefined> {
  const hasNotBegun = `attribute_not_exists(${SLOT.begunHolder}) OR ${SLOT.begunHolder} <> ${SLOT.holder}`;
  const { item } = await context.table.update(
    {
      key: slotKey(slot.index),
      update: `SET ${SLOT.holder} = :holder, ${SLOT.begunHolder} = :holder, ${SLOT.leaseEndMs} = :until`,
      condition: `attribute_exists(${SLOT.holder}) AND (${hasNotBegun})`,
      values: leaseOf(context, slot),
    },
    'hint',
  );
  return item;
}

export function openInbox(context: AwsContext, slot: Slot): SlotInbox {
  const { table, clock } = context;
  const key = slotKey(slot.index);
  const isHeld = (item?: Item): item is Item => !!item && textOf(item, 'h') === slot.holder;
  let last = '';
  let hasBegun = false;
  return {
    invocationsMax: context.runners.invocationsMax,
    async take(max) {
      const read = await table.get(key);
      const isLate = !hasBegun && read !== undefined && !isHeld(read);
      const item = isLate ? await takeBack(context, slot) : read;
      hasBegun = true;
      if (!isHeld(item)) return undefined;
      // A set has no order of arrival, so the streams take turns.
      const all = waitingOf(item);
      const ids = [...all.filter((id) => id > last), ...all.filter((id) => id <= last)].slice(
        0,
        max,
      );
      last = ids.at(-1) ?? last;
      const renewalMs = numberOf(item, 'l') - LEASE_MS + RENEWAL_MS;
      const isFresh = isWaiting(renewalMs, clock.nowMs(), RENEWAL_MS);
      if (ids.length === 0 && isFresh) return [];
      const { kind } = await table.update(
        {
          key,
          update: `SET ${SLOT.leaseEndMs} = :until, ${SLOT.begunHolder} = :holder${ids.length > 0 ? ` DELETE ${SLOT.waiting} :ids` : ''}`,
          condition: `${SLOT.holder} = :holder`,
          values: { ...leaseOf(context, slot), ...(ids.length > 0 && { ':ids': idSet(ids) }) },
        },
        'hint',
      );
      return kind === 'done' ? ids : undefined;
    },
    async leave() {
      const condition = `${SLOT.holder} = :holder AND attribute_not_exists(${SLOT.waiting})`;
      const values = { ':holder': textValue(slot.holder) };
      const { kind, item } = await table.delete({ key, condition, values }, 'hint');
      const [waiting] = kind === 'conflict' && isHeld(item) ? waitingOf(item) : [];
      if (waiting) await passOn(context, slot, waiting);
    },
  };
}
