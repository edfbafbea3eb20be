/**
 * Scheduled and woken runs of the real deliver function overlap for a few minutes (PROTOCOL R12a). Some are killed, start
 * late, or write the flags slowly or in vain.
 */
import { deliverMessages } from '../../../functions/deliver-messages.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { pollShard } from '../../../lib/stores/aws/delayed/poll-shard.ts';
import { TIMER_SHARDS } from '../../../lib/stores/aws/shared/table-key.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import type { Process, World } from '../world.ts';
import { Cluster, type ClusterOptions } from './cluster.ts';
import { runOut } from './run-out.ts';
import type { Scenario } from './scenario.ts';
import { createInstance, delay } from './wake-scenario.ts';

const { signal } = new AbortController();
const MINUTE_MS = 60_000;
const SCHEDULED_RUNS = 4;
const TICK_MS = 100;
/** SPEC L11's second, and another because all processes take their steps in turn. */
const LATE_MS_MAX = 2_000;
const SETS_FLAG = 'SET #w = :one';

class OverlapStage {
  readonly oracle = { check: () => {} };
  readonly world: World;
  readonly cluster: Cluster<never>;
  readonly messages: { stream: string; storedMs: number; dueMs: number }[] = [];
  /** Runs and publishes that have not ended. */
  readonly #open = new Set<Process>();
  /** When a run was killed or a wake-up held back. Work may then wait for the next scheduled run. */
  readonly #lossesMs: number[] = [];
  /** When a slow write set a flag, which then suppresses wake-ups until its run has cleared it. */
  readonly #slowFlagsMs: number[] = [];
  readonly #firstRunMs: number;
  /** Each scheduled run starts this much later than the one before. Runs then have no other fault. */
  readonly #driftMs: number;
  #lastTickMs = 0;

