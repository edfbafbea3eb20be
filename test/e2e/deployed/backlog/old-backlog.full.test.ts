/** A paused group resumes on flight records (from vega-datasets) that retention wants to drop. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { signedFetch } from '../../../../lib/client/aws.ts';
import { connect, Nack } from '../../../../lib/client/connect.ts';
import { REGION } from '../../../../scripts/local/deploy.ts';
import { startEmulator } from '../../../../scripts/local/emulator.ts';
import { drainIds, loadFlights, repeat } from '../../../support/groups/flights-behind-limit.ts';
import { endpoint } from '../../../support/push/calls.ts';
import { range } from '../../../support/read/read-steps.ts';
import { seededRandom } from '../../../support/seeded-random.ts';
import { temporaryFolder } from '../../../support/temporary-folder.ts';
import { deployOwnStage } from './own-stage.ts';

const BATCH = 250;
const MAX_AGE_MS = 5_000;
const SECRET = `whsec_${Buffer.alloc(32, 1).toString('base64')}`;
/** The work of a killed invocation waits for its lease. */
const FINISHED = { timeout: 900_000, interval: 3_000 };

const isRejected = (id) => id % 3 === 0;
const ascending = (ids) => [...ids].sort((a, b) => a - b);

/** Defers one message in a hundred once, and then rejects a third. */
async function serveHandler(group) {
  const random = seededRandom(1);
  const seen = { handled: new Set(), dueMs: new Map(), early: [] };
  const handle = (message) => {
    const { id } = message.json();
    if (id % 100 === 1 && message.delays === 0) {
      const delay = 2_000 + 1_000 * random();
      seen.dueMs.set(id, Date.now() + delay);
      throw new Nack('rate limited', { delay });
    }
    if (Date.now() < seen.dueMs.get(id)) seen.early.push(id);
    if (isRejected(id)) throw new Nack('unknown airport', { terminal: true });
    seen.handled.add(id);
  };
  const webhook = group.webhook(handle, { secret: SECRET });
  const { url } = await endpoint(async (response, { headers, body }) => {
    const answer = await webhook(new Request(url, { method: 'POST', headers, body }));
    response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(await answer.text());
  });
  return { url, ...seen };
}

test('T29 LR29: each event is handled or dead-lettered once, and then its segment goes', async () => {
  const emulator = await startEmulator({ auth: true });
  onTestFinished(() => emulator.stop());
  const stage = await deployOwnStage(emulator);
  const fetch = signedFetch({ region: REGION, credentials: stage.client });
  const varve = connect({ url: stage.functionUrl, fetch, onWarning() {} });
  const stream = varve.stream('flights');
  const group = stream.group('billing');
  const dead = varve.queue('unbilled');
  const { url, handled, dueMs, early } = await serveHandler(group);
  await dead.declare();
  await stream.declare({ maxAge: `${MAX_AGE_MS}ms`, segmentMaxBytes: 1 });
  await group.declare({ deadLetterQueue: 'unbilled' });
  await group.push.set({ url, format: 'batch', batchSize: 100, secrets: [SECRET], paused: true });
  const flights = loadFlights();
  let published = 0;
  const publish = (some) =>
    stream.publish(some.map((one) => ({ json: { ...one, id: published++ } })));
  while (published < flights.length) await publish(flights.slice(published, published + BATCH));
  await pause(MAX_AGE_MS);
  using folder = temporaryFolder();
  const KILL_TICKET = join(folder.path, 'ticket');
  writeFileSync(KILL_TICKET, '');
  const NODE_OPTIONS = `--import=${new URL('kill-once.mjs', import.meta.url)}`;
  await stage.setVariables('push', { NODE_OPTIONS, KILL_TICKET });
  expect(await stream.describe()).toMatchObject({ first: 0, held_by: [{ group: 'billing' }] });

  const stopPublishing = repeat(() => publish(flights.slice(0, 3)));
  const stopSchedules = stage.runSchedules();
  await group.push.resume();
  await vi.waitUntil(async () => (await stream.describe()).first >= flights.length, FINISHED);
  await stopPublishing();
  await expect
    .poll(() => group.describe(), FINISHED)
    .toMatchObject({ lag: { messages: 0 }, ready: 0, inflight: 0, dead: 0 });
  await stopSchedules();

  const ids = range(0, published);
  expect(existsSync(KILL_TICKET), 'push was not killed').toBe(false);
  expect(await group.describe()).toMatchObject({ dropped: 0 });
  expect(ascending(handled)).toEqual(ids.filter((id) => !isRejected(id)));
  expect(ascending(await drainIds(dead))).toEqual(ids.filter(isRejected));
  expect(dueMs.size).toBeGreaterThanOrEqual(flights.length / 100);
  expect(early).toEqual([]);
}, 1_800_000);
