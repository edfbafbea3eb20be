/** Real events go singly through the built functions. It counts requests, because the emulator's timing says nothing. */

import { setTimeout as pause } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import {
  loadKeyIndexes,
  UNINDEXED_PIECES_MAX,
} from '../../../lib/stores/aws/segments/key-index-list.ts';
import { draftListKey, keyIndexListKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { keyIndexPrefix, segmentPrefix } from '../../../lib/stores/format/object-key.ts';
import { createAwsStore } from '../../support/aws/aws-store.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { countGets, deploy, loadEvents } from './built-stage.ts';

const EVENTS_PER_RUN = 500;
const KEY = 'Nevada';
/** With more, an index that is built between two runs of the packer would rightly leave the rest out. */
const SEALED_SEGMENTS = UNINDEXED_PIECES_MAX;
const SEGMENT_EVENTS = 40;

async function costOfRead(stream, selection) {
  const { result: events, gets } = await countGets(() =>
    Array.fromAsync(stream.read(selection), (message) => ({
      key: message.key,
      text: message.text(),
    })),
  );
  return { events, gets };
}

test('T24: a rebuild and a key’s history take a tenth of the requests, and need no derived object', async () => {
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  const { maintain, coldStream } = await deploy(store, folder.path);
  const { table, objects } = store.connect();
  const sent = await loadEvents();
  const stream = await coldStream();
  const { stream_id: streamId } = await stream.declare({});
  for (const [offset, event] of sent.entries()) {
    // Too slowly for derived bundles, which would save requests too.
    await Promise.all([stream.publish(event), pause(25)]);
    if (offset % EVENTS_PER_RUN === 0) await maintain();
  }
  await maintain();

  const drafts = async () => (await objects.list({ prefix: segmentPrefix(streamId) })).names;
  /** Returns the requests of the costlier read. */
  async function readBoth() {
    const history = await costOfRead(await coldStream(), { key: KEY });
    const rebuild = await costOfRead(await coldStream(), {});
    expect(history.events).toEqual(sent.filter(({ key }) => key === KEY));
    expect(rebuild.events).toEqual(sent);
    return Math.max(history.gets, rebuild.gets);
  }

  expect(await readBoth()).toBeLessThan(sent.length / 10);
  await objects.deleteMany(await drafts());
  expect(await readBoth()).toBeGreaterThanOrEqual(sent.length);
  await maintain();
  expect(await readBoth()).toBeLessThan(sent.length / 10);
  await table.delete({ key: draftListKey(streamId) }, 'hint');
  expect(await readBoth()).toBeGreaterThanOrEqual(sent.length);
}, 600_000);

test('T25: a key’s packed history takes fewer requests than there are pieces, and needs no index', async () => {
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  const { maintain, coldStream } = await deploy(store, folder.path);
  const { table, objects } = store.connect();
  const events = await loadEvents();
  const stream = await coldStream();
  const { stream_id: streamId } = await stream.declare({
    segment_max_bytes: SEGMENT_EVENTS * events[0].text.length,
  });
  const sent = [];
  // It ends with the first event of a segment, so that all others are packed.
  for (const event of events) {
    await stream.publish(event);
    sent.push(event);
    if (sent.length < (SEALED_SEGMENTS - 2) * SEGMENT_EVENTS) continue;
    if ((await Array.fromAsync(stream.segments())).length > SEALED_SEGMENTS) break;
  }
  const history = Map.groupBy(sent, ({ key }) => key)
    .values()
    .find(({ length }) => length === 3);

  async function maintainUntilIndexed() {
    const step = async () => {
      await maintain();
      const { indexes } = await loadKeyIndexes(table, streamId);
      expect(indexes).toMatchObject([{ base: 0, end: sent.length - 1 }]);
    };
    await vi.waitFor(step, { timeout: 120_000, interval: 2_000 });
  }
  /** Returns the requests of the read by key. */
  async function readBoth() {
    const byKey = await costOfRead(await coldStream(), { key: history[0].key });
    const rebuild = await costOfRead(await coldStream(), {});
    expect(byKey.events).toEqual(history);
    expect(rebuild.events).toEqual(sent);
    expect(Math.max(byKey.gets, rebuild.gets)).toBeLessThan(sent.length / 10);
    return byKey.gets;
  }
  /** The head, the bucket, and a block for each event. */
  const indexedGets = 2 + history.length;

  await maintainUntilIndexed();
  expect(await readBoth()).toBeLessThanOrEqual(indexedGets);
  await objects.deleteMany((await objects.list({ prefix: keyIndexPrefix(streamId) })).names);
  for (const key of [keyIndexListKey(streamId), draftListKey(streamId)])
    await table.delete({ key }, 'hint');
  expect(await readBoth()).toBeGreaterThanOrEqual(SEALED_SEGMENTS);
  // A read asks for an index only after it has passed many pieces without a match.
  await costOfRead(await coldStream(), { key: 'Atlantis' });
  await maintainUntilIndexed();
  expect(await readBoth()).toBeLessThanOrEqual(indexedGets);
}, 600_000);
