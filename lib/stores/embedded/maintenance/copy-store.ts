/**
 * Copies a data folder consistently while a server uses it. Segment files are immutable, exist
 * before the database names them, and are deleted only after their messages are dropped. So a
 * database snapshot plus the files it needs is a complete store. Opening those files first keeps
 * them readable even if the server deletes them during the copy. The checksums are verified
 * on the copy, which also finds damage done while copying.
 */

import {
  closeSync,
  createReadStream,
  createWriteStream,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { backup, DatabaseSync } from 'node:sqlite';
import { pipeline } from 'node:stream/promises';
import { SCOPE_PREFIX } from '../../../core/delayed/delayed-message.ts';
import { isCorrupt } from '../../../ports/store-error.ts';
import { markFiles, neededPieces, requireOwnFiles, surveyFiles } from '../segments/file-survey.ts';
import { isMissing, SegmentFiles } from '../segments/segment-files.ts';
import { FLUSH_DRIVE, openForCopy } from '../sqlite/database.ts';
import { FolderError } from '../sqlite/folder-error.ts';
import { integerOf } from '../sqlite/row-values.ts';
import { isDamage } from '../sqlite/sqlite-error.ts';
import { createFolder, syncFolder } from '../sqlite/synced-folder.ts';
import { markRestored } from '../streams/restore-mark.ts';
import { ErasureTable } from './erasure-table.ts';
import { checkDatabase, type DamageWatcher, MessageVerifier } from './verify-messages.ts';

const DATABASE = 'varve.db';
/** The root of every ext4 volume has this folder. */
const LOST_AND_FOUND = 'lost+found';
/** Below the smallest common limit on open files, 256. */
const OPEN_FILES_MAX = 200;
const ROUNDS_MAX = 100;

export interface CopyResult {
  readonly streams: number;
  readonly messages: number;
  /** Files that the source needs but does not have. */
  readonly missing: readonly string[];
  /** Set if the copy was not rewritten, for lack of room. */
  readonly fragments_possible?: true;
  /** Describes the damage in the copy, if there is any. */
  readonly damaged?: readonly string[];
  /** Files of the source, if any, that its database cannot account for. They are not copied. */
  readonly unaccounted?: readonly string[];
}

export async function copyStore(
  from: string,
  to: string,
  options: Omit<CopyOptions, 'from' | 'to'> = {},
): Promise<CopyResult> {
  if (existsSync(to) && readdirSync(to).some((name) => name !== LOST_AND_FOUND)) {
    throw new FolderError(`${to} is not empty; choose a new or empty folder`);
  }
  using database = openForCopy(join(from, DATABASE));
  const files = new SegmentFiles(from);
  requireOwnFiles(database, files);
  createFolder(resolve(to));
  // Inside the destination, which may be a mount point. The database moves into place last.
  const staging = mkdtempSync(join(resolve(to), 'incomplete-'));
  try {
    const result = await new StoreCopy(database, { ...options, from, to: staging }).run();
    const damaged = await finishCopy(staging, options.signal);
    const unaccounted = await unaccountedFiles(database, files);
    options.signal?.throwIfAborted();
    for (const name of ['segments', DATABASE]) {
      if (existsSync(join(staging, name))) renameSync(join(staging, name), join(to, name));
      // A rename between two folders is durable only when both are synced.
      syncFolder(to);
      syncFolder(staging);
    }
    return {
      ...result,
      ...(damaged.length > 0 && { damaged }),
      ...(unaccounted.length > 0 && { unaccounted }),
    };
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** A server rewrites only a small database, but a copy has no writers to hold up (SPEC FD51). Returns false if there is no room. */
function eraseTraces(copy: DatabaseSync): boolean {
  const erasures = new ErasureTable(copy);
  if (!erasures.hasRoom()) return false;
  try {
    erasures.rewrite();
  } catch (error) {
    // The check of the copy reports damage.
    if (!isCorrupt(error) && !isDamage(error)) throw error;
  }
  return true;
}

/** Ties the files to the database, and returns the damage in both. */
async function finishCopy(folder: string, signal?: AbortSignal): Promise<readonly string[]> {
  using database = openForCopy(join(folder, DATABASE));
  const files = new SegmentFiles(folder);
  if (!files.isAbsent()) markFiles(database, files);
  const found: string[] = [];
  checkDatabase(database, ({ what }) => found.push(what));
  const damaged: DamageWatcher['damaged'] = ({ kind, what }) => {
    // Missing files are reported by name.
    if (kind !== 'dangling') found.push(what);
  };
  await new MessageVerifier(database, files).verify({ damaged, progress() {} }, signal);
  return found;
}

async function unaccountedFiles(database: DatabaseSync, files: SegmentFiles): Promise<string[]> {
  const { unaccounted } = await surveyFiles(database, files);
  return unaccounted.map(({ name }) => name);
}

interface CopyOptions {
  readonly from: string;
  readonly to: string;
  readonly signal?: AbortSignal;
  readonly openFilesMax?: number;
}

class StoreCopy {
  readonly #database: DatabaseSync;
  readonly #options: CopyOptions;
  readonly #copied = new Set<string>();
  /** Not found when opened. If a later snapshot still needs one, it is lost, not dropped. */
  readonly #absent = new Set<string>();

  constructor(database: DatabaseSync, options: CopyOptions) {
    this.#database = database;
    this.#options = options;
  }

  async run(): Promise<CopyResult> {
    const { openFilesMax = OPEN_FILES_MAX } = this.#options;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      this.#database.exec('BEGIN');
      const { needed, skipped } = this.#neededFiles();
      const pending = [...needed.difference(this.#copied).difference(this.#absent)];
      using descriptors = new DisposableStack();
      const opened = this.#open(pending.slice(0, openFilesMax), descriptors);
      const counts = opened.size === pending.length ? await this.#copyDatabase() : undefined;
      // An open snapshot makes the server's write-ahead log grow, so end it before copying files.
      this.#database.exec('COMMIT');
      await this.#copyFiles(opened);
      if (counts !== undefined) {
        for (const name of this.#copied.difference(needed)) rmSync(join(this.#options.to, name));
        return { ...counts, missing: [...needed.intersection(this.#absent).difference(skipped)] };
      }
      for (const name of pending.slice(openFilesMax)) {
        using descriptor = new DisposableStack();
        await this.#copyFiles(this.#open([name], descriptor));
      }
    }
    throw new FolderError(
      'the server writes segments faster than they can be copied; retry under less load',
    );
  }

  #neededFiles(): Record<'needed' | 'skipped', Set<string>> {
    const files = new SegmentFiles(this.#options.from);
    const pieces = neededPieces(this.#database);
    const namesOf = (some: typeof pieces) => new Set(some.map((piece) => files.nameOf(piece)));
    return {
      needed: namesOf(pieces),
      skipped: namesOf(pieces.filter(({ isSkipped }) => isSkipped)),
    };
  }

  #open(names: readonly string[], descriptors: DisposableStack): Map<string, number> {
    const opened = new Map<string, number>();
    for (const name of names) {
      try {
        opened.set(
          name,
          descriptors.adopt(openSync(join(this.#options.from, name), 'r'), closeSync),
        );
      } catch (error) {
        if (!isMissing(error)) throw error;
        this.#absent.add(name);
      }
    }
    return opened;
  }

  async #copyFiles(opened: ReadonlyMap<string, number>): Promise<void> {
    for (const [name, fd] of opened) {
      this.#options.signal?.throwIfAborted();
      const path = join(this.#options.to, name);
      createFolder(dirname(path));
      const source = createReadStream('', { fd, autoClose: false, highWaterMark: 1024 * 1024 });
      // Destroying the stream would close the descriptor, which the caller owns.
      await pipeline(
        source.iterator({ destroyOnReturn: false }),
        createWriteStream(path, { flush: true }),
      );
      syncFolder(dirname(path));
      this.#copied.add(name);
    }
  }

  async #copyDatabase(): Promise<Pick<CopyResult, 'streams' | 'messages' | 'fragments_possible'>> {
    const path = join(this.#options.to, DATABASE);
    await backup(this.#database, path, { rate: 4_096 });
    using copy = new DatabaseSync(path);
    copy.exec(FLUSH_DRIVE);
    // Without a write-ahead log, the copy can be read from read-only media.
    copy.exec('PRAGMA journal_mode = DELETE');
    const isClean = eraseTraces(copy);
    markRestored(copy);
    const row =
      copy
        .prepare(
          `SELECT count(*) AS streams, coalesce(sum(next - first), 0) AS messages FROM stream
           WHERE name NOT GLOB '${SCOPE_PREFIX}*'`,
        )
        .get() ?? {};
    return {
      streams: integerOf(row, 'streams'),
      messages: integerOf(row, 'messages'),
      ...(!isClean && { fragments_possible: true }),
    };
  }
}
