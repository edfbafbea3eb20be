/** What an archive needs of a folder or a bucket, and the paths that it uses there (SPEC AR3). */
import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { EMPTY_FILE_BYTES } from './rows.ts';

export interface StoredVersion {
  readonly path: string;
  readonly bytes: number;
  /** Only in a bucket. */
  readonly versionId?: string | undefined;
  readonly isDeleteMarker?: boolean;
}

export interface Lock {
  /** Infinity for a legal hold or an event hold. */
  readonly untilMs: number;
}

/** Paths are relative to the destination. A `folder` ends with a slash. */
export interface ArchiveStore {
  /** Atomic and durable. Returns false, and changes nothing, if the path exists. */
  create(path: string, bytes: Uint8Array): Promise<boolean>;
  read(path: string): Promise<Buffer | undefined>;
  /** The SHA-256 of a file, which is never in memory as a whole. */
  digest(path: string): Promise<string | undefined>;
  /** The lowest path in the folder that starts with `start` and is not hidden. In a file system, that can be a subfolder. */
  first(folder: string, start?: string): Promise<string | undefined>;
  /** Everything below the folder, in the order of the paths. */
  versions(folder: string): AsyncIterable<StoredVersion>;
  /** Throws if it cannot tell. */
  lockOf(version: StoredVersion): Promise<Lock | undefined>;
  remove(versions: readonly StoredVersion[]): Promise<void>;
  /** Removes what interrupted writes to a stream's folder have left. That fails a write that is under way. */
  removePartial(folder: string): Promise<void>;
}

export const DATA = 'data/';
export const DAY_MS = 86_400_000;

/** File systems allow 255 bytes for the whole name. */
const ENCODED_NAME_MAX = 200;
const NAME_DIGEST_LENGTH = 32;
const OFFSET_DIGITS = 16;
const EXTENSION = '.jsonl.gz';

export function sha256(content: Uint8Array | string): string {
  return createHash('sha256').update(content).digest('hex');
}

export async function sha256OfChunks(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest('hex');
}

/** Such as `.DS_Store`. No query reads it. */
export function isHidden(path: string): boolean {
  return /(?:^|\/)\.[^/]*$/.test(path) && !path.endsWith(EXTENSION);
}

export function streamFolder(name: string): string {
  return `${DATA}stream=${encodeName(name)}/`;
}

/** The stream's folder of a data file, or else the top folder. */
export function folderOf(path: string): string {
  return /^(?:[^/]*\/){0,2}/.exec(path)?.[0] ?? '';
}

interface FileStart {
  readonly name: string;
  readonly streamId: string;
  /** How often a restore has taken the archive back, to offsets that earlier files may have. */
  readonly rollbacks: number;
  readonly offset: number;
  readonly timestamp: number;
}

/** In UTC, as `YYYY-MM-DD`. */
export function dayAt(timestamp: number): string {
  return new Date(timestamp).toISOString().slice(0, 'YYYY-MM-DD'.length);
}

/** Empty unless the path is in the folder of a day. */
export function dayOfFile(path: string): string {
  return /\/day=(\d{4}-\d\d-\d\d)\//.exec(path)?.[1] ?? '';
}

/** Whether an erasure or expiry of the stream covers this. A file without rows stays, because it blocks a suspended run. */
export function isRemovable(streamId: string, { path, bytes }: StoredVersion): boolean {
  return bytes !== EMPTY_FILE_BYTES && posix.basename(path).startsWith(streamId);
}

export function compareText(one: string, other: string): number {
  return Number(one > other) - Number(one < other);
}

export function countFiles(versions: readonly StoredVersion[]): number {
  return new Set(versions.map(({ path }) => path)).size;
}

export function filePath({ name, streamId, rollbacks, offset, timestamp }: FileStart): string {
  const day = dayAt(timestamp);
  const suffix = rollbacks > 0 ? `-r${rollbacks}` : '';
  return `${streamFolder(name)}day=${day}/${streamId}-${padded(offset)}${suffix}${EXTENSION}`;
}

/** The path of the file of the same stream and day that starts at `offset`. */
export function pathFrom(path: string, offset: number): string {
  return path.replace(/\d+(?=(?:-r\d+)?\.jsonl\.gz$)/, padded(offset));
}

function padded(offset: number): string {
  return String(offset).padStart(OFFSET_DIGITS, '0');
}

/** Percent-encodes a name. That includes capitals, because some file systems ignore case, and a final dot, which Windows drops. */
function encodeName(name: string): string {
  const encode = (text: string): string =>
    text.replace(/[^a-z0-9._-]|\.$/gu, (character) =>
      Buffer.from(character).toString('hex').toUpperCase().replace(/../g, '%$&'),
    );
  if (encode(name).length <= ENCODED_NAME_MAX) return encode(name);
  const characters = [...name];
  while (encode(characters.join('')).length > ENCODED_NAME_MAX) characters.pop();
  return `${encode(characters.join(''))}~${sha256(name).slice(0, NAME_DIGEST_LENGTH)}`;
}
