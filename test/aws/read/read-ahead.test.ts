/** Reads of packed history overlap their requests, within bounds, and only when the page will probably need them. */
import { beforeAll, expect, test } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { createScan, readMatchingPage } from '../../../lib/services/read/scan-page.ts';
import {
  BLOCK_BYTES_AHEAD,
  PIECES_AHEAD_MAX,
  PIECES_AHEAD_MIN,
} from '../../../lib/stores/aws/read/read-ahead.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { watchRequests } from '../../support/aws/watch-requests.ts';
import { at } from '../../support/batches.ts';
import { taggedBatch } from '../../support/tagged-batch.ts';
import { packAll, publishSegments } from '../segments/segment-steps.ts';

const PIECES = 100;
const BYTES = 256 * 1024;
const BLOCKS_AHEAD = BLOCK_BYTES_AHEAD / BYTES;
const RARE_AT = 5;
const wanting = (value: string) => ({ match: 'all', parts: [{ kind: 'value', value }] });
let store: MemoryAws;

// One segment, with one message in each piece.
beforeAll(async () => {
  store = openMemoryAws({ packing: { pieceBytes: 1e9, pieceObjectsMax: 1 } });
  await createStream(store, { segment_max_bytes: PIECES * BYTES });
  for (let n = 0; n <= PIECES; n++) {
    const batch = taggedBatch(n === RARE_AT ? 'rare' : 'common', new Uint8Array(BYTES));
    await publish(store, append(batch));
  }
  await packAll(store);
});

function openReader(on = store, before = (_name: string, _range) => {}) {
  const gets = watchRequests('getRange', before);
  const { log, clock } = on.another({ objects: gets.wrap });
  const range = { streamId: STREAM_ID, end: at(PIECES), bytesMax: 1, expectedBytes: 1e9 };
  return {
    log,
    gets,
    blocks: () => gets.calls.filter(([, bytes]) => isBlock(bytes)).length,
    round: (from: number) => log.scanChunks({ ...range, from: at(from) }, wanting('common')),
    page(value: string, limit: number) {
      const filtering = { filter: wanting(value), takeTurn: async () => {} };
      const request = { stream: STREAM, streamId: STREAM_ID, from: at(0), limit, bytesMax: 1e8 };
      const scan = createScan(filtering, clock, new AbortController().signal);
      return readMatchingPage(log, request, scan);
    },
  };
}

/** The only block follows the object's prefix. */
const isBlock = ({ start }) => start === 3;

test('a search requests many indexes at once, and each only once', async () => {
  const { page, gets } = openReader();
  expect((await page('rare', 1_000)).chunks).toMatchObject([{ base: RARE_AT }]);

  expect(gets.calls).toHaveLength(PIECES + 1);
  expect(gets.peak).toBeGreaterThan(PIECES_AHEAD_MAX / 2);
  expect(gets.peak).toBeLessThanOrEqual(PIECES_AHEAD_MAX + 1);
});

test('a scan that skips nothing reads ahead once its page fills slowly', async () => {
  const { page, gets } = openReader();
  expect((await page('common', 1_000)).chunks).toHaveLength(PIECES);

  expect(gets.calls).toHaveLength(2 * PIECES - 1);
  expect(gets.peak).toBeGreaterThan(PIECES_AHEAD_MAX / 2);
});

test('a small page requests only a few indexes ahead', async () => {
  const { page, gets } = openReader();
  await page('rare', 1);

  expect(gets.peak).toBeLessThanOrEqual(PIECES_AHEAD_MIN + 1);
});

test('a scan reads a bounded number of bytes ahead, and the next scan as many', async () => {
  const { round, gets, blocks } = openReader();
  for (const from of [10, 50]) {
    await round(from);
    await gets.ended();
  }

  expect(blocks()).toBe(2 * BLOCKS_AHEAD);
});

async function openTinyPieces(): Promise<MemoryAws> {
  const tiny = openMemoryAws({ packing: { pieceBytes: 1e9, pieceObjectsMax: 1 } });
  await createStream(tiny, { segment_max_bytes: PIECES * 100 });
  for (let n = 0; n <= PIECES; n++)
    await publish(tiny, append(taggedBatch('common', new Uint8Array(100))));
  await packAll(tiny);
  return tiny;
}

test('a scan reads a bounded number of tiny blocks ahead', async () => {
  const { round, gets, blocks } = openReader(await openTinyPieces());
  await round(0);
  await gets.ended();

  expect(blocks()).toBe(64);
});

test('a concurrent scan gets only a share', async () => {
  const { round, gets, blocks } = openReader();
  await Promise.all([round(10), round(50)]);
  await gets.ended();

  expect(blocks()).toBe(1.5 * BLOCKS_AHEAD);
});

test.each(['index', 'block'])('a failed read-ahead of the %s fails no read', async (part) => {
  let failures = 0;
  const { round, gets } = openReader(store, (name, range) => {
    const isChosen = /\/0+12-/.test(name) && isBlock(range) === (part === 'block');
    if (isChosen && failures++ === 0) throw unavailableError('down');
  });
  expect((await round(10)).chunks).toMatchObject([{ base: 10 }]);
  await gets.ended();
  expect(failures).toBeGreaterThan(0);

  expect((await round(12)).chunks).toMatchObject([{ base: 12 }]);
});

test('a plain page overlaps the requests for its own pieces, and makes no others', async () => {
  const daily = openMemoryAws();
  await publishSegments(daily, 41, { inSegment: 2 });
  await packAll(daily);
  const { log, gets } = openReader(daily);
  const range = { streamId: STREAM_ID, from: at(0), end: at(41), bytesMax: 1_000 };
  expect(await log.readChunks(range)).toHaveLength(10);
  await gets.ended();

  expect(gets.calls).toHaveLength(2 * 5);
  expect(gets.peak).toBeGreaterThan(1);
});

test('a plain page requests all of its tiny blocks ahead, in a few rounds', async () => {
  // The blocks of one round all arrive after the last of them was requested.
  const rounds = new Set();
  const { log, blocks } = openReader(await openTinyPieces(), (_name, bytes) => {
    if (isBlock(bytes)) rounds.add(blocks());
  });
  const range = { streamId: STREAM_ID, from: at(0), end: at(PIECES), bytesMax: BYTES };

  expect(await log.readChunks(range)).toHaveLength(PIECES);
  expect(rounds.size).toBeLessThan(PIECES / 10);
});
