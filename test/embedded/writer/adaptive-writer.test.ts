import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { AdaptiveWriter } from '../../../lib/stores/embedded/writer/adaptive-writer.ts';
import { createInlineWriter } from '../../../lib/stores/embedded/writer/store-writer.ts';
import { batchOf, idOf, publisherName, streamName } from '../../support/batches.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const append = { stream: streamName('s'), batch: batchOf('x'), timeMs: 1, createAs: idOf(1) };
const LONE = [append];
const SHARED = [append, append];

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

/** A writer whose calls take `state.ms` of virtual time and resolve to the side that ran them. */
function setUp() {
  const state = { nowMs: 0, ms: 0.2, gate: undefined, canStart: true, events: [] };
  const side = (name) => ({
    call: async () => {
      state.nowMs += state.ms;
      if (name === 'thread') await state.gate;
      return name;
    },
    close: async () => void state.events.push(`close ${name}`),
  });
  const writer = new AdaptiveWriter({
    inline: side('inline'),
    startThread: async () => {
      if (!state.canStart) throw new Error('no memory');
      state.events.push('start');
      return side('thread');
    },
    failed: (error) => state.events.push(error.message),
    elapsedMs: () => state.nowMs,
    latestSyncMs: () => state.syncMs ?? state.ms,
  });
  const commit = async (appends, times = 1) => {
    for (let n = 1; n < times; n++) await writer.call('commit', appends);
    return await writer.call('commit', appends);
  };
  return { writer, state, commit };
}

test('lone commits on a fast disk and occasional other writes start no thread', async () => {
  const { state, commit } = setUp();
  expect(await commit(LONE, 500)).toBe('inline');
  for (let n = 0; n < 500; n++) {
    state.nowMs += 100;
    await commit(SHARED);
  }
  expect(state.events).toEqual([]);
});

test('frequent writes move to the thread, and lone commits bypass it only while it has no call', async () => {
  const { commit } = setUp();
  expect(await commit(SHARED, 200)).toBe('thread');
  expect(await commit(LONE)).toBe('inline');
  expect(await commit([{ ...append, batch: batchOf('x'.repeat(200_000)) }])).toBe('thread');

  expect(await Promise.all([commit(SHARED), commit(LONE)])).toEqual(['thread', 'thread']);
});

test('lone commits use the thread while the disk is slow', async () => {
  const { state, commit } = setUp();
  state.ms = 10;
  expect(await commit(LONE, 10)).toBe('thread');
  state.ms = 0.2;
  expect(await commit(LONE, 50)).toBe('inline');
});

test('changes of groups run inline on a fast disk, and rarely on a slow one', async () => {
  const { writer, state, commit } = setUp();
  const inlineOf = async (count) => {
    const sides = [];
    while (sides.length < count) sides.push(await writer.call('changeGroups', []));
    return sides.filter((side) => side === 'inline').length;
  };
  await commit(SHARED, 200);

  expect(await inlineOf(100)).toBe(100);
  state.ms = 10;
  expect(await inlineOf(500)).toBeLessThan(20);
  state.ms = 0.2;
  expect(await inlineOf(500)).toBeGreaterThan(400);
  // Many changes take long to apply on any disk.
  Object.assign(state, { ms: 10, syncMs: 0.2 });
  expect(await inlineOf(100)).toBe(100);
});

test('one stalled commit does not move lone commits to the thread', async () => {
  const { state, commit } = setUp();
  await commit(SHARED, 200);
  state.ms = 100;
  await commit(LONE);
  state.ms = 0.2;
  expect(await commit(LONE)).toBe('inline');
});

test('the thread stops after an idle minute, but not during a call', async () => {
  const { writer, state, commit } = setUp();
  await commit(SHARED, 200);
  const gate = Promise.withResolvers();
  state.gate = gate.promise;
  const pending = commit(SHARED);
  await vi.advanceTimersByTimeAsync(90_000);
  gate.resolve();
  await pending;
  await vi.advanceTimersByTimeAsync(59_000);
  expect(state.events).toEqual(['start']);

  await vi.advanceTimersByTimeAsync(1_000);
  state.nowMs += 60_000;
  expect(await commit(SHARED)).toBe('inline');
  expect(await commit(SHARED, 200)).toBe('thread');
  await writer.close();
  expect(state.events).toEqual(['start', 'close thread', 'start', 'close thread', 'close inline']);
});

test('writes continue inline if the thread cannot start', async () => {
  const { state, commit } = setUp();
  state.canStart = false;
  expect(await commit(SHARED, 500)).toBe('inline');
  expect(state.events).toEqual(['no memory']);
});

test('the second inline write in a turn of the event loop yields', async () => {
  const { commit } = setUp();
  const other = vi.fn();
  setImmediate(other);
  await commit(LONE);
  expect(other).not.toHaveBeenCalled();
  await commit(LONE);
  expect(other).toHaveBeenCalled();
});

test("P1 D2: two connections that alternate see each other's offsets and publishers", async () => {
  using folder = temporaryFolder();
  const open = () => createInlineWriter(openDatabase(`${folder.path}/varve.db`), {});
  const [a, b] = [open(), open()];
  const publish = async (writer, id) => {
    const publisher = { name: publisherName('p'), ids: [id] };
    return (await writer.call('commit', [{ ...append, publisher }]))[0];
  };

  expect(await publish(a, 1)).toMatchObject({ kind: 'stored', start: 0 });
  expect(await publish(b, 2)).toMatchObject({ kind: 'stored', start: 1 });
  expect(await publish(a, 2)).toMatchObject({ kind: 'duplicate' });
  expect(await publish(a, 3)).toMatchObject({ kind: 'stored', start: 2 });
  await b.call('setFencingToken', idOf(1), 'new');
  expect(await a.call('commit', [{ ...append, fencingToken: 'new' }])).toMatchObject([
    { start: 3 },
  ]);
  await Promise.all([a.close(), b.close()]);
});
