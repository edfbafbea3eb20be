/** Feeds one consumer from a stream, with prefetch as credit and optional offset tracking (SPEC AM14). */

import { readerGeneration } from '../../core/consumers/stored-offset.ts';
import { type ConsumerName, offset, type StreamName } from '../../core/log/ids.ts';
import { isPastEnd } from '../../core/log/position-warnings.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import { storeOffset } from '../../services/consumers/stored-offsets.ts';
import { type Following, followStream } from '../../services/read/follow-stream.ts';
import { readPage } from '../../services/read/read-page.ts';
import { ignoreMissing, LogError } from '../../services/shared/log-error.ts';
import { parsePart } from '../../services/shared/record-headers.ts';
import { loadStream } from '../../services/streams/load-stream.ts';
import {
  coalesce,
  isReturn,
  type Outcome,
  recordsOf,
  type Subscription,
  type Write,
} from '../../services/subscriptions/consumer.ts';
import { asFields } from '../../wire/fields.ts';
import type { WireRecord } from '../../wire/record.ts';
import { isRelativeStart } from '../../wire/relative-start.ts';
import { reportSkipped } from '../sockets/skipped-offsets.ts';
import { asBuffer } from '../sockets/writer.ts';
import { streamOptions } from './arguments.ts';
import { SHORT_STRING_BYTES_MAX } from './codec/bytes.ts';
import type { Method } from './codec/methods.ts';
import type { Consumer, GatewayDependencies } from './context.ts';
import { toOutgoing } from './message-mapping.ts';

interface Source {
  readonly stream: StreamName;
  readonly state: StreamState;
  readonly trackedAs: ConsumerName | undefined;
  /** Starts a read, at the stored offset if it is tracked. */
  readonly follow: () => Promise<Following>;
  readonly following: Following;
}

export async function consumeStream(
  gateway: GatewayDependencies,
  { stream, method }: { readonly stream: StreamName; readonly method: Method<'basic.consume'> },
  consumer: Consumer,
): Promise<Subscription> {
  const { components, takeTurn } = gateway;
  const { position, from, trackedAs, filter } = streamOptions(method, components.dialect);
  const state = await loadStream(components, stream);
  const follow = () =>
    followStream(components, {
      stream,
      position,
      from,
      ifStreamId: state.streamId,
      onGap: 'continue',
      onFuture: 'clamp',
      ...(trackedAs && { consumer: { name: trackedAs, track: true, otherwise: { position } } }),
      ...(filter && { filtering: { filter, takeTurn } }),
    });
  let following = await follow();
  const { resolved, generation } = following.metadata;
  if (trackedAs && isRelativeStart(resolved.from, isPastEnd(following.metadata))) {
    await advance(
      components,
      { stream, state, name: trackedAs },
      { next: resolved.offset, generation },
    );
    // Another consumer with this tag may have stored its start first.
    following = await follow();
  }
  const source = { stream, state, trackedAs, follow, following };
  return new StreamSubscription(gateway, source, consumer);
}

function advance(
  components: GatewayDependencies['components'],
  { stream, state, name }: Pick<Source, 'stream' | 'state'> & { readonly name: ConsumerName },
  { next, generation }: { readonly next: number; readonly generation: number | undefined },
): ReturnType<typeof storeOffset> {
  const input = { field: 'x-stream-offset', value: next };
  return storeOffset(components, state, { stream, name, kind: 'advance', next, generation, input });
}

function exchangeOf({ properties }: WireRecord): string {
  const hasOne = properties && asBuffer(properties).includes('"exchange"');
  const { exchange = '' } = hasOne ? asFields(parsePart(properties)['amqp']) : {};
  // A message that was republished over HTTP can name anything.
  return typeof exchange === 'string' && Buffer.byteLength(exchange) <= SHORT_STRING_BYTES_MAX
    ? exchange
    : '';
}

class StreamSubscription implements Subscription {
  readonly #gateway: GatewayDependencies;
  readonly #source: Source;
  readonly #consumer: Consumer;
  readonly #cancelled = new AbortController();
  /** Unacknowledged offsets in ascending order, including requeued ones. */
  readonly #open = new Set<number>();
  readonly #requeued = new Set<number>();
  readonly #save = coalesce(() => this.#storeOffset().catch(ignoreMissing));
  /** Takes over after a rewind. Open deliveries of this subscription then only return their credit. */
  #successor: Promise<Subscription | undefined> | undefined;
  #generation: number | undefined;
  #next = 0;
  #isRedelivering = false;
  #resume = () => {};

