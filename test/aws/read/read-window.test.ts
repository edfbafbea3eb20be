import { setImmediate as turn } from 'node:timers/promises';
import { queryObjects } from 'node:v8';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  BACKGROUND_OBJECTS,
  ReadWindow,
  Replacement,
  SHARE_OBJECTS,
  WINDOW_BYTES,
  WINDOW_OBJECTS,
} from '../../../lib/stores/aws/read/read-window.ts';
import { SOCKETS_MAX } from '../../../lib/stores/aws/sdk/connection-pool.ts';

/** A read whose requests end when the test says so. */
function begin(window: ReadWindow, sizes: readonly number[], options = {}) {
  const requests: PromiseWithResolvers<void>[] = [];
  const taken: number[] = [];
  const refs = sizes.map((bytes, at) => ({ bytes, at }));
  const request = () => {
    const response = Promise.withResolvers<void>();
    requests.push(response);
    return response.promise;
  };
  const read = async () => {
    for await (const [{ at }] of window.load(refs, request, options)) taken.push(at);
  };
  const answer = async (from: number, end: number) => {
    for (const { resolve } of requests.slice(from, end)) resolve();
    await turn();
  };
  return { requests, taken, answer, ended: read() };
}

const small = (count: number) => Array<number>(count).fill(256);

test('a slow object holds up no other request, and the results stay in order', async () => {
  const read = begin(new ReadWindow(), small(200));
  expect(read.requests).toHaveLength(WINDOW_OBJECTS);

  await read.answer(1, 21);
  expect(read.requests).toHaveLength(WINDOW_OBJECTS + 20);
  expect(read.taken).toEqual([]);

  while (read.taken.length < 200) await read.answer(0, 200);
  await read.ended;
  expect(read.taken).toEqual([...Array(200).keys()]);
});

test('bytes count until the reader has taken them, and an object above the limit goes alone', async () => {
  const quarters = Array<number>(5).fill(WINDOW_BYTES / 4);
  const read = begin(new ReadWindow(), [...quarters, WINDOW_BYTES + 1, 1]);

  await read.answer(1, 4);
  expect(read.requests).toHaveLength(4);
  await read.answer(0, 1);
  expect(read.requests).toHaveLength(5);
  await read.answer(4, 5);
  expect(read.requests).toHaveLength(6);
});

test('concurrent reads share the window, within the sockets of the SDK', async () => {
  const window = new ReadWindow();
  const first = begin(window, small(WINDOW_OBJECTS));
  const second = begin(window, small(500));
  expect(second.requests).toHaveLength(SHARE_OBJECTS);
  expect(first.requests.length + second.requests.length).toBeLessThan(SOCKETS_MAX);

  await first.answer(0, WINDOW_OBJECTS);
  await second.answer(0, 1);
  expect(second.requests).toHaveLength(WINDOW_OBJECTS + 1);
});

test('reads in the background leave most of the window to others, and still advance', async () => {
  const window = new ReadWindow();
  const first = begin(window, small(100), { isBackground: true });
  const second = begin(window, small(100), { isBackground: true });
  const urgent = begin(window, small(100));
  expect([first, second, urgent].map(({ requests }) => requests.length)).toEqual([
    BACKGROUND_OBJECTS,
    1,
    WINDOW_OBJECTS - BACKGROUND_OBJECTS - 1,
  ]);

  await second.answer(0, 1);
  expect(second.requests).toHaveLength(2);
});

test('a failure starts no further request, and frees the window', async () => {
  const window = new ReadWindow();
  const read = begin(window, small(500));
  const failure = expect(read.ended).rejects.toThrow('down');

  read.requests[3].reject(new Error('down'));
  await read.answer(0, WINDOW_OBJECTS);

  await failure;
  expect(read.taken).toEqual([0, 1, 2]);
  expect(read.requests).toHaveLength(WINDOW_OBJECTS);
  expect(begin(window, small(500)).requests).toHaveLength(WINDOW_OBJECTS);
});

test('a read does not keep the results that it has yielded', async () => {
  class Loaded {}
  const refs = small(100).map((bytes) => ({ bytes }));
  const read = new ReadWindow().load(refs, async () => new Loaded());
  for (const _ of refs) await read.next();

  // Counts after a garbage collection. The suspended read still has the last one.
  expect(queryObjects(Loaded, { format: 'count' })).toBeLessThanOrEqual(1);
  expect((await read.next()).done).toBe(true);
});

const { entry: entryArbitrary } = fc.letrec((tie) => ({
  entry: fc
    .record({
      ownBytes: fc.constantFrom(0, 256, WINDOW_BYTES / 4),
      weight: fc.constantFrom(1, 8, 16),
      turns: fc.nat(5),
      fails: fc.nat(40).map((value) => value === 20),
      replacements: fc.oneof(
        { maxDepth: 2 },
        fc.constant([]),
        fc.array(tie('entry'), { maxLength: 4 }),
      ),
    })
    .map((entry) => {
      const replacedBytes = entry.replacements.reduce((sum, { bytes }) => sum + bytes, 0);
      return { ...entry, bytes: entry.replacements.length > 0 ? replacedBytes : entry.ownBytes };
    }),
}));

const leavesOf = (entry) =>
  entry.replacements.length > 0 ? entry.replacements.flatMap(leavesOf) : [entry];

async function respond(entry) {
  for (let turns = 0; turns < entry.turns; turns++) await turn();
  if (entry.replacements.length > 0) return new Replacement(entry.replacements);
  if (entry.fails) throw new Error('down', { cause: entry });
  return entry;
}

test('replacements keep the order, and a read yields everything before its first failure', async () => {
  const window = new ReadWindow();
  const check = async (entries) => {
    const leaves = entries.flatMap(leavesOf);
    const failing = leaves.find(({ fails }) => fails);
    const taken = [];
    const read = async () => {
      for await (const [, loaded] of window.load(entries, respond)) taken.push(loaded);
    };

    expect(await read().catch((error) => error.cause ?? error)).toBe(failing);
    expect(taken).toEqual(leaves.slice(0, failing && leaves.indexOf(failing)));
  };

  await fc.assert(fc.asyncProperty(fc.array(entryArbitrary), check), { numRuns: 200 });
});
