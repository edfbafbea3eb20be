/** A cluster whose stream has push targets. Each invoke starts a process that runs the real runner. */

import { offsetsOf } from '../../../lib/core/groups/offset-runs.ts';
import type { CallResult } from '../../../lib/core/push/target.ts';
import type { PushCall } from '../../../lib/ports/push-caller.ts';
import type { Telemetry } from '../../../lib/ports/telemetry.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { runInvocation } from '../../../lib/services/push/start-runners.ts';
import { LogError } from '../../../lib/services/shared/log-error.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { decodeGroupItem } from '../../../lib/stores/aws/groups/group-item.ts';
import type { Item } from '../../../lib/stores/aws/shared/table.ts';
import { decodeTail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import type { Instance } from '../delivery/delivery-stage.ts';
import { GroupItems, isAlive } from '../delivery/places.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import { Cluster, type ClusterOptions } from '../scenarios/cluster.ts';
import { interceptTable, type TableCall } from '../scenarios/intercept.ts';
import { runOut } from '../scenarios/run-out.ts';
import { rethrow, telemetry as strictTelemetry } from '../scenarios/service.ts';
import type { ItemChange } from '../stored-items.ts';
import type { Process, World } from '../world.ts';

export const STREAM = 'jobs';
const { signal } = new AbortController();
const HESITATION_MS_END = 1_200;
/** Bounds a chain of runners that each hand over before they can sleep. */
const HANDOVERS_MAX = 3;
/**
 * Later runners have no time limit. The scheduler leaps to the next alarm every few dozen steps, so once a few runners
 * share those steps, none would finish a call within its lease.
 */
const TIMED_PROCESSES_MAX = 40;
const RUNNER_FAILURES_MAX = 10;

const telemetry: Telemetry = {
  error(event, details) {
    const isExpected = event === 'push_paused' || details.error instanceof LogError;
    if (!isExpected) strictTelemetry.error(event, details);
  },
  warn: () => {},
};

export interface PushOptions extends ClusterOptions {
  /** Invokes are lost, late and repeated, and writes of the wake-up protocol are delayed and replayed. */
  readonly isUnreliable: boolean;
}

export interface EndedCall {
  readonly offsets: readonly number[];
  readonly result: CallResult;
}

/** A handler that keeps the order stops at its first failure. */
export function processedIn({ offsets, result }: EndedCall): readonly number[] {
  if (result.kind !== 'done') return [];
  const isListed = (at: number): boolean => result.failures.some(({ offset }) => offset === at);
  const end = result.keepsOrder ? offsets.findIndex(isListed) : -1;
  return end < 0 ? offsets.filter((at) => !isListed(at)) : offsets.slice(0, end);
}

export class PushStage extends Cluster<Instance> {
  readonly oracle = { check: () => this.#check() };
  /** The messages that a handler has processed, as `<group id> <offset>`. */
  readonly handled = new Set<string>();
  readonly ended: EndedCall[] = [];
  /** The offsets that have been in a claim of any group. */
  readonly leased = new Set<number>();
  handler: (call: PushCall, offsets: readonly number[]) => CallResult;
  isUnreliable: boolean;
  /** Even without faults, a split commit can lock an item until a runner leaves its work to the schedule. */
  hasGivenUp = false;
  pushInvocations: number | undefined;
  tail: Item | undefined;
  wakeItem: Item | undefined;
  readonly entries = new Map<string, Item>();
  readonly groups = new Map<string, GroupItems>();
  readonly #raises: TableCall[] = [];
  #processes = 0;
  #handovers = 0;
  #isCalm = true;
  #hasChanged = false;
  #violation: unknown;

  constructor(world: World, { isUnreliable, ...options }: PushOptions) {
    super(world, { ...options, startsLazily: true }, (process) => this.instance(process));
    this.isUnreliable = isUnreliable;
    world.table.watch((change) => this.#apply(change));
  }

  #apply(change: ItemChange): void {
    const { key, after } = change;
    this.#hasChanged = true;
    if (key.k === `T=${STREAM}`) this.tail = after;
    if (/^W\d$/.test(key.k)) this.wakeItem = after;
    if (key.k.startsWith('U')) this.entries.set(key.s, after);
    const [, id] = /^H([0-9a-f]{32})(?:\.\d+)?$/.exec(key.k) ?? [];
    if (id === undefined) return;
    if (!this.groups.has(id)) this.groups.set(id, new GroupItems());
    const items = this.groups.get(id);
    items.apply(change);
    for (const { runs } of items.claims) for (const at of offsetsOf(runs)) this.leased.add(at);
  }

  /** Runs the work, and the runners that it starts, without faults. */
  async calmly(work: (instance: Instance) => Promise<void>): Promise<void> {
    this.#isCalm = true;
    const process = this.#process('calm');
    process.run(() => work(this.instance(process)));
    await runOut(this);
    this.#isCalm = false;
  }

  /** Each group with the place of every message that it has not acknowledged. */
  consumers() {
    const { streamId, next } = decodeTail(this.tail);
    return [...this.entries.values()].map((item) => {
      const entry = decodeGroupItem(item, streamId);
      const items = this.groups.get(entry.groupId);
      // Every seek goes to the first message.
      const isSeeking = items.root.seeking !== undefined;
      const all = Array.from({ length: next }, (_, at) => [at, { kind: 'waiting' }] as const);
      return { entry, next, places: isSeeking ? new Map(all) : items.places(next) };
    });
  }

  #process(name: string): Process {
    const options = this.#isCalm || !this.isUnreliable ? { faults: CALM, skewMs: 0 } : {};
    return this.world.process(`${name} ${++this.#processes}`, options);
  }

  instance(process: Process): Instance {
    const { clock, random } = process;
    const meter = createPrometheusMeter();
    const table = interceptTable(process.table, async (call, send) => {
      await this.interfere(process, call);
      return await send();
    });
    const invokeRunner = async (event) => this.invoke(event);
    const store = createAwsStore({
      ...process,
      table,
      meter,
      telemetry,
      invokeRunner,
      pushInvocations: this.pushInvocations,
    });
    const components = createComponents({
      // Simulated time is in whole milliseconds.
      clock: { ...clock, wait: (ms, until) => clock.wait(Math.ceil(ms), until) },
      random,
      store: { ...store, waker: { ...createLocalWaker(), polls: true } },
      metrics: { ...createLogMetrics(meter), reportFailedCheck: rethrow },
      pushCaller: {
        refusal: async () => undefined,
        call: (call) => this.handle(process, call).catch((error) => this.#violated(error)),
      },
      defer: queueMicrotask,
      lanes: 'stream',
    });
    return { ...components, process };
  }

  /** Widens the gaps between the steps of the protocol, and lets an old write to the wake item arrive in one. */
  async interfere({ clock, table }: Process, call: TableCall): Promise<void> {
    const [request] = call.args;
    const isWrite = ['update', 'delete', 'transact'].includes(call.method);
    const keys = [request].flat().map((one) => one.key?.k ?? '');
    if (this.#isCalm || !this.isUnreliable || !isWrite) return;
    if (request.update?.includes('#g = :generation')) return void this.#raises.push(call);
    const isOfProtocol = keys.some((k) => /^(T=|W\d$)/.test(k));
    if (!isOfProtocol && call.method !== 'transact') return;
    // A redrive without a target must outlast the setting of one and a whole run.
    const endMs = isOfProtocol ? HESITATION_MS_END : 4 * HESITATION_MS_END;
    if (this.chance.percent(35)) await clock.wait(this.chance.below(endMs), signal);
    if (call.method !== 'delete' || this.#raises.length === 0 || this.chance.percent(50)) return;
    await table.update(...this.#raises[this.chance.below(this.#raises.length)].args);
  }

  invoke(event, lateMs = 0): void {
    const isFaulty = this.isUnreliable && !this.#isCalm;
    const copies = isFaulty ? [0, 1, 1, 1, 1, 1, 2][this.chance.below(7)] : 1;
    for (let copy = 0; copy < copies; copy++) {
      const process = this.#process('runner');
      const handsOver = this.chance.percent(20) && this.#handovers++ < HANDOVERS_MAX;
      const limitMs = this.#processes <= TIMED_PROCESSES_MAX ? 540_000 : Number.POSITIVE_INFINITY;
      const claimingMs = handsOver ? this.chance.below(600) : limitMs;
      const delayMs = isFaulty && this.chance.percent(20) ? this.chance.delayMs() : 0;
      process.run(async () => {
        await process.clock.wait(lateMs + delayMs, signal);
        const host = { components: this.instance(process), telemetry: this.#runnerTelemetry() };
        await runInvocation(host, { event, claimingMs, abandon: signal });
      });
    }
  }

  #runnerTelemetry(): Telemetry {
    let failures = 0;
    return {
      ...telemetry,
      error: (event, details) => {
        if (event === 'push_failed' && ++failures >= RUNNER_FAILURES_MAX) this.hasGivenUp = true;
        telemetry.error(event, details);
      },
    };
  }

  async handle({ clock }: Process, call: PushCall): Promise<CallResult> {
    const offsets = call.chunks.flatMap(({ base, count }) =>
      Array.from({ length: count }, (_, at) => base + at),
    );
    const { entry } = this.consumers().find((one) => call.idPrefix.startsWith(one.entry.groupId));
    const { maxAttempts } = entry.settings;
    const isLast = offsets.some(
      (at) => (call.again.get(at)?.attempt ?? 1) >= Math.min(maxAttempts, 3),
    );
    demand(!isLast || offsets.length === 1, 'RETRIED_IN_A_BATCH', () => `${offsets}`);
    const result = this.handler(call, offsets);
    for (const at of processedIn({ offsets, result }))
      this.handled.add(`${call.idPrefix.slice(0, 32)} ${at}`);
    await clock.wait(this.chance.below(200), signal);
    this.ended.push({ offsets, result });
    return result;
  }

  /** A caller never rejects, so the next check reports what the handler found. */
  #violated(error: unknown): CallResult {
    this.#violation ??= error;
    return { kind: 'unavailable', code: 'aborted' };
  }

  #check(): void {
    if (this.#violation) throw this.#violation;
    if (!this.#hasChanged || this.tail === undefined) return;
    this.#hasChanged = false;
    this.checkGroups();
  }

  /** PROTOCOL R28, on the decided state of the table. */
  protected checkGroups(): void {
    for (const { entry, next, places } of this.consumers()) {
      if (entry.push === undefined) continue;
      const isWaiting = !entry.push.paused && places.values().some(isAlive);
      demand(!isWaiting || this.wakeItem !== undefined, 'WAKE_UP_LOST', () => entry.name);
      // A queue keeps no record of its dead messages.
      if (entry.name === 'varve.queue') continue;
      for (let at = 0; at < next; at++)
        demand(
          places.has(at) || this.handled.has(`${entry.groupId} ${at}`),
          'ACKNOWLEDGED_UNHANDLED',
          () => `${at} of ${entry.name}`,
        );
    }
  }
}
