/** Entry point of the packer thread, which packs one segment at a time at low priority. */

import { platform, setPriority } from 'node:os';
import { dirname } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { assert } from '../../../core/assert.ts';
import { createThreadCollector } from '../shared/garbage-collection.ts';
import { openReadOnly } from '../sqlite/database.ts';
import { toStoreError } from '../sqlite/sqlite-error.ts';
import { serializeError, type ThreadRequest, type ThreadResponse } from '../writer/write-job.ts';
import type { PackerThreadData } from './packer.ts';
import type { PieceRange } from './piece-table.ts';
import { SegmentFiles } from './segment-files.ts';
import { SegmentPacker } from './segment-packer.ts';

/** On a saturated machine, this still gets about a tenth of a core. */
const NICENESS = 10;

const port = parentPort;
assert(port !== null, 'the packer must be started as a worker thread');

const { location, pieceBytes }: PackerThreadData = workerData;
const database = openReadOnly(location);
// Packing reads each page once.
database.exec('PRAGMA cache_size = -1024');
const packer = new SegmentPacker(database, {
  files: new SegmentFiles(dirname(location)),
  pieceBytes,
  freeBuffers: createThreadCollector(),
});
yieldToOthers();

port.on('message', ({ id, job }: ThreadRequest<PieceRange>) => {
  try {
    send({ kind: 'done', id, result: packer.pack(job) });
  } catch (error) {
    send({ kind: 'failed', id, error: serializeError(toStoreError(error, 'reading')) });
  }
});

send({ kind: 'ready' });

function send(response: ThreadResponse): void {
  port?.postMessage(response);
}

/** Only Linux applies the priority to the calling thread. Elsewhere it would affect the whole process. */
function yieldToOthers(): void {
  if (platform() !== 'linux') return;
  try {
    setPriority(0, NICENESS);
  } catch {
    // Best effort: some environments forbid it.
  }
}
