/**
 * `npm test -- test/e2e/deployed [VITEST_OPTION…]`: deploys the bundles to a local emulator that enforces IAM, and
 * tests them.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import {
  DisableRuleCommand,
  EventBridgeClient,
  ListRulesCommand,
  ListTargetsByRuleCommand,
} from '@aws-sdk/client-eventbridge';
import { osls, ownerOf, REGION, STACK } from '../../../scripts/local/deploy.ts';
import { type Emulator, startEmulator } from '../../../scripts/local/emulator.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { describeStage, type Stage, stageVariable } from './stage.ts';
import { type StandIn, startStandIn } from './stand-in.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
/** One per Vitest worker. */
const STAND_INS = 2;

const began = performance.now();
const say = (what: string) => {
  const seconds = ((performance.now() - began) / 1_000).toFixed(0);
  process.stdout.write(`--- ${seconds} s: ${what}\n`);
};

/** Signals are forwarded instead of ending this process, so that it can stop the emulator. */
let broken: NodeJS.Signals | undefined;
let running: ChildProcess | undefined;

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => {
    broken = signal;
    running?.kill(signal);
  });
}

async function node(args: readonly string[], environment: NodeJS.ProcessEnv = {}): Promise<number> {
  if (broken !== undefined) return 1;
  const env = { ...process.env, ...environment };
  running = spawn(process.execPath, args, { cwd: ROOT, stdio: 'inherit', env });
  const [code] = await once(running, 'exit');
  return typeof code === 'number' ? code : 1;
}

async function runTests(
  stage: Stage,
  conformance: Stage,
  standIns: readonly StandIn[],
): Promise<number> {
  const args = [
    'node_modules/vitest/vitest.mjs',
    'run',
    '--config',
    'test/e2e/deployed/vitest.config.ts',
  ];
  return await node([...args, ...process.argv.slice(2)], {
    ...stageVariable(stage),
    // The tests have only the client policy.
    AWS_REGION: REGION,
    AWS_ACCESS_KEY_ID: stage.client.accessKeyId,
    AWS_SECRET_ACCESS_KEY: stage.client.secretAccessKey,
    AWS_SESSION_TOKEN: '',
    VARVE_TEST_CONFORMANCE_STAGE: JSON.stringify(conformance),
    VARVE_TEST_STAND_INS: standIns.map(({ url }) => url).join(' '),
  });
}

/** The tests invoke `maintain` themselves, and a scheduled run would race with them. The demo covers its schedule. */
async function disableMaintainSchedule(url: string): Promise<void> {
  const events = new EventBridgeClient(ownerOf(url));
  const { Rules = [] } = await events.send(new ListRulesCommand({}));
  for (const { Name } of Rules) {
    const { Targets = [] } = await events.send(new ListTargetsByRuleCommand({ Rule: Name }));
    if (!Targets.some(({ Arn }) => Arn?.endsWith(`${STACK}-maintain`))) continue;
    await events.send(new DisableRuleCommand({ Name }));
    return;
  }
  throw new Error('the stage has no schedule for maintain');
}

async function deploy(emulator: Emulator): Promise<Stage> {
  const { url } = emulator;
  say('deploys a stage');
  await osls(['deploy'], url, { param: { dashboard: 'true' } });
  await disableMaintainSchedule(url);
  return await describeStage(emulator);
}

async function deployAndTest(emulator: Emulator, second: Emulator | undefined): Promise<number> {
  const { url } = emulator;
  // Keeps every SDK client away from other emulators and real accounts.
  process.env['AWS_ENDPOINT_URL'] = url;
  say('builds the functions');
  if ((await node(['scripts/build-functions.ts'])) !== 0) return 1;

  const conformance = second && (await deploy(second));
  const stage = await deploy(emulator);
  const standIns = await Promise.all(Array.from({ length: STAND_INS }, () => startStandIn(url)));
  try {
    say('runs the tests');
    return await runTests(stage, conformance ?? stage, standIns);
  } finally {
    await Promise.all(standIns.map((standIn) => standIn.stop()));
  }
}

async function main(): Promise<number> {
  say('starts the emulator');
  const options = { auth: true };
  const emulator = await startEmulator(options);
  let second: Emulator | undefined;
  try {
    // All conformance tests together delete thousands of streams. On a shared stage, the tests of `maintain` would
    // first have to sweep those, at a few per second.
    if (IS_FULL) second = await startEmulator(options);
    return await deployAndTest(emulator, second);
  } finally {
    await Promise.all([emulator.stop(), second?.stop()]);
    say('ends');
  }
}

main().then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    process.stderr.write(`${error instanceof Error ? error.stack : error}\n`);
    process.exitCode = 1;
  },
);
