/**
 * `npm run bench -- --simulate-aws`: runs the server on in-memory S3 and DynamoDB with realistic latencies, and
 * measures the overhead that the service adds. Overlapping store calls of one request count once, and the linger
 * counts as store time. The AWS SDK and the network are not included.
 */

import { STORE_LATENCY } from '../../../lib/cli/cost/store-latency.ts';
import type { Result } from '../results.ts';
import { PROJECTION_ROWS } from '../rows/projections.ts';
import { ACCOUNT_ROWS } from './account-rows.ts';
import { APPLICATION_ROWS } from './application-rows.ts';
import { measureBare } from './bare-rows.ts';
import { CAPACITY_ROWS } from './capacity-rows.ts';
import { DEDUPLICATED_ROWS } from './deduplicated-rows.ts';
import { DELAY_ROWS } from './delay-rows.ts';
import { DELETION_ROWS } from './deletion-rows.ts';
import { EVENT_ROWS } from './event-rows.ts';
import { EXPIRY_ROWS } from './expiry-rows.ts';
import { FAILURE_ROWS } from './failure-rows.ts';
import { FAIR_ROWS } from './fair-rows.ts';
import { FLEET_ROWS, LONG_FLEET_ROWS } from './fleet-rows.ts';
import { GENERATION_ROWS } from './generation-rows.ts';
import { measureBacklog, measureGroupTurns } from './group-rows.ts';
import { KEY_INDEX_ROWS } from './key-index-rows.ts';
import { KEY_RATE_ROWS } from './key-rate-rows.ts';
import { KEY_SELECTION_ROWS } from './key-selection-rows.ts';
import { LIVE_ROWS } from './live-rows.ts';
import { MEMORY_ROWS } from './memory-rows.ts';
import { MQTT_ROWS } from './mqtt-rows.ts';
import { NAMED_SCHEDULE_ROWS } from './named-schedule-rows.ts';
import { NEIGHBOUR_ROWS } from './neighbour-rows.ts';
import { OVERLOAD_ROWS } from './overload-rows.ts';
import { batchRequest, measurePublishes, type RowOptions, SINGLE } from './publish-rows.ts';
import { PUSH_ROWS } from './push-rows.ts';
import { PUSHED_SINGLE_ROWS } from './pushed-single-rows.ts';
import { measureDelivery, measurePages } from './read-rows.ts';
import { REBUILD_ROWS } from './rebuild-rows.ts';
import { REPAIR_ROWS } from './repair-rows.ts';
import { REPLAY_CPU_ROWS } from './replay-cpu-rows.ts';
import { REPLAY_ROWS } from './replay-rows.ts';
import { RETRY_ROWS } from './retry-rows.ts';
import { SCALE_ROWS } from './scale-rows.ts';
import { LONG_SCHEDULE_ROWS, SCHEDULE_ROWS } from './schedule-rows.ts';
import { SINGLE_ROWS } from './single-rows.ts';
import { SLOW_KEY_ROWS } from './slow-key-rows.ts';
import { STREAM_CLIENT_ROWS } from './stream-client-rows.ts';
import { TENANT_OUTAGE_ROWS } from './tenant-outage-rows.ts';
import { TODAY_ROWS } from './today-rows.ts';
import { UNBIND_ROWS } from './unbind-rows.ts';
import { WAITING_ROWS } from './waiting-rows.ts';

export const CONTENDER = 'simulated AWS';
export const SIMULATED_SEED = 20_261_130;

export interface SimulatedRun extends RowOptions {
  /** Words that select the rows to run. Empty for all. */
  readonly only: string;
  tell(result: Result): void;
  progress(text: string): void;
}

type Rows = { readonly [row: string]: Result['figures'] };
type Step = { readonly rows: readonly string[]; run(): Promise<Rows> };

const FLEET_SECONDS = 5;
const COLD = 'catch-up page of 1 MiB in 16 chunks, cold';
const CACHED = 'catch-up page of 1 MiB in 16 chunks, cached';

export async function runSimulated(options: SimulatedRun): Promise<readonly Result[]> {
  const results: Result[] = [];
  for (const { rows, run } of steps(options)) {
    if (!rows.some((row) => row.includes(options.only))) continue;
    options.progress(rows.join(', '));
    for (const [row, figures] of Object.entries(await run())) {
      const result = { row, contender: CONTENDER, figures };
      results.push(result);
      options.tell(result);
    }
  }
  return results;
}

