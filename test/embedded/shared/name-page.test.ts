import { expect, test } from 'vitest';
import { PAGE } from '../../../lib/stores/embedded/shared/name-page.ts';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { filesBelow, findings } from '../../tidy/source-files.ts';

test.each([
  [
    'streams',
    `SELECT * FROM stream WHERE ${PAGE}`,
    'SEARCH stream USING INDEX sqlite_autoindex_stream_1 (name>?)',
  ],
  [
    'publishers',
    `SELECT * FROM publisher WHERE stream = 1 AND ${PAGE}`,
    'SEARCH publisher USING PRIMARY KEY (stream=? AND name>?)',
  ],
])('a page of %s seeks in the index and needs no sort', (_what, sql, plan) => {
  const database = openDatabase(':memory:');
  const steps = database.prepare(`EXPLAIN QUERY PLAN ${sql}`).all();

  expect(steps.map(({ detail }) => detail)).toEqual([plan]);
});

test('no limit is a bare parameter, for which SQLite would compile the statement at each call', () => {
  expect(findings(filesBelow('lib/stores/embedded', ['.ts']), /\bLIMIT [?:].*/g)).toEqual([]);
});
