/** The log of another process without latency. The measured process has not cached its publishes. */

import type { LogStore } from '../../../lib/ports/log-store.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import type { SlowStores } from './slow-stores.ts';

export function createFastLog({ fast }: SlowStores): LogStore {
  const { log } = createAwsStore({
    ...fast,
    clock: createSystemClock(),
    random: createSystemRandom(),
    meter: createPrometheusMeter(),
    telemetry: { error: () => {} },
  });
  return log;
}
