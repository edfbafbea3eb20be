/** The CPU time that a function instance spends on each store call, mostly in the SDK and Node's HTTP client. */
import process from 'node:process';
import { CPU_MS, elapsedMs } from '../../../lib/cli/cost/function-cpu.ts';
import { LINK_BYTES_PER_MS } from '../../../lib/cli/cost/store-latency.ts';
import { decodeBulkIndex } from '../../../lib/stores/format/delayed-object.ts';

export const CALL_MS = Number(process.env['VARVE_CALL_MS'] ?? CPU_MS.storeCall);

/** Assumed, to inflate and parse one entry of a bulk's index. */
const INDEX_ENTRY_MS = 0.001;
/** The keys of one BatchWriteItem. */
const DELETED_KEYS_MAX = 25;
/** A function's bandwidth. */
export const BYTES_PER_MS = LINK_BYTES_PER_MS;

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

/**
 * For loads with large calls. Its `withCpu` also charges each item, each KiB of an object, and each entry of a bulk's
 * index whenever that is read. Uploads take their time. `usage` counts the calls of all instances.
 */
export function createPayloadCpu() {
  const usage = { calls: 0 };
  const entriesByBulk = new Map<string, number>();

  function entriesOf({ k, s, c }): number {
    if (s.S !== 'i' || !k.S.startsWith('bulk')) return 0;
    if (!entriesByBulk.has(k.S)) entriesByBulk.set(k.S, decodeBulkIndex(c.B, k.S).length);
    return entriesByBulk.get(k.S);
  }

  function responseMs(result): number {
    if (result instanceof Uint8Array) return objectMs(result);
    const items = [result?.items ?? result ?? []].flat().filter((item) => item.k);
    return items.reduce((ms, item) => ms + CPU_MS.item + INDEX_ENTRY_MS * entriesOf(item), 0);
  }

  function withCpu(time, stores, { callMs, memoryMb }) {
    const core = createQueue(time);
    const compute = async (cpuMs: number) => callMs > 0 && core(elapsedMs(cpuMs, memoryMb));
    async function call(port, name: string, given) {
      const upload = given.find((value) => value instanceof Uint8Array) ?? [];
      const steps = name === 'transact' ? given[0].length : 0;
      usage.calls++;
      await compute(callMs + steps * CPU_MS.item + objectMs(upload));
      if (upload.length > BYTES_PER_MS) await time.sleep(upload.length / BYTES_PER_MS);
      const result = await port[name](...given);
      const decodingMs = responseMs(result);
      // The time of a call covers a small response.
      if (decodingMs > 2 * CPU_MS.item) await compute(decodingMs);
      return result;
    }
    const charged = (port) =>
      Object.fromEntries(
        Object.keys(port).map((name) => [name, (...given) => call(port, name, given)]),
      );
    async function deleteMany(keys) {
      for (let at = 0; at < keys.length; at += DELETED_KEYS_MAX)
        await call(stores.table, 'deleteMany', [keys.slice(at, at + DELETED_KEYS_MAX)]);
    }
    const table = { ...charged(stores.table), deleteMany };
    return { ...stores, table, objects: charged(stores.objects), compute };
  }
  return { withCpu, usage };
}

function objectMs({ length }): number {
  return (length / 1_024) * CPU_MS.sentKib;
}

/** Of one call of a push target. */
export function targetCallMs({ chunks }): number {
  return chunks.reduce(
    (sum, { count, bytes }) =>
      sum + count * CPU_MS.pushedMessage + (bytes / 1_024) * CPU_MS.sentKib,
    CPU_MS.targetCall,
  );
}
