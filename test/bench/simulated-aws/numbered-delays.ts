/** Targets whose delayed messages are numbered, so that a lost, early, repeated, reordered or cancelled one shows. */

import { cancelDelayed } from '../../../lib/services/delayed/list-delayed.ts';
import { decodeBatch, encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { encodeTimer } from '../../../lib/stores/aws/delayed/timer-item.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { addFindings, noFindings, type SentMessage } from './delay-findings.ts';
import { declareTargets } from './delay-targets.ts';

const BODY_BYTES = 256;
/** For a destination that deduplicates, one of this many messages repeats the value of the one before. */
const DUPLICATE_EVERY = 10;

/** The targets take the shards in turn, from the first on. Methods choose one by `index`, modulo their count. */
export async function numberedDelays(stage, count: number, { prefix = 'delayed', route } = {}) {
  const { setUp, table, clock } = stage;
  const declared = await declareTargets(setUp, { count, prefix, route });
  const targets = declared.map((target) => ({ ...target, sent: [] }));
  const header = route?.settings?.deduplication?.header;
  const copies = route?.bindings ?? 1;
  const totals = { accepted: 0, refused: 0, duplicate: 0, arrived: 0 };
  const cancellations = { done: 0, failed: 0, tooLate: 0, notFound: 0 };
  const destinations = targets.flatMap((target) => target.destinations);
  const arrivalsByTail = new Map(destinations.map((name) => [tailKey(name).k, []]));
  table.watch(({ key, after }) => {
    const arrivals = arrivalsByTail.get(key.k);
    const end = arrivals && Number(after.n.L[0].N);
    for (; arrivals?.length < end; totals.arrived++) arrivals.push(clock.nowMs());
  });

  /** `store` returns the result of the publish, or undefined if it was refused. */
  async function send(index: number, { dueTimes, isPrepared = false }, store) {
    const target = targets[index % count];
    const first = target.sent.length;
    const messages: SentMessage[] = dueTimes.map((dueMs, at) => ({
      number: first + at,
      dueMs,
      sequence: isPrepared ? 'prepared' : first,
      state: 'unconfirmed',
      isOrdered: false,
    }));
    target.sent.push(...messages);
    const result = await store(target, requestOf(messages, header));
    if (result === undefined) {
      totals.refused += messages.length;
      return [];
    }
    for (const message of messages) {
      message.state = header && isDuplicate(message.number) ? 'duplicate' : 'accepted';
      message.isOrdered = clock.nowMs() < message.dueMs;
      totals[message.state]++;
    }
    return result.held.map(({ id, index: at }) => ({ id, message: messages[at] }));
  }

  async function callApi(serve) {
    let result: unknown;
    await stage.request(async (api) => {
      result = await serve(api);
    });
    return result;
  }

  return {
    totals,
    cancellations,
    names: targets.map(({ name }) => name),
    hasDrained: () => totals.arrived >= copies * (totals.accepted - cancellations.done),
    /** Writes the item of one message, at no cost and without waking `deliver`. */
    write: (index: number, dueMs: number) =>
      send(
        index,
        { dueTimes: [dueMs], isPrepared: true },
        async ({ kind, name, id }, { batch }) => {
          const { records, bytes } = batch;
          const heldMs = clock.nowMs();
          const target = { kind, name, id };
          const message = { id: setUp.delayedIds.mint(dueMs, heldMs), target, heldMs, bytes };
          const body = { kind: 'inline', record: records };
          await table.put({ item: encodeTimer({ message, jsonChecked: true, body }) });
          return { held: [{ id: message.id, index: 0 }] };
        },
      ),
    /** One request that takes no time or capacity. Returns a receipt for each message. */
    prepare: (index: number, dueTimes: readonly number[]) =>
      send(index, { dueTimes, isPrepared: true }, ({ publish }, request) =>
        publish(stage.fastApi, request),
      ),
    /** One request to the API. Returns no receipts if it is refused. */
    publish: (index: number, dueTimes: readonly number[], idempotency?: object) =>
      send(index, { dueTimes }, ({ publish }, request) =>
        callApi((api) => publish(api, { ...request, idempotency })),
      ),
    /** One request to the API, for the message of a receipt. */
    async cancel({ id, message }) {
      const isCancelled = await callApi((api) => cancelDelayed(api, id));
      if (isCancelled) {
        message.state = 'cancelled';
        cancellations.done++;
      } else if (isCancelled === undefined) cancellations.failed++;
      else if (clock.nowMs() >= message.dueMs) cancellations.tooLate++;
      else cancellations.notFound++;
    },
    /** A message that is due and still held counts as `overdue`, and as late until now. */
    async check() {
      const found = noFindings();
      const nowMs = clock.nowMs();
      for (const target of targets) {
        const held = await setUp.timers.count(target);
        for (const name of target.destinations) {
          const numbers = await storedNumbers(setUp.log, name);
          const arrivals = arrivalsByTail.get(tailKey(name).k);
          addFindings(found, { sent: target.sent, numbers, arrivals, held, nowMs });
        }
      }
      return found;
    },
  };
}

const isDuplicate = (number: number) => number % DUPLICATE_EVERY === DUPLICATE_EVERY - 1;

function requestOf(messages: readonly SentMessage[], header: string | undefined) {
  const bodies = Buffer.alloc(messages.length * BODY_BYTES);
  const records = messages.map(({ number }, at) => {
    const body = bodies.subarray(at * BODY_BYTES, (at + 1) * BODY_BYTES);
    body.writeUInt32BE(number);
    const record = { body, contentType: 'application/octet-stream' };
    if (header === undefined) return record;
    const value = isDuplicate(number) ? number - 1 : number;
    return { ...record, headers: Buffer.from(JSON.stringify({ [header]: `${value}` })) };
  });
  const delayed = messages.map(({ dueMs: ms }, index) => ({
    index,
    field: 'at',
    delay: { kind: 'at', ms },
  }));
  return { batch: encodeBatch(records, false), delayed };
}

async function storedNumbers(log, name: string) {
  const numbers: number[] = [];
  const { next: end, streamId } = await log.tail(name);
  while (numbers.length < end) {
    const chunks = await log.readChunks({ streamId, from: numbers.length, end, bytesMax: 1 << 22 });
    for (const chunk of chunks)
      for (const { body } of decodeBatch(chunk))
        numbers.push(new DataView(body.buffer, body.byteOffset).getUint32(0));
  }
  return numbers;
}
