/**
 * The rows `lambda`: the CPU time of the built functions and of a user's function, with the real SDK and TLS. New
 * instances of all contenders take turns, so that they meet the same load.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { buildFunctions, bundleForLambda } from '../../../scripts/build-functions.ts';
import { median } from '../load.ts';
import type { Result } from '../results.ts';
import { BASELINE, spreadOf } from '../rounds.ts';
import { Instance, type Invocation } from './instance.ts';
import type { RecordedCall } from './plain-sdk.ts';
import { SCENARIOS, type Scenario, type Setting, USER_SCENARIO } from './scenarios.ts';
import { StandIns } from './stand-ins.ts';

const ROOT = join(import.meta.dirname, '../../..');
/** One start varies by a third. */
const STARTS = 9;
const EARLY_REQUESTS = 50;
const WARM_REQUESTS = 300;
const WARM_STARTS = 3;
const TURN_REQUESTS = 5;
const PLAIN_SDK = 'plain SDK';

/** A checkout with its built functions. */
interface Version extends Setting {
  readonly name: string;
  readonly root: string;
  readonly dist: string;
}

interface Contender {
  readonly name: string;
  readonly file: string;
  readonly version: Version;
  /** It makes the store calls of the first contender. */
  readonly repeats?: boolean;
}

type Figures = Record<string, number>;

const mean = (values: readonly number[]) => values.reduce((a, b) => a + b) / values.length;

/** The calls get their recorded replies. */
async function repeat(instance: Instance, { calls: all }: Invocation, { standIns, width = 1 }) {
  const calls = all.filter(({ service, reply }) => reply && ['s3', 'dynamodb'].includes(service));
  const recorded = Object.groupBy(calls, ({ service }) => service);
  standIns.intercept = ({ service }) => recorded[service].shift().reply;
  const sent = calls.map(
    ({ operation, request, body }): RecordedCall => ({
      operation,
      path: request.url.slice(1).split('?')[0],
      body: body.toString('base64'),
    }),
  );
  await instance.invoke({ calls: sent, width });
  standIns.intercept = undefined;
}

function figuresOf({ initMs, invocations }: Instance, { units = 1 }: Scenario): Figures {
  // A backlog is measured whole.
  const costOf = ({ cpuMs, untilCallMs }: Invocation) => (units === 1 && untilCallMs) || cpuMs;
  const [first] = invocations;
  const early = invocations.slice(1, EARLY_REQUESTS);
  const warm = invocations.slice(WARM_REQUESTS / 2);
  return {
    'init ms': initMs,
    'first ms': costOf(first),
    'cold ms': initMs + costOf(first),
    ...(early.length > 0 && {
      'early ms': mean(early.map(costOf)) / units,
      'early calls': mean(early.map(({ calls }) => calls.length)) / units,
      'early connections': mean(early.map(({ connections }) => connections)),
    }),
    ...(warm.length > 0 && { 'warm ms': mean(warm.map(costOf)) }),
  };
}

/** Starts one instance of each contender. */
async function runRound(scenario: Scenario, contenders: readonly Contender[], requests: number) {
  await using started = new AsyncDisposableStack();
  const { standIns } = contenders[0].version;
  const instances: Instance[] = [];
  const steps = [];
  standIns.s3DelayMs = 1;
  for (const { repeats, version } of contenders)
    steps.push(
      repeats
        ? (instance: Instance, index: number) =>
            repeat(instance, instances[0].invocations[index], { standIns, ...scenario })
        : await scenario.prepare(version),
    );
  standIns.s3DelayMs = scenario.s3DelayMs ?? 1;
  for (let from = 0; from < requests; from += TURN_REQUESTS) {
    for (const [at, { file, version }] of contenders.entries()) {
      const options = { ...scenario, file, table: version.name };
      instances[at] ??= started.use(await Instance.start(standIns, options));
      for (let index = from; index < Math.min(from + TURN_REQUESTS, requests); index++) {
        if (scenario.reconnects) await instances[at].loseConnections();
        await steps[at](instances[at], index);
      }
    }
  }
  standIns.calls.length = 0;
  return instances.map((instance) => figuresOf(instance, scenario));
}

