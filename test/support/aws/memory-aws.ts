/** The AWS store on an in-memory table and bucket, with its internals exposed to tests. */

import type { AutoExpress } from '../../../lib/core/log/auto-express-setting.ts';
import type { PackingLimits } from '../../../lib/stores/aws/aws-context.ts';
import { type AwsStore, createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import type { Objects } from '../../../lib/stores/aws/shared/objects.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createMemoryObjects, type MemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable, type MemoryTable } from '../../simulation/memory-table.ts';
import { START_MS } from '../api.ts';
import { createManualClock, type ManualClock } from '../manual-clock.ts';

export interface MemoryAws extends AwsStore {
  readonly table: MemoryTable;
  readonly objects: MemoryObjects;
  readonly clock: ManualClock;
  /** Logged error events. */
  readonly told: readonly string[];
  metrics(): string;
  /** Another process on the same table and objects. */
  another(layers?: AwsLayers): MemoryAws;
}

/** Wrappers for the table and the bucket, and piece size limits. */
export interface AwsLayers {
  readonly table?: (table: Table) => Table;
  readonly objects?: (objects: Objects) => Objects;
  readonly packing?: PackingLimits;
  readonly wakeDeliverer?: () => Promise<void>;
  readonly invokeRunner?: () => Promise<void>;
  readonly autoExpress?: AutoExpress;
  readonly undeleteDays?: number;
  readonly mayBeProvisioned?: boolean;
  readonly throttledMs?: () => number;
  readonly memoryMb?: number;
}

export function openMemoryAws(layers: AwsLayers = {}): MemoryAws {
  const parts = {
    table: createMemoryTable(),
    objects: createMemoryObjects(),
    clock: createManualClock(START_MS),
  };
  return openOn(parts, layers);
}

function openOn(
  parts: Pick<MemoryAws, 'table' | 'objects' | 'clock'>,
  layers: AwsLayers,
): MemoryAws {
  const told: string[] = [];
  const meter = createPrometheusMeter();
  const store = createAwsStore({
    table: layers.table?.(parts.table) ?? parts.table,
    objects: layers.objects?.(parts.objects) ?? parts.objects,
    ...(layers.packing && { packing: layers.packing }),
    ...(layers.wakeDeliverer && { wakeDeliverer: layers.wakeDeliverer }),
    ...(layers.invokeRunner && { invokeRunner: layers.invokeRunner }),
    autoExpress: layers.autoExpress,
    undeleteDays: layers.undeleteDays,
    mayBeProvisioned: layers.mayBeProvisioned,
    throttledMs: layers.throttledMs,
    memoryMb: layers.memoryMb,
    clock: parts.clock,
    random: createSystemRandom(),
    meter,
    telemetry: {
      warn() {},
      error: (event) => void told.push(event),
    },
  });
  return {
    ...store,
    ...parts,
    told,
    metrics: () => meter.exposition(),
    another: (more = {}) => openOn(parts, more),
  };
}
