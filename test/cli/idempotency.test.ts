/** `varve publish` with idempotency keys, and the flag of their setting. */
import { expect, onTestFinished, test } from 'vitest';
import { createApi } from '../support/api.ts';
import { runCli } from '../support/cli.ts';
import { listen } from '../support/http/listen.ts';

async function start() {
  const api = createApi();
  const server = await listen(api);
  const url = `http://127.0.0.1:${server.port}`;
  onTestFinished(async () => {
    await server[Symbol.asyncDispose]();
    await api.close();
  });
  const varve = (command, text = '') =>
    runCli(command, { env: { VARVE_URL: url }, input: [Buffer.from(text)] });
  return { api, varve };
}

const IDS = Array.from({ length: 250 }, (_, at) => at);

test.for([
  ['csv', 'id', `id,total\n${IDS.map((id) => `${id},5`).join('\n')}`],
  ['jsonl', 'order.id', IDS.map((id) => JSON.stringify({ order: { id } })).join('\n')],
  ['records', 'id', JSON.stringify(IDS.map((id) => ({ id: `o-${id}` })))],
])('M12: a second import of %s reports duplicates', async ([format, field, text]) => {
  const { api, varve } = await start();
  const command = `publish s --create --format ${format} --idempotency-key-field ${field}`;

  expect(await varve(command, text)).toMatchObject({ code: 0, out: '250 stored' });
  expect(await varve(command, text)).toMatchObject({ code: 0, out: '0 stored, 250 duplicates' });
  expect((await api.call('GET /v1/streams/s/publishers')).json().items).toEqual([]);
});

test.for([
  [
    'jsonl',
    '{"id":1}\n{"no":2}',
    'line 2: --idempotency-key-field needs a JSON object whose field "id" is a string or number; this one has no',
  ],
  [
    'csv',
    'id,total\n1,5\n,6',
    'row 3: --idempotency-key-field needs 1 to 255 bytes in the field "id", but this one has 0',
  ],
  ['csv', 'id,total\n1,5\n" ",6', 'row 3: --idempotency-key-field needs an id in the field "id"'],
])('M12: an import of %s stops at a row without its key', async ([format, text, message]) => {
  const { varve } = await start();
  const { code, err } = await varve(
    `publish s --create --format ${format} --idempotency-key-field id`,
    text,
  );

  expect(code).toBe(1);
  expect(err).toContain(message);
  expect(err).toMatch(/1 stored.*send the same input again/);
});

test('M12: --idempotency-key identifies one message, and is refused for more', async () => {
  const { varve } = await start();
  const command = 'publish s --create --idempotency-key k';

  expect((await varve(`${command} a b`)).err).toContain('use --idempotency-key-field');
  expect((await varve(command, 'a\nb')).err).toContain('use --idempotency-key-field');
  expect((await varve(`${command} a`)).out).toBe('1 stored');
  expect((await varve(`${command} --format raw`, 'a')).out).toBe('0 stored, 1 duplicates');
});

test.for([
  ['streams', ''],
  ['queues', ''],
  ['super-streams', ' --partitions 1'],
])('M9: %s take --idempotency-window', async ([kind, more]) => {
  const { api, varve } = await start();
  await varve(`${kind} create d --idempotency-window 7D${more}`);

  expect((await api.call(`GET /v1/${kind}/d`)).json().settings).toMatchObject({
    idempotency_window: '7D',
  });
});

test.for([
  ['streams', '', ''],
  ['queues', '', ''],
  ['super-streams', ' --partitions 1', ' --key k'],
])(
  'M16 M17: an import to %s stops at a row that reuses a key, unless it keeps the first',
  async ([kind, settings, flags]) => {
    const { varve } = await start();
    await varve(`${kind} create d${settings}`);
    const command = `publish d --format csv --idempotency-key-field id${flags}`;
    const rows = 'id,item\n7,a\n7,a\n8,a\n7,b\n9,a\n';
    const { code, err } = await varve(command, rows);

    expect(code).toBe(1);
    expect(err).toMatch(
      /row 5: .*"7" already names a different message.*add --keep-first\. So far: 2 stored, 1 duplicates, through row 4\. .*send the corrected input again/,
    );
    expect(err).not.toMatch(/keepFirst|keep_first/);
    expect(await varve(`${command} --keep-first`, rows)).toMatchObject({
      code: 0,
      out: '1 stored, 4 duplicates',
    });
  },
);

test('M19: an import names the row that one partition refuses', async () => {
  const { varve } = await start();
  await varve('super-streams create d --partitions 4');
  const command = 'publish d --format csv --idempotency-key-field id --key-field id';
  await varve(command, 'id,item\n7,a');
  const rows = `id,item\n${IDS.slice(0, 20)
    .map((id) => `${id},b`)
    .join('\n')}`;

  expect((await varve(command, rows)).err).toMatch(
    /row 9: partition \d: .*"7".*may have stored more/,
  );
});

test('M17: --keep-first needs idempotency keys', async () => {
  const { varve } = await start();

  expect(await varve('publish s --keep-first a')).toMatchObject({
    code: 2,
    err: expect.stringContaining('needs --idempotency-key'),
  });
});

test('M9: a purge says that keys remain', async () => {
  const { varve } = await start();
  await varve('publish s --create --idempotency-key k a');

  expect((await varve('streams purge s')).err).toMatch(
    /^varve: warning: a purge keeps idempotency keys.*\n$/,
  );
});