/** Each figure is a median of the starts. Each ratio compares a start with the baseline's of the same round. */
async function measureRow(row: string, { scenario, contenders, starts }): Promise<Result[]> {
  const rounds: Figures[][] = [];
  while (rounds.length < starts) {
    const usual = rounds.length < WARM_STARTS ? WARM_REQUESTS : EARLY_REQUESTS;
    rounds.push(await runRound(scenario, contenders, scenario.requests ?? usual));
  }
  const baseline = contenders.findIndex(({ name }) => name === BASELINE);
  return contenders.map(({ name: contender, version }, at: number) => {
    const figures: Figures = {};
    const ratios = {};
    for (const name of Object.keys(rounds[0][at])) {
      const having = rounds.filter((round) => name in round[at]);
      figures[name] = median(having.map((round) => round[at][name]));
      if (baseline < 0 || version.name === BASELINE || !name.endsWith(' ms')) continue;
      if (contender === PLAIN_SDK) continue;
      const each = having.map((round) => round[at][name] / round[baseline][name]);
      ratios[`the baseline's ${name}`] = spreadOf(each);
    }
    return { row, contender, figures, ratios };
  });
}

function apiContenders(scenario: Scenario, versions: readonly Version[]): Contender[] {
  const { bundle = 'api' } = scenario;
  const built = versions.map((version) => ({
    name: version.name,
    file: join(version.dist, `${bundle}.js`),
    version,
  }));
  const [version] = versions;
  const plain = { name: PLAIN_SDK, file: join(version.dist, 'plain/plain-sdk.js'), version };
  return bundle === 'api' ? [...built, { ...plain, repeats: true }] : built;
}

const publisher = (signer: string, options = '') => `
  import { connect } from './lib/client/connect.ts';
  import { signedFetch } from './lib/client/${signer}.ts';
  const varve = connect({ url: process.env.VARVE_URL, fetch: signedFetch(), ${options} });
  export const handler = ({ stream, json, key }) =>
    varve.stream(stream).publish({ json, key: 'user' }, { idempotencyKey: key });`;

/** What a user pays for one call of an AWS service. */
const PUT_ITEM = `
  import { DynamoDBClient, PutItemCommand } from '@aws-sdk/client-dynamodb';
  const client = new DynamoDBClient();
  export const handler = ({ json, key }) => {
    const Item = { k: { S: key }, s: { S: 's' }, v: { S: JSON.stringify(json) } };
    return client.send(new PutItemCommand({ TableName: 'user', Item }));
  };`;

async function userContenders(signer: string, versions: readonly Version[]): Promise<Contender[]> {
  const [own, ...others] = versions;
  const sources = [
    ['node transport', own, publisher(signer)],
    ['fetch', own, publisher(signer, "transport: 'fetch'")],
    ...others.map((other) => [other.name, other, publisher(signer)]),
    [PLAIN_SDK, own, PUT_ITEM],
  ];
  const bundle = async ([name, version, contents], at: number) => {
    const file = join(own.dist, `user-${at}.js`);
    await build({
      stdin: { contents, resolveDir: version.root },
      outfile: file,
      bundle: true,
      minify: true,
      platform: 'node',
      mainFields: ['module', 'main'],
      logLevel: 'error',
    });
    return { name, file, version };
  };
  return await Promise.all(sources.map(bundle));
}

const ROWS = [
  ...Object.entries(SCENARIOS).map(([name, scenario]) => ({
    row: `lambda ${name}`,
    scenario,
    contendersOf: (versions: readonly Version[]) => apiContenders(scenario, versions),
  })),
  ...['lambda', 'aws'].map((signer) => ({
    row: `lambda publisher with client/${signer}`,
    scenario: USER_SCENARIO,
    contendersOf: (versions: readonly Version[]) => userContenders(signer, versions),
  })),
];

/** `baseline` is the server's entry point in another checkout. */
export async function* measureFunctions({ folder, baseline }, { quick, only }) {
  await using started = new AsyncDisposableStack();
  const dist = join(folder, 'functions');
  const checkouts = [{ name: 'varve', root: ROOT, dist }];
  if (baseline) {
    const root = baseline.slice(0, baseline.lastIndexOf('/lib/'));
    if (!existsSync(join(root, 'dist/api.js'))) throw new Error(`run npm run build in ${root}`);
    checkouts.push({ name: BASELINE, root, dist: join(root, 'dist') });
  }
  await buildFunctions({ outdir: dist });
  await bundleForLambda(['test/bench/functions/plain-sdk.ts'], join(dist, 'plain'));
  const standIns = started.use(await StandIns.start(dist));
  const versions: Version[] = [];
  for (const checkout of checkouts) {
    const start = (name: string, environment = {}) =>
      Instance.start(standIns, {
        file: join(checkout.dist, `${name}.js`),
        table: checkout.name,
        environment,
      });
    const admin = started.use(await start('api'));
    versions.push({
      ...checkout,
      standIns,
      admin,
      startPush: () => start('push'),
      startApi: (environment) => start('api', environment),
    });
  }
  for (const { row, scenario, contendersOf } of ROWS) {
    if (!row.includes(only)) continue;
    const contenders = await contendersOf(versions);
    yield* await measureRow(row, { scenario, contenders, starts: quick ? 1 : STARTS });
  }
}
