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
  expect((await varve(`${command} --format json`, '{}')).out).toBe('0 stored, 1 duplicates');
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

test('M9: an import names different rows that share a key, and a purge says that keys remain', async () => {
  const { varve } = await start();
  const { code, err } = await varve(
    'publish s --create --format csv --idempotency-key-field id',
    `id,item\n7,a\n7,a\n${'7,b\n'.repeat(12)}`,
  );

  expect(code).toBe(0);
  expect(err).toMatch(/warning: rows 2 and 4 differ .* key "7".*in all, 12 rows/s);
  expect((await varve('streams purge s')).err).toMatch(
    /^varve: warning: a purge keeps idempotency keys.*\n$/,
  );
});
