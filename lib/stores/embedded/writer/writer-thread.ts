/** Entry point of the writer thread. Runs jobs in order, and writes nothing between them. */
import { dirname } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { assert } from '../../../core/assert.ts';
import { SegmentFiles } from '../segments/segment-files.ts';
import { createThreadCollector } from '../shared/garbage-collection.ts';
import { openDatabase } from '../sqlite/database.ts';
import { createSpaceCheck } from '../sqlite/disk-space.ts';
import { createLogWriter } from './log-writer.ts';
import { packOutcomes, unpackCommit } from './packed-commit.ts';
import type { WriterThreadData } from './thread-writer.ts';
import {
  serializeError,
  type ThreadRequest,
  type ThreadResponse,
  type WriteJob,
} from './write-job.ts';

const port = parentPort;
assert(port !== null, 'the writer must be started as a worker thread');

const { location, packBytesMin, maintainEveryMs }: WriterThreadData = workerData;
const folder = dirname(location);
const database = openDatabase(location);
let hasEnqueued = false;
const writer = createLogWriter(database, {
  checkSpace: createSpaceCheck(database, folder),
  files: new SegmentFiles(folder),
  packBytesMin,
  maintainEveryMs,
  enqueued: () => {
    hasEnqueued = true;
  },
});
const freeBuffers = createThreadCollector();

port.on('message', ({ id, job }: ThreadRequest<WriteJob>) => {
  try {
    send({ kind: 'done', id, result: perform(job) });
  } catch (error) {
    send({ kind: 'failed', id, error: serializeError(error) });
  }
  if (hasEnqueued) send({ kind: 'enqueued' });
  hasEnqueued = false;
  freeBuffers();
  // Closing the port lets the thread exit.
  if (job.kind === 'close') port.close();
});

send({ kind: 'ready' });

function send(response: ThreadResponse): void {
  port?.postMessage(response);
}

function perform(job: WriteJob): unknown {
  switch (job.kind) {
    case 'commit':
      return packOutcomes(writer.commit(unpackCommit(job)));
    case 'commitWithChanges': {
      const { outcomes, changes } = writer.commitWithChanges(unpackCommit(job.commit), job.saves);
      return { outcomes: packOutcomes(outcomes), changes };
    }
    case 'release': {
      const outcomes = writer.release(job.steps, unpackCommit(job.commit));
      return outcomes && packOutcomes(outcomes);
    }
    case 'close':
      database.close();
      return undefined;
    default:
      return Reflect.apply(writer[job.kind], undefined, job.args);
  }
}
