/** The size limits of a read plan (SPEC LR7). */
import { expect, test } from 'vitest';
import { decodeSegmentBlock } from '../../../lib/stores/format/segments/segment-block.ts';
import {
  decodeSegmentFooter,
  decodeSegmentIndex,
} from '../../../lib/stores/format/segments/segment-index.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at } from '../../support/batches.ts';
import { collectAll, packAll, publishSegments } from '../segments/segment-steps.ts';

const OBJECTS = 1_040;
const EVERYTHING = { streamId: STREAM_ID, end: at(OBJECTS), bytesMax: Number.MAX_SAFE_INTEGER };

test('LR7: a plan lists at most a thousand objects, and reads no further', async () => {
  const store = openMemoryAws();
  await createStream(store);
  for (let n = 0; n < OBJECTS; n++) await publish(store, append(['']));
  await store.log.tail(STREAM);
  const before = store.table.costs.length;
  const plan = await store.directReads.plan({ ...EVERYTHING, from: at(0) }, 1);

  expect(plan).toHaveLength(1_000);
  expect(plan.at(-1)).toMatchObject({ start: 999, end: 1_000 });
  // The first index item, and one page for the rest of the plan.
  expect(store.table.costs.slice(before)).toHaveLength(2);
  expect(await store.directReads.plan({ ...EVERYTHING, from: at(1_000) }, 1)).toHaveLength(40);
});

test('LR7: packed segments are listed as pieces, whose blocks all decode', async () => {
  const store = openMemoryAws({ packing: { pieceBytes: 1e9, pieceObjectsMax: 10 } });
  await publishSegments(store, 50, { inSegment: 20 });
  await packAll(store);
  await collectAll(store);
  await store.log.tail(STREAM);
  const plan = await store.directReads.plan(
    { streamId: STREAM_ID, from: at(5), end: at(50), bytesMax: Number.MAX_SAFE_INTEGER },
    1,
  );

  const pieces = plan.filter(({ kind }) => kind === 'segment');
  expect(pieces.map(({ start, end }) => [start, end])).toEqual(
    [0, 10, 20, 30].map((n) => [n, n + 10]),
  );
  expect(plan.slice(4).map(({ kind, start }) => [kind, start])).toEqual(
    Array.from({ length: 10 }, (_, index) => ['chunks', 40 + index]),
  );
  for (const { url, start, end } of pieces) {
    const name = decodeURIComponent(new URL(url).pathname.slice(1));
    const bytes = (await store.objects.get(name)) ?? new Uint8Array();
    const { indexStart } = decodeSegmentFooter(bytes, name);
    const index = decodeSegmentIndex(bytes.subarray(indexStart), name);
    const chunks = index.blocks.flatMap((block) =>
      decodeSegmentBlock(bytes.subarray(block.start, block.start + block.size), block, name),
    );
    expect(chunks.map(({ base }) => base)).toEqual(
      Array.from({ length: end - start }, (_, number) => start + number),
    );
  }
});