  constructor(world: World, options: ClusterOptions, driftMs = 0) {
    this.#driftMs = driftMs;
    this.world = world;
    this.cluster = new Cluster(world, { ...options, services: 0 }, undefined);
    this.#firstRunMs = this.cluster.nowMs() + this.chance.below(MINUTE_MS);
    this.client(() => this.#runSchedule());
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

  start(work, tableOf = (process: Process) => process.table): Process {
    // A split commit can take hours, which no run could make up for.
    const process = this.world.process(`function ${this.cluster.newNumber()}`, {
      skewMs: 0,
      faults: CALM,
    });
    const parts = { ...process, table: tableOf(process) };
    this.#open.add(process);
    process.run(async () => {
      await work(createInstance(parts, async () => this.#wake()));
      this.#open.delete(process);
      await this.#checkFlags();
    });
    return process;
  }

  /** The latest time at which a run must be open for the message. */
  deadlineMs({ storedMs, dueMs }): number {
    const slowMs = this.#slowFlagsMs.filter((ms) => Math.abs(ms - storedMs) < LATE_MS_MAX);
    return (
      [...this.#lossesMs, ...slowMs]
        .sort((a, b) => a - b)
        .reduce(
          (latestMs, ms) =>
            ms < latestMs + LATE_MS_MAX ? Math.max(latestMs, this.#nextRunMs(ms)) : latestMs,
          dueMs,
        ) + this.#driftMs
    );
  }

  #nextRunMs(afterMs: number): number {
    return this.#firstRunMs + Math.ceil((afterMs - this.#firstRunMs) / MINUTE_MS) * MINUTE_MS;
  }

  async #runSchedule(): Promise<void> {
    for (let run = 0; ; run++) {
      const startMs = this.#firstRunMs + run * (MINUTE_MS + this.#driftMs);
      await this.#tickUntil(startMs);
      if (run >= SCHEDULED_RUNS - 1 && this.#open.size === 0) break;
      this.#startRun();
    }
    this.start((instance) => deliverMessages(instance, signal));
    await this.#tickUntil(this.cluster.nowMs() + LATE_MS_MAX);
  }

  /** The scheduler can leap to the next alarm while a run has steps to take, so several alarms are always near. */
  async #tickUntil(endMs: number): Promise<void> {
    const { cluster } = this;
    while (cluster.nowMs() < endMs) {
      this.#lastTickMs = Math.max(this.#lastTickMs, cluster.nowMs());
      while (this.#lastTickMs < cluster.nowMs() + 30 * TICK_MS) {
        this.#lastTickMs += TICK_MS;
        void this.pause(this.#lastTickMs - cluster.nowMs());
      }
      await this.pause(Math.min(endMs - cluster.nowMs(), 10 * TICK_MS));
    }
  }

  #wake(): void {
    if (this.#driftMs > 0 || !this.chance.percent(5)) {
      this.#startRun();
      return;
    }
    this.#lossesMs.push(this.cluster.nowMs());
    this.client(() => this.pause(90_000).then(() => this.#startRun()));
  }

  #startRun(): void {
    if (this.#driftMs > 0) {
      this.start((instance) => deliverMessages(instance, signal));
      return;
    }
    const process = this.start(
      (instance) => {
        return deliverMessages(instance, signal);
      },
      (own) => ({ ...own.table, update: (...given) => this.#updateBadly(own, given) }),
    );
    if (this.chance.percent(15)) this.client(() => this.#killLater(process));
  }

  async #killLater(process: Process): Promise<void> {
    await this.pause(this.chance.below(this.chance.percent(30) ? 500 : 30_000));
    if (!this.#open.delete(process)) return;
    process.crash();
    this.#lossesMs.push(this.cluster.nowMs());
  }

  async #updateBadly({ table, clock }: Process, [request, repeat]) {
    if (request.update !== SETS_FLAG) return await table.update(request, repeat);
    if (this.chance.percent(5)) throw unavailableError('throttled');
    if (this.chance.percent(8)) {
      await clock.wait(this.chance.below(70_000), signal);
      this.#slowFlagsMs.push(clock.nowMs());
    }
    const result = await table.update(request, repeat);
    if (this.chance.percent(10)) throw unavailableError('the response was lost');
    return result;
  }

  async #checkFlags(): Promise<void> {
    const nowMs = this.cluster.nowMs();
    if (
      this.#open.size > 0 ||
      this.#lossesMs.some((ms) => this.#nextRunMs(ms) + LATE_MS_MAX > nowMs)
    )
      return;
    for (let shard = 0; shard < TIMER_SHARDS; shard++) {
      const { flagged } = await pollShard(this.world.table, shard);
      demand(flagged.length === 0, 'FLAG_OUTLIVES_RUNS', () => `shard ${shard}`);
    }
  }
}

/** Each message has a stream of its own, whose time then shows when it was released. */
async function publish(stage: OverlapStage): Promise<void> {
  const { cluster, chance } = stage;
  const stream = `s${cluster.newNumber()}`;
  const dueMs = cluster.nowMs() + 500 + chance.below(chance.percent(70) ? 3_000 : 70_000);
  stage.start(async (instance) => {
    await delay(instance, { stream, count: 1, dueMs });
    stage.messages.push({ stream, dueMs, storedMs: cluster.nowMs() });
  });
}

async function finish(stage: OverlapStage): Promise<void> {
  stage.start(async ({ components: { log } }) => {
    for (const message of stage.messages) {
      const { next, timeMs } = await log.tail(message.stream);
      demand(next === 1, 'WAKE_UP_LOST', () => `${message.stream} has ${next} messages`);
      const lateMs = timeMs - stage.deadlineMs(message);
      demand(lateMs <= LATE_MS_MAX, 'RELEASED_LATE', () => `${message.stream}, ${lateMs} ms`);
    }
  });
  await runOut(stage);
}

export const OVERLAP_SCENARIO: Scenario<OverlapStage> = {
  name: 'overlapping-runs',
  faults: CALM,
  pauseMsEnd: 25_000,
  begin: async (world, options) => new OverlapStage(world, options),
  finish,
  cast: [{ work: publish, clients: 2, rounds: 4 }],
};

export const LATE_SCHEDULE_SCENARIO: Scenario<OverlapStage> = {
  ...OVERLAP_SCENARIO,
  name: 'late-schedule',
  begin: async (world, options) => new OverlapStage(world, options, 8_000),
};
