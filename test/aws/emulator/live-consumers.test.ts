/** Real events go singly and concurrently through the built functions. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { DERIVING_MS_MAX } from '../../../lib/stores/aws/publish/derive-bundle.ts';
import { objectNames } from '../../../lib/stores/aws/shared/objects.ts';
import { chunkPrefix } from '../../../lib/stores/format/object-key.ts';
import { createAwsStore } from '../../support/aws/aws-store.ts';
import { take } from '../../support/client/client-api.ts';
import { IS_SHORT } from '../../support/full-run.ts';
import { endpoint, SECRET } from '../../support/push/calls.ts';
import { range } from '../../support/read/read-steps.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { corrupt, HOUR_MS, isBundle } from '../segments/derived-rig.ts';
import { countGets, deploy, loadEvents } from './built-stage.ts';

const EVENTS = IS_SHORT ? 240 : 1_600;
const PUBLISHERS = 4;
const SLOWDOWN = 100;

/** The emulator is too slow for a busy stream, so the functions' wall clock and their wait for a bundle run slowly. */
async function onSlowClock(work) {
  const { now } = Date;
  const { setTimeout: after } = globalThis;
  const startMs = now();
  using _clock = vi
    .spyOn(Date, 'now')
    .mockImplementation(() => startMs + Math.floor((now() - startMs) / SLOWDOWN));
  using _timers = vi
    .spyOn(globalThis, 'setTimeout')
    .mockImplementation((run, ms, ...rest) =>
      after(run, ms === DERIVING_MS_MAX ? ms * SLOWDOWN : ms, ...rest),
    );
  return await work();
}

/** Returns the events in the order of the stream. */
async function publishConcurrently({ coldStream }, events) {
  const stored = [];
  const waiting = events.values();
  const publisher = async () => {
    const stream = await coldStream();
    for (const event of waiting) stored[(await stream.publish(event)).start] = event;
  };
  await Promise.all(range(0, PUBLISHERS).map(publisher));
  return stored;
}

const byKey = (events) => Map.groupBy(events, ({ key }) => key);

/** Checks a new follower and a new projection, and returns the GETs of each. */
async function consume({ coldStream, push }, { streamId, stored }) {
  const stream = await coldStream();
  const follower = await countGets(() => take(stream.follow({ from: 0 }), stored.length));
  expect(follower.result.map((one) => ({ key: one.key, text: one.text() }))).toEqual(stored);

  const { url, received } = await endpoint();
  const group = stream.group('projection');
  await group.declare({ start: 'first', ordering: 'key', onFailure: 'hold' });
  await group.push.set({ url, format: 'batch', secrets: [SECRET] });
  const projection = await countGets(() => push({ stream_id: streamId }));
  const messages = received.flatMap(({ body }) => JSON.parse(body).messages);
  const pushed = messages.map(({ key, text }) => ({ key, text }));
  expect(byKey(pushed)).toEqual(byKey(stored));
  await group.delete();
  return { follower: follower.gets, projection: projection.gets };
}

test('T26: consumers that start behind make a quarter of the GETs with derived bundles, and need none', async () => {
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  vi.stubEnv('AWS_LAMBDA_FUNCTION_MEMORY_SIZE', '1024');
  vi.stubEnv('VARVE_PUSH_ALLOW', '127.0.0.1');
  const current = await deploy(store, folder.path);
  const { objects } = store.connect();
  const events = (await loadEvents()).slice(0, EVENTS);
  const stream = await current.coldStream();
  const { stream_id: streamId } = await stream.declare({});
  const stored = await onSlowClock(() => publishConcurrently(current, events));
  const chunks = () => Array.fromAsync(objectNames(objects, chunkPrefix(streamId)));

  const bundled = await consume(current, { streamId, stored });
  for (const [at, name] of (await chunks()).filter(isBundle).entries())
    await (at % 2 === 0 ? objects.deleteMany([name]) : corrupt({ objects }, name, 0.5));
  const plain = await consume(current, { streamId, stored });
  expect(plain.follower).toBeGreaterThan(EVENTS);
  expect(bundled.follower).toBeLessThanOrEqual(plain.follower / 4);
  expect(bundled.projection).toBeLessThanOrEqual(plain.projection / 4);

  // Maintenance packs the segment, and collects the bundles with their chunks.
  const { now } = Date;
  let aheadMs = 25 * HOUR_MS;
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + aheadMs);
  onTestFinished(() => clock.mockRestore());
  await stream.publish(events[0]);
  for (const _ of range(0, 3)) {
    aheadMs += 2 * HOUR_MS;
    await current.maintain();
  }
  expect((await chunks()).map(isBundle)).toEqual([false]);
}, 900_000);
