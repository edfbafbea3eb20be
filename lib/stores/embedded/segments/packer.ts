/**
 * Runs packing inline or in a worker thread, since compressing a segment takes about a second. The thread starts on
 * demand.
 */

import { toStoreError } from '../sqlite/sqlite-error.ts';
import { ThreadCalls } from '../writer/thread-calls.ts';
import type { PieceRange, StoredPiece } from './piece-table.ts';
import type { SegmentPacker } from './segment-packer.ts';

export interface Packer {
  /** Returns the segment's files, or undefined if it was dropped concurrently. */
  pack(segment: PieceRange): Promise<readonly StoredPiece[] | undefined>;
  close(): Promise<void>;
}

export interface PackerThreadData {
  readonly location: string;
  readonly pieceBytes: number;
}

export function createInlinePacker(packer: SegmentPacker): Packer {
  return {
    pack: async (segment) => {
      try {
        return packer.pack(segment);
      } catch (error) {
        throw toStoreError(error, 'reading');
      }
    },
    close: async () => {},
  };
}

export function createThreadPacker(data: PackerThreadData): Packer {
  let thread: ThreadCalls<PieceRange> | undefined;
  return {
    pack: async (segment) => {
      if (thread === undefined || thread.isDead) thread = startThread(data);
      await thread.ready;
      return await thread.call(segment);
    },
    // May leave a partial file, which the next start removes.
    close: async () => await thread?.terminate(),
  };
}

function startThread(data: PackerThreadData): ThreadCalls<PieceRange> {
  const entry = new URL('./packer-thread.ts', import.meta.url);
  return new ThreadCalls({ name: 'packer', entry, data });
}
