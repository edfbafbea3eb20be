/** The CPU time that a function instance spends on each store call, mostly in the SDK and Node's HTTP client. */
import process from 'node:process';
import { CPU_MS, elapsedMs } from '../../../lib/programs/cost/function-cpu.ts';

export const CALL_MS = Number(process.env['VARVE_CALL_MS'] ?? CPU_MS.storeCall);

/** A resource that serves one user at a time. The result waits until it has served this one for `ms`. */
export function createQueue({ clock, sleep }): (ms: number) => Promise<void> {
  let freeMs = 0;
  return async (ms) => {
    freeMs = Math.max(freeMs, clock.elapsedMs()) + ms;
    if (freeMs - clock.elapsedMs() >= 1) await sleep(freeMs - clock.elapsedMs());
  };
}

/** Makes the calls of one instance take turns on its CPU before they are sent. The result's `compute` charges other work. */
export function withCpuTime(time, stores, { callMs, memoryMb }) {
  if (callMs === 0) return stores;
  const core = createQueue(time);
  const compute = (cpuMs: number) => core(elapsedMs(cpuMs, memoryMb));
  const charged = (port, names = Object.keys(port)) => {
    const calls = names.map((name) => [
      name,
      (...given) => compute(callMs).then(() => port[name](...given)),
    ]);
    return { ...port, ...Object.fromEntries(calls) };
  };
  const objects = charged(stores.objects, ['put', 'get', 'getRange', 'list', 'deleteMany']);
  return { ...stores, table: charged(stores.table), objects, compute };
}

/** Of one call of a push target. */
export function targetCallMs({ chunks }): number {
  return chunks.reduce(
    (sum, { count, bytes }) =>
      sum + count * CPU_MS.pushedMessage + (bytes / 1_024) * CPU_MS.sentKib,
    CPU_MS.targetCall,
  );
}
