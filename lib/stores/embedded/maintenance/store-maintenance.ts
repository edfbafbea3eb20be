/**
 * Applies retention by age and `delete_after`, packs sealed segments, and removes leftover files and expired idempotency keys. Runs are
 * serialized and handle the oldest work first.
 */

import type { StreamId, StreamName } from '../../../core/log/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Maintenance, WorkReport } from '../../../ports/maintenance.ts';
import { isCorrupt } from '../../../ports/store-error.ts';
import type { Telemetry } from '../../../ports/telemetry.ts';
import type { IdempotencyKeyTable } from '../publish/idempotency-key-table.ts';
import {
  BEGINNING,
  type DueSegment,
  type DueSegments,
  type DueStream,
} from '../segments/due-segments.ts';
import type { Packer } from '../segments/packer.ts';
import type { SegmentFiles } from '../segments/segment-files.ts';
import type { Ballast } from '../sqlite/disk-space.ts';
import type { StoreWriter } from '../writer/store-writer.ts';
import type { Eraser } from './erase-traces.ts';
import type { HistorySample } from './history-sample.ts';
import type { LeftoverFiles } from './leftover-files.ts';

/** Per run, so that many expiring streams delay neither retention nor packing for long. */
const EXPIRY_MS_MAX = 20_000;

export interface PackingDependencies {
  readonly packer: Packer;
  readonly files: SegmentFiles;
  readonly leftovers: LeftoverFiles;
  readonly sample: Pick<HistorySample, 'error'>;
  /** Throws if disk space is low. Packing needs space before it frees any. */
  checkSpace(): void;
  refusesPublishes?(): boolean;
  readonly ballast?: Pick<Ballast, 'adjust'>;
  /** Called when sampling or packing finds corrupt or missing messages. */
  damaged?(): void;
}

export interface MaintenanceDependencies {
  readonly due: DueSegments;
  readonly keys: Pick<IdempotencyKeyTable, 'hasExpired'>;
  readonly writer: StoreWriter;
  readonly clock: Pick<Clock, 'nowMs' | 'elapsedMs'>;
  readonly telemetry: Telemetry | undefined;
  /** Absent in memory, where nothing is packed. */
  readonly packing: PackingDependencies | undefined;
  readonly eraser?: Pick<Eraser, 'run'> | undefined;
  /** Called when a stream's first offset may have advanced. */
  changed(stream: StreamName): void;
  /** Called when a stream may have been deleted. */
  removed(): void;
}

export interface StoreMaintenance extends Maintenance {
  /** Requests an early run. Unpacked segments grow the database file, which rarely shrinks. */
  request(): void;
  /** Resolves when no run is in progress. */
  ended(): Promise<void>;
}

/** `closing` aborts the current run. */
export function createMaintenance(
  dependencies: MaintenanceDependencies,
  closing: AbortSignal,
): StoreMaintenance {
  let last: Promise<void> = Promise.resolve();
  /** Set at startup and after a failure, either of which may follow an interrupted write. */
  let hasLeftovers = dependencies.packing !== undefined;
  let isWanted = false;
  let wake: (() => void) | undefined;

  const runOnce = async (signal: AbortSignal) => {
    const run = new MaintenanceRun(dependencies, signal);
    if (hasLeftovers) hasLeftovers = !(await run.removeLeftovers());
    await run.expireStreams();
    await run.eraseTraces();
    const report = await run.finish();
    if (report.failed > 0) hasLeftovers = dependencies.packing !== undefined;
    return report;
  };
  return {
    request: () => {
      isWanted = dependencies.packing !== undefined;
      if (isWanted) wake?.();
    },
    onRequest: (listener) => {
      wake = listener;
      if (isWanted) listener();
      return () => {
        wake = undefined;
      };
    },
    run: (signal) => {
      isWanted = false;
      const stop = AbortSignal.any([signal, closing]);
      const report = last.then(() => runOnce(stop));
      last = report.then(
        () => {},
        () => {},
      );
      return report;
    },
    ended: () => last,
  };
}

class MaintenanceRun {
  readonly #dependencies: MaintenanceDependencies;
  readonly #signal: AbortSignal;
  readonly #trimmed = new Set<StreamId>();
  #done = 0;
  #failed = 0;
  #expired = 0;

  constructor(dependencies: MaintenanceDependencies, signal: AbortSignal) {
    this.#dependencies = dependencies;
    this.#signal = signal;
  }

