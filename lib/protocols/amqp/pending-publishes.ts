/** Lets a method wait for the publishes that the server read before it, on any channel (SPEC AM20). */

import { isDefaultExchange } from '../../core/dead-letters/target.ts';
import { parseExchangeName } from '../../core/exchanges/exchange.ts';
import { mayReach } from '../../core/exchanges/route.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Components } from '../../services/components.ts';
import type { Content } from './codec/frames.ts';
import type { Method } from './codec/methods.ts';

/** Counted from the arrival of a channel's oldest pending publish, so a stalled channel delays others only once. */
const WAIT_MS_MAX = 1_000;
/** With more busy exchanges, waiting for all of them is cheaper than reading their bindings. */
const CHECKED_EXCHANGES_MAX = 16;

/** Consecutive publishes of a channel to one exchange, between two methods of any channel. */
interface Run {
  readonly sequence: number;
  readonly readMs: number;
  readonly exchange: string;
  /** For the default exchange, unless a message may name further queues in `CC` or `BCC`. */
  queues: Set<string> | undefined;
  added: number;
  finished: number;
  readonly done: PromiseWithResolvers<void>;
}

const COPIES = Buffer.from('CC');

export class PendingPublishes {
  readonly #components: Components;
  /** Oldest first. Has only the channels with pending publishes. */
  readonly #runsByChannel = new Map<object, Run[]>();
  #sequence = 0;

  constructor(components: Components) {
    this.#components = components;
  }

  /** Gives a method its place. It never waits for a later publish, which may in turn be queued behind a waiting method. */
  nextSequence(): number {
    return ++this.#sequence;
  }

  add(channel: object, { exchange, routingKey }: Method<'basic.publish'>, content: Content): void {
    const runs = this.#runsByChannel.get(channel) ?? [];
    let run = runs.at(-1);
    // A run that is partly stored takes no more, so that the runs of a channel that never pauses end.
    if (run?.sequence !== this.#sequence || run.exchange !== exchange || run.finished > 0) {
      run = this.#startRun(exchange);
      runs.push(run);
      this.#runsByChannel.set(channel, runs);
    }
    run.added++;
    if (run.queues && content.properties.includes(COPIES)) run.queues = undefined;
    run.queues?.add(routingKey);
  }

  /** The channel has stored, discarded or deferred its oldest `count` publishes. */
  finish(channel: object, count: number): void {
    const runs = this.#runsByChannel.get(channel) ?? [];
    let remaining = count;
    for (let run = runs[0]; run; run = runs[0]) {
      const finished = Math.min(remaining, run.added - run.finished);
      run.finished += finished;
      remaining -= finished;
      if (run.finished < run.added) return;
      run.done.resolve();
      runs.shift();
    }
    this.#runsByChannel.delete(channel);
  }

  /** Undefined if there is nothing to wait for. Never rejects. */
  storedBefore(sequence: number, queue: string): Promise<void> | undefined {
    const nowMs = this.#components.clock.elapsedMs();
    const earlier: Run[] = [];
    let endMs = nowMs;
    for (const runs of this.#runsByChannel.values()) {
      const channelEndMs = (runs[0]?.readMs ?? nowMs) + WAIT_MS_MAX;
      if (channelEndMs <= nowMs) continue;
      for (const run of runs) {
        if (run.sequence >= sequence || run.queues?.has(queue) === false) continue;
        earlier.push(run);
        endMs = Math.max(endMs, channelEndMs);
      }
    }
    return earlier.length === 0 ? undefined : this.#wait(earlier, queue, endMs - nowMs);
  }

  async #wait(runs: readonly Run[], queue: string, waitMs: number): Promise<void> {
    const byExchange = Map.groupBy(runs, ({ exchange }) => exchange);
    const waits = [...byExchange].map(async ([exchange, own]) => {
      if (byExchange.size > CHECKED_EXCHANGES_MAX || (await this.#mayReach(exchange, queue)))
        await Promise.all(own.map(({ done }) => done.promise));
    });
    await waitBriefly(this.#components.clock, waits, waitMs);
  }

  async #mayReach(exchange: string, queue: string): Promise<boolean> {
    if (isDefaultExchange(exchange)) return true;
    const parsed = parseExchangeName(exchange);
    const graph = parsed.kind === 'ok' && (await this.#components.exchanges.routes(parsed.name));
    // The publish may be about to create the exchange of a super stream.
    return !graph || mayReach(graph, queue);
  }

  #startRun(exchange: string): Run {
    return {
      sequence: this.#sequence,
      readMs: this.#components.clock.elapsedMs(),
      exchange,
      queues: isDefaultExchange(exchange) ? new Set() : undefined,
      added: 0,
      finished: 0,
      done: Promise.withResolvers(),
    };
  }
}

/** For the writes of other channels, which report their own failures. */
export async function waitBriefly(
  clock: Clock,
  writes: readonly Promise<void>[],
  waitMs: number = WAIT_MS_MAX,
): Promise<void> {
  const timeout = Promise.withResolvers<void>();
  const cancel = clock.alarm(waitMs, timeout.resolve);
  await Promise.race([Promise.allSettled(writes), timeout.promise]);
  cancel();
}
