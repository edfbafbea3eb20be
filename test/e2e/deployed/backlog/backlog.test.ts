/** A deployed stage clears a backlog of earthquake records through real invocations of `assist`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { DynamoDB, paginateScan } from '@aws-sdk/client-dynamodb';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { signedFetch } from '../../../../lib/client/aws.ts';
import { connect } from '../../../../lib/client/connect.ts';
import { STREAM_BYTES_MAX } from '../../../../lib/core/delayed/release-plan.ts';
import { SOON_MS } from '../../../../lib/stores/aws/maintenance/due-work.ts';
import { ownerEnvironment, ownerOf, REGION, STACK } from '../../../../scripts/local/deploy.ts';
import { type Emulator, startEmulator } from '../../../../scripts/local/emulator.ts';
import { loadQuakes } from '../../../demo/quakes.ts';
import { fullTest } from '../../../support/full-test.ts';
import { range } from '../../../support/read/read-steps.ts';
import { runScript } from '../../../support/run-script.ts';
import { temporaryFolder } from '../../../support/temporary-folder.ts';
import { type LogLine, watchLog } from '../function-log.ts';
import { deployOwnStage, type OwnStage } from './own-stage.ts';
import { startSlowProxy } from './slow-proxy.ts';

const PACKED_STREAMS = 3;
/** Each stream gets about eight segments of three publishes. */
const SEGMENT_BYTES = 50_000;
const EVENTS_PER_PUBLISH = 25;
const DELAYS_PER_PUBLISH = 500;
/** The work of a killed invocation waits for its lease. */
const CLEARED = { timeout: 240_000, interval: 5_000 };
const TEST_MS_MAX = 600_000;
const ASSIST = { FunctionName: `${STACK}-assist` };

/** The bodies of each stream's messages, in order. */
type Backlog = Map<string, string[]>;

interface Logs {
  readonly caller: LogLine[];
  readonly assist: LogLine[];
}

let emulator: Emulator;
let stage: OwnStage;

beforeAll(async () => {
  emulator = await startEmulator({ auth: true });
  stage = await deployOwnStage(emulator);
});
afterAll(() => emulator?.stop());

function streamOf(name: string) {
  const fetch = signedFetch({ region: REGION, credentials: stage.client });
  return connect({ url: stage.functionUrl, fetch }).stream(name);
}

async function publish(name: string, messages: readonly object[], batch: number): Promise<void> {
  for (let first = 0; first < messages.length; first += batch)
    await streamOf(name).publish(messages.slice(first, first + batch));
}

/** The caller can finish one plan of a release before it hands over, so these fill more than two. */
async function publishDelayed(name: string): Promise<Backlog> {
  const quakes = await loadQuakes();
  const texts: string[] = [];
  for (let bytes = 0; bytes <= 2 * STREAM_BYTES_MAX; bytes += texts.at(-1).length)
    texts.push(quakes.body(texts.length));
  await streamOf(name).declare();
  await publish(
    name,
    texts.map((text) => ({ text, delay: '1s' })),
    DELAYS_PER_PUBLISH,
  );
  return new Map([[name, texts]]);
}

async function publishUnpacked(prefix: string): Promise<Backlog> {
  const quakes = await loadQuakes();
  const bodies = range(0, quakes.count).map(quakes.body);
  const backlog = Map.groupBy(bodies, (_, index) => `${prefix}-${index % PACKED_STREAMS}`);
  for (const [name, texts] of backlog) {
    await streamOf(name).declare({ segmentMaxBytes: SEGMENT_BYTES });
    await publish(
      name,
      texts.map((text) => ({ text })),
      EVENTS_PER_PUBLISH,
    );
  }
  return backlog;
}

async function countUnpacked(): Promise<number> {
  const client = new DynamoDB(ownerOf(stage.endpoint));
  const pages = await Array.fromAsync(paginateScan({ client }, { TableName: stage.table }));
  return pages.flatMap(({ Items }) => Items).filter(({ k, p }) => k.S.startsWith('G') && !p).length;
}

async function countUnreleased(delayed: Backlog): Promise<number> {
  let count = 0;
  for (const [name, texts] of delayed)
    count += texts.length - (await streamOf(name).describe()).next;
  return count;
}