/** Describes the injected latencies. */
export function describeInjected({ seed, scale }: Pick<RowOptions, 'seed' | 'scale'>): string {
  const latencies = Object.entries(STORE_LATENCY).map(([call, { medianMs, p99Ms }]) => {
    return `${call} ${scale * medianMs}/${scale * p99Ms}`;
  });
  return `injected, lognormal, p50/p99 ms: ${latencies.join(', ')}; seed ${seed}`;
}

function* steps(options: RowOptions): Generator<Step> {
  const publishing = (row: string, lanes: number, lingerMs: number): Step => ({
    rows: [row],
    run: async () => ({
      [row]: await measurePublishes({ lanes, lingerMs, request: SINGLE }, options),
    }),
  });
  const bare = 'a bare server in front of the same stores';
  yield { rows: [bare], run: async () => ({ [bare]: await measureBare(options) }) };
  yield publishing('single publishes of 256 B, 1 in flight', 1, 0);
  yield publishing('single publishes of 256 B, 64 in flight', 64, 0);
  yield publishing('single publishes of 256 B, 64, linger 20 ms', 64, 20);

  const batches = 'batches of 1 000 x 1 KiB, 1 in flight';
  yield {
    rows: [batches],
    run: async () => {
      const request = batchRequest(options.bodies);
      return { [batches]: await measurePublishes({ lanes: 1, lingerMs: 0, request }, options) };
    },
  };
  for (const members of [8, 64]) {
    for (const together of [false, true]) {
      const how = together ? 'settled with the next receive' : 'receive, then ack';
      const row = `a group's claims of one message, ${members} members, ${how}`;
      yield {
        rows: [row],
        run: async () => ({ [row]: await measureGroupTurns(options, { members, together }) }),
      };
    }
  }
  for (const members of [1, 8, 16]) {
    const row = `a group's backlog, claims of 1 000, ${members} members`;
    yield { rows: [row], run: async () => ({ [row]: await measureBacklog(options, members) }) };
  }
  const fleetRows = {
    ...FLEET_ROWS,
    ...SCHEDULE_ROWS,
    ...PUSH_ROWS,
    ...PROJECTION_ROWS,
    ...SINGLE_ROWS,
    ...MQTT_ROWS,
    ...STREAM_CLIENT_ROWS,
    ...(options.seconds >= FLEET_SECONDS && {
      ...LONG_FLEET_ROWS,
      ...RETRY_ROWS,
      ...KEY_SELECTION_ROWS,
      ...LONG_SCHEDULE_ROWS,
      ...NAMED_SCHEDULE_ROWS,
      ...ACCOUNT_ROWS,
      ...APPLICATION_ROWS,
      ...CAPACITY_ROWS,
      ...PUSHED_SINGLE_ROWS,
      ...EVENT_ROWS,
      ...EXPIRY_ROWS,
      ...FAILURE_ROWS,
      ...TENANT_OUTAGE_ROWS,
      ...SLOW_KEY_ROWS,
      ...FAIR_ROWS,
      ...DEDUPLICATED_ROWS,
      ...DELAY_ROWS,
      ...DELETION_ROWS,
      ...GENERATION_ROWS,
      ...KEY_INDEX_ROWS,
      ...LIVE_ROWS,
      ...MEMORY_ROWS,
      ...NEIGHBOUR_ROWS,
      ...OVERLOAD_ROWS,
      ...REBUILD_ROWS,
      ...REPAIR_ROWS,
      ...REPLAY_ROWS,
      ...REPLAY_CPU_ROWS,
      ...SCALE_ROWS,
      ...TODAY_ROWS,
      ...UNBIND_ROWS,
      ...WAITING_ROWS,
      ...KEY_RATE_ROWS,
    }),
  };
  // Their latencies cannot be scaled.
  for (const [row, measure] of options.scale === 1 ? Object.entries(fleetRows) : [])
    yield {
      rows: [row],
      run: async () => ({ [row]: await measure({ ...options, seconds: FLEET_SECONDS }) }),
    };
  const delivery = 'publish to a reader that waits';
  yield { rows: [delivery], run: async () => ({ [delivery]: await measureDelivery(options) }) };
  yield {
    rows: [COLD, CACHED],
    run: async () => {
      const { cold, cached } = await measurePages(options);
      return { [COLD]: cold, [CACHED]: cached };
    },
  };
}
