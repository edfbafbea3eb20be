/** Real events are delayed, cancelled and released through the built functions of 0.7.0 and of this version. */
import { execFileSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ALL_BULKS } from '../../../lib/aws/delayed/bulk-item.ts';
import { decodeShard } from '../../../lib/aws/delayed/shard-item.ts';
import { shardKey, tailKey, timerShard } from '../../../lib/aws/shared/table-key.ts';
import {
  LAYOUT_VERSION,
  readLayout,
  UPGRADE_WAIT_MS,
} from '../../../lib/aws/shared/table-layout.ts';
import { buildFunctions } from '../../../scripts/build-functions.ts';
import { loadQuakes } from '../../demo/quakes.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { take } from '../../support/client/client-api.ts';
import { range } from '../../support/read/read-steps.ts';
import { runScript } from '../../support/run-script.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { isUnavailable, unpackRelease } from '../../upgrade/released-build.ts';
import { deploy } from './built-stage.ts';
import { deliverUntil } from './stepped-deliver.ts';

const RELEASE = '4bc39b10';
const RELEASED_LAYOUT = 11;
const STREAM = 'quakes';
const HOUR_MS = 3_600_000;
/** Events are due from hour 1 until this one, and the tests move the clock. */
const LAST_HOUR = 11;

/** States of a release, given the one in which `deliver` was started. */
const MOMENTS = {
  'before its commit': (now, start) => now.openPlan > start.lastPlan,
  'after its commit': (now, start) => now.openPlan > start.lastPlan && now.stored > start.stored,
  'while it removes its messages': (now, start) =>
    now.openPlan > start.lastPlan && !isDeepStrictEqual(now.bulks, start.bulks),
};

describe.skipIf(isUnavailable(RELEASE))('delays beside 0.7.0', { timeout: 900_000 }, () => {
  const folders = new DisposableStack();
  const builds = {};

  beforeAll(async () => {
    const source = folders.use(unpackRelease(RELEASE, ['.']));
    execFileSync(process.execPath, ['scripts/build-functions.ts'], { cwd: source.path });
    builds.older = join(source.path, 'dist');
    builds.newer = folders.use(temporaryFolder()).path;
    await buildFunctions({ outdir: builds.newer });
  }, 300_000);
  afterAll(() => folders.dispose());

  test('L4 L5 L10 L11: 20,000 events outlast an upgrade, cancellations and kills in mid-plan', async () => {
    const stage = await openStage(builds);
    const { older, newer } = stage;
    const before = await stage.delay(older, [...new Array(19).fill(400), 350, 49, 1]);
    await stage.cancel(older, before, 20);
    await stage.upgrade();
    const after = await stage.delay(newer, [1_000, 1_000, ...new Array(24).fill(400), 350, 49, 1]);
    await stage.cancel(newer, before, 120);
    await stage.cancel(newer, after, 120);
    expect(await newer.client.delayed.count()).toBe(20_000 - 260);

    for (const [at, moment] of Object.keys(MOMENTS).entries()) {
      stage.moveToHour(3 + 2 * at);
      await stage.killInPlan(newer, moment);
      await stage.cancel(newer, [...before, ...after], 20);
      await stage.releaseDue(newer);
    }

    await stage.expectAllReleased(20_000 - 320);
  });

  test("U1 L5 L10: before the upgrade, each build cancels and releases the other's events, and finishes its plan", async () => {
    const stage = await openStage(builds);
    const { older, newer } = stage;
    const ofOlder = await stage.delay(older, [150, 150, 19, 1]);
    const ofNewer = await stage.delay(newer, [150, 150, 19, 1]);
    const rounds = [
      { finishing: [older] },
      { finishing: [newer] },
      { finishing: [older, newer] },
      { killed: newer, moment: 'before its commit', finishing: [older] },
      { killed: newer, moment: 'while it removes its messages', finishing: [older] },
      { killed: older, moment: 'after its commit', finishing: [newer] },
    ];

    for (const [at, { killed, moment, finishing }] of rounds.entries()) {
      const hour = at + 2;
      await stage.cancel(newer, await stage.delay(older, [20], hour), 2);
      await stage.cancel(older, await stage.delay(newer, [20], hour), 2);
      stage.moveToHour(hour);
      if (killed) await stage.killInPlan(killed, moment);
      await stage.cancel(newer, ofOlder, 3);
      await stage.cancel(older, ofNewer, 3);
      await stage.releaseDue(...finishing);
    }

    await stage.expectAllReleased(640 + rounds.length * 30);
    expect(await stage.layout()).toBe(RELEASED_LAYOUT);
  });

  test.for(Object.keys(MOMENTS))(
    'U2 L5: a plan that 0.7.0 left %s is finished after the upgrade',
    async (moment) => {
      const stage = await openStage(builds);
      const { older, newer } = stage;
      const events = await stage.delay(older, [200, 200, 200, 50]);
      await stage.cancel(older, events, 10);
      stage.moveToHour(5);
      await stage.killInPlan(older, moment);

      await stage.upgrade();
      await stage.cancel(newer, events, 10);
      await expect(newer.client.delayed.cancel(stage.expected()[1].id)).rejects.toMatchObject({
        code: 'delayed_not_found',
      });

      await stage.expectAllReleased(630);
    },
  );
});

