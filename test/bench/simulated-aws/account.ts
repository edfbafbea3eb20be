/** The AWS account of a stage: one concurrency quota for all functions, Lambda's event queue, and outages. */
import { unavailableError } from '../../../lib/ports/store-error.ts';

const RETRY_MS_MAX = 300_000;
/** Assumed: a request to a service that is down fails after this long. */
const FAILURE_MS = 200;

export function createAccount({ clock, sleep }) {
  const running = { api: 0, assist: 0, deliver: 0, maintain: 0, push: 0, target: 0 };
  const outages: { prefix: string; untilMs: number }[] = [];
  const account = {
    quota: Number.POSITIVE_INFINITY,
    /** Reserved concurrency, by function. */
    reserved: {},
    peak: { ...running },
    invocations: { ...running },
    /** Returns the function that ends the invocation, or undefined if Lambda throttles it. */
    occupy(name: keyof typeof running) {
      if (Object.values(running).reduce((sum, n) => sum + n) >= account.quota) return undefined;
      if (running[name] >= account.reserved[name]) return undefined;
      account.invocations[name]++;
      account.peak[name] = Math.max(account.peak[name], ++running[name]);
      return () => running[name]--;
    },
    /** Lambda starts each event `lateMs` late, and none before `heldUntilMs`. `waiting` has when each was sent. */
    events: { lateMs: 0, heldUntilMs: 0, waiting: new Set<{ sentMs: number }>() },
    /** Like `occupy`. Lambda retries a throttled event after 1 s, doubling, and discards one that is too old. */
    async startEvent(name: keyof typeof running, ageMsMax: number) {
      const { lateMs, heldUntilMs, waiting } = account.events;
      const event = { sentMs: clock.elapsedMs() };
      let waitMs = Math.max(lateMs, heldUntilMs - event.sentMs);
      let release = null;
      waiting.add(event);
      for (
        let retry = 0;
        !release && clock.elapsedMs() + waitMs - event.sentMs < ageMsMax;
        retry++
      ) {
        if (waitMs > 0) await sleep(waitMs);
        release = account.occupy(name);
        waitMs = Math.min(1_000 * 2 ** retry, RETRY_MS_MAX);
      }
      waiting.delete(event);
      return release;
    },
    /** From now on, fails the functions' calls whose IAM action starts with `prefix`, such as `s3:Get`. */
    outage(prefix: string, ms: number) {
      outages.push({ prefix, untilMs: clock.elapsedMs() + ms });
    },
    isDown: (action: string) =>
      outages.some(
        ({ prefix, untilMs }) => action.startsWith(prefix) && clock.elapsedMs() < untilMs,
      ),
    async fail() {
      await sleep(FAILURE_MS);
      throw unavailableError('the service is down');
    },
  };
  return account;
}
