/**
 * Combines the offsets of clients that store one after every message and expect no answer. Each consumer has one write
 * in flight, and only its latest value waits (SPEC RS12).
 */
import type { ConsumerName, StreamName } from '../../core/log/ids.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import { quote } from '../../core/quote.ts';
import type { Components } from '../components.ts';
import { invalid, LogError } from '../shared/log-error.ts';
import { loadStream } from '../streams/load-stream.ts';
import { storeOffset } from './stored-offsets.ts';

/** The pause after each write on a store that bills them. */
const PAUSE_MS = 1_000;

export interface PendingOffset {
  readonly stream: StreamName;
  readonly name: ConsumerName;
  /** The first unread offset. */
  readonly next: number;
  /** Identifies the connection. */
  readonly writer: object;
  /** A failed write is not repeated, because another server may have stored a newer offset by then. */
  report(error: unknown): void;
}

interface Slot {
  latest: PendingOffset;
  /** Set while `latest` waits for a write to start. */
  waiting: PromiseWithResolvers<void> | undefined;
  /** Resolves when `latest` is written or has failed. */
  written: Promise<void>;
  /** Aborted to end the pause before the next write. */
  pause: AbortController;
}

export class PendingOffsets {
  readonly #components: Components;
  readonly #pauseMs: number;
  readonly #slots = new Map<string, Slot>();

  constructor(components: Components, { isBilled }: { readonly isBilled: boolean }) {
    this.#components = components;
    this.#pauseMs = isBilled ? PAUSE_MS : 0;
  }

  /** Returns a promise only if this starts the consumer's writes. It resolves after the first. */
  set(latest: PendingOffset): Promise<void> | undefined {
    const key = `${latest.stream}\0${latest.name}`;
    const existing = this.#slots.get(key);
    const waiting = existing?.waiting ?? Promise.withResolvers<void>();
    const update = { latest, waiting, written: waiting.promise };
    if (existing) return void Object.assign(existing, update);
    const slot = { ...update, pause: new AbortController() };
    this.#slots.set(key, slot);
    void this.#drain(key, slot);
    return waiting.promise;
  }

  /** Resolves when the selected offsets are written or have failed. */
  async flush(isSelected: (pending: PendingOffset) => boolean): Promise<void> {
    const slots = [...this.#slots.values()].filter(({ latest }) => isSelected(latest));
    for (const { waiting, pause } of slots) if (waiting) pause.abort();
    await Promise.all(slots.map(({ written }) => written));
  }

  /** Call after a deletion, so that offsets for a new stream of that name are not taken for the old one's. */
  forget(stream: StreamName): void {
    for (const [key, { latest, pause }] of this.#slots) {
      if (latest.stream !== stream) continue;
      this.#slots.delete(key);
      pause.abort();
    }
  }

  async #drain(key: string, slot: Slot): Promise<void> {
    let state: StreamState | undefined;
    while (slot.waiting) {
      const { latest, waiting } = slot;
      slot.waiting = undefined;
      slot.pause = new AbortController();
      try {
        // Loaded once, so that a value that has waited cannot reach a recreated stream.
        state ??= await loadStream(this.#components, latest.stream);
        await this.#write(state, latest);
      } catch (error) {
        state = undefined;
        latest.report(error);
      }
      waiting.resolve();
      if (this.#pauseMs > 0) await this.#components.clock.wait(this.#pauseMs, slot.pause.signal);
    }
    if (this.#slots.get(key) === slot) this.#slots.delete(key);
  }

  async #write(state: StreamState, { stream, name, next, report }: PendingOffset): Promise<void> {
    const store = (value: number) => {
      const input = { field: 'offset', value };
      return storeOffset(this.#components, state, {
        stream,
        name,
        kind: 'set',
        isCommit: true,
        next: value,
        input,
      });
    };
    try {
      await store(next);
    } catch (error) {
      const end = error instanceof LogError ? error.details['next'] : undefined;
      if (typeof end !== 'number') throw error;
      await store(end);
      const reason = `consumer ${quote(name)} stored an offset beyond the end of ${quote(stream)}, so the end was stored instead`;
      report(invalid('offset', reason));
    }
  }
}
