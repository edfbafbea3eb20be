/**
 * Compares the segment files of a folder with its database, and refuses a folder in which they do not belong together
 * (SPEC FD1). A file is written only for a sealed segment, so the database can account for every leftover of a crash.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { FolderError } from '../sqlite/folder-error.ts';
import { integerOf, textOf } from '../sqlite/row-values.ts';
import { isDamage, toDiskFull } from '../sqlite/sqlite-error.ts';
import { type PieceRange, PieceTable } from './piece-table.ts';
import { type SegmentFile, SegmentFiles } from './segment-files.ts';

export interface FoundFile {
  readonly stream: number;
  readonly file: SegmentFile;
  /** Relative to the folder of the store. */
  readonly name: string;
}

export interface FileSurvey {
  /** All files that Varve wrote. */
  readonly found: readonly FoundFile[];
  /** Unreferenced files whose messages the database has, or has dropped. */
  readonly leftovers: readonly FoundFile[];
  /** Files that may hold the only copy of their messages. */
  readonly unaccounted: readonly FoundFile[];
}

const OTHER_DATABASE =
  'Put back the varve.db that belongs to them, or restore a backup into a new folder';

/** Undefined for formats before 8. */
export function storeIdOf(database: DatabaseSync): string | undefined {
  const row = database.prepare('SELECT id FROM store').get();
  return row && textOf(row, 'id');
}

/** The files that hold retained messages, and whether an operator has accepted the loss of each. */
export function neededPieces(
  database: DatabaseSync,
): readonly (PieceRange & { readonly isSkipped: boolean })[] {
  const rows = database.prepare(
    `SELECT piece.*, EXISTS (SELECT 1 FROM skipped WHERE skipped.stream = piece.stream
       AND skipped.first <= piece.first AND skipped."end" >= piece."end") AS skipped
     FROM piece JOIN stream ON no = piece.stream WHERE piece."end" > stream.first`,
  );
  return rows.all().map((row) => ({
    stream: integerOf(row, 'stream'),
    first: integerOf(row, 'first'),
    end: integerOf(row, 'end'),
    isSkipped: integerOf(row, 'skipped') === 1,
  }));
}

async function listFiles(files: SegmentFiles): Promise<readonly FoundFile[]> {
  const found: FoundFile[] = [];
  for (const stream of await files.streams()) {
    for (const file of await files.files(stream)) {
      if (file.kind !== 'unknown')
        found.push({ stream, file, name: `segments/${stream}/${file.name}` });
    }
  }
  return found;
}

/** Safe while a server uses the folder. A file that is being packed counts as a leftover. */
export async function surveyFiles(
  database: DatabaseSync,
  files: SegmentFiles,
): Promise<FileSurvey> {
  const found = await listFiles(files);
  if (found.length === 0) return { found, leftovers: [], unaccounted: [] };
  const marked = files.storeId();
  if (marked !== undefined && marked !== storeIdOf(database))
    return { found, leftovers: [], unaccounted: found };

  const pieces = new PieceTable(database);
  const others = found.filter(({ file }) => file.kind !== 'piece' || !pieces.has(file.piece));
  // Any database with deleted or trimmed streams would account for the files of another store.
  const isOwn = marked !== undefined || others.length < found.length;
  const isSealed = database.prepare(
    `SELECT 1 FROM segment WHERE stream = :stream AND first <= :first AND "end" >= :end
     AND (:isOwn OR pack_ms IS NOT NULL)`,
  );
  const isDropped = database.prepare(
    `SELECT 1 FROM sqlite_sequence WHERE name = 'stream' AND seq >= :stream
     AND NOT EXISTS (SELECT 1 FROM stream WHERE no = :stream AND first < :end)`,
  );
  const isLeftover = ({ stream, file }: FoundFile) => {
    // An unfinished file of a known stream is of no use.
    if (file.kind !== 'piece') return isDropped.get({ stream, end: 0 }) !== undefined;
    if (isSealed.get({ ...file.piece, isOwn: Number(isOwn) })) return true;
    return isOwn && isDropped.get({ stream, end: file.piece.end }) !== undefined;
  };
  const { leftovers = [], unaccounted = [] } = Object.groupBy(others, (file) =>
    isLeftover(file) ? 'leftovers' : 'unaccounted',
  );
  return { found, leftovers, unaccounted };
}

