/** Compares an archive with its manifests (SPEC AR7, AR13). It counts files by stream, so that it need not remember each. */
import { posix } from 'node:path';
import { forEachAtOnce } from './at-once.ts';
import { type Erasure, type Finding, History, type Loss } from './history.ts';
import {
  type FileRecord,
  MANIFESTS,
  manifestNumber,
  newestNumber,
  requireManifests,
} from './manifests.ts';
import { type ArchiveStore, DATA, folderOf, isHidden } from './stored-files.ts';

export interface Verification {
  readonly files: number;
  readonly messages: number;
  /** Reserved by a run that has not ended, and so still without a digest. */
  readonly unfinished: number;
  readonly manifests: number;
  /** Vouches for every earlier manifest and file. */
  readonly newest_sha256: string | null;
  readonly findings: readonly Finding[];
  /** The data that was removed for its age. */
  readonly expired: { readonly files: number; readonly messages: number };
  /** Both oldest first. */
  readonly losses: readonly Loss[];
  readonly erasures: readonly Erasure[];
}

export async function verifyArchive(store: ArchiveStore): Promise<Verification> {
  const manifests = await requireManifests(store);
  const history = new History(store);
  const { findings } = history;
  /** For each stream's folder, the listed files less the recorded ones that exist. */
  const surplus = new Map<string, number>();
  const count = (path: string, change: number): void => {
    surplus.set(folderOf(path), (surplus.get(folderOf(path)) ?? 0) + change);
  };
  for await (const path of pathsIn(store, MANIFESTS, findings))
    if (manifestNumber(path) === undefined) findings.push({ path, problem: 'added' });
  /** The folders of days that have files. An expired file of any other day needs no request. */
  const days = new Set<string>();
  for await (const path of pathsIn(store, DATA, findings)) {
    count(path, 1);
    days.add(posix.dirname(path));
  }
  const present = { files: 0, messages: 0 };
  const expired = { files: 0, messages: 0 };
  const missing: FileRecord[] = [];
  await forEachAtOnce(history.files(manifests), async (file) => {
    const { path, excuse } = file;
    const isGone = excuse === 'expired' && !days.has(posix.dirname(path));
    const digest = isGone ? undefined : await store.digest(path);
    if (digest === undefined) {
      if (excuse === 'expired') addTo(expired, file);
      if (excuse === undefined) missing.push(file);
      return;
    }
    if (digest !== file.sha256) findings.push({ path, problem: 'changed' });
    count(path, -1);
    addTo(present, file);
  });
  for (const { path } of await stillExpected(store, missing, manifests))
    findings.push({ path, problem: 'missing' });
  const suspects = new Set([...surplus].flatMap(([folder, more]) => (more > 0 ? folder : [])));
  for (const path of await addedFiles(store, suspects)) findings.push({ path, problem: 'added' });
  return {
    ...present,
    unfinished: history.reservedPaths().length,
    manifests,
    newest_sha256: history.newestDigest,
    findings,
    expired,
    losses: history.losses.toReversed(),
    erasures: history.erasures.toReversed(),
  };
}

function addTo(total: { files: number; messages: number }, { rows }: FileRecord): void {
  total.files++;
  total.messages += rows;
}

/** Each path once. Reports what only a bucket can have. */
async function* pathsIn(
  store: ArchiveStore,
  folder: string,
  findings: Finding[],
): AsyncGenerator<string> {
  let previous: string | undefined;
  for await (const { path, isDeleteMarker } of store.versions(folder)) {
    if (isHidden(path)) continue;
    if (isDeleteMarker) findings.push({ path, problem: 'delete marker' });
    else if (path === previous) findings.push({ path, problem: 'second version' });
    else yield path;
    if (!isDeleteMarker) previous = path;
  }
}

/** Leaves out the files whose removal was recorded after manifest `number`, during the verification. */
async function stillExpected(
  store: ArchiveStore,
  files: readonly FileRecord[],
  number: number,
): Promise<FileRecord[]> {
  if (files.length === 0) return [];
  const later = new History(store);
  await Array.fromAsync(later.files(await newestNumber(store), number + 1));
  return files.filter((file) => later.expects(file));
}

/** Reads the manifests after the list, so that they include every file that a concurrent run has written. */
async function addedFiles(store: ArchiveStore, folders: ReadonlySet<string>): Promise<Set<string>> {
  const paths = new Set<string>();
  for (const folder of folders)
    for await (const path of pathsIn(store, folder, []))
      if (folderOf(path) === folder) paths.add(path);
  if (paths.size === 0) return paths;
  const history = new History(store);
  for await (const { path } of history.files(await newestNumber(store))) paths.delete(path);
  for (const path of history.reservedPaths()) paths.delete(path);
  return paths;
}
