/** Removes a deleted stream from an archive, and records that (SPEC AR8). */
import type { Client } from '../../client/connect.ts';
import { quote } from '../../core/quote.ts';
import { forEachAtOnce } from './at-once.ts';
import { Journal, withJournal } from './journal.ts';
import type { StreamPosition } from './manifests.ts';
import { requireKnownService } from './own-service.ts';
import { EMPTY_FILE_BYTES, RowWriter } from './rows.ts';
import {
  type ArchiveStore,
  countFiles,
  isRemovable,
  type StoredVersion,
  sha256,
  streamFolder,
} from './stored-files.ts';
import { isVanished } from './stream-files.ts';

interface EraseOptions {
  readonly client: Client;
  readonly store: ArchiveStore;
  /** That of a stream, or of a super stream for all its partitions. */
  readonly name: string;
  /** Throws unless the user agrees. */
  confirm(files: number): Promise<void>;
}

/** Returns the number of files that it removed. */
export async function eraseStream(options: EraseOptions): Promise<number> {
  const { store, name, confirm } = options;
  await confirm(countFiles(await erasableVersions(options, await Journal.load(store))));
  const erased: StoredVersion[] = [];
  await withJournal(store, async (journal) => {
    const streams = streamsNamed(journal, name);
    for (const stream of streams) await blockReservedFiles(store, journal, stream);
    const versions = await erasableVersions(options, journal);
    await store.remove(versions);
    for (const stream of streams) {
      await store.removePartial(streamFolder(stream.name));
      stream.vanished = true;
      journal.recordEvent(stream, { kind: 'erased' });
    }
    for (const version of versions) erased.push(version);
    await journal.commit();
  });
  return countFiles(erased);
}

/** Throws unless the stream is deleted, and all of its files can go. */
async function erasableVersions(
  { client, store, name }: EraseOptions,
  journal: Journal,
): Promise<StoredVersion[]> {
  const streams = streamsNamed(journal, name);
  if (streams.length === 0) throw new Error(`the archive has no stream ${quote(name)}`);
  await requireKnownService(client, journal.state);
  let versions: StoredVersion[] = [];
  for (const own of new Set(streams.map((stream) => stream.name))) {
    await requireDeleted(client, own);
    versions = versions.concat(await Array.fromAsync(store.versions(streamFolder(own))));
  }
  const erasable = versions.filter((version) =>
    streams.some((one) => isRemovable(one.stream_id, version)),
  );
  let untilMs = 0;
  await forEachAtOnce(erasable, async (version) => {
    const lock = await store.lockOf(version);
    untilMs = Math.max(untilMs, lock?.untilMs ?? 0);
  });
  if (untilMs === 0) return erasable;
  const end = Number.isFinite(untilMs) ? new Date(untilMs).toISOString() : 'its hold is lifted';
  throw new Error(
    `nothing was erased, because Object Lock keeps files of ${quote(name)} until ${end}; run this again then`,
  );
}

async function requireDeleted(client: Client, name: string): Promise<void> {
  try {
    await client.stream(name).describe();
  } catch (error) {
    if (isVanished(error)) return;
    throw error;
  }
  throw new Error(`nothing was erased, because the stream ${quote(name)} exists; delete it first`);
}

/** A run that has reserved a file may still be about to write it. An empty file in its place prevents that. */
async function blockReservedFiles(
  store: ArchiveStore,
  journal: Journal,
  stream: StreamPosition,
): Promise<void> {
  for (const reservation of stream.reserved.splice(0)) {
    await store.create(reservation.path, await new RowWriter(stream.name, '').end());
    const bytes = await store.read(reservation.path);
    if (bytes?.length === EMPTY_FILE_BYTES)
      journal.recordFile(stream, { ...reservation, rows: 0, sha256: sha256(bytes) });
  }
}

/** Every stream that had this name. */
function streamsNamed({ state }: Journal, name: string): StreamPosition[] {
  return state.streams.filter((stream) => stream.name === name || stream.super_stream === name);
}
