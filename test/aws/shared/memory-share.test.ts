/** A function with little memory holds less at once, and gives the same results. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { parseFunctionSettings } from '../../../functions/settings.ts';
import { memoryShareOf } from '../../../lib/core/function-memory.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { WINDOW_BYTES } from '../../../lib/stores/aws/read/read-window.ts';
import { PACKING_LIMITS } from '../../../lib/stores/aws/segments/pack-segment.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createHistory } from '../../bench/simulated-aws/histories.ts';
import { append, createStream, publish, STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { watchRequests } from '../../support/aws/watch-requests.ts';
import { at } from '../../support/batches.ts';
import { taggedBatch } from '../../support/tagged-batch.ts';
import { packAll } from '../segments/segment-steps.ts';

const MIB = 1024 * 1024;
const MESSAGES = 24;

function contextOf(memoryMb: number) {
  const { table, objects, clock } = openMemoryAws();
  return createAwsContext({ table, objects, clock, meter: createPrometheusMeter(), memoryMb });
}

test.each([
  [undefined, 1],
  [10_240, 1],
  [1_024, 1],
  [512, 1 / 2],
  [128, 1 / 4],
])('DR7: %s MB give a share of %d', (memoryMb, share) => {
  expect(memoryShareOf(memoryMb)).toBe(share);
});

test('DR7: a function learns its memory from Lambda', () => {
  const required = { VARVE_BUCKET: 'b', VARVE_TABLE: 't', AWS_REGION: 'eu-west-1' };
  const settings = parseFunctionSettings({ ...required, AWS_LAMBDA_FUNCTION_MEMORY_SIZE: '512' });

  expect(settings.memoryMb).toBe(512);
});

test.each([
  [1_769, 3],
  [512, 1],
])('DR7: at %i MB, %i full pieces are built at once', async (memoryMb, expected) => {
  const { packingTurns } = contextOf(memoryMb);
  let started = 0;
  for (let n = 0; n < 8; n++)
    void packingTurns.run({ objects: 0, bytes: 1 }, () => new Promise(() => started++));
  await turn();

  expect(started).toBe(expected);
});

test.each([
  [1_024, 16],
  [512, 8],
])('DR7: at %i MB, a read requests %i large objects at once', async (memoryMb, expected) => {
  const refs = Array.from({ length: 20 }, () => ({ bytes: WINDOW_BYTES / 16 }));
  let started = 0;
  const request = () => new Promise(() => started++);
  void contextOf(memoryMb).chunks.window.load(refs, request).next();
  await turn();

  expect(started).toBe(expected);
});

test('DR7: a small function reads less ahead, caches less, and reads the same messages', async () => {
  const store = openMemoryAws({ packing: { pieceBytes: 1e9, pieceObjectsMax: 1 } });
  await createStream(store, { segment_max_bytes: MESSAGES * (MIB - 1_024) });
  for (let n = 0; n <= MESSAGES; n++)
    await publish(store, append(taggedBatch('a', new Uint8Array(MIB - 1_024))));
  const range = { streamId: STREAM_ID, end: at(MESSAGES), bytesMax: 1 };
  /** Returns the objects that the second pass fetches again. */
  async function readTwice(memoryMb: number): Promise<number> {
    const { log } = store.another({ memoryMb });
    let getsBefore = 0;
    for (let n = 0; n < 2 * MESSAGES; n++) {
      if (n === MESSAGES) getsBefore = store.objects.calls.get;
      const [chunk] = await log.readChunks({ ...range, from: at(n % MESSAGES) });
      expect(chunk.base).toBe(n % MESSAGES);
    }
    return store.objects.calls.get - getsBefore;
  }
  async function blocksAhead(memoryMb: number): Promise<number> {
    const gets = watchRequests('getRange');
    const { log } = store.another({ objects: gets.wrap, memoryMb });
    const filter = { match: 'all', parts: [{ kind: 'value', value: 'a' }] };
    await log.scanChunks({ ...range, from: at(0), expectedBytes: 1e9 }, filter);
    await gets.ended();
    return gets.calls.filter(([, { start }]) => start === 3).length;
  }

  expect([await readTwice(1_024), await readTwice(256)]).toEqual([0, MESSAGES]);
  await packAll(store);
  expect([await readTwice(1_024), await readTwice(512)]).toEqual([0, MESSAGES]);
  expect([await blocksAhead(1_024), await blocksAhead(512)]).toEqual([9, 5]);
});

test.each([
  [1_769, 2],
  [512, 4],
])('DR7: at %i MB, twice the byte limit is packed into %i pieces', async (memoryMb, expected) => {
  const history = createHistory({ seed: 1, bytes: 256 * 1024, noise: 1 });
  const { table, objects, open, run } = history.fleet;
  await run(history.publishUnflushed(8, true));
  await run(history.seal());
  const packing = { ...PACKING_LIMITS, pieceBytes: 1024 * 1024 };
  const { maintenance } = open({ table, objects, packing, memoryMb }).store;
  await run(maintenance.run(new AbortController().signal));

  expect(objects.names().filter((name) => name.includes('/s/'))).toHaveLength(expected);
});
