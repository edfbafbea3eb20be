/** The background work of one server run: follows the log, stores its watermark and adopts the sessions of ended runs (SPEC MT8, MT10). */
import { type ConsumerName, offset } from '../../core/log/ids.ts';
import { LIST_LIMIT_MAX } from '../../core/log/limits.ts';
import { NO_OWNER } from '../../core/mqtt/client-record.ts';
import type { Share } from '../../core/mqtt/shared-subscription.ts';
import { decodeClient } from '../../ports/mqtt-items.ts';
import type { SmallItem } from '../../ports/small-items.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import { coalesce } from '../subscriptions/consumer.ts';
import type { Presence } from '../subscriptions/presence.ts';
import { listShares } from './group-queue.ts';
import { Sessions } from './sessions.ts';
import { SharedGroups } from './shared-groups.ts';
import type { LogDependencies, SharedLog } from './shared-log.ts';

const TEND_EVERY_MS = 1_000;
const MARK_EVERY_MS = 5_000;
const BIND_EVERY_MS = 60_000;
/** Finds the records that a stalled run wrote after it was adopted. */
const SWEEP_EVERY_MS = 3_600_000;
/** The store's own polling slows down on an idle stream, which would delay a command to a device. */
const POLL_MS = 200;
/** These share one pass over the log. */
const ADOPTIONS_MAX = 500;
/** Ends the name of a run's second offset, which only extends the log's retention (SPEC MT18). */
const HELD = '.held';

export interface HubDependencies extends LogDependencies {
  readonly log: SharedLog;
  readonly presence: Presence;
  readonly telemetry: Telemetry;
  readonly expiryMs: number;
}

export class Hub {
  readonly sessions: Sessions;
  readonly groups: SharedGroups;
  readonly #dependencies: HubDependencies;
  readonly #run: ConsumerName;
  /** Ends the loops. */
  readonly #stopping = new AbortController();
  /** Ends all writes. */
  readonly #abandoned = new AbortController();
  readonly #loops: Promise<void>[];
  readonly #saveHeld = coalesce(() => this.#writeHeld());
  #savedHeld: number | undefined;
  #savedMark: number | undefined;
  #sweptMs = Number.NEGATIVE_INFINITY;

