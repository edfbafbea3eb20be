/** Builds the functions' dependencies on an instance's first request, and reuses them and their connections. */

import type { Telemetry } from '../lib/ports/telemetry.ts';
import { createPushCaller } from '../lib/server/config/push-config.ts';
import type { Components } from '../lib/services/components.ts';
import { createComponents } from '../lib/services/create-components.ts';
import { createLogMetrics } from '../lib/services/shared/log-metrics.ts';
import { requireFunctionNode } from '../lib/system/function-node.ts';
import { createPrometheusMeter, type PrometheusMeter } from '../lib/system/prometheus-meter.ts';
import { createSystemClock } from '../lib/system/system-clock.ts';
import { createSystemRandom } from '../lib/system/system-random.ts';
import { createLogTelemetry } from './log-lines.ts';
import { type FunctionSettings, readFunctionSettings } from './settings.ts';
import { type FunctionStore, openStore } from './store.ts';

export interface FunctionDependencies {
  readonly settings: FunctionSettings;
  readonly store: FunctionStore;
  readonly components: Components;
  readonly meter: PrometheusMeter;
  readonly telemetry: Telemetry;
}

async function createDependencies(): Promise<FunctionDependencies> {
  requireFunctionNode();
  const settings = readFunctionSettings();
  const telemetry = createLogTelemetry();
  const clock = createSystemClock();
  const random = createSystemRandom();
  const meter = createPrometheusMeter();
  const store = await openStore({ settings, telemetry, meter, clock, random, pauseMsMax: 0 });
  const metrics = createLogMetrics(meter, telemetry);
  const queue = { defer: setImmediate, lanes: 'stream' } as const;
  const pushCaller = createPushCaller(settings.push, { clock });
  const components = createComponents({ store, clock, random, metrics, pushCaller, ...queue });
  return { settings, store, components, meter, telemetry };
}

/** Caches the result. After a failure, the next call tries again. */
export function oncePerInstance<Value>(create: () => Promise<Value>): () => Promise<Value> {
  let created: Promise<Value> | undefined;
  return () => {
    created ??= create().catch((error: unknown) => {
      created = undefined;
      throw error;
    });
    return created;
  };
}

export const functionDependencies = oncePerInstance(createDependencies);
