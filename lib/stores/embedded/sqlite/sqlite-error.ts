/** Converts SQLite and corruption errors to {@link StoreError}s. */

import {
  corruptError,
  diskFullError,
  StoreError,
  type StoreErrorKind,
} from '../../../ports/store-error.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { CorruptRow } from './row-values.ts';

const BUSY = 5;
const LOCKED = 6;
const READONLY = 8;
const IOERR = 10;
const CORRUPT = 11;
const FULL = 13;
const CANTOPEN = 14;
const NOTADB = 26;

interface SqliteFailure {
  readonly kind: StoreErrorKind;
  readonly message: string;
  /** The transaction was certainly rolled back, even if the error occurred during the commit. */
  readonly undone?: true;
}

const FAILURES: ReadonlyMap<number, SqliteFailure> = new Map([
  [BUSY, { kind: 'unavailable', message: 'another program is using the database', undone: true }],
  [LOCKED, { kind: 'unavailable', message: 'the database is locked', undone: true }],
  [READONLY, { kind: 'unavailable', message: 'the database cannot be written', undone: true }],
  [IOERR, { kind: 'unavailable', message: 'the disk failed to read, write or sync' }],
  [CORRUPT, { kind: 'corrupt', message: 'the database is damaged' }],
  [CANTOPEN, { kind: 'unavailable', message: 'the database cannot be opened' }],
  [NOTADB, { kind: 'corrupt', message: 'the database is damaged' }],
]);

/** A disk failure during a commit has unknown side effects. */
export function toStoreError(
  error: unknown,
  during: 'reading' | 'writing' | 'committing',
): unknown {
  if (error instanceof CorruptChunk || error instanceof CorruptRow) {
    return corruptError(error.message, error);
  }
  // Its message quotes the text, which can be a target's secret.
  if (error instanceof SyntaxError) return corruptError('a row of the database is not valid JSON');
  const full = toDiskFull(error);
  if (full !== undefined) return full;
  const code = sqliteCode(error);
  const failure = code === undefined ? undefined : FAILURES.get(code);
  if (failure === undefined) return error;

  const { kind, message, undone } = failure;
  const sideEffects = during === 'committing' && !undone ? 'possible' : 'none';
  return new StoreError(message, {
    kind,
    sideEffects,
    isDiskFailure: code === IOERR,
    cause: error,
  });
}

/** SQLite raises FULL before the commit frame is complete, and reports later failures as IOERR. */
export function toDiskFull(error: unknown): StoreError | undefined {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  const isFull = sqliteCode(error) === FULL || code === 'ENOSPC' || code === 'EDQUOT';
  return isFull ? diskFullError('the disk is full', error) : undefined;
}

export function isDamage(error: unknown): boolean {
  const code = sqliteCode(error);
  return code === CORRUPT || code === NOTADB;
}

export function isBusy(error: unknown): boolean {
  return sqliteCode(error) === BUSY;
}

/** The primary code: extended codes carry it in their lowest byte. */
function sqliteCode(error: unknown): number | undefined {
  if (!(error instanceof Error && 'errcode' in error)) return undefined;
  return typeof error.errcode === 'number' ? error.errcode & 0xff : undefined;
}
