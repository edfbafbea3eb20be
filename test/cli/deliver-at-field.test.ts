/** `varve publish --deliver-at-field`, on the AWS store in memory. */

import { writeFileSync } from 'node:fs';
import { PassThrough } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { DateColumn } from '../../lib/cli/input/date-column.ts';
import { rowTime } from '../../lib/cli/input/row-time.ts';
import { LARGE_CACHE_VALUES_MAX } from '../../lib/core/log/deduplication.ts';
import { createApi, START_MS } from '../support/api.ts';
import { runCli } from '../support/cli.ts';
import { listHeld, passMs } from '../support/delayed-steps.ts';
import { createFetchApp } from '../support/http/fetch-app.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const BERLIN = { path: 'at', timezone: 'Europe/Berlin' };
const KEYED_CSV = '--create --format csv --idempotency-key-field id --timezone Europe/Berlin';

function start() {
  const api = createApi({ store: 'aws' });
  const app = createFetchApp(api.http);
  const sizes: number[] = [];
  const now = vi.spyOn(Date, 'now').mockImplementation(() => api.clock.nowMs());
  vi.stubGlobal('fetch', async (input, init) => {
    const response = await app.fetch(new Request(input, init));
    if (response.ok) sizes.push((await response.clone().json()).held.length);
    return response;
  });
  onTestFinished(async () => {
    now.mockRestore();
    vi.unstubAllGlobals();
    await api.close();
  });
  const publish = (flags, input) => runCli(`publish s --deliver-at-field at ${flags}`, { input });
  return { api, sizes, publish };
}

function rows(count: number, wrap = (row) => row): string[] {
  return Array.from(
    { length: count },
    (_, id) => `${JSON.stringify(wrap({ id, at: START_MS + 60_000 + id }))}\n`,
  );
}

test.for([
  ['2027-03-04T09:00:00Z', '2027-03-04T09:00Z'],
  ['ts:2027-03-04t09:00:00,5-0500', '2027-03-04T14:00:00.500Z'],
  ['2027-03-04 09:00:00 UTC', '2027-03-04T09:00Z'],
  ['1800000000000', '2027-01-15T08:00Z'],
  ['1800000000000.0', '2027-01-15T08:00Z'],
  [' 2027-03-04  09:00 ', '2027-03-04T08:00Z'],
  ['2027/7/4 9:00', '2027-07-04T07:00Z'],
  ['04.03.2027 09:00', '2027-03-04T08:00Z'],
  ['25/03/2027 09:00', '2027-03-25T08:00Z'],
  ['3/25/2027, 12:30:00\u202fAM', '2027-03-24T23:30Z'],
  ['3/3/2027 12:30 pm', '2027-03-03T11:30Z'],
  ['2027-03-28 01:59', '2027-03-28T00:59Z'],
  ['2027-03-28 03:00', '2027-03-28T01:00Z'],
  ['2027-10-31 02:30+01:00', '2027-10-31T01:30Z'],
  ['2027-10-31 03:00', '2027-10-31T02:00Z'],
])('L28: in Berlin, %j is %s', ([cell, time]) => {
  expect(rowTime(cell, { ...BERLIN, dates: new DateColumn() }, START_MS)).toBe(
    new Date(time).toISOString(),
  );
});

test.for([
  [' ', 'is empty'],
  ['999999999999', 'too small'],
  ['ts:999999999999', 'too small'],
  ['46450,375', 'too small'],
  ['-1', 'too small'],
  ['1.8E+12', 'rounded'],
  ['1800000000000000000', 'over 10 years'],
  ['2027-03-04', 'no time of day'],
  ['3/4/2027 9:00', 'with the day or with the month'],
  ['3/25/27 9:00', 'four-digit year'],
  ['#N/A', 'not a date'],
  ['2027-02-30 09:00', 'not a valid time'],
  ['2027-03-04 09:00 CST', 'as an offset'],
  ['2027-03-04 13:00 AM', 'above 12'],
  ['2027-03-28 02:00', 'does not exist in Europe/Berlin'],
  ['2027-10-31 02:00', '+02:00 for the first or +01:00 for the second'],
  ['2027-11-07 01:30', '-02:30 for the first or -03:30', { timezone: 'America/St_Johns' }],
  ['2027-03-04 09:00', 'add --timezone', { timezone: undefined }],
])('L29: %j is refused: %s', ([cell, problem, field]) => {
  expect(() => rowTime(cell, { ...BERLIN, dates: new DateColumn(), ...field }, START_MS)).toThrow(
    problem,
  );
});

