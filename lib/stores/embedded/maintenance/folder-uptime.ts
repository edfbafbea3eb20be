/**
 * A folder's record of downtime. Only one process has the folder, so its copy in memory is current. The writer has its own,
 * which is therefore brought up to date before any write that can delete by time.
 */
import {
  type ClockReading,
  observeUptime,
  type Uptime,
  type UptimeRecord,
} from '../../../core/uptime.ts';
import type { Clock } from '../../../ports/clock.ts';
import { readClock } from '../../../ports/uptime.ts';
import type { StoreWriter } from '../writer/store-writer.ts';

/** Above the noise between the wall clock and the elapsed clock. */
const STOP_MS_MIN = 2_000;

const DELETING_BY_TIME: ReadonlySet<string> = new Set([
  'commit',
  'commitWithChanges',
  'release',
  'retain',
  'expire',
]);

export interface FolderUptimeDependencies {
  readonly stored: UptimeRecord | undefined;
  readonly writer: StoreWriter;
  readonly clock: Pick<Clock, 'nowMs' | 'elapsedMs'>;
  readonly pauseMsMax: number;
  /** Throws if disk space is low. The space that is left is for deletions. */
  readonly checkSpace: (() => void) | undefined;
}

export class FolderUptime {
  readonly #dependencies: FolderUptimeDependencies;
  #record: UptimeRecord | undefined;
  #sent: UptimeRecord | undefined;
  #last: ClockReading;
  /** Since the last call of {@link record}. */
  #foundMs = 0;

  constructor(dependencies: FolderUptimeDependencies) {
    this.#dependencies = dependencies;
    this.#record = dependencies.stored;
    this.#sent = dependencies.stored;
    this.#last = readClock(dependencies.clock);
  }

  current(): Uptime {
    const { clock, pauseMsMax } = this.#dependencies;
    const now = readClock(clock);
    const observation = { last: this.#last, now, tableMs: 0, pauseMsMax, stopMsMin: STOP_MS_MIN };
    const uptime = observeUptime(this.#record, observation);
    this.#record = uptime;
    this.#last = now;
    this.#foundMs += uptime.foundMs;
    return uptime;
  }

  async record(): Promise<Uptime> {
    const uptime = { ...this.current(), foundMs: this.#foundMs };
    this.#foundMs = 0;
    if (this.#hasSpace()) await this.#save(uptime);
    return uptime;
  }

  /** The writer that every other part of the store must use. It delays no call, because the writer runs them in order. */
  guardedWriter(): StoreWriter {
    const { writer } = this.#dependencies;
    return {
      call: (method, ...args) => {
        const unsent = DELETING_BY_TIME.has(method) && this.#unsent();
        // The writer knows the record even if it cannot store it, and the next call of `record` reports that.
        if (unsent) this.#save(unsent).catch(() => {});
        return writer.call(method, ...args);
      },
      close: () => writer.close(),
    };
  }

  /** An unchanged list of downtimes keeps its identity. */
  #unsent(): Uptime | undefined {
    const uptime = this.current();
    const sent = this.#sent;
    const isSent = uptime.downtimes === sent?.downtimes && uptime.steppedMs === sent.steppedMs;
    return isSent ? undefined : uptime;
  }

  #save(record: UptimeRecord): Promise<void> {
    this.#sent = record;
    return this.#dependencies.writer.call('saveUptime', record);
  }

  #hasSpace(): boolean {
    try {
      this.#dependencies.checkSpace?.();
      return true;
    } catch {
      return false;
    }
  }
}
