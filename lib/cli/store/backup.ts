/** `varve backup` and `varve restore`. A backup is itself a data folder, so both make the same kind of copy. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { printable } from '../../core/quote.ts';
import { parseStore } from '../../server/config/store-config.ts';
import { copyStore } from '../../stores/embedded/maintenance/copy-store.ts';

export interface BackupOptions {
  readonly direction: 'backup' | 'restore';
  /** The backup's folder. */
  readonly backup: string;
  readonly data?: string;
  readonly json: boolean;
}

/** Returns the exit code. */
export async function runBackup({
  direction,
  backup,
  json,
  ...flags
}: BackupOptions): Promise<number> {
  const parsed = parseStore({ flags, environment: process.env });
  if (parsed.kind === 'reject') {
    process.stderr.write(`varve: ${printable(parsed.reason)}\n`);
    return 2;
  }
  if (parsed.store.kind === 'aws') {
    throw new Error('only data folders can be copied; on AWS, use point-in-time recovery');
  }
  process.umask(0o077);
  const abort = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM'])
    process.on(name, () => abort.abort(new Error('interrupted')));
  const { data } = parsed.store;
  const [from, to] = direction === 'restore' ? [backup, data] : [data, backup];
  if (direction === 'restore') requireBackup(backup);
  const result = await copyStore(from, to, { signal: abort.signal });
  const summary = `copied ${result.streams} streams, ${result.messages} messages to ${to}`;
  process.stdout.write(`${printable(json ? JSON.stringify({ from, to, ...result }) : summary)}\n`);
  const { missing, damaged = [], unaccounted = [] } = result;
  const problems = [
    ...missing.map((name) => `${name} is missing from ${from}, so the copy lacks it too`),
    ...damaged.map((what) => `the copy is damaged: ${what}`),
    ...unaccounted.map((name) => `${name} was not copied: the database does not account for it`),
  ];
  if (missing.length + damaged.length > 0)
    problems.push(
      `use an intact backup, or accept the loss with varve audit --skip-damaged --data ${data}`,
    );
  for (const problem of problems) process.stderr.write(`varve: ${printable(problem)}\n`);
  if (result.fragments_possible)
    process.stderr.write(
      `warning: the copy is whole, but can have fragments of erased messages; to remove them, ${printable(to)} needs room for two more copies of varve.db\n`,
    );
  return problems.length === 0 ? 0 : 1;
}

function requireBackup(folder: string): void {
  const isFolder = statSync(folder, { throwIfNoEntry: false })?.isDirectory();
  if (isFolder && statSync(join(folder, 'varve.db'), { throwIfNoEntry: false })?.size) return;
  const reason = isFolder ? 'its varve.db is missing or empty' : 'there is no such folder';
  throw new Error(`${folder} is not a backup: ${reason}; name a folder that varve backup wrote`);
}
