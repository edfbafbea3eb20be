/** Compares an archive with its manifests (SPEC AR7). It counts files by stream, so that it need not remember each. */
import { loadEach } from '../../reports/loading.ts';
import {
  type FileRecord,
  MANIFESTS,
  type Manifest,
  manifestNumber,
  manifestPath,
  newestNumber,
  parseManifest,
} from './manifests.ts';
import { type ArchiveStore, DATA, folderOf, sha256 } from './stored-files.ts';

export interface Finding {
  readonly path: string;
  readonly problem: 'changed' | 'missing' | 'added' | 'second version' | 'delete marker';
}

export interface Verification {
  readonly files: number;
  readonly messages: number;
  /** Reserved by a run that has not ended, and so still without a digest. */
  readonly unfinished: number;
  readonly manifests: number;
  /** Vouches for every earlier manifest and file. */
  readonly newest_sha256: string | null;
  readonly findings: readonly Finding[];
}

interface LoadedManifest {
  readonly manifest: Manifest;
  readonly digest: string;
  /** Without those that were erased later. */
  readonly files: readonly FileRecord[];
}

export async function verifyArchive(store: ArchiveStore): Promise<Verification> {
  const manifests = await newestNumber(store);
  if (manifests === 0)
    throw new Error(`the destination has nothing in ${MANIFESTS}; check its name`);
  const findings: Finding[] = [];
  /** For each stream's folder, the listed files less the recorded ones that exist. */
  const surplus = new Map<string, number>();
  const count = (path: string, change: number): void => {
    surplus.set(folderOf(path), (surplus.get(folderOf(path)) ?? 0) + change);
  };
  let newest: LoadedManifest | undefined;
  let [files, messages] = [0, 0];
  for await (const loaded of newestFirst(store, manifests, findings)) {
    newest ??= loaded;
    await loadEach(loaded.files, undefined, async ({ path, rows, sha256: digest }) => {
      const bytes = await store.read(path);
      if (bytes === undefined) findings.push({ path, problem: 'missing' });
      else if (sha256(bytes) !== digest) findings.push({ path, problem: 'changed' });
      if (bytes !== undefined) count(path, -1);
      files++;
      messages += rows;
    });
  }
  for await (const path of pathsIn(store, MANIFESTS, findings))
    if (manifestNumber(path) === undefined) findings.push({ path, problem: 'added' });
  for await (const path of pathsIn(store, DATA, findings)) count(path, 1);
  const suspects = new Set([...surplus].flatMap(([folder, more]) => (more > 0 ? folder : [])));
  for (const path of await addedFiles(store, suspects)) findings.push({ path, problem: 'added' });
  return {
    files,
    messages,
    unfinished: reservedPaths(newest?.manifest).length,
    manifests,
    newest_sha256: newest?.digest ?? null,
    findings,
  };
}

async function* newestFirst(
  store: ArchiveStore,
  newest: number,
  findings: Finding[],
): AsyncGenerator<LoadedManifest> {
  let erasures: Map<string, number | undefined> | undefined;
  let expected: string | null | undefined;
  for (let number = newest; number > 0; number--) {
    const path = manifestPath(number);
    const bytes = await store.read(path);
    const manifest = bytes && parseManifest(bytes);
    const digest = sha256(bytes ?? '');
    if (manifest?.number !== number || digest !== (expected ?? digest))
      findings.push({ path, problem: bytes ? 'changed' : 'missing' });
    expected = manifest?.previous_sha256;
    if (manifest === undefined) continue;
    erasures ??= new Map(manifest.state.streams.map((one) => [one.stream_id, one.erased_before]));
    const files = manifest.files.filter(
      ({ stream_id: id, rows }) => rows === 0 || number >= (erasures?.get(id) ?? 0),
    );
    yield { manifest, digest, files };
  }
}

/** Each path once. Reports what only a bucket can have. */
async function* pathsIn(
  store: ArchiveStore,
  folder: string,
  findings: Finding[],
): AsyncGenerator<string> {
  let previous: string | undefined;
  for await (const { path, isDeleteMarker } of store.versions(folder)) {
    if (isDeleteMarker) findings.push({ path, problem: 'delete marker' });
    else if (path === previous) findings.push({ path, problem: 'second version' });
    else yield path;
    if (!isDeleteMarker) previous = path;
  }
}

/** Reads the manifests after the list, so that they include every file that a concurrent run has written. */
async function addedFiles(store: ArchiveStore, folders: ReadonlySet<string>): Promise<Set<string>> {
  const paths = new Set<string>();
  for (const folder of folders)
    for await (const path of pathsIn(store, folder, []))
      if (folderOf(path) === folder) paths.add(path);
  if (paths.size === 0) return paths;
  let isNewest = true;
  for await (const { manifest, files } of newestFirst(store, await newestNumber(store), [])) {
    for (const { path } of files) paths.delete(path);
    for (const path of isNewest ? reservedPaths(manifest) : []) paths.delete(path);
    isNewest = false;
  }
  return paths;
}

function reservedPaths(manifest: Manifest | undefined): string[] {
  return manifest?.state.streams.flatMap(({ reserved }) => reserved.map(({ path }) => path)) ?? [];
}
