/** The steps of docs/upgrading.md with the built functions of 0.10.0 and of this version, while retries wait. */
import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LAYOUT_VERSION, RECHECK_MS } from '../../../lib/aws/shared/table-layout.ts';
import { connect } from '../../../lib/client/connect.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { endpoint, sendJson } from '../../support/push/calls.ts';
import { runScript } from '../../support/run-script.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { isUnavailable, unpackRelease } from '../../upgrade/released-build.ts';
import {
  BILLING,
  call,
  DEAD,
  FAIR,
  inTurn,
  MINUTE_MS,
  PUSHED,
  RATED,
  RetryLedger,
} from '../../upgrade/retry-ledger.ts';
import { deploy } from './built-stage.ts';
import { TARGET } from './pushing-stage.ts';

const RELEASE = '862c9fd8';
const RELEASED_LAYOUT = 13;
const REFUSAL = `supports layouts up to ${RELEASED_LAYOUT}`;
/** A backoff lasts for three rounds, so each round has retries that are due and retries that wait. */
const ROUND_MS = 25 * MINUTE_MS;
const ROUNDS_BEFORE_UPGRADE = 10;
const HANG_MS = 120_000;
/** A run keeps five seconds of this in reserve. */
const SHORT_RUN = { awsRequestId: 'test', getRemainingTimeInMillis: () => 7_000 };
const LONG_RUN = { awsRequestId: 'test', getRemainingTimeInMillis: () => 900_000 };

test.skipIf(isUnavailable(RELEASE))(
  'U1 U2 K16: retries keep their times and attempts through a rolling deployment, its rollback and the upgrade',
  { timeout: 900_000 },
  async () => {
    const stage = await openStage();
    const { ledger, older, newer } = stage;
    const layout = async () => (await call(newer.url, 'GET overview')).layout;

    // 0.10.0 alone.
    await ledger.declare(older.url, { function: TARGET });
    await stage.rounds(2, [older]);

    // The deployment.
    await stage.rounds(3, [newer, older]);
    await stage.expectUnchanged(() => expectKeysRefused(older.url));
    await stage.rounds(1, [newer]);

    // The rollback.
    await stage.rounds(3, [older]);

    // The second deployment, and the upgrade.
    await stage.rounds(1, [newer]);
    expect(await layout()).toMatchObject({ version: RELEASED_LAYOUT, writable: RELEASED_LAYOUT });
    await ledger.expectRetriesWaiting(older.url);
    expect(await stage.varve('upgrade')).toMatchObject({ code: 0 });
    const raised = await layout();
    expect(raised).toMatchObject({ version: LAYOUT_VERSION, writable: RELEASED_LAYOUT });
    await stage.expectUnchanged(async () =>
      expect(await stage.varve('upgrade')).toMatchObject({ code: 0 }),
    );

    // This instance has just checked the layout, and so has yet to learn of the upgrade.
    await ledger.publish([older.url, newer.url]);
    await stage.serve([newer], [older.url, newer.url]);
    stage.pass(RECHECK_MS);
    await stage.expectUnchanged(() => stage.expectStopped(older));
    expect(await layout()).toEqual(raised);

    // New retries wait under their keys, and older ones in the shared line.
    await stage.rounds(2, [newer]);
    expect(await layout()).toMatchObject({ writable: LAYOUT_VERSION });
    for (const source of [FAIR, RATED, BILLING, PUSHED])
      expect((await call(newer.url, `GET ${source}`)).top_keys).toContainEqual(
        expect.objectContaining({ key: 'a', retrying: expect.any(Number) }),
      );
    await stage.expectUnchanged(() => stage.expectStopped(older));

    while (ledger.waiting().length > 0) {
      stage.pass(3 * ROUND_MS);
      await stage.serve([newer]);
    }
    await ledger.expectFinished(newer.url, () => newer.deliver({}, SHORT_RUN));
    expect(await stage.varve(`audit --store aws --bucket ${stage.bucket}`)).toEqual({
      code: 0,
      output: expect.stringContaining(' 0 dangling'),
    });
    expect(stage.errors().filter((line) => !line.includes(REFUSAL))).toEqual([]);
  },
);

async function expectKeysRefused(url: string): Promise<void> {
  const client = connect({ url });
  const queue = client.queue('fair');
  const group = client.stream('orders').group('billing');
  const key = 'a';
  for (const request of [
    () => queue.get({ key, mode: 'remove' }),
    () => queue.errors({ key }),
    () => queue.retry({ key }),
    () => queue.discard({ key }),
    () => queue.discard({ key, offsets: [1, 2] }),
    () => client.queue('dead').redrive({ key }),
    () => Array.fromAsync(group.deliveries({ key })),
    () => group.errors({ key }),
    () => group.retry({ key }),
    () => group.redrive({ key }),
    () => group.discard({ key }),
  ])
    await expect(request(), `${request}`).rejects.toThrow('selecting by key needs Varve 0.11.0');
  await expect(queue.discard({ offsets: [1, 2], dryRun: true })).rejects.toThrow('dry_run');
  for (const path of [`${FAIR}/retry`, `${DEAD}/redrive`, `${BILLING}/discard`])
    await expect(call(url, `POST ${path}`, { key })).rejects.toThrow(/400 .*unknown field/);
}

