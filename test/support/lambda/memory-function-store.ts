/** An in-memory store for the function bundles, so one process represents all instances. */
import type { FunctionStore, StoreOptions } from '../../../functions/store.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { openMemory } from '../../../lib/stores/embedded/embedded-store.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';

export async function openStore(options: StoreOptions): Promise<FunctionStore> {
  // A test can set this global to give several instances one table and bucket.
  const { sharedAws } = Object(globalThis);
  if (sharedAws)
    return {
      kind: 'aws',
      ...createAwsStore({ ...options, ...sharedAws }),
      waker: createLocalWaker(),
    };
  const { telemetry } = options;
  const {
    close: _,
    maintenance: _own,
    ...ports
  } = openMemory({
    clock: createSystemClock(),
    telemetry,
  });
  const maintenance = { run: async () => ({ done: 3, failed: 1, overdueMs: 250, trimmed: [] }) };
  const wakeFlags = {
    set: async () => {},
    hasSeenSuccessor: () => false,
    handOver: async () => false,
    leave: async () => {},
    clear: async () => false,
  };
  return { kind: 'embedded', ...ports, waker: createLocalWaker(), maintenance, wakeFlags };
}