/** Invokes the function, as its schedule would, until no work is left. */
async function runUntilCleared(name: string, countLeft: () => Promise<number>): Promise<Logs> {
  expect(await countLeft()).toBeGreaterThan(0);
  using proxy = await startSlowProxy(stage.endpoint);
  await stage.setVariables(name, { AWS_ENDPOINT_URL: proxy.url });
  const loggedBy = watchLog(stage.logFile);
  await vi.waitUntil(async () => {
    const { FunctionError, Payload } = await stage.lambda.invoke({
      FunctionName: `${STACK}-${name}`,
    });
    expect(FunctionError, Payload?.transformToString()).toBeUndefined();
    return (await countLeft()) <= 0;
  }, CLEARED);
  return { caller: loggedBy(name), assist: loggedBy('assist') };
}

async function expectIntact(backlog: Backlog): Promise<void> {
  // A new instance has nothing cached, and must read the packed objects.
  await stage.setVariables('api', { RESTARTED_MS: String(Date.now()) });
  for (const [name, texts] of backlog) {
    const read = await Array.fromAsync(streamOf(name).read({ from: 0 }), (one) => one.text());
    expect(read, name).toEqual(texts);
  }
  const audit = [
    'lib/cli/varve.ts',
    'audit',
    '--store=aws',
    `--bucket=${stage.bucket}`,
    `--table=${stage.table}`,
  ];
  const { code, output } = await runScript(audit, ownerEnvironment(stage.endpoint)).result;
  expect({ code, output }).toEqual({
    code: 0,
    output: expect.stringContaining(': 0 dangling, 0 hole, 0 corrupt, 0 orphan'),
  });
}

/** Publishes a backlog, has it cleared, and checks the data. Returns the logs by the kind of job. */
async function clearBacklog(
  prefix: string,
  beforeJob?: () => Promise<void>,
): Promise<Map<string, Logs>> {
  const delayed = await publishDelayed(`${prefix}-delayed`);
  const unpacked = await publishUnpacked(prefix);
  const packingDue = pause(SOON_MS);
  await beforeJob?.();
  const delivery = await runUntilCleared('deliver', () => countUnreleased(delayed));
  await packingDue;
  await beforeJob?.();
  const maintenance = await runUntilCleared('maintain', countUnpacked);
  await expectIntact(new Map([...delayed, ...unpacked]));
  return new Map(Object.entries({ delivery, maintenance }));
}

function sumOf(lines: readonly LogLine[], field: string): number {
  return lines.reduce((sum, line) => sum + Number(line[field] ?? 0), 0);
}

/** Each of these counts towards the alarm `faults`. */
function errorsOf({ caller, assist }: Logs): LogLine[] {
  return [...caller, ...assist].filter(({ level }) => level === 'error');
}

test(
  'AS1 AS2: assist packs events and releases delayed messages',
  async () => {
    for (const [job, logs] of await clearBacklog('shared')) {
      const reports = logs.assist.filter((line) => line.event === 'assisted' && line.job === job);
      expect(errorsOf(logs), job).toEqual([]);
      expect(sumOf(reports, 'done'), job).toBeGreaterThan(0);
      expect(sumOf(logs.caller, 'assists'), job).toBe(reports.length);
      expect(sumOf(logs.caller, 'done'), job).toBeGreaterThanOrEqual(sumOf(reports, 'done'));
    }
  },
  TEST_MS_MAX,
);

fullTest(
  'AS4: a killed invocation of each kind loses and repeats nothing, and is one fault',
  async () => {
    using folder = temporaryFolder();
    let kills = 0;
    const killNext = async () => {
      const KILL_TICKET = join(folder.path, `ticket-${kills++}`);
      writeFileSync(KILL_TICKET, '');
      const NODE_OPTIONS = `--import=${new URL('kill-once.mjs', import.meta.url)}`;
      await stage.setVariables('assist', { NODE_OPTIONS, KILL_TICKET });
    };

    for (const [job, logs] of await clearBacklog('killed', killNext))
      expect(errorsOf(logs), job).toMatchObject([{ event: 'assist_failed' }]);
  },
  TEST_MS_MAX,
);

fullTest(
  'AS4: with a concurrency of 0, the callers do all the work and log no error',
  async () => {
    await stage.lambda.putFunctionConcurrency({ ...ASSIST, ReservedConcurrentExecutions: 0 });
    onTestFinished(() => stage.lambda.deleteFunctionConcurrency(ASSIST));

    for (const [job, logs] of await clearBacklog('refused')) {
      expect(errorsOf(logs), job).toEqual([]);
      expect(logs.assist, job).toEqual([]);
      expect(
        logs.caller.map(({ event }) => event),
        job,
      ).toContain('assist_refused');
    }
  },
  TEST_MS_MAX,
);