  /** Follows the log from `cursor`, which must not be beyond its end. */
  constructor(dependencies: HubDependencies, cursor: number) {
    this.#dependencies = dependencies;
    this.#run = dependencies.presence.run as ConsumerName;
    this.groups = new SharedGroups({
      ...dependencies,
      run: this.#run,
      signal: this.#abandoned.signal,
    });
    this.sessions = new Sessions({
      ...dependencies,
      cursor,
      groups: this.groups,
      run: this.#run,
      signal: this.#abandoned.signal,
      report: (error, client) => this.#report(error, client),
    });
    this.#loops = [
      this.#follow(),
      this.#repeat(TEND_EVERY_MS, async () => {
        this.groups.maintain();
        void this.sessions.tendAll();
      }),
      this.#repeat(MARK_EVERY_MS, () => this.#saveMark()),
      this.#repeat(BIND_EVERY_MS, () => dependencies.log.bind()),
      this.#repeat(BIND_EVERY_MS, () => dependencies.log.retain(dependencies.expiryMs)),
    ];
  }

  get isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** Resolves after the first attempt to adopt sessions. */
  async start(): Promise<void> {
    await this.#saveMark().catch((error) => this.#report(error));
    await this.#adopt().catch((error) => this.#report(error));
    this.#loops.push(this.#repeat(MARK_EVERY_MS, () => this.#adopt()));
  }

  /** Call after the connections have ended. The watermark remains as long as there are sessions or groups to adopt. */
  async stop(): Promise<void> {
    const { components, log } = this.#dependencies;
    this.#stopping.abort();
    await Promise.all(this.#loops);
    if (this.#abandoned.signal.aborted) return;
    await this.sessions.tendAll();
    await this.groups.stop();
    await (this.sessions.size + this.groups.size > 0
      ? this.#saveMark()
      : components.consumers.remove(log.streamId, this.#run)
    ).catch((error) => this.#report(error));
    this.abandon();
  }

  /** Stops as a crash would. */
  abandon(): void {
    this.#stopping.abort();
    this.#abandoned.abort();
    void this.groups.stop();
  }

  async #follow(): Promise<void> {
    const { waker, clock } = this.#dependencies.components;
    const { signal } = this.#stopping;
    const watch = waker.watch(this.#dependencies.log.streamId);
    let waiting = new AbortController();
    signal.addEventListener('abort', () => waiting.abort());
    while (!signal.aborted) {
      try {
        if (!(await this.sessions.follower.advance()) || signal.aborted) continue;
        if (waiting.signal.aborted) waiting = new AbortController();
        const polls = waker.polls && this.sessions.size > 0;
        const cancel =
          waker.polls && clock.alarm(polls ? POLL_MS : MARK_EVERY_MS, () => waiting.abort());
        await watch.changed(waiting.signal);
        if (cancel) cancel();
      } catch (error) {
        this.#report(error);
        await clock.wait(TEND_EVERY_MS, signal);
      }
    }
    watch.close();
  }

  async #saveMark(): Promise<void> {
    const { components, log } = this.#dependencies;
    const mark = this.sessions.owned.takeWatermark();
    await this.#saveHeld();
    if (mark === this.#savedMark || this.#abandoned.signal.aborted) return;
    const change = {
      kind: 'advance',
      next: offset(mark),
      nowMs: components.clock.nowMs(),
    } as const;
    await components.consumers.save(log.streamId, this.#run, change);
    this.#savedMark = mark;
  }

  async #writeHeld(): Promise<void> {
    const { components, log } = this.#dependencies;
    const { consumers, clock } = components;
    const [name, from] = [(this.#run + HELD) as ConsumerName, this.sessions.owned.heldFrom];
    if (from === this.#savedHeld || this.#abandoned.signal.aborted) return;
    // Equals nothing, so that a write with an unknown outcome is made up for.
    this.#savedHeld = Number.NaN;
    await (from === undefined
      ? consumers.remove(log.streamId, name)
      : consumers.save(log.streamId, name, {
          kind: 'set',
          next: offset(from),
          nowMs: clock.nowMs(),
        }));
    this.#savedHeld = from;
  }

  /** Only the first of the live runs adopts, which keeps wills from being published by each. */
  async #adopt(): Promise<void> {
    const { components, log, presence } = this.#dependencies;
    const { consumers, clock } = components;
    if (!presence.isValid) return;
    const liveness = new Map<string, Promise<boolean>>();
    const isAlive = (run: string) => {
      const known = liveness.get(run) ?? presence.isAlive(run);
      liveness.set(run, known);
      return known;
    };
    const ended: ConsumerName[] = [];
    const all = { prefix: '', startAfter: '', limit: LIST_LIMIT_MAX };
    for (const { name } of await consumers.list(log.streamId, all)) {
      if (!(await isAlive(name.replace(HELD, '')))) ended.push(name);
      else if (name < this.#run) return;
    }
    if (ended.length === 0 && clock.elapsedMs() - this.#sweptMs < SWEEP_EVERY_MS) return;
    // Read first, so that each of these runs had ended before its sessions were looked for.
    const shares = await this.#endedHolds(isAlive).catch((error) => this.#report(error));
    if (!(await this.#adoptAll(isAlive)) || !shares) return;
    await this.groups.takeOver(shares);
    this.#sweptMs = clock.elapsedMs();
    await this.#saveHeld();
    // Removed last, so that an interrupted adoption is repeated.
    for (const name of ended) await consumers.remove(log.streamId, name);
  }

  /** The shared subscriptions that ended runs hold, with only those holders. */
  async #endedHolds(isAlive: (run: string) => Promise<boolean>): Promise<Share[]> {
    const ended: Share[] = [];
    for (const share of await listShares(this.#dependencies.components)) {
      const alive = await Promise.all(share.holders.map(isAlive));
      const holders = share.holders.filter((_, at) => !alive[at]);
      if (holders.length > 0) ended.push({ ...share, holders });
    }
    return ended;
  }

  /** Returns whether it adopted every session without a live owner. */
  async #adoptAll(isAlive: (run: string) => Promise<boolean>): Promise<boolean> {
    let isComplete = true;
    const adopt = async ({ key, value }: SmallItem) => {
      const record = decodeClient(value);
      try {
        if (!record || !(await isAlive(record.owner)))
          await this.sessions.adopt(key, record?.owner ?? NO_OWNER);
      } catch (error) {
        if (isComplete) this.#report(error, key);
        // No retry can adopt a damaged record, so it must not keep the watermarks of ended runs.
        if (record) isComplete = false;
      }
    };
    let page: string | undefined;
    do {
      const { items, next } = await this.#dependencies.components.smallItems.list('client', {
        page,
      });
      for (let at = 0; at < items.length; at += ADOPTIONS_MAX) {
        if (this.#stopping.signal.aborted) return false;
        await Promise.all(items.slice(at, at + ADOPTIONS_MAX).map(adopt));
      }
      page = next;
    } while (page !== undefined);
    return isComplete;
  }

  async #repeat(everyMs: number, task: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopping;
    for (;;) {
      await this.#dependencies.components.clock.wait(everyMs, signal);
      if (signal.aborted) return;
      await task().catch((error) => this.#report(error));
    }
  }

  #report(error: unknown, client?: string): void {
    if (!this.#abandoned.signal.aborted)
      this.#dependencies.telemetry.error('mqtt_failed', { error, client });
  }
}

/** The current run's hub. A run that loses its presence starts again under a new name. */
export async function startHub(dependencies: HubDependencies): Promise<{ current: Hub }> {
  const hubs = { current: new Hub(dependencies, await dependencies.log.end()) };
  dependencies.presence.onLost(() => {
    const lost = hubs.current;
    if (lost.isStopping) return void lost.abandon();
    lost.abandon();
    hubs.current = new Hub(dependencies, lost.sessions.follower.cursor);
    void hubs.current.start();
  });
  await hubs.current.start();
  return hubs;
}
