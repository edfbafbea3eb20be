/**
 * `npm run bench`: measures the service on this machine over real HTTP, with every publish synced before its
 * response, together with a bare `node:http` server and other servers. Compare rows within one run, and runs with
 * `--compare`, because machines differ and drift. This is never a test.
 */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { serverEntryIn } from '../upgrade/released-build.ts';
import { measureBeside } from './baseline.ts';
import { drawChart } from './chart.ts';
import { compareReports } from './compare.ts';
import { startAll } from './contenders/start-all.ts';
import { measureFunctions } from './functions/function-rows.ts';
import { loadBodies, randomBodies } from './messages.ts';
import { pinSides } from './pinning.ts';
import { describeRun, formatResult, loadReport, type Result, saveReport } from './results.ts';
import { measureAmqp } from './rows/amqp.ts';
import { ARCHIVE_EVENTS, measureArchive } from './rows/archive.ts';
import { measureClients } from './rows/clients.ts';
import { COPY_EVENTS, measureCopy } from './rows/copy.ts';
import { CROWD_ROWS } from './rows/crowds.ts';
import { measureExpiries } from './rows/expiries.ts';
import { FEED_ROWS } from './rows/feeds.ts';
import { measureColdPublish, measureFunctionStart } from './rows/function-start.ts';
import { measureJobs } from './rows/jobs.ts';
import { measureMqtt } from './rows/mqtt.ts';
import { measureFolderNeighbours } from './rows/neighbours/folder-rows.ts';
import { measurePackageMemory } from './rows/package-memory.ts';
import { measureProducers } from './rows/producers.ts';
import { measurePush } from './rows/push.ts';
import { measureQueues } from './rows/queues.ts';
import { measureStreamProtocol } from './rows/stream-protocol.ts';
import { RANDOM, runRows } from './run-rows.ts';
import { describeInjected, runSimulated, SIMULATED_SEED } from './simulated-aws/run-simulated.ts';

const USAGE = `npm run bench -- [--only WORDS] [--json FILE] [--quick] [--no-peers] [--baseline CHECKOUT]
npm run bench -- --simulate-aws [--only WORDS] [--json FILE] [--quick]
npm run bench -- --compare A.json B.json
npm run --silent bench -- --chart A.json > chart.svg
`;

const FULL = {
  runs: 3,
  rounds: 7,
  seconds: 3,
  catchUp: 1_000_000,
  history: 10_000_000,
};
const QUICK = {
  runs: 1,
  rounds: 1,
  seconds: 1,
  catchUp: 100_000,
  history: 500_000,
};
/** One publish takes 70 ms, so a shorter run has too few samples for a 99th percentile. */
const SIMULATED = { seed: SIMULATED_SEED, scale: 1, seconds: 15, warmUp: 300 };
const SIMULATED_QUICK = { ...SIMULATED, seconds: 2, warmUp: 100 };

