/** The ports that every store provides, and the dependencies needed to open one. */

import type { Catalog } from './catalog.ts';
import type { Clock } from './clock.ts';
import type { Consumers } from './consumers.ts';
import type { Disk } from './disk.ts';
import type { Exchanges } from './exchanges.ts';
import type { Groups } from './groups.ts';
import type { Layout } from './layout.ts';
import type { LogStore } from './log-store.ts';
import type { Meter } from './meter.ts';
import type { Policies } from './policies.ts';
import type { Push } from './push.ts';
import type { Random } from './random.ts';
import type { Schedules } from './schedules.ts';
import type { SmallItems } from './small-items.ts';
import type { SuperStreams } from './super-streams.ts';
import type { Telemetry } from './telemetry.ts';
import type { Timers } from './timers.ts';
import type { UptimeStore } from './uptime.ts';

export interface StorePorts {
  readonly log: LogStore;
  readonly catalog: Catalog;
  readonly consumers: Consumers;
  readonly exchanges: Exchanges;
  readonly superStreams: SuperStreams;
  readonly timers: Timers;
  readonly schedules: Schedules;
  readonly groups: Groups;
  readonly push: Push;
  readonly policies: Policies;
  readonly smallItems: SmallItems;
  readonly layout: Layout;
  readonly uptime: UptimeStore;
  /** Absent from a store without a disk. */
  readonly disk?: Disk | undefined;
}

export interface StoreDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly meter: Meter;
  readonly telemetry: Telemetry;
  /** The interval between maintenance runs. Defaults to a minute. */
  readonly maintainEveryMs?: number | undefined;
  /** A longer time between two records of uptime is a stop. 0 for a function. By default there is no limit. */
  readonly pauseMsMax?: number | undefined;
}
