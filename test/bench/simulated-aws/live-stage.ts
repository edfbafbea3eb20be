/**
 * A stage for the real client, whose requests share the API's instances with publishers and so rarely meet a warm cache.
 * Instances also pay CPU time for each item that they read and each KiB that they send.
 */
import { CPU_MS } from '../../../lib/cli/cost/function-cpu.ts';
import { AWS_PRICES } from '../../../lib/cli/cost/prices.ts';
import { varveBill } from '../../../lib/cli/cost/varve-bill.ts';
import { HOURS_PER_MONTH } from '../../../lib/cli/cost/volume.ts';
import { parseWorkload } from '../../../lib/cli/cost/workload.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { connectClient, invokeApp, startApp, withTransfers } from './api-function.ts';
import { withCpuTime } from './instance-cpu.ts';
import { createStage } from './stage.ts';

function withCpu(time, plain, options) {
  const stores = withTransfers(time, withCpuTime(time, plain, options));
  const { table, compute } = stores;
  async function decode(result) {
    const { length } = result.items ?? result;
    if (length > 1) await compute(length * CPU_MS.item);
    return result;
  }
  const getMany = (keys) => table.getMany(keys).then(decode);
  const query = (request) => table.query(request).then(decode);
  return { ...stores, table: { ...table, getMany, query } };
}

export function createLiveStage(seed: number, options = {}) {
  const stage = createStage(seed, { withCpu, ...options });

  async function invoke(url: URL, init: RequestInit) {
    let result = { status: 429, bytes: [] };
    await stage.request(async (_, instance) => {
      instance.app ??= startApp(instance);
      result = await invokeApp(instance.app, url, init);
      await instance.compute((result.bytes.length / 1_024) * CPU_MS.sentKib);
    });
    return result;
  }

  /** Requests and compute of all functions, without storage and the targets. The API has 1 GiB. */
  function dollars(): number {
    const { get, put, list } = stage.objects.calls;
    const invocations = Object.values(stage.account.invocations).reduce((sum, n) => sum + n, 0);
    return (
      (stage.gibSeconds() + stage.busySeconds('api')) * AWS_PRICES.lambdaGibSecond +
      invocations * AWS_PRICES.lambdaRequest +
      get * AWS_PRICES.s3Get +
      (put + list) * AWS_PRICES.s3Put +
      stage.totals.write * AWS_PRICES.writeUnit +
      stage.totals.read * AWS_PRICES.readUnit
    );
  }
  // The clients draw their pauses and names from it.
  const random = seededRandom(seed + 5);
  const client = (settings = {}) =>
    connectClient(stage, invoke, { onWarning() {}, random, ...settings });
  return { ...stage, dollars, client, invoke };
}

/** What `varve cost` with these flags charges for the items that a stage's `dollars` counts. */
export function estimatedDollarsPerHour(flags: object): number {
  const texts = Object.entries(flags).map(([name, value]) => [name, value === true || `${value}`]);
  const { lines } = varveBill(parseWorkload(Object.fromEntries(texts)).workload);
  const counted = lines.filter(({ label }) => !/months|CloudWatch/.test(label));
  return counted.reduce((sum, { usd }) => sum + usd, 0) / HOURS_PER_MONTH;
}

/** Each has half a core and the default linger. The CPU time of a request is assumed, at four times that on a folder. */
const SERVER = { count: 2, memoryMb: 885, lingerMs: 20, requestCpuMs: 0.22 };

/** Sends requests to servers in turn. The functions still do the scheduled work, and `dollars` excludes the machines. */
export function withServers(stage) {
  const { clock } = stage;
  const servers = Array.from({ length: SERVER.count }, () => {
    const stores = stage.connect(SERVER.memoryMb);
    const defer = (run) => clock.alarm(SERVER.lingerMs, run);
    return { ...stage.open({ ...stores, memoryMb: undefined, defer }), compute: stores.compute };
  });
  let requests = 0;
  async function request(serve): Promise<number> {
    const { components, compute } = servers[requests++ % SERVER.count];
    const beganMs = clock.elapsedMs();
    await compute(SERVER.requestCpuMs);
    await serve(components);
    return clock.elapsedMs() - beganMs;
  }
  return { ...stage, request };
}
