/**
 * Names, creates and deletes the files of packed segments. FORMAT.md describes their contents.
 *
 *   segments/{stream no}/{first20}-{end20}   messages [first, end)
 *   segments/{stream no}/{first20}.new       being written; never read
 *   segments/store-id                        the id of the database that the files belong to
 */
import {
  existsSync,
  fsyncSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createFolder, syncFolder } from '../sqlite/synced-folder.ts';
import type { PieceRange } from './piece-table.ts';

const FOLDER = 'segments';
const OFFSET_DIGITS = 20;
const FILE_MODE = 0o600;
const STORE_ID = 'store-id';
const STREAM_FOLDER = /^[1-9][0-9]*$/;

/** An entry in a stream's folder. */
export type SegmentFile =
  | { readonly kind: 'piece'; readonly piece: PieceRange; readonly name: string }
  | { readonly kind: 'new' | 'unknown'; readonly name: string };

export class SegmentFiles {
  /** The path of `segments/`, which may be on another volume than the database. */
  readonly folder: string;
  readonly #data: string;

  /** `data` is the folder of the store. */
  constructor(data: string) {
    this.#data = data;
    this.folder = join(data, FOLDER);
  }

  /** Undefined until the first segment is packed, and for the files of formats before 8. */
  storeId(): string | undefined {
    const path = join(this.folder, STORE_ID);
    return existsSync(path) ? readFileSync(path, 'utf8').trim() : undefined;
  }

  saveStoreId(id: string): void {
    const path = join(this.folder, STORE_ID);
    createFolder(this.folder);
    writeFileSync(`${path}.new`, `${id}\n`, { mode: FILE_MODE, flush: true });
    renameSync(`${path}.new`, path);
    syncFolder(this.folder);
  }

  /** True if the folder has nothing that Varve wrote, like the mount point of an unmounted volume. */
  isAbsent(): boolean {
    const names = existsSync(this.folder) ? readdirSync(this.folder) : [];
    return !names.some((name) => name === STORE_ID || STREAM_FOLDER.test(name));
  }

  /** Relative to the folder of the store. */
  nameOf({ stream, first, end }: PieceRange): string {
    return `${FOLDER}/${stream}/${digits(first)}-${digits(end)}`;
  }

  pathOf(piece: PieceRange): string {
    return join(this.#data, this.nameOf(piece));
  }

  /** Creates an empty temporary file for a piece and returns its descriptor. */
  createNew({ stream, first }: Pick<PieceRange, 'stream' | 'first'>): number {
    createFolder(this.#folderOf(stream));
    return openSync(this.#newPath(stream, first), 'w', FILE_MODE);
  }

  /** Syncs the file and renames it. {@link syncNames} makes the new name durable. */
  finishNew(descriptor: number, piece: PieceRange): void {
    fsyncSync(descriptor);
    renameSync(this.#newPath(piece.stream, piece.first), this.pathOf(piece));
  }

  syncNames(stream: number): void {
    syncFolder(this.#folderOf(stream));
  }

  remove(piece: PieceRange): void {
    rmSync(this.pathOf(piece), { force: true });
  }

  removeNew({ stream, first }: Pick<PieceRange, 'stream' | 'first'>): void {
    rmSync(this.#newPath(stream, first), { force: true });
  }

  removeStream(stream: number): void {
    rmSync(this.#folderOf(stream), { recursive: true, force: true });
  }

  /** The numbers of streams that have a folder. */
  async streams(): Promise<readonly number[]> {
    const names = await readNames(this.folder);
    return names.filter((name) => STREAM_FOLDER.test(name)).map(Number);
  }

  async files(stream: number): Promise<readonly SegmentFile[]> {
    const names = await readNames(this.#folderOf(stream));
    return names.map((name) => parseName(stream, name));
  }

  async removeFile(stream: number, { name }: SegmentFile): Promise<void> {
    await rm(join(this.#folderOf(stream), name), { force: true });
  }

  #folderOf(stream: number): string {
    return join(this.folder, String(stream));
  }

  #newPath(stream: number, first: number): string {
    return join(this.#folderOf(stream), `${digits(first)}.new`);
  }
}

export function isMissing(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ENOENT';
}

async function readNames(folder: string): Promise<readonly string[]> {
  try {
    return await readdir(folder);
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

function parseName(stream: number, name: string): SegmentFile {
  const [, first, end] = /^([0-9]{20})-([0-9]{20})$/.exec(name) ?? [];
  if (Number(first) < Number(end)) {
    return { kind: 'piece', piece: { stream, first: Number(first), end: Number(end) }, name };
  }
  return { kind: /^[0-9]{20}\.new$/.test(name) ? 'new' : 'unknown', name };
}

function digits(offset: number): string {
  return String(offset).padStart(OFFSET_DIGITS, '0');
}