/** A table and a stream that 0.7.0 created, and both builds on one movable clock. */
async function openStage(builds) {
  const store = await createAwsStore();
  onTestFinished(store.drop);
  const { table } = store.connect();
  const quakes = await loadQuakes();
  const random = seededRandom(1);
  const realNow = Date.now;
  const startMs = realNow();
  let aheadMs = 0;
  Date.now = () => realNow() + aheadMs;
  onTestFinished(() => {
    Date.now = realNow;
  });
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  const older = await openBuild(store, builds.older);
  const { stream_id: streamId } = await older.client.stream(STREAM).declare({});
  const newer = await openBuild(store, builds.newer);
  const sent = [];

  const timeOf = (hour) => startMs + Math.floor(hour * HOUR_MS);
  const expected = () =>
    sent.filter(({ isCancelled }) => !isCancelled).sort((a, b) => a.deliverAt - b.deliverAt);
  const countDue = () => expected().filter(({ deliverAt }) => deliverAt <= Date.now()).length;
  const layout = async () => (await readLayout(table, { nowMs: Date.now })).writable;
  const progress = () => readProgress(table, streamId);

  function moveToHour(hour) {
    aheadMs = timeOf(hour) - realNow();
  }

  async function releaseDue(...releasing) {
    const due = countDue();
    await deliverUntil(
      releasing.map(({ deliver }) => deliver),
      aheadMs,
      async () => {
        const { openPlan, stored } = await progress();
        return openPlan === undefined && stored >= due;
      },
    );
    expect((await progress()).stored).toBeLessThanOrEqual(countDue());
  }

  return {
    older,
    newer,
    expected,
    layout,
    moveToHour,
    releaseDue,
    /** One request for each size. Without an hour, each event has a random due time. */
    async delay({ client }, sizes, hour) {
      const first = sent.length;
      for (const size of sizes) {
        const events = range(sent.length, sent.length + size).map((number) => ({
          text: quakes.body(number),
          deliverAt: timeOf(hour ?? 1 + random() * (LAST_HOUR - 1)),
        }));
        const { held } = await client.stream(STREAM).publish(events);
        expect(held).toHaveLength(size);
        sent.push(...held.map(({ id, index }) => ({ ...events[index], id })));
      }
      return sent.slice(first);
    },
    /** Chooses at random among the events that are not due yet. */
    async cancel({ client }, events, count) {
      const pending = events.filter((event) => !event.isCancelled && event.deliverAt > Date.now());
      for (const _ of range(0, count)) {
        const [event] = pending.splice(Math.floor(random() * pending.length), 1);
        await client.delayed.cancel(event.id);
        event.isCancelled = true;
      }
    },
    async upgrade() {
      expect(await layout()).toBe(RELEASED_LAYOUT);
      expect(await varve(`upgrade --table ${store.table}`)).toMatchObject({ code: 0 });
      aheadMs += 2 * UPGRADE_WAIT_MS;
      expect(await layout()).toBe(LAYOUT_VERSION);
    },
    async killInPlan({ deliver }, moment) {
      const start = await progress();
      await deliverUntil([deliver], aheadMs, async () => MOMENTS[moment](await progress(), start));
      expect((await progress()).openPlan).toBe(start.lastPlan + 1);
    },
    /** Lets this version release the rest, and checks the whole stream and the store. */
    async expectAllReleased(count) {
      moveToHour(LAST_HOUR);
      await releaseDue(newer);
      const events = expected();
      const messages = await take(newer.client.stream(STREAM).follow({ from: 0 }), count);
      expect(await progress()).toMatchObject({ stored: count, bulks: [] });
      expect(messages.findIndex((message, at) => message.text() !== events[at].text)).toBe(-1);
      expect(messages.every(({ timestamp }, at) => timestamp >= events[at].deliverAt)).toBe(true);
      expect(await newer.client.delayed.count()).toBe(0);
      expect(
        await varve(`audit --store aws --table ${store.table} --bucket ${store.bucket}`, aheadMs),
      ).toEqual({
        code: 0,
        output: expect.stringContaining(' 0 dangling'),
      });
    },
  };
}

async function openBuild(store, built) {
  // Node caches a bundle by its path, and with it the name of its table.
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  const copy = ({ outdir }) => cpSync(built, outdir, { recursive: true });
  const { coldClient } = await deploy(store, folder.path, copy);
  return { client: await coldClient(), deliver: join(built, 'deliver.js') };
}

async function readProgress(table, streamId) {
  const { seq, plan } = decodeShard(await table.get(shardKey(timerShard(streamId))));
  const tail = await table.get(tailKey(STREAM));
  const { items: bulks } = await table.query(ALL_BULKS);
  return { lastPlan: seq, openPlan: plan?.seq, stored: Number(tail.n.L[0].N), bulks };
}

async function varve(command, aheadMs = 0) {
  using folder = temporaryFolder();
  const CLOCK_SHIFT_FILE = join(folder.path, 'shift');
  writeFileSync(CLOCK_SHIFT_FILE, `${aheadMs}`);
  const { AWS_ENDPOINT_URL, AWS_EC2_METADATA_DISABLED } = process.env;
  const environment = { ...EMULATOR_ENVIRONMENT, AWS_ENDPOINT_URL, AWS_EC2_METADATA_DISABLED };
  const line = `--import ./test/upgrade/shifted-clock.ts lib/cli/varve.ts ${command}`;
  return await runScript(line.split(' '), { ...environment, CLOCK_SHIFT_FILE }).result;
}
