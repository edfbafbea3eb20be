/** Keeps one target busy, within its concurrency, rate and backoff (SPEC PU7, PU11). */
import {
  errorCodeOf,
  type PushStatus,
  spacingMs,
  statusAfter,
  UNSTORED_SPACING_MS,
} from '../../core/push/pace.ts';
import type { CallResult } from '../../core/push/target.ts';
import { QUEUE_GROUP } from '../../core/queues/queue.ts';
import type { StoredTarget } from '../../ports/push.ts';
import { isCorrupt } from '../../ports/store-error.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Components } from '../components.ts';
import { type GroupReference, isGone } from '../groups/load-group.ts';
import type { Received } from '../groups/receive/receive-request.ts';
import { notifyChange } from '../groups/save-change.ts';
import { LogError } from '../shared/log-error.ts';
import { BATCH_BYTES_MAX, type Batch, callOf, receiveBatch, settleBatch } from './push-batch.ts';

export interface PushDependencies {
  readonly components: Components;
  readonly telemetry: Telemetry;
  /** The size of the batches that all runners of this process hold. */
  readonly held: { bytes: number };
  /** Ends the open calls, and returns their messages without an attempt. */
  readonly abandon: AbortSignal;
}

export interface PumpEvents {
  /** There may be room for another receive. */
  progressed(): void;
  /** A call has ended, and its claim is settled. */
  called(): Promise<void>;
  /** The group or its target has changed. */
  outdated(): void;
}

/** A target with no open call may always make one, so that hanging targets do not starve it. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** A claim takes time, so it is made this long before the rate allows its call. */
const CLAIM_LEAD_MS = 100;
const AFTER_FAILURE_MS = 1_000;
/** Another member can settle its claim at any time, and wakes no runner. */
const CLAIM_RECHECK_MS = 60_000;
const CLOCK_ERROR_MS = 60_000;
const NEVER_MS = Number.POSITIVE_INFINITY;

export class TargetPump {
  readonly #dependencies: PushDependencies;
  readonly #reference: GroupReference;
  readonly #events: PumpEvents;
  /** Receives, and the calls that follow them. */
  readonly #tasks = new Set<Promise<void>>();
  #entry: StoredTarget['entry'];
  #status: PushStatus;
  #saving: Promise<void> = Promise.resolve();
  #receiving = 0;
  /** Concurrent receives. Doubles while batches are full. */
  #receivesMax = 1;
  /** Limits the concurrency after an outage. */
  #recovered = NEVER_MS;
  #lastCallMs = Number.NEGATIVE_INFINITY;
  /** Counts the events that may have made messages receivable. */
  #changes = 1;
  /** The count when the latest receive that found nothing began. */
  #drainedAt = 0;
  #againMs = NEVER_MS;
  #failedUntilMs = 0;
  #windowEndMs: number | undefined;

  constructor(
    dependencies: PushDependencies,
    source: StoredTarget & Pick<Batch, 'reference'>,
    events: PumpEvents,
  ) {
    this.#dependencies = dependencies;
    this.#reference = source.reference;
    this.#events = events;
    this.#entry = source.entry;
    this.#status = source.status;
    this.#adopt(source);
  }

