/**
 * The ids of a named publisher, either supplied per message or continued from the highest that the stream has recorded.
 * Only one publisher may use a name at a time (SPEC D2, D3).
 */
import { badAnswer, ClientError, invalid } from '../shared/client-error.ts';
import { retried } from '../transport/retry.ts';
import { type DeliveryTools, type Destination, destinationPath } from './publish-delivery.ts';

export class PublishingSequence {
  readonly #tools: DeliveryTools;
  readonly #target: Destination;
  readonly #isFirstGiven: boolean;
  /** Undefined until loaded from the stream. */
  #next: number | undefined;
  #lastGiven: number | undefined;
  #mode: 'undecided' | 'given' | 'counted' = 'undecided';

  constructor(tools: DeliveryTools, target: Destination, firstId: number | undefined) {
    this.#tools = tools;
    this.#target = target;
    this.#isFirstGiven = firstId !== undefined;
    this.#next = firstId;
  }

  /** Whether ids continue from the stream's record. An unexpected duplicate then means that the name is shared. */
  isContinued(): boolean {
    return this.#mode === 'counted' && !this.#isFirstGiven;
  }

  /** Validates a message's id. Must be called in publish order. */
  admit(given: number | undefined): void {
    const mode = given === undefined ? 'counted' : 'given';
    if (this.#mode !== 'undecided' && this.#mode !== mode) {
      throw invalid('publishingId', 'publishingId must be set on every message or on none');
    }
    if (given !== undefined) this.#admitGiven(given);
    this.#mode = mode;
  }

  #admitGiven(id: number): void {
    if (!Number.isSafeInteger(id) || id < 0) {
      throw invalid('publishingId', 'publishingId must be an integer from 0 to 2^53 - 1');
    }
    if (this.#lastGiven !== undefined && id <= this.#lastGiven) {
      throw invalid(
        'publishingId',
        `publishingId must increase: got ${id} after ${this.#lastGiven}`,
      );
    }
    this.#lastGiven = id;
  }

  /** Reserves `count` consecutive ids and returns the first. Ids of rejected messages are not reused. */
  async take(count: number): Promise<number> {
    const first = this.#next ?? (await this.#highest()) + 1;
    this.#next = first + count;
    return first;
  }

  /** -1 when the stream does not know the name. */
  async #highest(): Promise<number> {
    const { name = '', create } = this.#target;
    const { transport, retrying, signal } = this.#tools;
    const path = destinationPath(this.#target, 'publishers', name);
    try {
      const response = await retried(retrying, signal, () =>
        transport.exchange({ method: 'GET', path, signal }),
      );
      return parseHighest(response.bytes);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.code === 'publisher_not_found') return -1;
      if (error.code === 'stream_not_found' && create) return -1;
      throw error;
    }
  }
}

/** A super stream has the highest id of all partitions in `max`. */
function parseHighest(bytes: Uint8Array): number {
  const id = /"(?:publishing_id|max)":([0-9]{1,16})[,}]/.exec(new TextDecoder().decode(bytes))?.[1];
  if (id !== undefined && Number.isSafeInteger(Number(id))) return Number(id);
  throw badAnswer('the publisher has no publishing_id');
}