  constructor(gateway: GatewayDependencies, source: Source, consumer: Consumer) {
    this.#gateway = gateway;
    this.#source = source;
    this.#consumer = consumer;
    this.#generation = source.following.metadata.generation;
    this.#follow().catch((error) => {
      if (error instanceof LogError && error.code === 'consumer_rewound') this.#restart();
      else consumer.fail(error);
    });
  }

  wake(): void {
    if (this.#successor !== undefined) void this.#successor.then((successor) => successor?.wake());
    else if (this.#requeued.size === 0) this.#resume();
    else if (!this.#isRedelivering) this.#redeliver().catch(this.#consumer.fail);
  }

  async cancel(): Promise<void> {
    this.#cancelled.abort();
    this.#resume();
    await (await this.#successor)?.cancel();
  }

  /** Continues from the stored offset (SPEC C9). */
  #restart(): void {
    if (this.#cancelled.signal.aborted) return;
    this.#cancelled.abort();
    this.#resume();
    this.#successor = this.#source.follow().then(
      (following) =>
        new StreamSubscription(this.#gateway, { ...this.#source, following }, this.#consumer),
      (error) => void this.#consumer.fail(error),
    );
  }

  get #isBlocked(): boolean {
    return (
      !this.#cancelled.signal.aborted && (this.#requeued.size > 0 || this.#consumer.credit() === 0)
    );
  }

  #woken(): Promise<void> {
    return new Promise((resolve) => {
      this.#resume = resolve;
    });
  }

  async #follow(): Promise<void> {
    const { signal } = this.#cancelled;
    while (this.#isBlocked) await this.#woken();
    await this.#source.following.run(signal, async (event) => {
      if (event.kind === 'gap') reportSkipped(this.#gateway.components, this.#source, event.gap);
      for (const [at, record] of recordsOf(event.kind === 'batch' ? event.chunks : [])) {
        while (this.#isBlocked) await this.#woken();
        if (signal.aborted) return;
        this.#next = at + 1;
        this.#deliver(at, record);
      }
      await this.#gateway.takeTurn();
    });
  }

  /** Reads requeued messages again, so that unacknowledged bodies need not stay in memory. */
  async #redeliver(): Promise<void> {
    const { components, takeTurn } = this.#gateway;
    const {
      stream,
      state: { streamId },
    } = this.#source;
    this.#isRedelivering = true;
    for (const at of this.#requeued) {
      await takeTurn();
      if (this.#consumer.credit() === 0) break;
      const page = await readPage(components.log, {
        stream,
        streamId,
        from: offset(at),
        limit: 1,
        bytesMax: 1,
        firstBytesMax: Number.POSITIVE_INFINITY,
      });
      if (this.#consumer.credit() === 0 || this.#successor !== undefined) break;
      const [found] = recordsOf(page.chunks);
      this.#requeued.delete(at);
      // Retention may have dropped the message.
      if (found?.[0] === at) this.#deliver(at, found[1]);
      else {
        this.#open.delete(at);
        reportSkipped(components, this.#source, { ...page.gap, requested: at, missing: 1 });
      }
    }
    this.#isRedelivering = false;
    this.#resume();
  }

  #deliver(at: number, record: WireRecord): void {
    const redelivered = this.#open.has(at);
    this.#open.add(at);
    this.#consumer.deliver({
      message: { ...toOutgoing(record, { 'x-stream-offset': at }), exchange: exchangeOf(record) },
      redelivered,
      receipt: { settle: (outcome) => this.#settle(at, outcome) },
    });
  }

  #settle(at: number, outcome: Outcome): Write | undefined {
    if (isReturn(outcome)) this.#requeued.add(at);
    else this.#open.delete(at);
    this.wake();
    return !isReturn(outcome) && this.#source.trackedAs ? { done: this.#save() } : undefined;
  }

  async #storeOffset(): Promise<void> {
    const { stream, state, trackedAs: name } = this.#source;
    const [next = this.#next] = this.#open;
    if (name === undefined || this.#successor !== undefined) return;
    const { components } = this.#gateway;
    const { kind, stored } = await advance(
      components,
      { stream, state, name },
      { next, generation: this.#generation },
    );
    if (kind === 'stale') this.#restart();
    else if (this.#generation !== undefined) this.#generation = readerGeneration(stored);
  }
}