  /** Call when the stream may have new work. */
  refresh(stored: StoredTarget): void {
    this.#changes++;
    if (stored.entry.revision > this.#entry.revision) this.#adopt(stored);
  }

  #adopt({ entry, status }: StoredTarget): void {
    this.#entry = entry;
    this.#status = status;
    this.#failedUntilMs = 0;
    const { lastCallMs = NEVER_MS } = status;
    // A time far ahead came from a wrong clock.
    if (lastCallMs < this.#dependencies.components.clock.nowMs() + CLOCK_ERROR_MS)
      this.#lastCallMs = Math.max(this.#lastCallMs, lastCallMs);
    if (status.outage) this.#recovered = 1;
  }

  get isBusy(): boolean {
    return this.#tasks.size > 0;
  }

  /** Whether a new message would be delivered before {@link dueMs}. */
  get awaitsAppend(): boolean {
    return !this.#entry.push.paused && !this.#hasWork;
  }

  /** When to call {@link advance} again, unless an event comes first. */
  get dueMs(): number {
    if (this.#entry.push.paused) return NEVER_MS;
    return Math.max(this.#hasWork ? 0 : this.#againMs, this.#readyMs);
  }

  /** Until then, a successor would not know that it must wait for the rate. */
  get spacedMs(): number {
    const spacing = spacingMs(this.#entry.push);
    return spacing > UNSTORED_SPACING_MS ? 0 : this.#lastCallMs + spacing;
  }

  /** Until then, sleeping would lose state that is not stored. */
  get lingerMs(): number {
    return Math.max(this.spacedMs, (!this.#entry.push.paused && this.#windowEndMs) || 0);
  }

  get #hasWork(): boolean {
    return this.#changes > this.#drainedAt;
  }

  get #readyMs(): number {
    const spacedMs = this.#lastCallMs + spacingMs(this.#entry.push) - CLAIM_LEAD_MS;
    return Math.max(spacedMs, this.#status.outage?.retryAtMs ?? 0, this.#failedUntilMs);
  }

  async ended(): Promise<void> {
    await Promise.all(this.#tasks);
  }

  /** Starts as many receives as the limits allow. */
  advance(): void {
    const nowMs = this.#dependencies.components.clock.nowMs();
    if (this.dueMs > nowMs) return;
    if (this.#againMs <= nowMs) {
      this.#againMs = NEVER_MS;
      this.#changes++;
    }
    while (this.#hasRoom(nowMs)) {
      const task = this.#serve()
        .catch((error: unknown) => this.#failed(error))
        .then(() => this.#saving)
        .then(() => {
          this.#tasks.delete(task);
          this.#events.progressed();
        });
      this.#tasks.add(task);
    }
  }

  #hasRoom(nowMs: number): boolean {
    const { push } = this.#entry;
    const spacing = spacingMs(push);
    const callMs = Math.max(this.#lastCallMs + spacing, nowMs) + spacing * this.#receiving;
    return (
      this.#receiving < this.#receivesMax &&
      this.#tasks.size < Math.min(push.concurrency, this.#recovered) &&
      callMs <= nowMs + CLAIM_LEAD_MS &&
      (!this.isBusy || this.#dependencies.held.bytes < HELD_BYTES_MAX)
    );
  }

  async #serve(): Promise<void> {
    const { held } = this.#dependencies;
    let bytes = BATCH_BYTES_MAX;
    held.bytes += bytes;
    try {
      const batch = await this.#receive();
      if (batch === undefined) return;
      held.bytes -= bytes;
      bytes = batch.delivered.chunks.reduce((sum, { records }) => sum + records.length, 0);
      held.bytes += bytes;
      await this.#deliver(batch).finally(() => this.#changes++);
      await this.#events.called();
    } finally {
      held.bytes -= bytes;
    }
  }

  async #receive(): Promise<Batch | undefined> {
    const { components } = this.#dependencies;
    const source = { reference: this.#reference, entry: this.#entry };
    const { concurrency, batchSize, batchWindowMs } = source.entry.push;
    const changes = this.#changes;
    const isWindowOpen = components.clock.nowMs() < (this.#windowEndMs ?? NEVER_MS);
    const limits = { callsMax: concurrency, awaitsFullBatch: batchWindowMs > 0 && isWindowOpen };
    this.#receiving++;
    const received = await receiveBatch(components, source, limits).finally(
      () => this.#receiving--,
    );
    const { delivered, push } = received;
    const count = delivered?.chunks.reduce((sum, chunk) => sum + chunk.count, 0);
    this.#receivesMax = count === batchSize ? Math.min(this.#receivesMax * 2, concurrency) : 1;
    if (delivered && push) {
      this.#windowEndMs = undefined;
      return { ...source, ...push, delivered };
    }
    if (push?.idle && changes >= this.#drainedAt) this.#drained(changes, received);
    return undefined;
  }

  #drained(changes: number, { push, againMs = NEVER_MS }: Received): void {
    const nowMs = this.#dependencies.components.clock.nowMs();
    this.#drainedAt = changes;
    this.#windowEndMs =
      push?.idle === 'filling'
        ? (this.#windowEndMs ?? nowMs + this.#entry.push.batchWindowMs)
        : undefined;
    // The messages that were waiting for the target are gone.
    const { outage, ...rest } = this.#status;
    if (outage && push?.idle === 'finished') void this.#saveStatus(rest);
    const isUncertain = push?.hasClaims || againMs === NEVER_MS;
    this.#againMs =
      push?.idle === 'finished'
        ? NEVER_MS
        : Math.min(
            againMs,
            this.#windowEndMs ?? (isUncertain ? nowMs + CLAIM_RECHECK_MS : NEVER_MS),
          );
  }

  async #deliver(batch: Batch): Promise<void> {
    const { components, abandon } = this.#dependencies;
    const { clock, metrics, pushCaller } = components;
    const turn = this.#awaitTurn();
    this.#events.progressed();
    let result: CallResult | undefined;
    try {
      await turn;
      // An outage that began during the receive applies to this call too.
      if ((this.#status.outage?.retryAtMs ?? 0) > clock.nowMs()) return;
      const startMs = clock.elapsedMs();
      const called = await pushCaller.call(callOf(batch), abandon);
      if (abandon.aborted && called.kind === 'unavailable') return;
      result = called;
      metrics.pushCalls[result.kind].add(1);
      metrics.pushCallSeconds.observe((clock.elapsedMs() - startMs) / 1_000);
      this.#record(result, batch);
      // Before the messages return, or they would be sent again.
      if (result.kind === 'gone') await this.#pause(batch);
    } finally {
      await settleBatch(components, batch, result);
    }
  }

  async #awaitTurn(): Promise<void> {
    const { components, abandon } = this.#dependencies;
    const spacing = spacingMs(this.#entry.push);
    if (spacing === 0) return;
    const callMs = Math.max(this.#lastCallMs + spacing, components.clock.nowMs());
    this.#lastCallMs = callMs;
    if (spacing > UNSTORED_SPACING_MS)
      await this.#saveStatus({ ...this.#status, lastCallMs: callMs });
    const leftMs = callMs - components.clock.nowMs();
    if (leftMs > 0) await components.clock.wait(leftMs, abandon);
  }

  #record(result: CallResult, { entry }: Pick<Batch, 'entry'>): void {
    // The result says nothing about a target that has been replaced since.
    if (entry.revision !== this.#entry.revision) return;
    const { components, telemetry } = this.#dependencies;
    const nowMs = components.clock.nowMs();
    const jitter = Number.parseInt(components.random.hex128().slice(0, 4), 16) / 0x1_0000;
    const status = statusAfter(this.#status, result, { nowMs, jitter });
    const { outage } = status;
    this.#recovered = outage ? 1 : this.#recovered + 1;
    if (status === this.#status) return;
    void this.#saveStatus(status);
    const code = errorCodeOf(result);
    if (code === undefined || result.kind === 'gone') return;
    const details = { ...this.#names, code };
    if (outage)
      telemetry.warn('push_unavailable', { ...details, push_overdue_ms: nowMs - outage.sinceMs });
    else telemetry.warn('push_call_failed', details);
  }

  /** Writes the latest status, one write at a time. Never rejects, because calls must go on without it. */
  #saveStatus(status: PushStatus): Promise<void> {
    const { components, telemetry } = this.#dependencies;
    this.#status = status;
    this.#saving = this.#saving
      .then(() =>
        this.#status === status ? components.push.saveStatus(this.#entry, status) : undefined,
      )
      .catch((error: unknown) => telemetry.error('push_failed', { ...this.#names, error }));
    return this.#saving;
  }

  async #pause({ entry }: Batch): Promise<void> {
    const { components, telemetry } = this.#dependencies;
    const target = { ...entry.push, paused: true };
    const change = { target, status: this.#status, expected: entry.revision };
    if (!(await components.push.saveTarget(entry, change))) return;
    notifyChange(components, this.#reference);
    const error = new Error('the target answered 410 Gone and is paused; resume or delete it');
    telemetry.error('push_paused', { ...this.#names, error });
  }

  #failed(error: unknown): void {
    const { components, telemetry } = this.#dependencies;
    const code = error instanceof LogError ? error.code : undefined;
    this.#failedUntilMs = components.clock.nowMs() + AFTER_FAILURE_MS;
    // Damage lasts until an operator acts, so it gets the backoff and the status of an outage.
    if (isCorrupt(error))
      this.#record({ kind: 'unavailable', code: 'corrupt_data' }, { entry: this.#entry });
    if (code === 'push_enabled' || isGone(error)) this.#events.outdated();
    else if (code !== 'too_many_claims') telemetry.error('push_failed', { ...this.#names, error });
  }

  get #names(): Readonly<Record<string, string>> {
    const { stream, group } = this.#reference;
    return group === QUEUE_GROUP ? { queue: stream } : { stream, group };
  }
}
