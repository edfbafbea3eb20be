/** Opens an independent store instance on the emulator. A logged error fails the test. */

import type { PackingLimits } from '../../../lib/stores/aws/aws-context.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import type { Objects } from '../../../lib/stores/aws/shared/objects.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { START_MS } from '../../support/api.ts';
import { createManualClock, type ManualClock } from '../../support/manual-clock.ts';

export interface StoreParts {
  readonly table: Table;
  readonly objects: Objects;
  /** Defaults to a new clock. */
  readonly clock?: ManualClock;
  readonly packing?: PackingLimits;
}

export function openStore({ clock = createManualClock(START_MS), ...parts }: StoreParts) {
  const random = createSystemRandom();
  const meter = createPrometheusMeter();
  return { clock, ...createAwsStore({ ...parts, clock, random, meter, telemetry }) };
}

const telemetry = {
  warn() {},
  error(event: string, { error: cause }: { readonly error?: unknown }) {
    throw new Error(event, { cause });
  },
};
