import { describe, expect, onTestFinished, test } from 'vitest';
import type { LogStore } from '../../../lib/ports/log-store.ts';
import { LostMessages, StoreError } from '../../../lib/ports/store-error.ts';
import { type PageRequest, readPage } from '../../../lib/services/read/read-page.ts';
import { openMemory } from '../../../lib/stores/embedded/embedded-store.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import {
  append,
  bodiesOf,
  createStream,
  publish,
  STREAM,
  STREAM_ID,
} from '../../contract/contract-steps.ts';
import { at, idOf } from '../../support/batches.ts';

const REQUEST: PageRequest = {
  stream: STREAM,
  streamId: STREAM_ID,
  from: at(0),
  limit: 100,
  bytesMax: 1_000,
  firstBytesMax: Number.POSITIVE_INFINITY,
};

/** A stream of five chunks: `a`, `b c`, `d`, `e`, `f`. */
async function openStream() {
  const store = openMemory({ clock: createSystemClock() });
  onTestFinished(() => store.close());
  await createStream(store);
  const parts = [['a'], ['b', 'c'], ['d'], ['e'], ['f']];
  await publish(store, ...parts.map((bodies) => append(bodies)));
  return store;
}

/** Wraps the log so that `happen` runs just before each chunk read. */
function beforeReading(log: LogStore, happen: (time: number) => Promise<unknown>): LogStore {
  let times = 0;
  return {
    ...log,
    readChunks: async (range) => {
      await happen(++times);
      return await log.readChunks(range);
    },
  };
}

test('O4: a page begins at the requested offset', async () => {
  const { log } = await openStream();
  const page = await readPage(log, { ...REQUEST, from: at(2), limit: 3 });

  expect(bodiesOf(page.chunks)).toEqual(['c', 'd', 'e']);
  expect(page).toMatchObject({ count: 3, bytes: 3, next: 5, ended: 'limit' });
  expect(page).not.toHaveProperty('gap');
});

test.each([6, 7])('O6: a page from %d is empty, and reads no chunks', async (from) => {
  const { log } = await openStream();
  const blind = { ...log, readChunks: () => Promise.reject(new Error('read')) };

  expect(await readPage(blind, { ...REQUEST, from: at(from) })).toMatchObject({
    chunks: [],
    count: 0,
    next: from,
    ended: 'chunks',
  });
});

describe('a trim', () => {
  test('O5: before the read is a gap, and the page begins after it', async () => {
    const { log } = await openStream();
    await log.trim(STREAM_ID, at(2));
    const page = await readPage(log, { ...REQUEST, from: at(1) });

    expect(page.gap).toEqual({ requested: 1, firstAvailable: 2, missing: 1 });
    expect(bodiesOf(page.chunks)).toEqual(['c', 'd', 'e', 'f']);
  });

  test('O16: between the tail and chunk reads is a gap too', async () => {
    const { log } = await openStream();
    const racing = beforeReading(log, async (time) => {
      if (time === 1) await log.trim(STREAM_ID, at(4));
    });
    const page = await readPage(racing, REQUEST);

    expect(page.gap).toEqual({ requested: 0, firstAvailable: 4, missing: 4 });
    expect(bodiesOf(page.chunks)).toEqual(['e', 'f']);
    expect(page.state.first).toBe(4);
  });

  test('O16: before every chunk read results in a single gap', async () => {
    const { log } = await openStream();
    const racing = beforeReading(log, (time) => log.trim(STREAM_ID, at(Math.min(time + 1, 5))));
    const page = await readPage(racing, { ...REQUEST, from: at(1) });

    expect(page.gap).toEqual({ requested: 1, firstAvailable: 5, missing: 4 });
    expect(bodiesOf(page.chunks)).toEqual(['f']);
  });

  test('O5 T12: of every message is a gap without messages', async () => {
    const { log } = await openStream();
    const racing = beforeReading(log, () => log.trim(STREAM_ID, 'next'));

    expect(await readPage(racing, { ...REQUEST, from: at(3) })).toMatchObject({
      chunks: [],
      count: 0,
      next: 6,
      gap: { requested: 3, firstAvailable: 6, missing: 3 },
    });
  });
});

describe('retained messages that are not found', () => {
  test('O17: cause an error that names the offset, and are never skipped', async () => {
    const { log } = await openStream();
    let readings = 0;
    const lost: LogStore = {
      ...log,
      readChunks: async () => {
        readings++;
        return [];
      },
    };
    const failure = await readPage(lost, { ...REQUEST, from: at(3) }).catch((error) => error);

    expect(failure).toBeInstanceOf(StoreError);
    expect(failure).toMatchObject({ kind: 'corrupt', sideEffects: 'none' });
    expect(failure.message).toContain(`from offset 3 of stream ${STREAM_ID}`);
    expect(readings).toBe(2);
  });

  test('O17: may be found on the retry', async () => {
    const { log } = await openStream();
    let readings = 0;
    const late: LogStore = {
      ...log,
      readChunks: async (range) => (++readings === 1 ? [] : await log.readChunks(range)),
    };

    expect(bodiesOf((await readPage(late, REQUEST)).chunks)).toHaveLength(6);
  });
});

describe('a deleted stream', () => {
  const missing = { code: 'stream_not_found', details: { stream: STREAM } };

  test('T13: is stream_not_found', async () => {
    const { log, catalog } = await openStream();
    await catalog.remove(STREAM, STREAM_ID);

    await expect(readPage(log, REQUEST)).rejects.toMatchObject(missing);
  });

  test('T13: is stream_not_found even if its name was reused', async () => {
    const { log } = await openStream();

    await expect(readPage(log, { ...REQUEST, streamId: idOf(2) })).rejects.toMatchObject(missing);
  });

  test('T13: is stream_not_found when deleted between the tail and chunk reads', async () => {
    const { log, catalog } = await openStream();
    const racing = beforeReading(log, () => catalog.remove(STREAM, STREAM_ID));

    await expect(readPage(racing, REQUEST)).rejects.toMatchObject(missing);
  });
});

test('O16: lost messages are a gap that covers exactly them, and reading continues after it', async () => {
  const { log } = await openStream();
  const losing: LogStore = {
    ...log,
    readChunks: async (range) => {
      if (range.from >= 1 && range.from < 3) {
        throw new LostMessages('a chunk', { start: range.from, end: at(3) });
      }
      const chunks = await log.readChunks(range);
      return chunks.filter(({ base }) => base !== 1).slice(0, range.from < 1 ? 1 : undefined);
    },
  };

  const before = await readPage(losing, REQUEST);
  expect(bodiesOf(before.chunks)).toEqual(['a']);
  expect(before.gap).toBeUndefined();
  const lost = await readPage(losing, { ...REQUEST, from: before.next });
  expect(lost).toMatchObject({
    chunks: [],
    next: 3,
    gap: { requested: 1, firstAvailable: 3, missing: 2, lost: true },
  });
  expect(bodiesOf((await readPage(losing, { ...REQUEST, from: lost.next })).chunks)).toEqual([
    'd',
    'e',
    'f',
  ]);
});
