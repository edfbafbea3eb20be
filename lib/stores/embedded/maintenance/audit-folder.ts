/**
 * Audits a folder, even while a server uses it. Runs SQLite's integrity check, reads every retained message and looks
 * for unreferenced files. Opens the database for writing only to skip damage or to repair.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import type { Audit, AuditWatcher } from '../../../ports/audit.ts';
import type { Clock } from '../../../ports/clock.ts';
import { surveyFiles } from '../segments/file-survey.ts';
import { PieceTable } from '../segments/piece-table.ts';
import { type SegmentFile, SegmentFiles } from '../segments/segment-files.ts';
import { addSkipped } from '../segments/skipped-table.ts';
import { openDatabase, openForAudit } from '../sqlite/database.ts';
import { FolderError } from '../sqlite/folder-error.ts';
import { lockFolder } from '../sqlite/folder-lock.ts';
import { transact } from '../sqlite/transaction.ts';
import { markRestored } from '../streams/restore-mark.ts';
import { auditRecords } from './audit-records.ts';
import { ErasureTable } from './erasure-table.ts';
import { checkDatabase, type DamageWatcher, MessageVerifier } from './verify-messages.ts';

/** A newer file may belong to a segment that is still being packed. */
const ORPHAN_AGE_MS = 3_600_000;
/** A busy server leaves few pauses between its commits. */
const BUSY_WAIT_MS = 60_000;

export interface FolderAudit {
  readonly audit: Audit;
  close(): void;
}

/** Throws `FolderError` when there is no store to audit. */
export function openFolderAudit(folder: string, clock: Pick<Clock, 'nowMs'>): FolderAudit {
  const location = join(folder, 'varve.db');
  let database = openForAudit(location);
  const files = new SegmentFiles(folder);
  return {
    audit: {
      async *repair() {
        write(location, markRestored);
        yield 'marked the folder as restored; from the next start, new messages and claims get new ids';
        // To the lock of a copied folder, any open connection looks like a server.
        database.close();
        try {
          yield rewrite(folder);
        } finally {
          database = openForAudit(location);
        }
      },
      async run(watcher, signal, only) {
        const { found, skipped, progress } = watcher;
        const damaged: DamageWatcher['damaged'] = (finding, stream, damage) => {
          if (skipped) write(location, (writable) => addSkipped(writable, stream, damage));
          (skipped ?? found)(finding);
        };
        const verifier = new MessageVerifier(database, files);
        if (only !== undefined)
          return await verifier.verifyStream(only, { damaged, progress }, signal);
        checkDatabase(database, found);
        auditRecords(database, watcher);
        await verifier.verify({ damaged, progress }, signal);
        if (!signal.aborted) await auditFiles({ database, files, folder, clock }, watcher);
      },
    },
    close: () => database.close(),
  };
}

function write(location: string, change: (database: DatabaseSync) => void): void {
  using database = openDatabase(location);
  database.exec(`PRAGMA busy_timeout = ${BUSY_WAIT_MS}`);
  transact(database, () => change(database));
}

/** Removes the fragments of erased messages (SPEC FD51), and says what it did. */
function rewrite(folder: string): string {
  using locks = new DisposableStack();
  try {
    locks.adopt(lockFolder(folder), (lock) => lock.release());
  } catch (error) {
    if (error instanceof FolderError) return `did not rewrite varve.db: ${error.message}`;
    throw error;
  }
  using database = openDatabase(join(folder, 'varve.db'));
  const erasures = new ErasureTable(database);
  if (!erasures.hasRoom()) return 'did not rewrite varve.db, which needs room for two copies of it';
  erasures.rewrite();
  return erasures.finish([])
    ? 'rewrote varve.db, which now has no fragments of erased messages'
    : 'did not finish the rewrite of varve.db, because another program is reading it';
}

interface AuditedFiles {
  readonly database: DatabaseSync;
  readonly files: SegmentFiles;
  readonly folder: string;
  readonly clock: Pick<Clock, 'nowMs'>;
}

async function auditFiles(
  { database, files, folder, clock }: AuditedFiles,
  { found }: AuditWatcher,
): Promise<void> {
  const pieces = new PieceTable(database);
  const isReferred = (file: SegmentFile) => file.kind === 'piece' && pieces.has(file.piece);
  const { unaccounted } = await surveyFiles(database, files);
  const unknown = new Set(
    unaccounted.flatMap(({ file, name }) => (file.kind === 'piece' ? name : [])),
  );
  for (const name of unknown)
    found({
      kind: 'orphan',
      what: `file ${name} is newer than the database, or from another store`,
    });
  for (const stream of await files.streams()) {
    for (const file of await files.files(stream)) {
      const name = `segments/${stream}/${file.name}`;
      if (unknown.has(name) || isReferred(file)) continue;
      const { mtimeMs } = statSync(join(folder, name), { throwIfNoEntry: false }) ?? {};
      const isOld = mtimeMs !== undefined && mtimeMs < clock.nowMs() - ORPHAN_AGE_MS;
      if (isOld && !isReferred(file)) {
        found({ kind: 'orphan', what: `file ${name} is unreferenced` });
      }
    }
  }
}
