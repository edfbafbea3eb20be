/** Makes a small store behave like a huge one: its chosen partitions have short or slow pages, and runs have a deadline. */

import type { WorkReport } from '../../../lib/ports/maintenance.ts';
import type { AwsStore } from '../../../lib/stores/aws/aws-store.ts';
import type { Item, Table } from '../../../lib/stores/aws/shared/table.ts';
import { createFleet } from '../../bench/simulated-aws/fleet.ts';

export const RUN_MS = 59_000;
export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;

export interface SlowPages {
  readonly partitions: RegExp;
  readonly itemMs?: number;
  readonly itemsMax?: number;
}

export function createSlowRuns() {
  const fleet = createFleet(1);
  const { table, objects, clock, sleep } = fleet;
  const seen = { errors: [] as string[], itemsRead: 0 };
  const telemetry = { warn() {}, error: (_, { error }) => seen.errors.push(error.message) };
  /** A new instance. `stores` replace its table or its bucket. */
  const open = (stores = {}) => fleet.open({ table, objects, telemetry, ...stores });

  function openSlow({ partitions, itemMs = 0, itemsMax = 1e9 }: SlowPages, options = {}) {
    const query: Table['query'] = async (request) => {
      if (!partitions.test(request.k)) return await table.query(request);
      const page = await table.query({
        ...request,
        limit: Math.min(request.limit ?? itemsMax, itemsMax),
      });
      seen.itemsRead += page.items.length;
      await sleep(page.items.length * itemMs);
      return page;
    };
    return open({ ...options, table: { ...table, query } });
  }

  /** One scheduled run, and the rest of its minute. */
  async function maintain(
    { maintenance }: Pick<AwsStore, 'maintenance'> = open().store,
  ): Promise<WorkReport & { readonly tookMs: number }> {
    const beganMs = clock.elapsedMs();
    const stop = new AbortController();
    clock.alarm(RUN_MS, () => stop.abort());
    const report = await fleet.run(maintenance.run(stop.signal));
    const tookMs = clock.elapsedMs() - beganMs;
    await fleet.run(sleep(MINUTE_MS - tookMs));
    return { ...report, tookMs };
  }

  return {
    ...fleet,
    seen,
    open,
    openSlow,
    maintain,
    put: (k: string, s: string, attributes: Item = {}) =>
      table.put({ item: { ...attributes, k: { S: k }, s: { S: s } } }, 'repair'),
    keysOf: (partition: string): string[] =>
      table
        .items()
        .filter(({ k }) => k.S === partition)
        .map(({ s }) => s.S),
    create: (name: string, streamId: string, settings = {}) =>
      fleet.setUp.catalog.create({ name, streamId, settings, createdMs: clock.nowMs() }),
  };
}

export type SlowRuns = ReturnType<typeof createSlowRuns>;