  /** Returns false if the scan must be repeated. */
  async removeLeftovers(): Promise<boolean> {
    const { packing } = this.#dependencies;
    let isThrough = false;
    await this.#attempt(async () => {
      const removed = await packing?.leftovers.remove(this.#signal);
      isThrough = !this.#signal.aborted;
      return removed ?? 0;
    });
    return isThrough;
  }

  async expireStreams(): Promise<void> {
    const { due, clock } = this.#dependencies;
    const dueByMs = clock.nowMs();
    const endMs = clock.elapsedMs() + EXPIRY_MS_MAX;
    for (let cursor = BEGINNING; !this.#signal.aborted && clock.elapsedMs() < endMs;) {
      const stream = due.toExpire(cursor, dueByMs);
      if (stream === undefined) return;
      cursor = stream;
      await this.#attempt(() => this.#expire(stream), stream.name);
    }
  }

  async eraseTraces(): Promise<void> {
    const { eraser } = this.#dependencies;
    if (eraser && !this.#signal.aborted)
      await this.#attempt(() => eraser.run(this.#signal).then(() => 0));
  }

  async finish(): Promise<WorkReport> {
    const { due, clock, packing } = this.#dependencies;
    await this.#attempt(async () => {
      packing?.ballast?.adjust();
      return 0;
    });
    if (!this.#signal.aborted) await this.#attempt(() => this.#expireKeys());
    if (!this.#signal.aborted) await this.#attempt(() => this.#scheduleLengthLimits());
    let [retained, packed] = [BEGINNING, BEGINNING];
    // Advances only after packing, which takes about a second, so that frequent rechecks cannot starve packing.
    let dueByMs = clock.nowMs();
    while (!this.#signal.aborted) {
      const stream = due.toRetain(retained, dueByMs);
      const segment = stream === undefined && packing ? due.toPack(packed) : undefined;
      if (stream !== undefined) {
        retained = stream;
        await this.#attempt(() => this.#retain(stream), stream.name);
      } else if (segment !== undefined && packing !== undefined) {
        packed = segment;
        await this.#attempt(() => this.#pack(segment, packing), segment.name);
        dueByMs = clock.nowMs();
      } else {
        break;
      }
    }
    if (this.#done > 0 && !this.#signal.aborted) this.#lookAtHistory();
    return {
      done: this.#done,
      failed: this.#failed,
      overdueMs: this.#overdueMs(),
      trimmed: [...this.#trimmed],
      ...(this.#expired > 0 && { expired: this.#expired }),
    };
  }

  #lookAtHistory(): void {
    const { packing, telemetry } = this.#dependencies;
    const error = packing?.sample.error();
    if (error === undefined) return;
    packing?.damaged?.();
    telemetry?.error('audit_fault', { error });
  }

  async #attempt(work: () => Promise<number>, stream?: StreamName): Promise<void> {
    try {
      this.#done += await work();
    } catch (error) {
      // Failures caused by closing the store are expected.
      if (this.#signal.aborted) return;
      this.#failed++;
      if (isCorrupt(error)) this.#dependencies.packing?.damaged?.();
      this.#dependencies.telemetry?.error('maintenance_failed', { stream, error });
    }
  }

  /** On a full disk, no publish can open the segment that would apply them (SPEC FD32). */
  async #scheduleLengthLimits(): Promise<number> {
    const { writer, clock, packing } = this.#dependencies;
    if (packing?.refusesPublishes?.()) await writer.call('scheduleLengthLimits', clock.nowMs());
    return 0;
  }

  /** The sweeper deletes them, in steps between commits. */
  async #expireKeys(): Promise<number> {
    const { keys, writer, clock } = this.#dependencies;
    const nowMs = clock.nowMs();
    if (!keys.hasExpired(nowMs)) return 0;
    await writer.call('expireKeys', nowMs);
    return 1;
  }

  async #expire({ streamId }: DueStream): Promise<number> {
    const { writer, clock, removed } = this.#dependencies;
    const isRemoved = await writer
      .call('expire', streamId, clock.nowMs())
      .catch((error: unknown) => {
        removed();
        throw error;
      });
    if (isRemoved) {
      removed();
      this.#expired++;
      this.#trimmed.add(streamId);
    }
    return 1;
  }

  async #retain({ streamId, name }: DueStream): Promise<number> {
    const { writer, clock, changed, telemetry } = this.#dependencies;
    const retained = await writer.call('retain', streamId, { nowMs: clock.nowMs() });
    changed(name);
    if (retained?.lastingHold)
      telemetry?.warn('retention_held', { stream: name, ...retained.lastingHold });
    if (retained !== undefined && retained.dropped > 0) this.#trimmed.add(streamId);
    return 1;
  }

  async #pack(
    segment: DueSegment,
    { packer, files, checkSpace }: PackingDependencies,
  ): Promise<number> {
    checkSpace();
    const pieces = await packer.pack(segment);
    if (pieces === undefined) return 0;
    const { stream, first, end } = segment;
    const isSaved = await this.#dependencies.writer.call('savePacked', {
      stream,
      first,
      end,
      pieces,
    });
    if (!isSaved) for (const piece of pieces) files.remove(piece);
    return isSaved ? 1 : 0;
  }

  /** The age of the oldest work that failed or was not reached. */
  #overdueMs(): number {
    const { due, clock, packing } = this.#dependencies;
    const nowMs = clock.nowMs();
    const left = [
      due.toRetain(BEGINNING, nowMs),
      due.toExpire(BEGINNING, nowMs),
      packing && due.toPack(BEGINNING),
    ];
    return Math.max(0, ...left.map((work) => (work === undefined ? 0 : nowMs - work.dueMs)));
  }
}
