/** The AWS account of a stage: one concurrency quota for all functions, Lambda's event queue, and outages. */
import { unavailableError } from '../../../lib/ports/store-error.ts';

/** `maximumEventAge` in infra/functions.yml. */
const EVENT_AGE_MS_MAX = 60_000;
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
    /** Lambda retries a throttled event after 1 s, doubling, until it is too old. */
    async retryEvent(name: keyof typeof running) {
      for (let waitMs = 1_000; 2 * waitMs - 1_000 < EVENT_AGE_MS_MAX; waitMs *= 2) {
        await sleep(waitMs);
        const release = account.occupy(name);
        if (release) return release;
      }
      return undefined;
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
