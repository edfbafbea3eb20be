/** The streams of a case's group: one stream, or the partitions of a super stream. Each has a retention limit. */
import assert from 'node:assert/strict';
import { ok } from '../support/queues/queue-steps.ts';
import type { Row } from './pairwise.ts';
import type { Server } from './server.ts';

export class Partition {
  readonly stream: string;
  readonly #server: Server;
  /** By offset. */
  readonly ids: string[] = [];
  /** Each publish opens a segment. */
  readonly #segmentStarts: number[] = [];
  #first = 0;

  constructor(server: Server, stream: string) {
    this.#server = server;
    this.stream = stream;
  }

  get groupPath(): string {
    return `/v1/streams/${this.stream}/groups/workers`;
  }

  append(ids: string[]): void {
    if (ids.length > 0) this.#segmentStarts.push(this.ids.length);
    this.ids.push(...ids);
  }

  /** Applies retention. Returns the messages that the stream has lost since the last call. */
  async retain(): Promise<string[]> {
    const { log, clock } = this.#server.components;
    const { first } = await log.retain((await log.tail(this.stream)).streamId, clock.nowMs());
    const removed = this.ids.slice(this.#first, first);
    this.#first += removed.length;
    return removed;
  }

  async hasLost(id: string): Promise<boolean> {
    const { first } = await this.#server.components.log.tail(this.stream);
    return this.ids.indexOf(id) < first;
  }

  async totals() {
    const { groups, log } = this.#server.components;
    const { streamId } = await log.tail(this.stream);
    return (await groups.load(streamId, 'workers')).state.totals;
  }

  async deadIds(): Promise<string[]> {
    const { items } = await ok(this.#server, `GET ${this.groupPath}/deliveries?status=dead`);
    return items.map(({ offset }) => this.ids[offset]);
  }

  /** Returns how many were redriven. */
  async redrive(ids: string[]): Promise<number> {
    const offsets = ids.map((id) => this.ids.indexOf(id));
    return (await ok(this.#server, `POST ${this.groupPath}/redrive`, { offsets })).redriven;
  }

  /** With nothing left to finish and any `max_age` passed, the stream keeps only the segments that its length needs (SPEC T3). */
  checkShrunk(limit: Row): void {
    const keptFrom = this.ids.length - (limit.max_length ?? 0);
    const first = this.#segmentStarts.findLast((start) => start <= keptFrom) ?? 0;
    assert.equal(this.#first, first, `${this.stream} starts at ${this.#first}, not at ${first}`);
  }
}
