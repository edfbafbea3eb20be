/** The components of a folder store without background work, so that tests can step them manually. */
import { join } from 'node:path';
import type { StreamSettings } from '../../../lib/core/log/settings.ts';
import type { LostMessages } from '../../../lib/ports/store-error.ts';
import {
  BEGINNING,
  type DueSegment,
  DueSegments,
} from '../../../lib/stores/embedded/segments/due-segments.ts';
import { SegmentFiles } from '../../../lib/stores/embedded/segments/segment-files.ts';
import { SegmentPacker } from '../../../lib/stores/embedded/segments/segment-packer.ts';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { LogReader } from '../../../lib/stores/embedded/streams/log-reader.ts';
import { createLogWriter } from '../../../lib/stores/embedded/writer/log-writer.ts';
import { batchOfSize, idOf, streamName } from '../../support/batches.ts';

export const S = streamName('s');
export const S_ID = idOf(1);

export function openPackedStore(folder: string, pieceBytes = 64 * 1024 * 1024) {
  const database = openDatabase(join(folder, 'varve.db'));
  // Syncing would take nearly all of the time, and these tests do not simulate power loss.
  database.exec('PRAGMA synchronous = OFF');
  const files = new SegmentFiles(folder);
  const writer = createLogWriter(database, { files, packBytesMin: 0 });
  const lost: LostMessages[] = [];
  const reader = new LogReader(database, { files, lost: (error) => lost.push(error) });
  const packer = new SegmentPacker(database, { files, pieceBytes });
  const due = new DueSegments(database);

  const pack = (segment: DueSegment) => packer.pack(segment) ?? [];
  return {
    database,
    files,
    writer,
    reader,
    lost,
    due,
    pack,
    create: (settings: StreamSettings) =>
      writer.create({ name: S, streamId: S_ID, settings, createdMs: 0 }),
    /** Commits one message of this size for each time. */
    publish: (times: readonly number[], bytes = 10) => {
      for (const timeMs of times) {
        writer.commit([{ stream: S, batch: batchOfSize(1, bytes), timeMs }]);
      }
    },
    /** Packs all sealed segments. Their runs stay until the next sweep. */
    packAll: () => {
      let packed = 0;
      for (let next = due.toPack(BEGINNING); next; next = due.toPack(BEGINNING)) {
        const { stream, first, end } = next;
        if (!writer.savePacked({ stream, first, end, pieces: pack(next) })) break;
        packed++;
      }
      return packed;
    },
    sweepAll: () => {
      while (writer.sweep());
    },
    close: () => database.close(),
  };
}
