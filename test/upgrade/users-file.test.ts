/** A users file that a released `varve users` wrote still admits its users, with their scopes. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import process from 'node:process';
import { expect, onTestFinished, test } from 'vitest';
import { createApi } from '../support/api.ts';
import { IS_SHORT } from '../support/full-run.ts';
import { requireTokens } from '../support/tokens.ts';
import { basic, PASSWORD } from '../support/users.ts';
import { isUnavailable, unpackRelease } from './released-build.ts';

const RELEASES = [
  '0df8ad3',
  '1efb4520',
  '46778c93',
  '970bc4ec',
  '4079eaf0',
  '4bc39b10',
  'acadaae8',
];

test.for(IS_SHORT ? RELEASES.slice(0, 1) : RELEASES)(
  'A12: the users file of %s keeps its passwords and scopes',
  { timeout: 60_000 },
  async (commit, { skip }) => {
    if (isUnavailable(commit)) skip('needs the Git history');
    using released = unpackRelease(commit, ['lib', 'scripts', 'package.json']);
    const path = join(released.path, 'users.json');
    const command = 'lib/cli/varve.ts users add shop --scope configure:*/a --password-stdin';
    execFileSync(process.execPath, command.split(' '), {
      cwd: released.path,
      env: { VARVE_USERS: path },
      input: `${PASSWORD}\n`,
    });
    const api = createApi();
    onTestFinished(() => api.close());
    await requireTokens(api, { users: { path, vhost: '/' } });
    const declare = (stream: string, password: string) =>
      api.call(`PUT /v1/streams/${stream}`, { headers: basic('shop', password) });

    expect(await declare('a', PASSWORD)).toMatchObject({ status: 201 });
    expect(await declare('b', PASSWORD)).toMatchObject({ status: 403 });
    expect(await declare('a', 'wrong')).toMatchObject({ status: 401 });
  },
);
