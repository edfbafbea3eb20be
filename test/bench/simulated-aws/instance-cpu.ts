/** The CPU time that a function instance spends on each store call, mostly in the SDK and Node's HTTP client. */
import process from 'node:process';

/** Measured by the rows `replay CPU`. */
export const CALL_MS = Number(process.env['VARVE_CALL_MS'] ?? 1.4);
/** Lambda gives a function one core for this much memory. Node uses no more than one. */
const CORE_MB = 1_769;

/** A resource that serves one user at a time. The result waits until it has served this one for `ms`. */
export function createQueue({ clock, sleep }): (ms: number) => Promise<void> {
  let freeMs = 0;
  return async (ms) => {
    freeMs = Math.max(freeMs, clock.elapsedMs()) + ms;
    if (freeMs - clock.elapsedMs() >= 1) await sleep(freeMs - clock.elapsedMs());
  };
}

/** Makes the calls of one instance take turns on its CPU before they are sent. */
export function withCpuTime(time, stores, { callMs, memoryMb }) {
  if (callMs === 0) return stores;
  const compute = createQueue(time);
  const ms = callMs / Math.min(memoryMb / CORE_MB, 1);
  const charged = (port, names = Object.keys(port)) => {
    const calls = names.map((name) => [
      name,
      (...given) => compute(ms).then(() => port[name](...given)),
    ]);
    return { ...port, ...Object.fromEntries(calls) };
  };
  const objects = charged(stores.objects, ['put', 'get', 'getRange', 'list', 'deleteMany']);
  return { ...stores, table: charged(stores.table), objects };
}
