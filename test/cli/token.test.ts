/** `varve token` produces settings and tokens that the verifier accepts. */
import { spawnSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { expect, test } from 'vitest';
import { run } from '../../lib/cli/program.ts';
import { openVerifier, parseAccessConfig } from '../../lib/server/config/access-config.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

async function token(line, env) {
  const output = { stdout: '', stderr: '' };
  const sink = (name) => ({ write: (text) => (output[name] += text) });
  const code = await run(['token', ...line.split(' ')], {
    env,
    stdout: sink('stdout'),
    stderr: sink('stderr'),
  });
  return { code, ...output };
}

test('tokens carry their scopes, survive a key rotation and expire', async () => {
  using folder = temporaryFolder();
  const env = { VARVE_KEYS: `${folder.path}/keys`, VARVE_RESOURCE_SERVER_ID: 'log' };
  const settings = JSON.parse((await token('keygen --json', env)).stdout);
  const create = async () =>
    (
      await token(
        'create --subject shop --scope write:*/a --scope tag:monitoring --expires 1D',
        env,
      )
    ).stdout.trim();
  const old = await create();
  expect((await token('keygen --rotate', env)).code).toBe(0);
  const clock = createManualClock(Date.now() + 2 * 3_600_000);
  const verifier = await openVerifier(parseAccessConfig({ ...env, ...settings }), { clock });

  for (const text of [old, await create()])
    expect(await verifier.verify(text)).toMatchObject({
      subject: 'shop',
      scopes: ['write:*/a', 'tag:monitoring'],
    });
  expect(statSync(`${env.VARVE_KEYS}/private-key.json`).mode & 0o777).toBe(0o600);
  await clock.advance(86_400_000);
  await expect(verifier.verify(old)).rejects.toThrow('expired');
});

test('a second keygen keeps the key and prints the same settings, so that a restarted server still needs tokens', async () => {
  using folder = temporaryFolder();
  const env = { VARVE_KEYS: folder.path };
  const files = () =>
    ['private-key.json', 'jwks.json'].map((name) => readFileSync(`${folder.path}/${name}`, 'utf8'));
  const { stdout } = await token('keygen', env);
  const created = files();

  expect(await token('keygen', env)).toEqual({
    code: 0,
    stdout,
    stderr: expect.stringContaining('--rotate'),
  });
  expect(files()).toEqual(created);
});

test.each([
  ['--scope read:orders', 'read:*/orders'],
  ['--scope read:*/a --expires 0s', 'at least 1s'],
  ['--scope read:*/a', 'run varve token keygen'],
])('create %s explains the fix', async (flags, message) => {
  using folder = temporaryFolder();
  expect(await token(`create --subject a ${flags}`, { VARVE_KEYS: folder.path })).toEqual({
    code: 2,
    stdout: '',
    stderr: expect.stringContaining(message),
  });
});

test('serve warns that --token protects nothing', () => {
  // The invalid port ends the server before it opens anything.
  const args = ['lib/cli/varve.ts', 'serve', '--token', 'hunter2', '--port', 'none'];
  const { stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });

  expect(stderr).toMatch(/serve ignores --token.*protects nothing/);
  expect(stderr).not.toContain('hunter2');
});
