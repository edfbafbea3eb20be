import { describe, expect, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { CorruptRow } from '../../../lib/stores/embedded/sqlite/row-values.ts';
import { toStoreError } from '../../../lib/stores/embedded/sqlite/sqlite-error.ts';
import { CorruptChunk } from '../../../lib/stores/format/corrupt-chunk.ts';

/** An error as node:sqlite throws it, with SQLite's extended result code. */
const sqliteError = (errcode: number) => Object.assign(new Error('from SQLite'), { errcode });

const IOERR_WRITE = 10 | (3 << 8);
const IOERR_FSYNC = 10 | (4 << 8);
const CORRUPT_INDEX = 11 | (3 << 8);

describe('P7: a SQLite error maps to a store error with the right side effects', () => {
  test.each([
    ['another program holds the lock', 5, 'unavailable', 'none'],
    ['a table is locked', 6, 'unavailable', 'none'],
    ['the file cannot be written', 8, 'unavailable', 'none'],
    ['the disk fails to write', IOERR_WRITE, 'unavailable', 'possible'],
    ['the disk fails to sync', IOERR_FSYNC, 'unavailable', 'possible'],
    ['the disk is full', 13, 'unavailable', 'none'],
    ['the database is damaged', 11, 'corrupt', 'possible'],
    ['an index is damaged', CORRUPT_INDEX, 'corrupt', 'possible'],
    ['the file is not a database', 26, 'corrupt', 'possible'],
  ])('while committing: %s', (...[, errcode, kind, sideEffects]) => {
    const cause = sqliteError(errcode);

    expect(toStoreError(cause, 'committing')).toMatchObject({ kind, sideEffects, cause });
    expect(toStoreError(cause, 'writing')).toMatchObject({ kind, sideEffects: 'none' });
    expect(toStoreError(cause, 'reading')).toMatchObject({ kind, sideEffects: 'none' });
    expect(toStoreError(cause, 'reading')).toBeInstanceOf(StoreError);
  });
});

test.each([
  ['chunks', new CorruptChunk('chunk at 7: the checksum does not match')],
  ['rows', new CorruptRow('column base holds no integer')],
])('corrupt %s keep their error message', (_what, cause) => {
  const { message } = cause;

  expect(toStoreError(cause, 'reading')).toMatchObject({
    kind: 'corrupt',
    sideEffects: 'none',
    message,
    cause,
  });
});

test.each([
  ['an SQL error', sqliteError(1)],
  ['a programming error', new TypeError('x is undefined')],
  ['a thrown string', 'text'],
])('%s is passed through unchanged', (_what, thrown) => {
  expect(toStoreError(thrown, 'committing')).toBe(thrown);
});