/** Rows that start their own servers and peers. */
const GROUPS = {
  amqp: measureAmqp,
  mqtt: measureMqtt,
  'stream-protocol': measureStreamProtocol,
  producers: measureProducers,
  jobs: measureJobs,
  clients: measureClients,
  queues: measureQueues,
  expiries: measureExpiries,
  push: measurePush,
  'neighbours:': measureFolderNeighbours,
  lambda: measureFunctions,
};

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    allowNegative: true,
    options: {
      only: { type: 'string', default: '' },
      json: { type: 'string' },
      chart: { type: 'string' },
      baseline: { type: 'string' },
      compare: { type: 'boolean', default: false },
      quick: { type: 'boolean', default: false },
      peers: { type: 'boolean', default: true },
      'simulate-aws': { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  const [first, second, ...more] = positionals;
  if (values.help || more.length > 0 || values.compare !== (second !== undefined)) {
    process.stdout.write(USAGE);
    process.exitCode = values.help ? 0 : 1;
  } else if (first !== undefined && second !== undefined) {
    process.stdout.write(compareReports(await loadReport(first), await loadReport(second)));
  } else if (values.chart !== undefined) {
    process.stdout.write(drawChart(await loadReport(values.chart)));
  } else if (values['simulate-aws']) {
    await measureSimulated(values);
  } else {
    const baseline = values.baseline && serverEntryIn(values.baseline);
    await measure({ ...values, baseline });
  }
}

interface Wanted {
  readonly only: string;
  readonly json?: string | undefined;
  readonly quick: boolean;
}

async function measureSimulated({ only, json, quick }: Wanted): Promise<void> {
  const run = describeRun('one process, server and clients');
  const options = quick ? SIMULATED_QUICK : SIMULATED;
  process.stdout.write(`Node ${run.node}, ${run.machine}, ${run.pinning}, load ${run.load}\n`);
  process.stdout.write(`${describeInjected(options)}\n`);
  const results = await runSimulated({
    ...options,
    bodies: await loadBodies(),
    only,
    tell,
    progress,
  });
  requireResults(results, only, 'without');
  if (json !== undefined) await saveReport(json, { ...run, results });
}

async function measure(values: Wanted & { peers: boolean; baseline?: string }): Promise<void> {
  const { baseline } = values;
  const folder = await mkdtemp(join(tmpdir(), 'varve-bench-'));
  const pinning = pinSides();
  const run = describeRun(pinning.text);
  process.stdout.write(`Node ${run.node}, ${run.machine}, ${run.pinning}, load ${run.load}\n`);
  const results = [];
  try {
    const options = { ...(values.quick ? QUICK : FULL), only: values.only, tell, progress };
    const isBulk = ['batches of 1 000 x 1 KiB', 'catch-up of 1 KiB messages'].some((row) =>
      `${row}${RANDOM}, binary`.includes(values.only),
    );
    const isOwnGroup = Object.keys(GROUPS).some((name) => `${values.only} `.startsWith(`${name} `));
    for (const bodies of isOwnGroup
      ? []
      : [await loadBodies(), ...(isBulk ? [randomBodies()] : [])]) {
      const own = await mkdtemp(join(folder, 'field-'));
      const field = await startAll({
        folder: own,
        bodies,
        under: pinning.under,
        withPeers: values.peers,
        baseline,
      });
      results.push(...(await runRows(field, options).finally(() => field.end())));
      await rm(own, { recursive: true });
    }
    results.push(...(await runStandalone(values.only, { folder, baseline })));
    for (const [name, measureRows] of Object.entries(GROUPS)) {
      if (!name.includes(values.only) && !values.only.startsWith(`${name} `)) continue;
      for await (const result of measureRows({ folder, under: pinning.under, baseline }, values)) {
        results.push(result);
        tell(result);
      }
    }
  } finally {
    // A failure late in a long run keeps the earlier rows.
    if (values.json !== undefined) await saveReport(values.json, { ...run, results });
    await rm(folder, { recursive: true, force: true });
  }
  requireResults(results, values.only, 'with');
}

function requireResults(results: readonly Result[], only: string, other: 'with' | 'without'): void {
  if (results.some(({ missing }) => missing === undefined)) return;
  throw new Error(
    `--only '${only}' measured nothing; check the words, or try ${other} --simulate-aws`,
  );
}

/** Rows that start their own processes and have no peers. */
async function runStandalone(only: string, place) {
  const rows = {
    'function start': measureFunctionStart,
    'cold function, first publish to the emulator': measureColdPublish,
    ...(process.platform === 'linux' && {
      'memory of the idle package': measurePackageMemory,
      [`varve copy of ${COPY_EVENTS} events`]: measureCopy,
      [`varve archive of ${ARCHIVE_EVENTS} events`]: measureArchive,
      ...CROWD_ROWS,
      ...FEED_ROWS,
    }),
  };
  const results = [];
  for (const [row, measureRow] of Object.entries(rows)) {
    if (!row.includes(only)) continue;
    progress(row);
    // The other rows measure what this checkout builds.
    const baseline = row in CROWD_ROWS || row in FEED_ROWS ? place.baseline : undefined;
    const measured = await measureBeside(row, { ...place, baseline }, measureRow);
    for (const result of measured) tell(result);
    results.push(...measured);
  }
  return results;
}

function tell(result: Result): void {
  process.stdout.write(`${formatResult(result)}\n`);
}

/** On a terminal the line is overwritten by the result. */
function progress(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\u001b[2K${text} ...\r`);
}

main().catch((error: unknown) => {
  process.stderr.write(`bench failed: ${error instanceof Error ? error.message : error}\n`);
  process.exit(1);
});
