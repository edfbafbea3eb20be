/** A filtered read of many single publishes. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { LostMessages } from '../../../lib/ports/store-error.ts';
import { ChunkReader } from '../../../lib/stores/embedded/read/chunk-reader.ts';
import { createApi } from '../../support/api.ts';
import { batchWith } from '../../support/batches.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { range } from '../../support/read/read-steps.ts';

const PUBLISHES = 600;
const FILTER = { match: 'all', parts: [], matchUnfiltered: false, key: 'k' };

async function setUp() {
  const api = createApi({ store: 'embedded' });
  onTestFinished(() => api.close());
  const { log } = api.components;
  await ok(api, 'PUT /v1/streams/s', {});
  const batch = batchWith(['body', undefined, 'k']);
  for (const _ of range(0, PUBLISHES)) await log.commit([{ stream: 's', batch, timeMs: 0 }]);
  const { streamId } = await log.tail('s');
  const scan = (bytesMax = 2 ** 20) =>
    log.scanChunks({ streamId, from: 0, end: PUBLISHES, bytesMax }, FILTER);
  return scan;
}

test('FL9: a scan takes several reads, and still covers its range', async () => {
  const scan = await setUp();
  using reads = vi.spyOn(ChunkReader.prototype, 'scan');

  const { chunks, end } = await scan();

  expect(reads.mock.results.map(({ value }) => value.chunks.length)).toEqual([256, 256, 88]);
  expect([chunks.map(({ base }) => base), end]).toEqual([range(0, PUBLISHES), PUBLISHES]);
});

test.each([256, 300])(
  'FL9: the parts share a limit of bytes, here for %i publishes',
  async (count) => {
    const scan = await setUp();
    const [{ bytes }] = (await scan(1)).chunks;

    expect(await scan(count * bytes)).toMatchObject({ chunks: { length: count }, end: count });
  },
);

test('FL9: a loss ends the scan after the parts before it', async () => {
  const scan = await setUp();
  const read = ChunkReader.prototype.scan;
  using _ = vi.spyOn(ChunkReader.prototype, 'scan').mockImplementation(function (rest, filter) {
    if (rest.from > 0) throw new LostMessages('gone', { start: rest.from, end: rest.end });
    return read.call(this, rest, filter);
  });

  expect(await scan()).toMatchObject({ chunks: { length: 256 }, end: 256 });
});
