/** Starts push runners: on schedule for wake-ups that are due, and inside a server or a function (PROTOCOL R28). */
import { LRUCache } from 'lru-cache';
import type { StreamId } from '../../core/log/ids.ts';
import type { Push, WakeUp } from '../../ports/push.ts';
import { linkAbort } from '../../wire/linked-abort.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';
import { PushRunner } from './push-runner.ts';
import type { PushDependencies } from './target-pump.ts';

/** Spreads a backlog, such as every target of a server that has just started. */
const STARTS_PER_PASS = 200;
const BACKLOG_PASS_MS = 100;
/** A runner that has not taken its lease by then is started again. */
const RESTART_MS = 10_000;
const RECHECK_MS = 1_000;

/** When each wake-up was last started, per store. */
const starts = new WeakMap<Push, LRUCache<string, number>>();

export interface StartReport {
  readonly done: number;
  /** How long the oldest wake-up has been waiting for its runner. */
  readonly overdueMs: number;
  readonly nextDueMs?: number;
}

export async function startDueRunners(
  components: Components,
  untilMs: number,
): Promise<StartReport> {
  const { push, clock } = components;
  const wakeUps = await push.wakeUps(untilMs);
  const nowMs = clock.nowMs();
  const due = wakeUps.filter(({ dueMs }) => dueMs <= nowMs);
  const started = starts.get(push) ?? new LRUCache({ maxSize: 100_000, sizeCalculation: () => 1 });
  starts.set(push, started);
  const keyOf = ({ streamId, dueMs }: WakeUp) => `${streamId} ${dueMs}`;
  const waiting = due.filter((one) => (started.get(keyOf(one)) ?? 0) + RESTART_MS <= nowMs);
  const starting = waiting.slice(0, STARTS_PER_PASS);
  for (const one of starting) started.set(keyOf(one), nowMs);
  await inWaves(starting, ({ streamId }) => push.start(streamId));
  const againMs = nowMs + (waiting.length > starting.length ? BACKLOG_PASS_MS : RECHECK_MS);
  const nextDueMs = Math.min(due[0] ? againMs : untilMs, wakeUps[due.length]?.dueMs ?? untilMs);
  const overdueMs = nowMs - (due[0]?.dueMs ?? nowMs);
  return { done: starting.length, overdueMs, ...(nextDueMs < untilMs && { nextDueMs }) };
}

type HostDependencies = Pick<PushDependencies, 'components' | 'telemetry'>;

/** At shutdown, open calls get this long before their messages are returned. */
const GRACE_MS = 5_000;

/** Runs the runners of a long-lived process. Resolves after `stop` aborts and their calls have ended. */
export async function hostRunners(host: HostDependencies, stop: AbortSignal): Promise<void> {
  const { push, clock, metrics } = host.components;
  const abandon = linkAbort();
  const dependencies = { ...host, held: { bytes: 0, targets: 0 }, abandon: abandon.signal };
  const claiming = new Map<StreamId, PushRunner>();
  const running = new Map<PushRunner, { stop(): void; readonly ended: Promise<void> }>();
  const run = async (streamId: StreamId, runner: PushRunner, signal: AbortSignal) => {
    metrics.pushRunners.add(1);
    await runner.run(signal);
    claiming.delete(streamId);
    // A wake-up that came while the runner was ending.
    if (runner.isNudged) start(streamId);
    await runner.callsEnded();
    metrics.pushRunners.add(-1);
    running.delete(runner);
  };
  const start = (streamId: StreamId): void => {
    const known = claiming.get(streamId);
    known?.nudge();
    if (known || stop.aborted) return;
    const runner = new PushRunner(dependencies, streamId);
    // A signal of its own, because one signal with thousands of listeners is slow.
    const own = linkAbort();
    claiming.set(streamId, runner);
    running.set(runner, { stop: own.end, ended: run(streamId, runner, own.signal) });
  };
  push.onStart(start);
  if (!stop.aborted)
    await new Promise((resolve) => stop.addEventListener('abort', resolve, { once: true }));
  const cancel = clock.alarm(GRACE_MS, abandon.end);
  for (const one of running.values()) one.stop();
  await Promise.all(running.values().map(({ ended }) => ended));
  cancel();
}

export interface Invocation {
  readonly streamId: StreamId;
  /** After this long, the runner hands over to a successor and finishes its calls. */
  readonly claimingMs: number;
  /** Aborts shortly before the function times out. */
  readonly abandon: AbortSignal;
  readonly onNamed?: PushRunner['onNamed'];
}

/** Runs one runner in a function. Returns the number of its calls. */
export async function runInvocation(
  host: HostDependencies,
  { streamId, claimingMs, abandon, onNamed }: Invocation,
): Promise<number> {
  const { push, clock } = host.components;
  const runner = new PushRunner({ ...host, held: { bytes: 0, targets: 0 }, abandon }, streamId);
  runner.onNamed = onNamed;
  const stop = linkAbort(abandon);
  const cancel = clock.alarm(claimingMs, stop.end);
  const end = await runner.run(stop.signal);
  cancel();
  stop.end();
  if (end === 'stopped') await push.start(streamId);
  await runner.callsEnded();
  return runner.calls;
}
