/** A users file for tests, with cheap hashes. */
import { writeFileSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { hashPassword } from '../../lib/system/password-hash.ts';
import { temporaryFolder } from './temporary-folder.ts';
import { requireTokens } from './tokens.ts';

export const PASSWORD = 'pä:ss word';
export const cheapHash = (password) => hashPassword(password, { N: 2, r: 8, p: 1 });
const HASH = await cheapHash(PASSWORD);

export const basic = (name, password = PASSWORD) => ({
  authorization: `Basic ${Buffer.from(`${name}:${password}`).toString('base64')}`,
});

/** `users` maps names to scopes. */
export const usersText = (users, hash = HASH) =>
  JSON.stringify({
    users: Object.entries(users).map(([name, scope]) => ({
      name,
      password_hash: hash,
      scopes: scope.split(' ').filter(Boolean),
    })),
  });

export function temporaryPath(name) {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  return `${folder.path}/${name}`;
}

/** Turns on passwords for a prepared in-process API. */
export async function requireUsers(api, users, config = {}) {
  const path = temporaryPath('users.json');
  const write = (...args) => writeFileSync(path, usersText(...args));
  write(users);
  const audit = await requireTokens(api, { users: { path, vhost: '/' }, ...config });
  return { audit, path, write };
}
