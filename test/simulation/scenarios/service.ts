/** One service instance: a process with the real store and its own caches. */

import type { AutoExpress } from '../../../lib/core/log/auto-express-setting.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import type { Telemetry } from '../../../lib/ports/telemetry.ts';
import { OpenRows } from '../../../lib/services/groups/open-rows.ts';
import type { AwsContext } from '../../../lib/stores/aws/aws-context.ts';
import { type AwsStore, createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import type { Oracle } from '../oracle/oracle.ts';
import { Violation } from '../oracle/violation.ts';
import { watchedCatalog } from '../oracle/watched-catalog.ts';
import { watchedConsumers } from '../oracle/watched-consumers.ts';
import { watchedExchanges } from '../oracle/watched-exchanges.ts';
import { watchedLog } from '../oracle/watched-log.ts';
import { watchedSuperStreams } from '../oracle/watched-super-streams.ts';
import type { Process } from '../world.ts';

export interface Service extends AwsStore {
  readonly process: Process;
  readonly openRows: OpenRows;
  /** For maintenance operations. */
  readonly context: AwsContext;
}

interface ServiceOptions {
  readonly autoExpress?: AutoExpress;
  readonly isThrottled?: boolean;
}

export function createService(
  process: Process,
  oracle: Oracle,
  { autoExpress, isThrottled }: ServiceOptions = {},
): Service {
  const { table, objects, clock, random } = process;
  const throttledMs = (only?: 'read') =>
    isThrottled && only !== 'read' ? clock.elapsedMs() : Number.NEGATIVE_INFINITY;
  const parts = { table, objects, clock, random, telemetry, autoExpress, throttledMs };
  const store = createAwsStore({ ...parts, meter: createPrometheusMeter() });
  const openRows = new OpenRows(store.groups);
  return {
    ...store,
    process,
    openRows,
    groups: { ...store.groups, change: (group, change) => openRows.change(group, change) },
    log: watchedLog(store.log, oracle),
    catalog: watchedCatalog(store.catalog, oracle),
    consumers: watchedConsumers(store.consumers, oracle),
    exchanges: watchedExchanges(store.exchanges, oracle),
    superStreams: watchedSuperStreams(store.superStreams, oracle),
    context: createAwsContext({ ...parts, meter: createPrometheusMeter() }),
  };
}

/** Store errors may be logged, but any other error is a bug. */
export const telemetry: Telemetry = {
  error(event, { error }) {
    if (error instanceof StoreError && error.kind !== 'corrupt') return;
    throw new Violation(
      'PROGRAM_FAILED',
      `${event}: ${error instanceof Error ? error.stack : error}`,
    );
  },
  warn() {},
};

/** Lets the scenario judge a logged error like a thrown one. */
export function rethrow({ error }: Readonly<Record<string, unknown>>): never {
  throw error;
}