/** The size of SQLite's smallest page. */
const DATABASE_BYTES_MIN = 512;

/** Call before the database is opened, which would create it and delete its write-ahead log. */
export async function requireDatabase(folder: string): Promise<void> {
  const location = join(folder, 'varve.db');
  if (sizeOf(location) >= DATABASE_BYTES_MIN) return;
  const files = new SegmentFiles(folder);
  const hasFiles = sizeOf(files.folder) >= 0 && (await listFiles(files)).length > 0;
  const rest = [hasFiles && 'segments/', sizeOf(`${location}-wal`) > 0 && 'varve.db-wal'];
  const names = rest.filter(Boolean).join(' and ');
  if (names === '') return;
  throw new FolderError(
    `${location} is missing or empty, but the folder has data in ${names}. Put the database back, or restore a backup into a new folder. To start empty, move ${names} out of the folder`,
  );
}

/** -1 if the path cannot be read. */
function sizeOf(path: string): number {
  try {
    return statSync(path).size;
  } catch {
    return -1;
  }
}

/** Throws {@link FolderError} if serving the folder could lose messages that can still be recovered. */
export async function requireMatchingFiles(database: DatabaseSync, folder: string): Promise<void> {
  const files = new SegmentFiles(folder);
  try {
    const survey = await surveyFiles(database, files);
    requireAccounted(database, files, survey);
    requirePresent(database, folder, survey);
    if (survey.found.length > 0 || files.storeId() !== undefined) markFiles(database, files);
  } catch (cause) {
    // A full disk delays the mark until the next start or packing.
    if (toDiskFull(cause)) return;
    if (!isDamage(cause)) throw cause;
    // Without files there is nothing to protect, and the intact tables stay readable.
    if (files.isAbsent()) return;
    const location = join(folder, 'varve.db');
    throw new FolderError(`${location} is damaged; restore it from a backup`, { cause });
  }
}

export function markFiles(database: DatabaseSync, files: SegmentFiles): void {
  const id = storeIdOf(database);
  if (id !== undefined && files.storeId() !== id) files.saveStoreId(id);
}

export function requireOwnFiles(database: DatabaseSync, files: SegmentFiles): void {
  const marked = files.storeId();
  if (marked === undefined || marked === storeIdOf(database)) return;
  throw new FolderError(
    `the files in ${files.folder} were written with another varve.db. ${OTHER_DATABASE}. To go on without their messages, move segments/ out of the folder`,
  );
}

export function requireAccounted(
  database: DatabaseSync,
  files: SegmentFiles,
  { unaccounted }: FileSurvey,
): void {
  if (unaccounted.length === 0) return;
  requireOwnFiles(database, files);
  throw new FolderError(
    `varve.db does not account for ${describe(unaccounted.map(({ name }) => name))}, so it is older than ${files.folder} or from another store. ${OTHER_DATABASE}. To go on without those messages, copy the rest with varve backup and serve the copy`,
  );
}

/** Readers of a stream can return to a file that is put back. A group or queue would pass its messages for good. */
function requirePresent(database: DatabaseSync, folder: string, { found }: FileSurvey): void {
  const files = new SegmentFiles(folder);
  const names = new Set(found.map(({ name }) => name));
  const needed = neededPieces(database).filter(({ isSkipped }) => !isSkipped);
  const missing = needed.filter((piece) => !names.has(files.nameOf(piece)));
  if (missing.length === 0) return;
  const isAwaited = database.prepare(
    'SELECT 1 FROM consumer_group WHERE stream = ? AND committed < ?',
  );
  const isEmpty = missing.length === needed.length;
  if (!isEmpty && !missing.some(({ stream, end }) => isAwaited.get(stream, end))) return;
  throw new FolderError(
    `${folder} lacks ${describe(missing.map((piece) => files.nameOf(piece)))} that varve.db names. Mount the volume or put the files back. To accept the loss, run varve audit --skip-damaged --data ${folder}`,
  );
}

function describe(names: readonly string[]): string {
  return names.length === 1
    ? `the segment file ${names[0]}`
    : `${names.length} segment files (such as ${names[0]})`;
}
