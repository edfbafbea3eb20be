/**
 * A stream whose load is too large to publish. It writes the index items, seals and tasks that its publishes would, and
 * each ref stands for `weight` of them. Its chunks exist only as names, which scaled-stage.ts serves.
 */

import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { putDue, scheduleSegments } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { loadDrafts } from '../../../lib/stores/aws/segments/draft-list.ts';
import { areSmall, scheduleDraft } from '../../../lib/stores/aws/segments/draft-schedule.ts';
import { encodeSegment, pieceValue } from '../../../lib/stores/aws/segments/segment-item.ts';
import { sealedFrom } from '../../../lib/stores/aws/segments/stream-segments.ts';
import { listValue, numberValue } from '../../../lib/stores/aws/shared/attribute.ts';
import { controlKey, tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { encodeIndexItem } from '../../../lib/stores/aws/streams/stream-index.ts';
import {
  chunkObjectName,
  parseChunkObjectName,
  segmentObjectName,
} from '../../../lib/stores/format/object-key.ts';
import { SegmentBuilder } from '../../../lib/stores/format/segments/segment-builder.ts';
import { encodeUlid } from '../../../lib/stores/format/ulid.ts';
import { batchOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';

const REFS_PER_ITEM = 16;
const SEGMENT_BYTES = 64 * 1024 * 1024;

export class BusyStream {
  streamId;
  /** The number of refs. */
  next = 0;
  /** The offsets of the deleted chunks. */
  readonly deleted = new Set<number>();
  readonly #stage;
  readonly #name: string;
  readonly #refBytes: number;
  /** The time of each index item. */
  readonly #times: number[] = [];
  #segment = { first: 0, bytesMax: SEGMENT_BYTES };
  #isPouring = false;

  constructor(stage, name: string) {
    this.#stage = stage;
    this.#name = name;
    this.#refBytes = stage.scale.weight * stage.scale.bytes;
  }

  /** The first segment has only this fraction of the usual size, so that streams do not seal together. */
  async declare(firstFraction = 1) {
    const { setUp, busyStreams } = this.#stage;
    await declareStream(setUp, this.#name, {});
    this.streamId = (await setUp.log.tail(this.#name)).streamId;
    this.#segment.bytesMax *= firstFraction;
    busyStreams.set(this.streamId, this);
    return this;
  }

  /** Writes a past of `ms` at this rate, with a collection that is due now. A packed past ends with its last segment. */
  async seed({ rate, ms, isPacked }) {
    const nowMs = this.#stage.clock.nowMs();
    for (let timeMs = nowMs - ms; timeMs < nowMs; timeMs += this.#gapMs(rate))
      await this.#addItem(Math.floor(timeMs), isPacked);
    if (isPacked) {
      const restBytes = SEGMENT_BYTES - (this.next - this.#segment.first) * this.#refBytes;
      this.#segment.bytesMax = 0;
      await this.#addItem(nowMs, true);
      this.#segment.bytesMax = restBytes;
    }
    await this.#writeTail();
    await putDue(this.#context(), { kind: 'removal', streamId: this.streamId, dueMs: nowMs });
  }

  async pour(rate: number) {
    const { clock, sleep } = this.#stage;
    for (this.#isPouring = true; this.#isPouring; await sleep(Math.floor(this.#gapMs(rate)))) {
      const refs = await this.#addItem(clock.nowMs(), false);
      await this.#writeTail(refs[0].opensSegment);
      if (areSmall(refs)) await scheduleDraft(this.#context(), this.streamId);
    }
  }

  stop() {
    this.#isPouring = false;
  }

  /** The refs that are in neither a piece nor a draft, the age of the oldest, and deleted chunks that no piece has. */
  async backlog() {
    const { table, clock } = this.#stage;
    const segments = await Array.fromAsync(sealedFrom(table, this.streamId, 0));
    const pieces = segments.flatMap((segment) => segment.pieces);
    const { drafts } = await loadDrafts(table, this.streamId);
    const spans = [...pieces, ...drafts, { base: this.next, end: this.next }];
    const backlog = { refs: 0, ageMs: 0, lost: 0 };
    let covered = 0;
    for (const { base, end } of spans.sort((a, b) => a.base - b.base)) {
      if (base > covered) {
        backlog.refs += base - covered;
        backlog.ageMs ||= clock.nowMs() - this.#timeOf(covered);
      }
      covered = Math.max(covered, end);
    }
    for (let offset = pieces.at(-1)?.end ?? 0; offset < this.next; offset++)
      if (this.deleted.has(offset)) backlog.lost++;
    return backlog;
  }

  offsetOf(name: string): number {
    return Buffer.from(parseChunkObjectName(name).ulid).readUInt32BE(12);
  }

  /** The names of the remaining chunks, in order. */
  *namesAfter(after = '') {
    let low = 0;
    for (let high = this.next; low < high;) {
      const middle = (low + high) >> 1;
      if (this.#nameOf(middle) > after) high = middle;
      else low = middle + 1;
    }
    for (let offset = low; offset < this.next; offset++)
      if (!this.deleted.has(offset)) yield this.#nameOf(offset);
  }

  async #addItem(timeMs: number, isPacked: boolean) {
    const base = this.next;
    const { first, bytesMax } = this.#segment;
    const seals = (base - first) * this.#refBytes >= bytesMax;
    const timeBelowMs = this.#times.at(-1) ?? 0;
    this.#times.push(timeMs);
    const refs = range(base, base + REFS_PER_ITEM).map((offset) => ({
      ulid: this.#ulidOf(offset),
      count: 1,
      bytes: this.#refBytes,
      timeMs,
      opensSegment: offset === base && (seals || base === 0),
    }));
    await this.#stage.table.put({
      item: encodeIndexItem(this.streamId, { base, timeBelowMs, refs }),
    });
    if (seals) await this.#seal(isPacked);
    this.next += REFS_PER_ITEM;
    return refs;
  }

  async #seal(isPacked: boolean) {
    const { table, objects } = this.#stage;
    const { streamId, next: end } = this;
    const { first } = this.#segment;
    const bytesThrough = end * this.#refBytes;
    const item = encodeSegment(streamId, {
      first,
      end,
      bytes: (end - first) * this.#refBytes,
      bytesThrough,
      firstTimeMs: this.#timeOf(first),
      lastTimeMs: this.#timeOf(end - 1),
    });
    if (isPacked) {
      const count = end - first;
      const builder = new SegmentBuilder(first, SEGMENT_BYTES);
      const batch = batchOf(...Array(count).fill('event'));
      const blocks = builder.add({ ...batch, base: first, timeMs: this.#timeOf(first) });
      const { rest, indexStart } = builder.finish();
      const bytes = Buffer.concat([blocks, rest].flat());
      const piece = { ulid: this.#ulidOf(end), count, bytes: bytes.length, indexStart };
      await objects.put(segmentObjectName({ streamId, first, end, ulid: piece.ulid }), bytes);
      Object.assign(item, { o: listValue(pieceValue(piece)), p: numberValue(this.#timeOf(end)) });
    } else await scheduleSegments(this.#context(), streamId);
    await table.put({ item });
    await table.update({
      key: controlKey(streamId),
      update: 'SET #se = :end, #sy = :bytes',
      values: { ':end': numberValue(end), ':bytes': numberValue(bytesThrough) },
    });
    this.#segment = { first: end, bytesMax: SEGMENT_BYTES };
  }

  async #writeTail(isOpened = false) {
    const { first } = this.#segment;
    const segment = [first + 1, first * this.#refBytes, this.#timeOf(first)];
    await this.#stage.table.update({
      key: tailKey(this.#name),
      update:
        'SET #n[0] = :next, #b = :next, #l = :last, #y = :bytes, #a = :time, #g = :segment ADD #w :work',
      values: {
        ':next': numberValue(this.next),
        ':last': numberValue(this.next - 1),
        ':bytes': numberValue(this.next * this.#refBytes),
        ':time': numberValue(this.#times.at(-1)),
        ':segment': listValue(...segment.map(numberValue)),
        ':work': numberValue(Number(isOpened)),
      },
    });
  }

  #context() {
    const { table, clock, setUp } = this.#stage;
    return { table, clock, random: setUp.random };
  }

  #gapMs(rate: number) {
    return (1_000 * REFS_PER_ITEM * this.#stage.scale.weight) / rate;
  }

  #timeOf(offset: number) {
    return this.#times[Math.floor(offset / REFS_PER_ITEM)];
  }

  #ulidOf(offset: number) {
    return encodeUlid(this.#timeOf(offset), offset.toString(16).padStart(20, '0'));
  }

  #nameOf(offset: number) {
    return chunkObjectName({ streamId: this.streamId, ulid: this.#ulidOf(offset) });
  }
}