/** A table that 0.10.0 is the first to use, and one instance of each function of both builds, on one movable clock. */
async function openStage() {
  const store = await createAwsStore();
  onTestFinished(store.drop);
  const ledger = new RetryLedger();
  const realNow = Date.now;
  // `varve upgrade` takes the emulator's time, so the clock has caught up with that by then.
  let aheadMs = -ROUNDS_BEFORE_UPGRADE * ROUND_MS;
  Date.now = () => realNow() + aheadMs;
  onTestFinished(() => {
    Date.now = realNow;
  });

  const runs = [];
  let nextBuild = null;
  let lastPush = null;
  const lambda = await endpoint((response, { url, body }) => {
    const event = JSON.parse(body);
    if (url.includes(encodeURIComponent(TARGET))) return sendJson(response, ledger.answer(event));
    lastPush = event;
    runs.push(nextBuild().push(event, LONG_RUN));
    response.writeHead(202).end();
  });
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  vi.stubEnv('AWS_ENDPOINT_URL_LAMBDA', lambda.url);
  vi.stubEnv('VARVE_PUSH_FUNCTION', 'push');
  vi.stubEnv('VARVE_PUSH_FUNCTIONS', TARGET);
  const older = await openBuild(store, buildRelease);
  const newer = await openBuild(store);
  nextBuild = () => older;

  function pass(ms) {
    aheadMs += ms;
  }

  /** Returns once every job that is due has been delivered, and every run has ended. */
  async function serve(builds, urls = builds.map(({ url }) => url)) {
    const nextScheduled = inTurn(builds);
    const nextUrl = inTurn(urls);
    let endMs = performance.now() + HANG_MS;
    const isBehind = () => ledger.due().length > 0 && performance.now() < endMs;
    const repeat = async (step) => {
      do await step();
      while (isBehind());
    };
    await Promise.all([
      repeat(() => ledger.work(nextUrl)),
      repeat(() => nextScheduled().deliver({}, SHORT_RUN)),
      ...builds.map(({ maintain }) => maintain({}, SHORT_RUN)),
    ]).finally(() => {
      // A failure of one loop must end the other.
      endMs = 0;
    });
    while (runs.length > 0) await runs.pop();
    ledger.expectNoFaults();
    expect(ledger.due()).toEqual([]);
  }

  async function readAll() {
    const { table, objects } = store.connect();
    return [await Array.fromAsync(table.scan()), await objects.list({ prefix: '' })];
  }

  return {
    ledger,
    older,
    newer,
    pass,
    serve,
    bucket: store.bucket,
    errors: () => newer.log().filter((line) => line.includes('"level":"error"')),
    /** Each round moves the clock, publishes, and delivers all that is due. Another build begins each of them. */
    async rounds(count, builds) {
      nextBuild = inTurn(builds);
      for (let round = 0; round < count; round++) {
        const order = round % 2 === 0 ? builds : builds.toReversed();
        pass(ROUND_MS);
        await ledger.publish(order.map(({ url }) => url));
        await serve(order);
        for (const { url } of builds) await ledger.expectRetriesWaiting(url);
      }
    },
    async expectUnchanged(work) {
      const before = await readAll();
      await work();
      expect(await readAll()).toEqual(before);
    },
    /** Both the running instances and new ones must refuse all work. */
    async expectStopped(build) {
      for (const { url, deliver, maintain, push } of [build, await build.startAll()]) {
        for (const [request, body] of [
          [`POST ${FAIR}/receive`, {}],
          [`POST ${FAIR}/messages`, { messages: [{ text: 'refused' }] }],
          [`POST ${FAIR}/purge`],
        ])
          await expect(call(url, request, body)).rejects.toThrow(': 503');
        await expect(deliver({}, SHORT_RUN)).rejects.toThrow(REFUSAL);
        await expect(maintain({}, SHORT_RUN)).rejects.toThrow(REFUSAL);
        // A runner only logs its failures.
        const calls = lambda.received.length;
        await push(lastPush, SHORT_RUN);
        expect(lambda.received).toHaveLength(calls);
      }
    },
    varve(command) {
      const { AWS_ENDPOINT_URL } = process.env;
      const line = `lib/cli/varve.ts ${command} --table ${store.table}`;
      return runScript(line.split(' '), { ...EMULATOR_ENVIRONMENT, AWS_ENDPOINT_URL }).result;
    },
  };
}

function buildRelease({ outdir }): void {
  using source = unpackRelease(RELEASE, ['.']);
  execFileSync(process.execPath, ['scripts/build-functions.ts'], { cwd: source.path });
  cpSync(join(source.path, 'dist'), outdir, { recursive: true });
}

async function openBuild(store, build) {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  const { start, log, coldUrl } = await deploy(store, folder.path, build);
  const startAll = async () => ({
    url: await coldUrl(),
    deliver: start('deliver'),
    maintain: start('maintain'),
    push: start('push'),
  });
  return { ...(await startAll()), startAll, log };
}
