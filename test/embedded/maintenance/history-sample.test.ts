import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { HistorySample } from '../../../lib/stores/embedded/maintenance/history-sample.ts';
import { SegmentFiles } from '../../../lib/stores/embedded/segments/segment-files.ts';
import { openReadOnly } from '../../../lib/stores/embedded/sqlite/database.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { append, createStream, publish } from '../../contract/contract-steps.ts';
import { batchOfSize } from '../../support/batches.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const NEVER = new AbortController().signal;

/** Creates this many packed segments of one block each. */
async function prepare(segments: number) {
  const folder = temporaryFolder();
  const store = await openFolder({
    folder: folder.path,
    clock: createSystemClock(),
    writer: 'inline',
    packing: { segmentBytesMin: 0 },
  });
  await createStream(store, { segment_max_bytes: 1_000 });
  for (let n = 0; n <= segments; n++) await publish(store, append(batchOfSize(10, 100)));
  await store.maintenance.run(NEVER);
  const database = openReadOnly(join(folder.path, 'varve.db'));
  onTestFinished(async () => {
    database.close();
    await store.close();
    folder[Symbol.dispose]();
  });
  const sample = new HistorySample(database, new SegmentFiles(folder.path));
  const files = () =>
    segments === 0
      ? []
      : readdirSync(join(folder.path, 'segments', '1')).map((name) =>
          join(folder.path, 'segments', '1', name),
        );
  return { sample, files };
}

/** Each check samples a random segment. */
function errorsOf(sample: HistorySample, samples: number): readonly (Error | undefined)[] {
  return Array.from({ length: samples }, () => sample.error());
}

test('T14: sampling an intact history finds no error', async () => {
  expect(errorsOf((await prepare(3)).sample, 20)).toEqual(Array(20).fill(undefined));
  expect((await prepare(0)).sample.error()).toBeUndefined();
});

test('T14: sampling eventually finds damage, and names the file', async () => {
  const { sample, files } = await prepare(3);
  const [damaged = '', gone = ''] = files();
  const bytes = readFileSync(damaged);
  bytes[30] = (bytes[30] ?? 0) ^ 0xff;
  writeFileSync(damaged, bytes);
  rmSync(gone);
  const messages = errorsOf(sample, 200).flatMap((error) => error?.message ?? []);

  expect(messages.length).toBeGreaterThan(20);
  expect(messages.length).toBeLessThan(200);
  expect(messages.some((message) => message.includes('segments/1/'))).toBe(true);
  expect(messages.some((message) => message.includes('no file for messages'))).toBe(true);
});
