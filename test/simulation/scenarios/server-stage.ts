/** Servers that hold a presence record, as those with a socket listener do. */

import { StoreError } from '../../../lib/ports/store-error.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { LogError } from '../../../lib/services/shared/log-error.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { Presence } from '../../../lib/services/subscriptions/presence.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createChance } from '../chance.ts';
import { CALM, STORM } from '../faults.ts';
import { Violation } from '../oracle/violation.ts';
import type { Process, ProcessOptions, World } from '../world.ts';

const { signal } = new AbortController();
const PATIENCE_MS = 4_000;

export const CALMLY = { faults: CALM, skewMs: 0 };
/** A stall of a process that polls is drawn so often that these are rare. */
export const ROUGH = { ...STORM, stall: 0.1, crash: 0.05 };

function isExpected(error: unknown): boolean {
  return error instanceof LogError || (error instanceof StoreError && error.kind !== 'corrupt');
}

export class ServerStage {
  readonly world: World;
  readonly chance;
  readonly oracle = { check: () => this.#check() };
  readonly servers = [];
  readonly #outside: Process;
  #failure: Violation | undefined;
  #numbers = 0;

  constructor(world: World, seed: number) {
    this.world = world;
    this.chance = createChance(seed, 'clients');
    this.#outside = world.process('clients', { faults: CALM, skewMs: 0 });
  }

  client(work: () => Promise<void>): void {
    this.#outside.run(work);
  }

  pause(ms: number): Promise<void> {
    return this.#outside.clock.wait(ms, signal);
  }

  newNumber(): number {
    return this.#numbers++;
  }

  #check(): void {
    if (this.#failure) throw this.#failure;
  }

  /** The services catch what a listener throws, so the next check reports it. */
  expect(error: unknown): void {
    if (error instanceof Error && !isExpected(error))
      this.#failure ??= new Violation('PROGRAM_FAILED', `${error.stack}`);
  }

  /** Undefined if the work failed, or its process gave no answer in time. */
  async on({ process }, work, patienceMs = PATIENCE_MS) {
    const { promise, resolve } = Promise.withResolvers();
    process.run(async () => resolve(await work().catch((error) => this.expect(error))));
    const cancel = this.#outside.clock.alarm(patienceMs, () => resolve(undefined));
    return await promise.finally(cancel);
  }

  async startServer(options?: ProcessOptions) {
    const process = this.world.process(`server ${this.newNumber()}`, options);
    const { clock, random } = process;
    const meter = createPrometheusMeter();
    const telemetry = { error: (_, { error }) => this.expect(error), warn: () => {} };
    const store = createAwsStore({ ...process, meter, telemetry });
    const components = createComponents({
      clock: { ...clock, wait: (ms, until) => clock.wait(Math.ceil(ms), until) },
      random,
      store: { ...store, waker: { ...createLocalWaker(), polls: true } },
      metrics: createLogMetrics(meter),
      defer: queueMicrotask,
      lanes: 'stream',
    });
    const presence = new Presence({ components, telemetry, ownsStore: false });
    const server = { process, components, presence, links: new Set(), isReady: false };
    const shared = { components, telemetry, presence, takeTurn: async () => {} };
    // A failed start would be retried by a new process, which adds only steps.
    const insist = (step) =>
      step().catch((error) => (isExpected(error) ? insist(step) : Promise.reject(error)));
    presence.onLost(() => {
      server.hasLostPresence = true;
    });
    this.servers.push(server);
    process.run(async () => {
      await insist(() => presence.start());
      await this.serve(server, shared, insist);
      server.isReady = true;
      presence.onLost(() => {
        for (const link of server.links) link.close();
      });
    });
    for (let tries = 0; !server.isReady && !process.hasCrashed() && tries < 100; tries++)
      await this.pause(500);
    return server;
  }

  /** Starts the services of a protocol. `insist` repeats a step until the store lets it succeed. */
  async serve(_server, _shared, _insist): Promise<void> {}

  anyServer() {
    const ready = this.servers.filter(
      ({ isReady, process, presence }) => isReady && presence.isValid && !process.hasCrashed(),
    );
    return ready.length > 0 ? ready[this.chance.below(ready.length)] : undefined;
  }

  crashAll(): void {
    for (const { process } of this.servers) process.crash();
  }
}

export async function replaceServer(stage: ServerStage): Promise<void> {
  const process = stage.anyServer()?.process;
  if (process && stage.chance.percent(40)) return process.stall(stage.chance.below(45_000));
  process?.crash();
  await stage.startServer();
}

/** Servers never fall idle, so one client runs all the work and then ends them. */
export function story<Stage extends ServerStage>(
  parts: readonly (readonly [
    work: (stage: Stage) => Promise<void>,
    rounds: number,
    pauseMsEnd: number,
  ])[],
) {
  const work = async (stage: Stage) => {
    await Promise.all([stage.startServer(), stage.startServer()]);
    await Promise.all(
      parts.map(async ([step, rounds, pauseMsEnd]) => {
        for (let round = 0; round < rounds; round++) {
          await stage.pause(stage.chance.below(pauseMsEnd));
          await step(stage);
        }
      }),
    );
    stage.crashAll();
  };
  return [{ work, clients: 1, rounds: 1 }];
}
