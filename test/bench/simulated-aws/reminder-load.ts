/** The manual's reminders: single delayed publishes to a pushed queue, some of which are cancelled. */
import assert from 'node:assert/strict';
import { INVOKE_MS, invokeApp, runTicking, startApp } from './api-function.ts';
import { sendAtRandom } from './arrivals.ts';
import { createLiveStage, estimatedDollarsPerHour } from './live-stage.ts';
import { EVENT_BYTES, eventRecord, handlePushes, idOf } from './numbered-events.ts';

const HOUR_MS = 3_600_000;
const DAY_SECONDS = 86_400;
/** Short, so that as many fall due as arrive. Only storage depends on it, which neither price includes. */
const DELAY_MS = { min: 70_000, spread: 50_000 };
const CANCELLED_AFTER_MS = 30_000;
const WARM_UP_MS = DELAY_MS.min + DELAY_MS.spread;
const DRAINING_MS = WARM_UP_MS + 10_000;
const TICK_MS = 20;

/** Prices `seconds` of the steady load. Throws if a reminder is lost, repeated, early or cancelled and delivered. */
export function measureReminders({
  seed,
  perDay,
  cancelledPercent,
  hasKeys,
  asSchedules,
  seconds,
}) {
  const stage = createLiveStage(seed);
  const { clock, sleep } = stage;
  const varve = stage.client();
  const queue = varve.queue('reminders');
  const reminders = [];

  async function remind(id: number, random: () => number) {
    const delay = DELAY_MS.min + Math.floor(random() * DELAY_MS.spread);
    const isCancelled = 100 * random() < cancelledPercent;
    reminders[id] = { dueMs: clock.nowMs() + delay, isCancelled, lateMs: [] };
    const { body } = eventRecord({ id, key: 0 }, random);
    const key = hasKeys && { idempotencyKey: `reminder-${id}` };
    const schedule = queue.schedule(`reminder-${id}`);
    const { held } = await (asSchedules
      ? schedule.set({ message: { body }, delay })
      : queue.publish({ body, delay: `${delay}ms`, ...key }));
    if (!isCancelled) return;
    await sleep(CANCELLED_AFTER_MS);
    await (asSchedules ? schedule.delete() : varve.delayed.cancel(held[0].id));
  }

  async function dollarsPerHour(): Promise<number> {
    await sleep(WARM_UP_MS);
    const before = stage.dollars();
    await sleep(1_000 * seconds);
    return ((stage.dollars() - before) * HOUR_MS) / (1_000 * seconds);
  }

  async function run() {
    handlePushes(stage, ({ body }) => {
      const reminder = reminders[idOf(body)];
      reminder.lateMs.push(clock.nowMs() - reminder.dueMs);
    });
    await queue.declare();
    await queue.push.set({ function: 'target' });
    const rate = perDay / DAY_SECONDS;
    const load = { seed, rate, seconds: seconds + WARM_UP_MS / 1_000 };
    const [modelled] = await Promise.all([dollarsPerHour(), sendAtRandom(stage, load, remind)]);
    await sleep(DRAINING_MS);
    for (const { isCancelled, lateMs } of reminders) {
      assert.equal(lateMs.length, isCancelled ? 0 : 1, 'deliveries of a reminder');
      assert(isCancelled || lateMs[0] >= 0, 'a reminder was early');
    }
    const estimated = estimatedDollarsPerHour({
      'messages-per-second': rate,
      size: EVENT_BYTES,
      batch: 1,
      publishers: 0,
      delayed: true,
      cancelled: `${cancelledPercent}%`,
      ...(hasKeys && { 'idempotency-keys': true }),
      queue: true,
      push: true,
      readers: 1,
      retention: '1m',
    });
    return {
      reminders: reminders.length,
      'latest handler s': Math.max(...reminders.flatMap(({ lateMs }) => lateMs)) / 1_000,
      'logged errors': stage.figures()['logged errors'],
      'dollars/day': 24 * modelled,
      'dollars/day, estimated': 24 * estimated,
    };
  }
  return runTicking(stage, run, TICK_MS);
}

/** One client keeps `width` keyed publishes under way, for reminders that are due after the run. */
export function measureReminderLoop({ seed, width, seconds }) {
  const stage = createLiveStage(seed);
  const { clock, sleep } = stage;
  async function fetch(url, init) {
    let result = null;
    await sleep(INVOKE_MS);
    await stage.request(async (_, instance) => {
      instance.app ??= startApp(instance);
      result = await invokeApp(instance.app, new URL(url), init);
    });
    return new Response(result.bytes, result);
  }
  // As for `signedFetch()`, so that calls can share a request.
  fetch.signsFor = undefined;
  const queue = stage.client({ fetch }).queue('reminders');
  const deliverAt = clock.nowMs() + 24 * HOUR_MS;
  const ids = new Set();
  let sent = 0;
  let slowestMs = 0;

  async function keepPublishing() {
    while (clock.elapsedMs() < 1_000 * seconds) {
      const beganMs = clock.elapsedMs();
      const message = { text: 'a'.repeat(EVENT_BYTES), deliverAt, idempotencyKey: sent++ };
      const { held, already_held = [] } = await queue.publish(message);
      ids.add([...held, ...already_held][0].id);
      slowestMs = Math.max(slowestMs, clock.elapsedMs() - beganMs);
    }
  }

  async function run() {
    await queue.declare();
    await Promise.all(Array.from({ length: width }, keepPublishing));
    assert.equal(ids.size, sent, 'distinct ids');
    return {
      'publishes/s': (1_000 * sent) / clock.elapsedMs(),
      'dollars/million': (1e6 * stage.dollars()) / sent,
      'slowest call s': slowestMs / 1_000,
      'logged errors': stage.figures()['logged errors'],
    };
  }
  return runTicking(stage, run, TICK_MS);
}
