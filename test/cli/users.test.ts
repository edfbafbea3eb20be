/** `varve users`, and a server process that follows its file. */
import { chmodSync, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { parseUsers } from '../../lib/core/access/users.ts';
import { parseConfig } from '../../lib/server/config/server-config.ts';
import { matchesHash } from '../../lib/system/password-hash.ts';
import { openChannel } from '../amqp/broker.ts';
import { runCli } from '../support/cli.ts';
import { startServerProcess } from '../support/server-process.ts';
import { temporaryPath } from '../support/users.ts';

/** RabbitMQ 3.10 computed these hashes. */
const HASHES = {
  sha256: ['s3cret', 'Yu/PU1GsH3Sl3u2hp8xrl9imQSmnguUAFLI//G1R8oKmYKvv'],
  sha512: [
    'päss:w@rd',
    'ywDwH3A8m0XnT2y0Mrbhbn3t3iNOnbHRSepW87p1U1F2QrztBqI7DM8bnvqfYOReKlyKZXm4l3sB1Mn464N3Z4NdVoU=',
  ],
  md5: ['legacy', '15ck8MqS1qZN/aQTANDu8WFXFRY='],
};

function setUp() {
  const path = temporaryPath('users.json');
  const users = (line, input = '') =>
    runCli(`users ${line}`, { env: { VARVE_USERS: path }, input });
  return { path, users, stored: () => parseUsers(readFileSync(path, 'utf8')) };
}

test('A12: add, ls and rm edit the file, and keep its mode', async () => {
  const { path, users, stored } = setUp();
  await users('add shop --scope read:*/a --password-stdin', 'secret\n');
  expect(statSync(path).mode & 0o777).toBe(0o600);
  chmodSync(path, 0o640);
  await users('add shop --scope write:*/a');
  expect(statSync(path).mode & 0o777).toBe(0o640);
  expect(await matchesHash('secret', stored()[0].password_hash)).toBe(true);
  expect(JSON.parse((await users('ls --json')).out)).toEqual([
    { name: 'shop', hash: 'scrypt', scopes: ['write:*/a'] },
  ]);
  for (const [line, code] of [
    ['add new --scope read:*/a', 2],
    ['add shop --password-stdin', 2],
    ['add shop --scope read', 2],
    ['rm nobody', 1],
    ['rm nobody --if-exists', 0],
    ['rm shop', 0],
  ])
    expect((await users(line)).code, line).toBe(code);
  expect(stored()).toEqual([]);
  writeFileSync(`${path}.lock`, '');
  expect((await users('rm shop')).err).toContain('another command');
});

test('A13: add prints a generated secret, and stores only its hash', async () => {
  const { users, stored } = setUp();
  const { out } = await users('add d --scope read:*/a --generate-secret');
  expect(stored()[0].password_hash).toMatch(/^\$rabbit-sha256\$/);
  expect(await matchesHash(out.trim(), stored()[0].password_hash)).toBe(true);
  const { secret } = JSON.parse((await users('add d --generate-secret --json')).out);
  expect(secret).not.toBe(out.trim());
  expect((await users('add d --generate-secret --password-stdin', 'x')).code).toBe(2);
  expect(await matchesHash(secret, stored()[0].password_hash)).toBe(true);
});

test('A14: import keeps the passwords, skips guest and lists what it leaves out', async () => {
  const { path, users, stored } = setUp();
  const entries = Object.entries(HASHES).map(([name, [, password_hash]]) => ({
    name,
    password_hash,
    hashing_algorithm: `rabbit_password_hashing_${name}`,
  }));
  const all = [...entries, { ...entries[0], name: 'guest' }];
  const permissions = all.map(({ name }) => ({
    user: name,
    vhost: 'shop',
    write: '^a',
    read: '\\d',
  }));
  const input = JSON.stringify({ users: all, permissions: [...permissions, { vhost: '/' }] });

  expect((await users('import -', input)).err).toContain('--vhost must name');
  await users('import - --vhost shop --dry-run', input);
  expect(existsSync(path)).toBe(false);
  expect((await users('import - --vhost shop', input)).err).toMatch(
    /"md5": read .* grants nothing.*"guest": skipped/s,
  );
  expect(stored()).toMatchObject(entries.map(({ name }) => ({ name, scopes: ['write:*/a*'] })));
  for (const { name, password_hash } of stored())
    expect(await matchesHash(HASHES[name][0], password_hash), name).toBe(true);
  expect(await matchesHash('wrong', stored()[0].password_hash)).toBe(false);
  await users('add md5 --scope read:*/a');
  await users('import - --vhost shop', input);
  expect(stored()[2].scopes).toEqual(['read:*/a']);
  await users('import - --vhost shop --replace', input);
  expect(stored()[2].scopes).toEqual(['write:*/a*']);
});

test('A7 A12 AM2: a server accepts a user over both protocols until it is removed', async () => {
  const { path, users } = setUp();
  await users('add shop --scope configure:prod/q --password-stdin', 'p@ss');
  const server = await startServerProcess({
    data: `${path}.data`,
    flags: ['--users', path, '--amqp-port', '0'],
    environment: { VARVE_VHOST: 'prod' },
  });
  onTestFinished(() => server.end());
  const as = (login, url) => url.replace('//', `//${login}@`);
  const channel = await openChannel(`${as('shop:p%40ss', server.amqpUrl)}/prod`);
  await channel.assertQueue('q');
  await expect(openChannel(server.amqpUrl)).rejects.toThrow('403');
  const list = async (url, env = {}) => (await runCli(`streams ls --url ${url}`, { env })).code;
  expect(await list(as('shop:p%40ss', server.url))).toBe(0);
  expect(await list(server.url, { VARVE_USERNAME: 'shop', VARVE_PASSWORD: 'p@ss' })).toBe(0);
  expect(await list(server.url)).toBe(5);
  expect((await runCli('streams ls --url http://shop:se/cret@localhost')).err).not.toContain(
    'cret',
  );

  await users('rm shop');
  expect((await channel.failure).code).toBe(320);
  expect(await list(as('shop:p%40ss', server.url))).toBe(5);
});

test('A6 AM2: users allow any address, and the vhost needs no authentication', () => {
  const parse = (flags, environment) => parseConfig({ flags, environment });
  expect(parse({ host: '0.0.0.0' }, { VARVE_USERS: 'users.json' }).kind).toBe('ok');
  expect(parse({ users: '' }, {}).reason).toContain('--users must');
  expect(parse({}, { VARVE_VHOST: 'prod' }).config.vhost).toBe('prod');
});