test.for([
  ['--date-order dmy', '--date-order needs --deliver-at-field'],
  ['--deliver-at-field at --date-order us', 'dmy, mdy, ymd'],
  ['--allow-past', '--allow-past needs --deliver-at-field'],
  ['--timezone UTC', '--timezone needs --deliver-at-field'],
  ['--deliver-at-field at --timezone BST', 'IANA name'],
  ['--deliver-at-field at --delay 1h', 'cannot be used with'],
  ['--deliver-at-field at --deliver-at 1800000000000', 'cannot be used with'],
])('L28: %s is a usage error', async ([flags, problem]) => {
  expect(await runCli(`publish s ${flags}`)).toMatchObject({
    code: 2,
    err: expect.stringContaining(problem),
  });
});

test.for(['{"at":null}', '{"when":1}', 'text'])('L29: the line %s is not sent', async (line) => {
  const { sizes, publish } = start();

  expect((await publish('--create', [line])).err).toContain('line 1: --deliver-at-field needs');
  expect(sizes).toEqual([]);
});

test('L29: a late bad row stops the run, and the corrected file schedules each row once', async () => {
  const { api, publish } = start();
  const good = Array.from({ length: 130 }, (_, id) => `${id};04.03.2027 09:00\r\n`).join('');
  const file = (time) => [`\ufeffid;at\r\n${good}x;${time}\r\ny;04.03.2027 09:00\r\n;\r\n`];

  const stopped = await publish(KEYED_CSV, file(''));
  expect(stopped.code).toBe(1);
  expect(stopped.err).toMatch(/row 132: .* is empty.* 0 stored, 130 delayed, through row 131/);
  const resumed = await publish(KEYED_CSV, file('04.03.2027 09:00'));
  expect(resumed.out).toBe('0 stored, 130 duplicates, 2 delayed');
  expect(resumed.err).not.toContain('warning');
  const dueTimes = (await listHeld(api, '?limit=1000')).map(({ due }) => due);
  expect(dueTimes).toEqual(Array(132).fill(Date.parse('2027-03-04T08:00Z')));
});

test('L27 M16: a file with new times and old keys is refused, or with --keep-first gets one warning', async () => {
  const { publish } = start();
  await publish(KEYED_CSV, ['id,at\n1,2027-03-04 09:00']);
  const corrected = ['id,at\n1,2027-03-05 09:00'];
  expect((await publish(KEYED_CSV, corrected)).err).toContain('row 2: the idempotency key "1"');
  const { out, err } = await publish(`${KEYED_CSV} --keep-first`, corrected);

  expect(out).toBe('0 stored, 1 duplicates');
  expect(err.match(/nothing new was scheduled/g)).toHaveLength(1);
});

test('L29: a row that was due over an hour ago stops the command, and is not stored', async () => {
  const { publish } = start();
  const row = (id, agoMs) => `${JSON.stringify({ id, at: START_MS - agoMs })}\n`;

  const { code, err } = await publish('--create', [row(1, 3_600_000), row(2, 3_600_001)]);

  expect(code).toBe(1);
  expect(err).toMatch(/line 2: .* is over an hour ago; correct the date, or add --allow-past/);
  expect(err).toContain('in the past in 1 line, first in line 1');
});

