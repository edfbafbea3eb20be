/** Feeds one consumer from a stream, with prefetch as credit and optional offset tracking (SPEC AM14). */
import { type ConsumerName, offset, type StreamName } from '../../core/log/ids.ts';
import type { Gap } from '../../core/log/position.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import { storeOffset } from '../../services/consumers/stored-offsets.ts';
import { type Following, followStream } from '../../services/read/follow-stream.ts';
import { readPage } from '../../services/read/read-page.ts';
import { ignoreMissing } from '../../services/shared/log-error.ts';
import { parsePart } from '../../services/shared/record-headers.ts';
import { loadStream } from '../../services/streams/load-stream.ts';
import {
  coalesce,
  type Outcome,
  recordsOf,
  type Subscription,
  type Write,
} from '../../services/subscriptions/consumer.ts';
import type { WireRecord } from '../../wire/record.ts';
import { streamOptions } from './arguments.ts';
import { asBuffer, SHORT_STRING_BYTES_MAX } from './codec/bytes.ts';
import type { Method } from './codec/methods.ts';
import type { Consumer, GatewayDependencies } from './context.ts';
import { toOutgoing } from './message-mapping.ts';

interface Source {
  readonly stream: StreamName;
  readonly state: StreamState;
  readonly trackedAs: ConsumerName | undefined;
  readonly following: Following;
}

export async function consumeStream(
  gateway: GatewayDependencies,
  { stream, method }: { readonly stream: StreamName; readonly method: Method<'basic.consume'> },
  consumer: Consumer,
): Promise<Subscription> {
  const { components, takeTurn } = gateway;
  const { position, trackedAs, filter } = streamOptions(method, components.dialect);
  const state = await loadStream(components, stream);
  const following = await followStream(components, {
    stream,
    position,
    ifStreamId: state.streamId,
    onGap: 'continue',
    onFuture: 'clamp',
    ...(trackedAs && { consumer: { name: trackedAs, track: true, otherwise: { position } } }),
    ...(filter && { filtering: { filter, takeTurn } }),
  });
  return new StreamSubscription(gateway, { stream, state, trackedAs, following }, consumer);
}

function exchangeOf({ properties }: WireRecord): string {
  const hasOne = properties && asBuffer(properties).includes('"exchange"');
  const { exchange = '' } = hasOne ? Object(parsePart(properties)['amqp']) : {};
  // A message that was republished over HTTP can name anything.
  return Buffer.byteLength(exchange) <= SHORT_STRING_BYTES_MAX ? exchange : '';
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
  #next = 0;
  #isRedelivering = false;
  #resume = () => {};

  constructor(gateway: GatewayDependencies, source: Source, consumer: Consumer) {
    this.#gateway = gateway;
    this.#source = source;
    this.#consumer = consumer;
    this.#follow().catch(consumer.fail);
  }

  wake(): void {
    if (this.#requeued.size === 0) this.#resume();
    else if (!this.#isRedelivering) this.#redeliver().catch(this.#consumer.fail);
  }

  async cancel(): Promise<void> {
    this.#cancelled.abort();
    this.#resume();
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
      if (event.kind === 'gap') this.#reportSkipped(event.gap);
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
      if (this.#consumer.credit() === 0) break;
      const [found] = recordsOf(page.chunks);
      this.#requeued.delete(at);
      // Retention may have dropped the message.
      if (found?.[0] === at) this.#deliver(at, found[1]);
      else {
        this.#open.delete(at);
        this.#reportSkipped({ ...page.gap, requested: at, missing: 1 });
      }
    }
    this.#isRedelivering = false;
    this.#resume();
  }

  /** AMQP cannot tell the consumer. A start below the first retained offset skips nothing, unless it was a stored one. */
  #reportSkipped({ requested, missing, lost }: Omit<Gap, 'firstAvailable'>): void {
    const { stream, trackedAs, following } = this.#source;
    const { gap, resolved } = following.metadata;
    if (requested === gap?.requested && resolved.from !== 'stored') return;
    this.#gateway.components.metrics.reportDrop({
      reason: lost ? 'lost' : 'retention',
      count: missing,
      stream,
      ...(trackedAs && { consumer: trackedAs }),
      offsets: [requested, requested + missing - 1],
    });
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
    if (outcome === 'requeue') this.#requeued.add(at);
    else this.#open.delete(at);
    this.wake();
    return outcome !== 'requeue' && this.#source.trackedAs ? { done: this.#save() } : undefined;
  }

  async #storeOffset(): Promise<void> {
    const { stream, state, trackedAs: name } = this.#source;
    const [next = this.#next] = this.#open;
    if (name)
      await storeOffset(this.#gateway.components, state, {
        stream,
        name,
        kind: 'advance',
        next,
        input: { field: 'x-stream-offset', value: next },
      });
  }
}
