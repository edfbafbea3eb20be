/** The log of another process without latency. The measured process has not cached its publishes. */
import { createAwsStore } from '../../../lib/aws/aws-store.ts';
import { createPrometheusMeter } from '../../../lib/http/system/prometheus-meter.ts';
import type { LogStore } from '../../../lib/ports/log-store.ts';
import { createSystemClock } from '../../../lib/process/system-clock.ts';
import { createSystemRandom } from '../../../lib/process/system-random.ts';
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