test('L30: with --allow-past, past times are delivered at once, with one warning', async () => {
  const { publish } = start();
  const file = 'id,at\n1,2027-03-04 09:00\n2,2026-03-04 09:00\n3,1985-03-04 09:00';
  const { code, out, err } = await publish(`${KEYED_CSV} --allow-past`, [file]);

  expect({ code, out }).toEqual({ code: 0, out: '2 stored, 1 delayed' });
  expect(err.match(/in the past[^;]*/g)).toEqual(['in the past in 2 rows, first in row 3']);
});

test.for([
  ['--create', 1_100, [1_000, 100]],
  ['--create --idempotency-key-field id', 250, [100, 100, 50]],
])('L31: with %s, %i rows are sent as %j, and all arrive', async ([flags, count, expected]) => {
  const { api, sizes, publish } = start();
  await publish(flags, rows(count));
  await passMs(api, 120_000);

  expect(sizes).toEqual(expected);
  const { messages } = (await api.call('GET /v1/streams/s/messages?limit=2000')).json();
  expect(messages.map(({ json }) => json.id)).toEqual([...Array(count).keys()]);
});

test('L31: requests shrink to the limit of a large deduplication cache', async () => {
  const { api, sizes, publish } = start();
  await api.call('PUT /v1/streams/s', {
    body: { deduplication: { header: 'id', cache_size: 1_000 } },
  });
  await publish(
    '--format messages',
    rows(250, (json) => ({ json, headers: { id: json.id } })),
  );

  expect(Math.max(...sizes)).toBeLessThanOrEqual(LARGE_CACHE_VALUES_MAX);
  expect(await listHeld(api, '?limit=1000')).toHaveLength(250);
});

test('L31: the partitions of a super stream share a larger request', async () => {
  const { api, sizes, publish } = start();
  await api.call('PUT /v1/super-streams/s', { body: { partitions: 4 } });
  await publish('--super-stream --key-field id', rows(1_100));

  expect(sizes).toEqual([1_100]);
});

test('L31: a row is sent while its pipe stays open', async () => {
  const { sizes, publish } = start();
  const pipe = new PassThrough();
  const run = publish('--create', pipe);
  pipe.write(rows(1).join(''));

  await expect.poll(() => sizes, { timeout: 20_000 }).toEqual([1]);
  pipe.end();
  expect((await run).out).toBe('0 stored, 1 delayed');
});

/** The day of the last date, read after the others. */
function lastDay(cells, order) {
  const field = { path: 'at', timezone: 'UTC', dates: new DateColumn(order) };
  return cells.map((cell) => rowTime(`${cell} 9:00`, field, START_MS).slice(0, 10)).at(-1);
}

test.for([
  [['3/25/2030', '4/2/2030']],
  [['25/03/2030', '25.03.2030', '2030-03-26', '02/04/2030']],
  [['3/25/2030', '02.04.2030']],
  [['April 2, 2030']],
  [['Tuesday, April 2nd, 2030 at']],
  [['Tue 2 apr. 2030']],
  [['02-APR-2030']],
  [['2030-Apr-02']],
  [['4/2/2030'], 'mdy'],
  [['04.02.30'], 'mdy'],
  [['30/4/2'], 'ymd'],
  [['2030/04/02'], 'ymd'],
  [['2030-04-02'], 'dmy'],
  [['2-Apr-30'], 'mdy'],
  [['30-Apr-02'], 'ymd'],
  [['Apr 2, 30'], 'dmy'],
])('L35 L33: %j ends on April 2, with the order %s', ([cells, order]) => {
  expect(lastDay(cells, order)).toBe('2030-04-02');
});

