/** The service on slow stores, behind a real socket: the whole server except for its process. */

import { startServing } from '../../../lib/protocols/http/server/serve.ts';
import { createBodyBudget } from '../../../lib/protocols/http/shared/body-budget.ts';
import { createCrossOrigin } from '../../../lib/protocols/http/shared/cross-origin.ts';
import { createHttpMetrics } from '../../../lib/protocols/http/system/http-metrics.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { createLogMetrics, type LogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createPollingWaker } from '../../../lib/stores/aws/read/polling-waker.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createSlowStores, type SlowStores } from './slow-stores.ts';

export interface Simulated {
  readonly port: number;
  readonly stores: SlowStores;
  /** Resolves when the next reader begins to wait. */
  readerWaits(): Promise<void>;
  end(): Promise<void>;
}

export interface SimulatedOptions {
  readonly seed: number;
  /** How long the first publish of a batch waits for others. */
  readonly lingerMs: number;
}

export async function startSimulated({ seed, lingerMs }: SimulatedOptions): Promise<Simulated> {
  const stores = createSlowStores(seed);
  const meter = createPrometheusMeter();
  const waiting = createWaitSignal(createLogMetrics(meter));
  const { metrics } = waiting;
  const { versions, ...parts } = openStore(stores);
  const waker = createPollingWaker({ ...parts, local: createLocalWaker(), versions });
  const defer = lingering(stores, lingerMs);
  const bodies = createBodyBudget();
  const server = await startServing({
    components: createComponents({
      ...parts,
      store: { ...parts, waker },
      metrics,
      defer,
      lanes: 'stream',
    }),
    telemetry: parts.telemetry,
    bodies,
    metrics: createHttpMetrics(meter, bodies),
    about: { version: '0.0.0', store: 'aws', startedMs: parts.clock.nowMs() },
    insecure: false,
    crossOrigin: createCrossOrigin([]),
    host: '127.0.0.1',
    port: 0,
  });
  return {
    port: server.address.port,
    stores,
    readerWaits: waiting.next,
    end: () => server.close(),
  };
}

/** Polling only finds other processes' writes. There are none here, and no request waits for them. */
function openStore(stores: SlowStores) {
  const [clock, random] = [createSystemClock(), createSystemRandom()];
  const telemetry = {
    warn() {},
    error(event: string, details: { readonly error?: unknown }) {
      throw new Error(event, { cause: details.error });
    },
  };
  const own = { clock, random, telemetry };
  // A separate meter, because its metric names would collide with the server's.
  const meter = createPrometheusMeter();
  const { table, objects } = stores;
  const { versions, ...ports } = createAwsStore({ ...own, table, objects, meter });
  return {
    ...own,
    ...ports,
    versions: {
      ...versions,
      current: (streamId: Parameters<typeof versions.current>[0]) =>
        stores.inBackground(() => versions.current(streamId)),
    },
  };
}

/** Lingers as the server does. The intended wait counts as store time, and any overshoot does not. */
function lingering({ storeTime }: SlowStores, lingerMs: number): (run: () => void) => void {
  if (lingerMs === 0) return setImmediate;
  const clock = createSystemClock();
  return (run) => {
    const startMs = performance.now();
    storeTime.add({ startMs, endMs: startMs + lingerMs });
    clock.alarm(lingerMs, run);
  };
}

function createWaitSignal(all: LogMetrics) {
  let next = Promise.withResolvers<void>();
  const { waitingReaders } = all;
  const metrics: LogMetrics = {
    ...all,
    waitingReaders: {
      value: () => waitingReaders.value(),
      add(amount) {
        waitingReaders.add(amount);
        if (amount > 0) next.resolve();
      },
    },
  };
  return {
    metrics,
    next() {
      next = Promise.withResolvers();
      return next.promise;
    },
  };
}
