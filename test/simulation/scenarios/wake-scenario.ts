/**
 * Only wake-ups start the real deliver function, so one that is lost leaves a message behind (PROTOCOL R12, R12a). Some
 * seeds begin with a partly restored bulk, or with the open plan of a process that failed.
 */
import { deliverMessages } from '../../../functions/deliver-messages.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { releaseDue } from '../../../lib/services/delayed/release-due.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { InvokeRefused } from '../../../lib/stores/aws/shared/retry-invoke.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { batchOf } from '../../support/batches.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import type { Process, World } from '../world.ts';
import { Cluster, type ClusterOptions } from './cluster.ts';
import { runOut } from './run-out.ts';
import type { Scenario } from './scenario.ts';

const { signal } = new AbortController();
const telemetry = { error: () => {}, warn: () => {} };

export function createInstance(process: Process, wakeDeliverer?: () => Promise<void>) {
  const { clock, random } = process;
  const meter = createPrometheusMeter();
  const store = createAwsStore({ ...process, meter, telemetry, wakeDeliverer });
  const components = createComponents({
    clock,
    random,
    store: { ...store, waker: createLocalWaker() },
    metrics: createLogMetrics(meter),
    defer: queueMicrotask,
    lanes: 'stream',
  });
  return { process, store, components };
}

type Instance = ReturnType<typeof createInstance>;

class WakeStage {
  readonly oracle = { check: () => {} };
  readonly world: World;
  readonly cluster: Cluster<Instance>;
  /** Whether a publish began after the last failed invocation had been dealt with. */
  isWakeOwed = false;
  failures = 0;
  inFlight = 0;
  published = 0;

  constructor(world: World, options: ClusterOptions) {
    this.world = world;
    this.cluster = new Cluster(world, options, (process) =>
      createInstance(process, () => this.#invoke()),
    );
  }

  get chance() {
    return this.cluster.chance;
  }

  client(work: () => Promise<void>): void {
    this.cluster.client(work);
  }

  pause(ms: number): Promise<void> {
    return this.cluster.pause(ms);
  }

  /** Runs on a new process whose clock is right, so that no run lasts long enough to leave work to the schedule. */
  start(work: (instance: Instance) => Promise<unknown>, table = (own: Process['table']) => own) {
    const process = this.world.process(`function ${this.cluster.newNumber()}`, { skewMs: 0 });
    process.run(() => work(createInstance({ ...process, table: table(process.table) })));
  }

  async #invoke(): Promise<void> {
    if (this.chance.percent(15)) {
      this.failures++;
      this.isWakeOwed = false;
      throw this.chance.percent(50) ? unavailableError('throttled') : new InvokeRefused();
    }
    this.start((instance) => deliverMessages(instance, signal));
  }
}

export function delay({ components }: Instance, { stream = 's', count, dueMs }) {
  const bodies = Array<string>(count).fill('m');
  const delayed = bodies.map((_, index) => ({
    index,
    field: 'deliver_at',
    delay: { kind: 'at', ms: dueMs } as const,
  }));
  const batch = batchOf(...bodies);
  return publishMessages(components, { stream, create: true, batch, delayed });
}

async function begin(world: World, options: ClusterOptions): Promise<WakeStage> {
  const stage = new WakeStage(world, options);
  const kind = stage.chance.below(3);
  stage.start(async (instance) => {
    await delay(instance, { count: kind === 0 ? 100 : 1, dueMs: stage.cluster.nowMs() + 1_000 });
    await stage.pause(1_000);
  });
  await runOut(stage);
  stage.published = kind === 0 ? 0 : 1;
  if (kind === 0) {
    const { items } = await world.table.query({ k: 'bulks' });
    await world.table.deleteMany(items.map(({ k, s }) => ({ k: k.S, s: s.S })));
  }
  const failing = () => Promise.reject(unavailableError('the process fails'));
  if (kind === 1)
    stage.start(
      ({ components }) => releaseDue(components, signal),
      (table) => ({ ...table, deleteMany: failing }),
    );
  await runOut(stage);
  return stage;
}

async function publishSoon(stage: WakeStage): Promise<void> {
  const { cluster, failures } = stage;
  // A concurrent publisher may hold the flag and then fail to invoke.
  const isAlone = stage.inFlight++ === 0;
  const heard = await cluster.call((instance) =>
    delay(instance, { count: 1, dueMs: cluster.nowMs() + stage.chance.below(300) }),
  );
  stage.inFlight--;
  demand(heard.kind === 'answer', 'PUBLISH_FAILED', () => `${heard.error}`);
  stage.published++;
  if (heard.result.held.length > 0 && (isAlone || failures === 0) && stage.failures === failures)
    stage.isWakeOwed = true;
}

async function finish(stage: WakeStage): Promise<void> {
  if (!stage.isWakeOwed) return;
  stage.start(async ({ components: { log, timers } }) => {
    const { next } = await log.tail('s');
    demand(next === stage.published, 'WAKE_UP_LOST', () => `${next} of ${stage.published}`);
    const { nextDueMs, overdueMs } = await timers.release({
      nowMs: () => stage.cluster.nowMs(),
      signal: AbortSignal.abort(),
    });
    demand(nextDueMs === undefined && overdueMs === 0, 'RELEASE_STALLED', () => `${overdueMs} ms`);
  });
  await runOut(stage);
}

export const WAKE_SCENARIO: Scenario<WakeStage> = {
  name: 'waking',
  faults: CALM,
  services: 3,
  waitsForResponses: true,
  pauseMsEnd: 600,
  begin,
  finish,
  cast: [{ work: publishSoon, clients: 2, rounds: 4 }],
};
