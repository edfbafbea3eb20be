/** Removes the files that have passed an archive's age, and records that first (SPEC AR19 to AR22). */
import { formatDuration, type ParsedDuration, parseDuration } from '../../core/values/duration.ts';
import { forEachAtOnce } from './at-once.ts';
import { type Journal, withJournal } from './journal.ts';
import type { StreamPosition } from './manifests.ts';
import {
  type ArchiveStore,
  countFiles,
  DAY_MS,
  dayAt,
  dayOfFile,
  isRemovable,
  type StoredVersion,
  streamFolder,
} from './stored-files.ts';

/** The `oldest_day` of a stream without files. */
const NO_DAY = '9999-12-31';
/** The streams of one manifest. This bounds the memory, and the work that an interruption loses. */
const BATCH_STREAMS = 100;

export interface Expiry {
  readonly maxAgeMs: number;
  /** Asked before a new or lower age removes files. Throws unless the user agrees. */
  confirm(age: string, files: number): Promise<void>;
}

interface ExpireOptions extends Expiry {
  readonly store: ArchiveStore;
  readonly signal: AbortSignal;
}

export interface ExpiryResult {
  /** The number of files that this run has removed. */
  expired: number;
  readonly problems: string[];
}

interface DueFiles {
  readonly stream: StreamPosition;
  readonly versions: readonly StoredVersion[];
  /** That of the stream's other files. */
  readonly oldestDay: string;
}

export function parseMaxAge(value: string | number): ParsedDuration {
  const parsed = parseDuration(value);
  if (parsed.kind === 'reject' || parsed.ms >= DAY_MS) return parsed;
  return {
    kind: 'reject',
    reason: 'an archive keeps its files for at least a day, so use "1D" or more',
  };
}

/** Returns its failures, so that they hide nothing else that the run must report. */
export async function expireFiles(options: ExpireOptions): Promise<ExpiryResult> {
  const expiration = new Expiration(options);
  await withJournal(options.store, (journal) => expiration.run(journal)).catch((error: unknown) =>
    expiration.fail(error),
  );
  return expiration.result;
}

class Expiration {
  readonly result: ExpiryResult = { expired: 0, problems: [] };
  readonly #options: ExpireOptions;
  /** Outlasts a restart, so that the user is asked once. */
  #isAgreed: boolean | undefined;

  constructor(options: ExpireOptions) {
    this.#options = options;
  }

  async run(journal: Journal): Promise<void> {
    const { state } = journal;
    const { maxAgeMs } = this.#options;
    const isLower = maxAgeMs < (state.max_age_ms ?? Number.POSITIVE_INFINITY);
    // The question and the removal must concern the same files, also at midnight.
    const nowMs = Date.now();
    const firstKeptDay = (ageMs: number): string => dayAt(Math.max(nowMs - ageMs, 0));
    if (isLower) this.#isAgreed ??= await this.#ask(state.streams, firstKeptDay(maxAgeMs));
    if (!isLower || this.#isAgreed) state.max_age_ms = maxAgeMs;
    if (state.max_age_ms === undefined) return;
    const before = firstKeptDay(state.max_age_ms);
    const due = state.streams.filter((stream) => mayExpire(stream, before));
    while (due.length > 0) await this.#expire(journal, due.splice(0, BATCH_STREAMS), before);
    await journal.commit();
  }

  fail(error: unknown): void {
    const { signal } = this.#options;
    if (signal.aborted && error === signal.reason) return;
    this.result.problems.push(error instanceof Error ? error.message : String(error));
  }

  async #ask(streams: readonly StreamPosition[], before: string): Promise<boolean> {
    const { maxAgeMs, confirm } = this.#options;
    let files = 0;
    await forEachAtOnce(
      streams.filter((stream) => mayExpire(stream, before)),
      async (stream) => {
        const { versions } = await this.#dueFiles(stream, before);
        files += countFiles(versions);
      },
    );
    try {
      if (files > 0) await confirm(formatDuration(maxAgeMs), files);
      return true;
    } catch (error) {
      this.fail(error);
      return false;
    }
  }

  async #expire(journal: Journal, streams: StreamPosition[], before: string): Promise<void> {
    const batch: DueFiles[] = [];
    await forEachAtOnce(streams, async (stream) =>
      batch.push(await this.#dueFiles(stream, before)),
    );
    const locked = new Set<string>();
    await forEachAtOnce(
      batch.flatMap(({ versions }) => versions),
      async (version) => {
        this.#options.signal.throwIfAborted();
        if (await this.#options.store.lockOf(version)) locked.add(version.path);
      },
    );
    const removals = batch.map(({ stream, versions, oldestDay }) => {
      const free = versions.filter(({ path }) => !locked.has(path));
      if (free.length > 0) journal.recordEvent(stream, { kind: 'expired', before });
      // A locked file is tried again on the next day.
      return { stream, free, oldestDay: free.length < versions.length ? before : oldestDay };
    });
    await journal.commit();
    const removable = removals.flatMap(({ free }) => free);
    await this.#options.store.remove(removable);
    this.result.expired += countFiles(removable);
    for (const { stream, oldestDay } of removals) stream.oldest_day = oldestDay;
  }

  async #dueFiles(stream: StreamPosition, before: string): Promise<DueFiles> {
    const { store, signal } = this.#options;
    const reserved = new Set(stream.reserved.map(({ path }) => path));
    const versions: StoredVersion[] = [];
    signal.throwIfAborted();
    for await (const version of store.versions(streamFolder(stream.name))) {
      const day = dayOfFile(version.path);
      if (!day || !isRemovable(stream.stream_id, version) || reserved.has(version.path)) continue;
      if (day >= before) return { stream, versions, oldestDay: day };
      versions.push(version);
    }
    return { stream, versions, oldestDay: NO_DAY };
  }
}

function mayExpire({ oldest_day: day = '' }: StreamPosition, before: string): boolean {
  return day < before;
}
