/**
 * Decides where an idle loop waits. A server holds a long poll for free, but a function is billed
 * for the time, so behind functions the client sleeps between short polls (SPEC LR8).
 */
import { WAIT_SECONDS_MAX } from '../../wire/request-limits.ts';
import { invalid } from '../shared/client-error.ts';
import { wait } from '../shared/timer.ts';
import type { Retrying } from '../transport/retry.ts';
import type { Transport } from '../transport/transport.ts';

export interface PollingOptions {
  /** `short` sleeps on the client, `long` waits in the service. `auto`, the default, is `short` behind functions. */
  readonly mode?: 'auto' | 'short' | 'long' | undefined;
  /** The longest sleep between short polls. By default 5 000, and up to 20 000 on a super stream. */
  readonly maxIntervalMs?: number | undefined;
}

export interface Polling extends Pick<Retrying, 'timer' | 'random'> {
  readonly maxIntervalMs: number | undefined;
  isShort(): boolean;
}

const FIRST_INTERVAL_MS = 250;
const DAY_MS = 86_400_000;
/** Spreads out clients that started together. */
const JITTER = 0.1;

export function createPolling(
  transport: Transport,
  { timer, random }: Retrying,
  { mode = 'auto', maxIntervalMs }: PollingOptions = {},
): Polling {
  if (!['auto', 'short', 'long'].includes(mode)) {
    throw invalid('polling.mode', `polling.mode must be auto, short or long, not ${mode}`);
  }
  if (maxIntervalMs !== undefined && !(maxIntervalMs >= 1 && maxIntervalMs <= DAY_MS)) {
    const field = 'polling.maxIntervalMs';
    throw invalid(field, `${field} must be a number from 1 to ${DAY_MS}, not ${maxIntervalMs}`);
  }
  const isShort = () => (mode === 'auto' ? transport.isWaitBilled?.() === true : mode === 'short');
  return { timer, random, maxIntervalMs, isShort };
}

/** A poll reads every partition, so the interval grows with them to keep the idle cost level. */
function defaultIntervalMs(partitions: number): number {
  return Math.min(5_000 + 1_000 * partitions, 20_000);
}

/** The back-off of one polling loop. Without a `Polling`, the loop long-polls. */
export class Poller {
  readonly #polling: Polling | undefined;
  #intervalMs = FIRST_INTERVAL_MS;
  #turnAfterMs = Number.POSITIVE_INFINITY;

  constructor(polling: Polling | undefined) {
    this.#polling = polling;
  }

  /** The `wait` parameter of the next request. */
  waitSeconds(longPollSeconds: number = WAIT_SECONDS_MAX): number {
    return this.#polling?.isShort() ? 0 : longPollSeconds;
  }

  /** Call when a poll returned messages. */
  reset(): void {
    this.#intervalMs = FIRST_INTERVAL_MS;
  }

  /** Call when no message is expected before the turn. Sleeps then have their longest length until one arrives. */
  slowDown(): void {
    this.#intervalMs = Number.POSITIVE_INFINITY;
  }

  /** Call after each receive. The next sleep ends when the rate of a key lets a waiting message go. */
  expectTurn(afterMs: number): void {
    this.#turnAfterMs = afterMs;
  }

  /** Call when no message is left. Returns immediately when long polling; rejects when the signal aborts. */
  async sleep(signal: AbortSignal, limitMs: number = DAY_MS, partitions = 0): Promise<void> {
    if (!this.#polling?.isShort()) return;
    const { maxIntervalMs = defaultIntervalMs(partitions), timer, random } = this.#polling;
    const ms = Math.min(this.#intervalMs, maxIntervalMs, limitMs);
    this.#intervalMs = ms * 2;
    const jitteredMs = Math.round(ms * (1 - JITTER * random()));
    await wait(timer, Math.min(jitteredMs, this.#turnAfterMs), signal);
  }
}
