/** The source of a released commit, taken from the Git history. */
import { execFileSync, spawnSync } from 'node:child_process';
import { globSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ROOT } from '../../scripts/local/tools.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

/** The commit of 0.12.0, beside which this build must run. */
export const LAST_RELEASE = 'd734bec5';

/** CI has a full clone, and fails without one. */
export function isUnavailable(commit: string): boolean {
  const isMissing = spawnSync('git', ['cat-file', '-e', commit], { cwd: ROOT }).status !== 0;
  return isMissing && !process.env['CI'];
}

export function unpackRelease(
  commit: string,
  paths = ['lib', 'package.json'],
): ReturnType<typeof temporaryFolder> {
  const released = temporaryFolder();
  const archive = join(released.path, 'released.tar');
  execFileSync('git', ['archive', '-o', archive, commit, ...paths], { cwd: ROOT });
  execFileSync('tar', ['-xf', archive], { cwd: released.path });
  symlinkSync(join(ROOT, 'node_modules'), join(released.path, 'node_modules'));
  return released;
}

/** The file that runs the server in a checkout of any release. */
export function serverEntryIn(checkout: string): string {
  const [entry] = globSync('lib/{,server/}server.ts', { cwd: checkout });
  return resolve(checkout, entry);
}
