/** What the reading commands print about positions. */
import { beforeAll, expect, test } from 'vitest';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

let url = '';
const varve = (command) => runCli(command, { env: { VARVE_URL: url } });

beforeAll(async () => {
  const server = await startServer();
  url = server.url;
  await varve('publish s --create --key k a b c');
  await varve('publish s 0 1 2 3 4 5 6 7 8 9');
  await varve('groups create s g');
  return () => server.close();
});

test.for([
  ['read s --from 20261229 --json', 'past the end'],
  ['read s --from 99 --consumer c', 'past the end.*\n.*"c" stores offset 13'],
  ['groups seek s g 20261229', 'skips 13 messages.*seek to 0'],
  ['groups create s h --start 99', 'skips 13 messages'],
])('IN20 O19: varve %s warns once', async ([command, text]) => {
  expect(await varve(command)).toMatchObject({
    code: 0,
    err: expect.stringMatching(`^varve: warning: .*${text}.*\n$`),
  });
});

test('O26: varve read refuses a time as its offset', async () => {
  expect(await varve('read s --from 1767225600000')).toMatchObject({
    code: 1,
    err: expect.stringContaining('ts:1767225600000'),
  });
});

test('O21: --newest counts matching messages, and an empty tail names it', async () => {
  expect(await varve('tail s --key k')).toMatchObject({
    out: '',
    err: expect.stringContaining('--newest 10'),
  });
  for (const command of ['read s', 'tail s', 'tail s -f --limit 2'])
    expect(await varve(`${command} --key k --newest 2 --raw`)).toEqual({
      code: 0,
      out: 'b\nc',
      err: '',
    });
  expect((await varve('read s --newest 2 --consumer c')).err).toContain('without --consumer');
});

test('O24: --before gives the page before an offset', async () => {
  expect((await varve('read s --key k --newest 1 --before 2 --raw')).out).toBe('b');
  expect((await varve('read s --newest 5 --from 1 --before 3 --raw')).out).toBe('b\nc');
  expect((await varve('read s -f --before 3')).code).toBe(2);
});

test('IN6: consumers seek warns of a future time, and prints the previous offset', async () => {
  await varve('publish sought --create a');
  expect(JSON.parse((await varve('consumers seek sought c 0 --json')).out)).toEqual({
    next: 0,
    previous: null,
  });

  const { out, err } = await varve('consumers seek sought c ts:2999-01-01T00:00:00Z');

  expect(out).toMatch(/next +1\nprevious +0/);
  expect(err).toContain('in the future');
});

test('F11: the help of groups update says that -H replaces the filter', async () => {
  expect((await varve('groups update --help')).out).toMatch(/-H\s+replace\s+the\s+whole\s+filter/);
});

test('C15: read --consumer refuses another key, and prints the seek that allows it', async () => {
  for (const key of ['a', 'b']) await varve(`publish keyed --create --key ${key} ${key}`);
  expect((await varve('read keyed --consumer c --key a --raw')).out).toBe('a');

  const { code, err } = await varve('read keyed --consumer c --key b');
  expect([code, err]).toEqual([1, expect.stringContaining('varve consumers seek keyed c 2')]);

  await varve('consumers seek keyed c 2');
  await varve('publish keyed --key b later');
  expect((await varve('read keyed --consumer c --key b --raw')).out).toBe('later');
});

test('O30: --before refuses a time in seconds', async () => {
  expect(await varve('read s --newest 2 --before 1799388062')).toMatchObject({ code: 1, out: '' });
});
