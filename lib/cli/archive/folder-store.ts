/** An archive in a folder. A file is written aside and then linked, so that it appears whole and replaces nothing. */
import { randomUUID } from 'node:crypto';
import { createReadStream, type Dirent, existsSync } from 'node:fs';
import { link, lstat, readdir, readFile, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { createFolder, syncFolder } from '../../stores/embedded/sqlite/synced-folder.ts';
import { asFields } from '../../wire/fields.ts';
import {
  type ArchiveStore,
  compareText,
  DATA,
  folderOf,
  isHidden,
  type StoredVersion,
  sha256,
  sha256OfChunks,
} from './stored-files.ts';

/** Outside the data, so that no query sees half of a file. */
const PARTIAL = 'partial';

export class FolderStore implements ArchiveStore {
  readonly #root: string;

  constructor(root: string) {
    this.#root = resolve(root);
  }

  async create(path: string, bytes: Uint8Array): Promise<boolean> {
    const target = join(this.#root, path);
    const partial = join(this.#root, PARTIAL, `${sha256(folderOf(path))}-${randomUUID()}`);
    for (const file of [partial, target]) createSharedFolder(dirname(file));
    try {
      await writeFile(partial, bytes, { flush: true });
      const isCreated = await unless(
        ['EEXIST'],
        link(partial, target).then(() => true),
      );
      syncFolder(dirname(target));
      return isCreated ?? false;
    } finally {
      await rm(partial, { force: true });
    }
  }

  read(path: string): Promise<Buffer | undefined> {
    return unless(['ENOENT'], readFile(join(this.#root, path)));
  }

  digest(path: string): Promise<string | undefined> {
    return unless(['ENOENT'], sha256OfChunks(createReadStream(join(this.#root, path))));
  }

  async first(folder: string, start = ''): Promise<string | undefined> {
    const names = (await this.#entries(folder)).map(({ name }) => name);
    const [name] = names.filter((one) => one.startsWith(start) && !isHidden(one)).sort();
    return name && folder + name;
  }

  async *versions(folder: string): AsyncGenerator<StoredVersion> {
    const entries = await this.#entries(folder);
    for (const entry of entries.sort((one, other) => compareText(one.name, other.name))) {
      const path = folder + entry.name;
      if (entry.isDirectory()) {
        yield* this.versions(`${path}/`);
      } else {
        const stats = await unless(['ENOENT'], lstat(join(this.#root, path)));
        if (stats) yield { path, bytes: stats.size };
      }
    }
  }

  lockOf(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  async remove(versions: readonly Pick<StoredVersion, 'path'>[]): Promise<void> {
    const paths = versions.map(({ path }) => path);
    for (const path of paths) await rm(join(this.#root, path), { force: true });
    const parents = new Set(paths.map(dirname));
    // Another run may be removing the same files.
    for (const parent of parents)
      await unless(['ENOENT'], Promise.try(syncFolder, join(this.#root, parent)));
    for (const emptied of [...parents, ...new Set(paths.map(folderOf))])
      if (emptied.startsWith(DATA))
        await unless(['ENOENT', 'ENOTEMPTY'], rmdir(join(this.#root, emptied)));
  }

  async removePartial(folder: string): Promise<void> {
    const partials = (await this.#entries(PARTIAL))
      .filter(({ name }) => name.startsWith(sha256(folder)))
      .map(({ name }) => ({ path: join(PARTIAL, name) }));
    await this.remove(partials);
  }

  async #entries(folder: string): Promise<Dirent[]> {
    const entries = readdir(join(this.#root, folder), { withFileTypes: true });
    return (await unless(['ENOENT'], entries)) ?? [];
  }
}

/** Another run may create the folder, or one of its parents, at the same time. */
function createSharedFolder(folder: string): void {
  try {
    createFolder(folder);
  } catch (error) {
    const { code, path } = asFields(error);
    if (code !== 'EEXIST' || !existsSync(String(path))) throw error;
    createSharedFolder(folder);
  }
}

/** Undefined if the call fails with one of these codes. */
function unless<Value>(codes: readonly string[], call: Promise<Value>): Promise<Value | undefined> {
  return call.catch((error: unknown) => {
    if (codes.includes(String(asFields(error)['code']))) return undefined;
    throw error;
  });
}
