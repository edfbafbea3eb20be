/** Real events through the built functions, with retries and short delays. Only the schedule replaces a killed run. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import process from 'node:process';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { createAwsStore } from '../../support/aws/aws-store.ts';
import { startFunctionUrl } from '../../support/lambda/lambda-runtime.ts';
import { endpoint, SECRET, sendJson } from '../../support/push/calls.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { deploy, loadEvents } from './built-stage.ts';

const EVENTS = 240;
const PATIENCE = { timeout: 300_000, interval: 250 };
const PUSH_CONTEXT = { awsRequestId: 'test', getRemainingTimeInMillis: () => 900_000 };
const DELIVER = `const context = { awsRequestId: 'test', getRemainingTimeInMillis: () => 70_000 };
  require(process.argv[1]).handler({}, context).then(() => process.exit());`;

/** Stands in for Lambda's asynchronous invocations and the schedule. Each run of `deliver` is a process. */
async function startStage(store, folder: string) {
  const runs = new Set<ChildProcess>();
  const pushes: Promise<void>[] = [];
  const handlerOf = (name: string) =>
    createRequire(import.meta.url)(join(folder, `${name}.cjs`)).handler;
  function startDeliver(): void {
    const env = { ...process.env, VARVE_DELIVER_FUNCTION: '' };
    const given = ['-e', DELIVER, join(folder, 'deliver.cjs')];
    const run = spawn(process.execPath, given, { env, stdio: 'ignore' });
    runs.add(run);
    run.on('exit', () => runs.delete(run));
  }
  const lambda = await endpoint((response, { url, body }) => {
    response.writeHead(202).end();
    if (url.includes('/deliver/')) startDeliver();
    else pushes.push(handlerOf('push')(JSON.parse(body), PUSH_CONTEXT));
  });
  vi.stubEnv('AWS_ENDPOINT_URL_LAMBDA', lambda.url);
  vi.stubEnv('VARVE_DELIVER_FUNCTION', 'deliver');
  vi.stubEnv('VARVE_PUSH_FUNCTION', 'push');
  vi.stubEnv('VARVE_PUSH_ALLOW', '127.0.0.1');
  await deploy(store, folder);
  const front = await startFunctionUrl(handlerOf('api'));
  const schedule = setInterval(startDeliver, 60_000);
  async function killRuns(): Promise<number> {
    const killed = [...runs].filter((run) => run.kill('SIGKILL'));
    await Promise.all(killed.map((run) => once(run, 'exit')));
    return killed.length;
  }
  onTestFinished(async () => {
    clearInterval(schedule);
    await killRuns();
    await front.close();
  });
  return { varve: connect({ url: front.url }), killRuns, pushes };
}

test('L32 PU26 T19: deliver is killed, and pushed queues and a stream still handle every event', {
  timeout: 600_000,
}, async () => {
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  const { varve, killRuns, pushes } = await startStage(store, folder.path);
  const events = (await loadEvents()).slice(0, EVENTS).map(({ text }, id) => ({ id, text }));
  const handled = [];
  const failed = new Set<number>();
  const { url } = await endpoint((response, { body }) => {
    const batchItemFailures = [];
    for (const { id, json: event } of JSON.parse(body).messages) {
      if (event.id % 10 === 0 && !failed.has(event.id)) {
        failed.add(event.id);
        batchItemFailures.push({ itemIdentifier: id });
      } else handled.push(event);
    }
    sendJson(response, { batchItemFailures });
  });
  // A runner waits for the first queue's retries itself, and leaves the others to `deliver`.
  const alerts = varve.queue('alerts');
  const reports = varve.queue('reports');
  const quakes = varve.stream('quakes');
  const backoff = { base: '15s' };
  await alerts.declare();
  await reports.declare({ backoff });
  await quakes.declare();
  await quakes.group('map').declare({ start: 'first', backoff });
  for (const source of [alerts, reports, quakes.group('map')])
    await source.push.set({ url, format: 'batch', secrets: [SECRET] });
  const isDelayed = ({ id }) => id % 4 === 3;
  async function publish(some, delayOf): Promise<void> {
    for (const json of some)
      await [alerts, reports, quakes][json.id % 3].publish({ json, ...delayOf(json) });
  }
  const shortDelay = (event) => isDelayed(event) && { delay: '3s' };

  await publish(events.slice(0, 100), shortDelay);
  await vi.waitUntil(() => handled.some(isDelayed), PATIENCE);
  await publish(events.slice(100, 103), () => ({ delay: '30s' }));
  expect(await killRuns()).toBeGreaterThan(0);
  expect(await varve.delayed.count()).toBeGreaterThan(0);
  await publish(events.slice(103), shortDelay);

  await expect.poll(() => handled.length, PATIENCE).toBeGreaterThanOrEqual(EVENTS);
  await Promise.all(pushes);
  expect(handled.toSorted((a, b) => a.id - b.id)).toEqual(events);
  expect(failed.size).toBe(EVENTS / 10);
  for (const queue of [alerts, reports])
    expect(await queue.describe()).toMatchObject({ ready: 0, unacknowledged: 0, dropped: 0 });
});
