/**
 * The table's record of downtime, as JSON in attribute d, with its version in x (PROTOCOL R41). A stage's functions
 * add f the time of their run, n their table and c their bucket (R42).
 */
import { CLOCK_SKEW_MS } from '../../../core/clock-skew.ts';
import {
  type ClockReading,
  observeUptime,
  type Uptime,
  type UptimeRecord,
} from '../../../core/uptime.ts';
import type { Clock } from '../../../ports/clock.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { Telemetry } from '../../../ports/telemetry.ts';
import { readClock, type UptimeStore } from '../../../ports/uptime.ts';
import { decodeUptime, encodeUptime } from '../../format/stored-uptime.ts';
import { numberOf, numberValue, textIn, textOf, textValue } from '../shared/attribute.ts';
import type { Item, ItemKey, Table, TransactionStep } from '../shared/table.ts';

export const UPTIME_KEY: ItemKey = { k: 'Layout', s: 'uptime' };

/** `maintain` runs every minute, and one late or missed run is no stop. */
const FUNCTION_STOP_MS_MIN = 3 * 60_000;
const ATTEMPTS_MAX = 8;
const WARN_EVERY_MS = 3_600_000;

export interface UptimeDependencies {
  readonly table: Table;
  readonly clock: Pick<Clock, 'nowMs' | 'elapsedMs'>;
  readonly telemetry: Telemetry;
  /** The time of the table's latest response by its own clock, in whole seconds. 0 if unknown. */
  readonly tableTimeMs: () => number;
  readonly pauseMsMax: number;
  readonly stage?: StageStores | undefined;
}

/** The names that a function has from its stack. */
export interface StageStores {
  readonly table: string;
  readonly bucket: string;
}

export interface Activity {
  /** The last maintenance by a stage's functions. */
  readonly functionRun: (StageStores & { readonly seenMs: number }) | undefined;
  /** Fails once any process has recorded its uptime again. */
  readonly unchanged: TransactionStep;
}

export async function loadActivity(table: Table): Promise<Activity> {
  const item = await table.get(UPTIME_KEY);
  const functionRun = item?.['f'] && {
    table: textOf(item, 'n'),
    bucket: textOf(item, 'c'),
    seenMs: numberOf(item, 'f'),
  };
  return { functionRun, unchanged: { kind: 'check', key: UPTIME_KEY, ...sameVersion(item) } };
}

function sameVersion(read: Item | undefined): { condition: string; values?: Item } {
  const version = read?.['x'];
  if (version === undefined) return { condition: 'attribute_not_exists(#x)' };
  return { condition: '#x = :read', values: { ':read': version } };
}

/** Undefined if no maintenance of this version has run on the table. */
export async function loadUptimeRecord(table: Table): Promise<UptimeRecord | undefined> {
  return recordOf(await table.get(UPTIME_KEY));
}

function recordOf(item: Item | undefined): UptimeRecord | undefined {
  return item && decodeUptime(textIn(item, 'd'));
}

export class TableUptime implements UptimeStore {
  readonly #dependencies: UptimeDependencies;
  #last: ClockReading;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: UptimeDependencies) {
    this.#dependencies = dependencies;
    this.#last = readClock(dependencies.clock);
  }

  async load(): Promise<Uptime> {
    return (await this.#observe()).uptime;
  }

  async record(): Promise<Uptime> {
    for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
      const { item, uptime, now } = await this.#observe();
      if (!(await this.#replace(item, uptime))) continue;
      if (now.elapsedMs >= this.#last.elapsedMs) this.#last = now;
      this.#report(uptime, now);
      return uptime;
    }
    throw unavailableError(`the record of uptime conflicted ${ATTEMPTS_MAX} times`);
  }

  async #observe(): Promise<{ item: Item | undefined; uptime: Uptime; now: ClockReading }> {
    const { table, clock, tableTimeMs, pauseMsMax } = this.#dependencies;
    // Taken before the read, so that it is not newer than the record.
    const last = this.#last;
    const item = await table.get(UPTIME_KEY);
    const now = readClock(clock);
    const uptime = observeUptime(recordOf(item), {
      last,
      now,
      tableMs: tableTimeMs(),
      pauseMsMax,
      stopMsMin: pauseMsMax === 0 ? FUNCTION_STOP_MS_MIN : CLOCK_SKEW_MS,
    });
    return { item, uptime, now };
  }

  /** Conditional, because another process may have recorded downtime that this one cannot know of. */
  async #replace(read: Item | undefined, record: UptimeRecord): Promise<boolean> {
    const { table, stage } = this.#dependencies;
    const { condition, values } = sameVersion(read);
    const functionRun = stage ? ', #f = :seen, #n = :table, #c = :bucket' : '';
    const result = await table.update(
      {
        key: UPTIME_KEY,
        update: `SET #d = :record${functionRun} ADD #x :one`,
        condition,
        values: {
          ':record': textValue(encodeUptime(record)),
          ':one': numberValue(1),
          ...values,
          ...(stage && {
            ':seen': numberValue(record.seenMs),
            ':table': textValue(stage.table),
            ':bucket': textValue(stage.bucket),
          }),
        },
      },
      'versioned',
    );
    return result.kind === 'done';
  }

  #report({ foundMs, skewMs }: Uptime, { elapsedMs }: ClockReading): void {
    const { telemetry } = this.#dependencies;
    if (foundMs > 0) telemetry.warn('downtime_found', { downtime_ms: foundMs });
    if (skewMs === 0 || elapsedMs - this.#warnedMs < WARN_EVERY_MS) return;
    this.#warnedMs = elapsedMs;
    telemetry.warn('clock_differs_from_table', { ahead_ms: -skewMs });
  }
}