test.for([
  [['4/2/2030'], 'add --date-order'],
  [['25.03.2030', '3/3/2030', '25 March 2030', '4/2/2030'], 'add --date-order'],
  [['3/25/2030', '25/3/2030', '4/2/2030'], 'both orders'],
  [['3/25/2030', '3/26/30'], 'add --date-order'],
  [['25-Mar-30'], 'add --date-order'],
  [['25 mars 2030'], 'English month name'],
  [['2 Ju 2030'], 'English month name'],
  [['March 2030'], 'English month name'],
  [['April 31, 2030'], 'not a valid time'],
  [['25.03.2030'], 'does not fit --date-order mdy', 'mdy'],
  [['2030/04/02'], 'does not fit --date-order dmy', 'dmy'],
  [['02/04/2030'], 'does not fit --date-order ymd', 'ymd'],
  [['01/02/30'], 'does not fit --date-order ymd', 'ymd'],
  [['2/4/3'], 'does not fit --date-order dmy', 'dmy'],
])('L35 L33: the last of %j is refused: %s', ([cells, problem, order]) => {
  expect(() => lastDay(cells, order)).toThrow(problem);
});

test.for([
  ['', '3/25/2030 14:30', '4/2/2030 0:15'],
  [' --date-order mdy', '03/25/30 02:30 PM', '04/02/30 12:15 AM'],
  [' --date-order dmy', '25/03/30 14:30', '02/04/30 00:15'],
  [' --date-order dmy', '25.03.30 14:30', '02.04.30 00:15'],
])('L35 L33: publish%s schedules %s and %s', async ([flag, first, second]) => {
  const { api, publish } = start();
  await publish(KEYED_CSV + flag, [`id,at\n1,${first}\n`, `2,${second}\n`]);

  expect((await listHeld(api)).map(({ due }) => due)).toEqual(
    ['2030-03-25T13:30Z', '2030-04-01T22:15Z'].map(Date.parse),
  );
});

test.for([
  ['3/25/30 9:00', /row 3: .* does not fit --date-order dmy.* 1 delayed/],
  ['47567.375', /row 3: .* too small/],
])('L33: with --date-order dmy, %s stops at its row', async ([cell, problem]) => {
  const { publish } = start();
  const { err } = await publish(`${KEYED_CSV} --date-order dmy`, [
    `id,at\n1,25/3/30 9:00\n2,${cell}`,
  ]);

  expect(err).toMatch(problem);
});

test('L33: a file that contradicts --date-order sends nothing, also after another bad row', async () => {
  const { api, sizes, publish } = start();
  using folder = temporaryFolder();
  const file = `${folder.path}/mail.csv`;
  writeFileSync(file, 'id,at\n1,1/2/30 9:00\n2,\n3,1/13/30 9:00\n');
  const run = (order) => publish(`${KEYED_CSV} --file ${file} --date-order ${order}`);

  expect((await run('dmy')).err).toMatch(/row 4: .* does not fit .* So far: 0 stored\n$/);
  expect(sizes).toEqual([]);
  expect((await run('mdy')).err).toMatch(/row 3: .* is empty/);
  expect(await listHeld(api)).toMatchObject([{ due: Date.parse('2030-01-02T08:00Z') }]);
});

test.for([
  [`${KEYED_CSV} --date-order dmy`, 'new idempotency keys'],
  [KEYED_CSV, 'new idempotency keys'],
  ['--create --format csv --timezone UTC --date-order dmy', 'a new --publisher'],
])('L33 L35: with %s, rows sent in a contradicted order need %s', async ([flags, remedy]) => {
  const { err } = await start().publish(flags, [
    'id,at\n1,13/1/2030 9:00\n2,1/2/2030 9:00\n3,1/13/2030 9:00\n',
  ]);

  expect(err).toMatch(new RegExp(`row 4: .*2 delayed.*may have wrong dates.*cancel.*${remedy}`));
  expect(err).not.toContain('same input');
});

test('L33: a file that cannot be checked to its end sends nothing', async () => {
  const { sizes, publish } = start();
  using folder = temporaryFolder();
  const file = `${folder.path}/mail.csv`;
  writeFileSync(file, 'id,at\n1,1/2/30 9:00\n2,stray,1/2/30 9:00\n3,1/13/30 9:00\n');

  const { err } = await publish(`${KEYED_CSV} --file ${file} --date-order dmy`);

  expect(err).toContain('row 3: 3 values, but 2 columns');
  expect(sizes).toEqual([]);
});
