/** Streams whose delayed messages are numbered, so that a lost, early, repeated or reordered one shows. */
import { encodeTimer } from '../../../lib/aws/delayed/timer-item.ts';
import { TIMER_SHARDS, tailKey, timerShard } from '../../../lib/aws/shared/table-key.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { decodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { batchOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';

const BODY_BYTES = 256;

/** The streams take the shards in turn, from the first on. */
export async function numberedDelays(stage, count: number, prefix = 'delayed') {
  const { setUp, table, clock } = stage;
  const streams = [];
  for (let tried = 0; streams.length < count; tried++) {
    const name = `${prefix}-${tried}`;
    await declareStream(setUp, name, {});
    const { streamId: id } = await setUp.log.tail(name);
    if (timerShard(id) === streams.length % TIMER_SHARDS)
      streams.push({ name, id, sent: 0, accepted: new Map(), arrivals: [] });
  }
  const byTail = new Map(streams.map((stream) => [tailKey(stream.name).k, stream]));
  const totals = { accepted: 0, refused: 0, arrived: 0 };
  table.watch(({ key, after }) => {
    const arrivals = byTail.get(key.k)?.arrivals;
    for (; arrivals && arrivals.length < Number(after.n.L[0].N); totals.arrived++)
      arrivals.push(clock.nowMs());
  });

  async function send(index: number, { dueMs, size = 1 }, store) {
    const stream = streams[index % count];
    const numbers = range(stream.sent, stream.sent + size);
    stream.sent += size;
    const isAccepted = await store(
      stream,
      batchOf(...numbers.map((n) => `${n}`.padEnd(BODY_BYTES))),
    );
    totals[isAccepted ? 'accepted' : 'refused'] += size;
    if (isAccepted) for (const number of numbers) stream.accepted.set(number, dueMs);
  }

  return {
    totals,
    names: streams.map(({ name }) => name),
    /** Writes the item of one message, at no cost and without waking `deliver`. */
    write: (index: number, dueMs: number) =>
      send(index, { dueMs }, ({ name, id }, { records, bytes }) => {
        const heldMs = clock.nowMs();
        const target = { kind: 'stream', name, id };
        const message = { id: setUp.delayedIds.mint(dueMs, heldMs), target, heldMs, bytes };
        const body = { kind: 'inline', record: records };
        return table.put({ item: encodeTimer({ message, jsonChecked: true, body }) });
      }),
    /** One request to the API. */
    publish: (index: number, dueMs: number, size = 1) =>
      send(index, { dueMs, size }, async ({ name }, batch) => {
        const delay = { kind: 'at', ms: dueMs };
        const delayed = range(0, size).map((at) => ({ index: at, field: 'at', delay }));
        const request = { stream: name, batch, delayed };
        return (await stage.request((api) => publishMessages(api, request))) !== undefined;
      }),
    /** Concurrent publishes have no order, so `reordered` counts only for written messages. */
    async check() {
      const found = { lateMs: 0, lost: 0, early: 0, repeated: 0, reordered: 0 };
      for (const stream of streams) {
        const numbers = await storedNumbers(setUp.log, stream);
        for (const [offset, number] of numbers.entries()) {
          const lateMs = stream.arrivals[offset] - stream.accepted.get(number);
          found.lateMs = Math.max(found.lateMs, lateMs);
          found.early += Number(lateMs < 0);
          found.reordered += Number(number < numbers[offset - 1]);
        }
        found.repeated += numbers.length - new Set(numbers).size;
        found.lost += new Set(stream.accepted.keys()).difference(new Set(numbers)).size;
      }
      return found;
    },
  };
}

async function storedNumbers(log, { name, id: streamId }) {
  const numbers: number[] = [];
  const { next: end } = await log.tail(name);
  while (numbers.length < end) {
    const chunks = await log.readChunks({ streamId, from: numbers.length, end, bytesMax: 1 << 22 });
    for (const { body } of chunks.flatMap(decodeBatch)) numbers.push(Number(Buffer.from(body)));
  }
  return numbers;
}
