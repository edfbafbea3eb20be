/** Reads on a separate connection, which is notified of the writer's commits slightly later. */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openDatabase, openReadOnly } from '../../../lib/embedded/sqlite/database.ts';
import { LogReader } from '../../../lib/embedded/streams/log-reader.ts';
import { createLogWriter } from '../../../lib/embedded/writer/log-writer.ts';
import { append, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { at, batchOfSize } from '../../support/batches.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

test('O16: a read that finds its messages dropped refreshes the cached tail', () => {
  const folder = temporaryFolder();
  const location = join(folder.path, 'varve.db');
  const database = openDatabase(location);
  const reading = openReadOnly(location);
  onTestFinished(() => {
    reading.close();
    database.close();
    folder[Symbol.dispose]();
  });
  const writer = createLogWriter(database);
  const reader = new LogReader(reading);
  writer.commit([append(batchOfSize(10, 100), { createAs: STREAM_ID })]);
  expect(reader.tail(STREAM)).toMatchObject({ first: 0, next: 10 });
  writer.trim(STREAM_ID, at(5));

  // The reader has not been notified of the trim.
  expect(reader.tail(STREAM)).toMatchObject({ first: 0 });
  const range = { streamId: STREAM_ID, from: at(0), end: at(10), bytesMax: 1_000 };
  expect(reader.read(range)).toEqual([]);
  expect(reader.tail(STREAM)).toMatchObject({ first: 5 });
});
