/** A cluster that runs the real services for queues, groups and dead letters, with a ledger for each queue or group. */

import { isCorrupt } from '../../../lib/ports/store-error.ts';
import type { Telemetry } from '../../../lib/ports/telemetry.ts';
import type { Components } from '../../../lib/services/components.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { type GroupReference, loadGroup } from '../../../lib/services/groups/load-group.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { CALM } from '../faults.ts';
import { Cluster, type ClusterOptions, type Heard } from '../scenarios/cluster.ts';
import { runOut } from '../scenarios/run-out.ts';
import type { Work } from '../scenarios/scenario.ts';
import { rethrow, telemetry as strictTelemetry } from '../scenarios/service.ts';
import type { Process, World } from '../world.ts';
import { Ledger } from './ledger.ts';
import { GroupItems } from './places.ts';
import { StoredLog } from './stored-log.ts';

const INTERRUPTIONS_MAX = 2;

export interface Instance extends Components {
  readonly process: Process;
}

/** A queue or a group, and what the clients know about it. */
export interface Subject {
  readonly reference: GroupReference;
  readonly ledger: Ledger;
}

export interface Lease {
  readonly claim: string;
  /** The messages that are not settled yet. */
  readonly offsets: number[];
}

/** Some scenarios make the bucket lose objects. The ledger checks what follows. */
const telemetry: Telemetry = {
  error(event, details) {
    const isMissing = isCorrupt(details.error) && details.error.message.includes(' is missing; ');
    if (event !== 'object_lost' && !isMissing) strictTelemetry.error(event, details);
  },
  warn: () => {},
};

/** Plans its receives as a server on a folder does. */
export function createLocalInstance(process: Process): Instance {
  return createInstance(process, { isLocal: true });
}

export function createInstance(process: Process, groupTraits = {}): Instance {
  const { clock, random } = process;
  const meter = createPrometheusMeter();
  const store = createAwsStore({ ...process, meter, telemetry });
  const components = createComponents({
    // Simulated time is in whole milliseconds.
    clock: { ...clock, wait: (ms, signal) => clock.wait(Math.ceil(ms), signal) },
    random,
    store: { ...store, groups: { ...store.groups, ...groupTraits }, waker: createLocalWaker() },
    metrics: { ...createLogMetrics(meter), reportFailedCheck: rethrow },
    defer: queueMicrotask,
    lanes: 'stream',
  });
  return { ...components, process };
}

export class DeliveryStage extends Cluster<Instance> {
  readonly oracle = { check: () => this.#check() };
  /** The first one is the subject of the scenario. The others receive its dead letters. */
  readonly subjects: Subject[] = [];
  /** The true time at which the publish of each message began. */
  readonly sentMs = new Map<string, number>();
  /** The messages whose publish has succeeded. */
  readonly accepted = new Set<string>();
  /** The last step without a partly visible transaction: a call that starts now sees nothing older. */
  visibleMoment = 0;
  /** Delivered messages that any client may settle. */
  readonly leases: Lease[] = [];
  /** If set, these interrupt other calls between two of their table requests. Services must not crash. */
  interruptions: readonly Work<DeliveryStage>[] = [];
  #interrupting = 0;
  readonly #logs = new Map<string, StoredLog>();
  readonly #groups = new Map<string, GroupItems>();
  readonly #calm: Instance;
  #onSplit: (() => void) | undefined;
  #moment = 0;
  #hasChanged = false;

  constructor(world: World, options: ClusterOptions, create = createInstance) {
    super(world, options, create);
    this.#calm = create(world.process('calm', { faults: CALM, skewMs: 0 }));
    world.table.watch((change) => {
      this.#hasChanged = true;
      const [, id] = /^H([0-9a-f]{32})(?:\.\d+)?$/.exec(change.key.k) ?? [];
      if (id === undefined) return;
      if (!this.#groups.has(id)) this.#groups.set(id, new GroupItems());
      this.#groups.get(id).apply(change);
    });
  }

  get subject(): Subject {
    return this.subjects[0];
  }

  override call<Result>(work: (instance: Instance) => Promise<Result>): Promise<Heard<Result>> {
    if (this.interruptions.length === 0 || this.#interrupting > 0) return super.call(work);
    let left = INTERRUPTIONS_MAX;
    return this.callIntercepted(async ({ method }, send) => {
      if (this.#interrupting === 0 && this.chance.percent(method === 'get' ? 4 : 20) && left-- > 0)
        await this.#interrupt();
      return await send();
    }, work);
  }

  /** Returns when the other work is done, or while one of its transactions is partly visible. */
  async #interrupt(): Promise<void> {
    const { chance, interruptions } = this;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onSplit = chance.percent(50) ? resolve : undefined;
    this.#interrupting++;
    this.client(async () => {
      for (let count = 1 + chance.below(3); count > 0; count--)
        await interruptions[chance.below(interruptions.length)](this);
      this.#interrupting--;
      resolve();
    });
    await promise;
  }

  /** Runs the work on an instance without faults, until nothing is in flight. */
  async calmly(work: (instance: Instance) => Promise<void>): Promise<void> {
    this.#calm.process.run(() => work(this.#calm));
    await runOut(this);
  }

  /** Call before anything is published. */
  log(name: string): StoredLog {
    if (!this.#logs.has(name))
      this.#logs.set(name, new StoredLog(this.world, name, () => this.nowMs()));
    return this.#logs.get(name);
  }

  async track(reference: GroupReference, targets: readonly string[] = []): Promise<void> {
    const { groupId, settings } = (await loadGroup(this.#calm, reference)).entry;
    const ledger = new Ledger({
      log: this.log(reference.stream),
      items: this.#groups.get(groupId),
      settings,
      targets: targets.map((name) => this.log(name)),
      kept: this.log(`varve.dead.${reference.stream}`),
    });
    this.subjects.push({ reference, ledger });
  }

  #check(): void {
    this.#moment++;
    if (this.world.commits.hasPending) this.#onSplit?.();
    else this.visibleMoment = this.#moment;
    if (!this.#hasChanged) return;
    this.#hasChanged = false;
    for (const { ledger } of this.subjects) ledger.check(this.nowMs(), this.#moment);
  }
}
