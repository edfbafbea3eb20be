/** Loads an archive's state from its manifests, and saves the changes to it in the next one (SPEC AR4, AR12). */
import { randomUUID } from 'node:crypto';
import {
  type ArchiveEvent,
  type ArchiveState,
  type EventDetails,
  type FileRecord,
  FORMAT,
  MANIFESTS,
  type Manifest,
  type ManifestEntry,
  manifestPath,
  newestNumber,
  parseManifest,
  readManifests,
  type StoredManifest,
  type StreamPosition,
  withDigest,
} from './manifests.ts';
import { type ArchiveStore, DATA, dayOfFile, sha256 } from './stored-files.ts';

/** The whole state is saved once the manifests since its last copy are this many times as large. That bounds what a run loads. */
const CHANGES_PER_STATE = 2;

/** Another run has added a manifest, so this one must start again from that. */
class Overtaken extends Error {}

export class Journal {
  #state: ArchiveState = { streams: [], unreported: [] };
  readonly #store: ArchiveStore;
  #number = 0;
  #digest: string | null = null;
  /** The last manifest with the whole state, and the size of those after it. */
  #base = 0;
  #bytesSinceBase = 0;
  /** The saved state as JSON: each position by its stream's id, and the rest. */
  #savedPositions = new Map<string, string>();
  #savedRest = '';
  readonly #files: FileRecord[] = [];
  readonly #events: ArchiveEvent[] = [];

  private constructor(store: ArchiveStore) {
    this.#store = store;
  }

  static async load(store: ArchiveStore): Promise<Journal> {
    const journal = new Journal(store);
    let number = await newestNumber(store);
    if (number === 0 && (await store.first(DATA)) !== undefined) {
      // Another first run may have begun meanwhile.
      number = await newestNumber(store);
      if (number === 0)
        throw new Error(
          `the destination has files in ${DATA} but no manifest; put back ${MANIFESTS}, or choose another destination`,
        );
    }
    if (number > 0) await journal.#replay(number);
    journal.#savedPositions = positionTexts(journal.state);
    journal.#savedRest = JSON.stringify(restOf(journal.state));
    return journal;
  }

  get state(): ArchiveState {
    return this.#state;
  }

  recordFile(stream: StreamPosition, file: Omit<FileRecord, 'stream_id'>): void {
    stream.reserved = stream.reserved.filter(({ path }) => path !== file.path);
    const day = dayOfFile(file.path);
    if (stream.oldest_day !== undefined && day < stream.oldest_day) stream.oldest_day = day;
    this.#files.push({ ...file, stream_id: stream.stream_id });
  }

  recordEvent({ name, stream_id }: StreamPosition, details: EventDetails): void {
    const event = { ...details, stream: name, stream_id };
    this.#events.push(event);
    if (isForReport(event)) this.state.unreported.push(event);
  }

  /** Saves the changes up to this call, if there are any. Calls must not overlap, and none may follow a failure. */
  async commit(): Promise<void> {
    const { state } = this;
    const positions = positionTexts(state);
    const streams = state.streams.filter(
      ({ stream_id: id }) => positions.get(id) !== this.#savedPositions.get(id),
    );
    const rest = restOf(state);
    const restText = JSON.stringify(rest);
    const changed = streams.length + this.#files.length + this.#events.length;
    if (changed === 0 && restText === this.#savedRest) return;
    const entry: ManifestEntry = {
      format: FORMAT,
      number: this.#number + 1,
      id: randomUUID(),
      written_at: new Date().toISOString(),
      previous_sha256: this.#digest,
      files: this.#files.splice(0),
      events: this.#events.splice(0),
    };
    const stateLength = positions.values().reduce((sum, text) => sum + text.length, 0);
    const isWhole = this.#base === 0 || this.#bytesSinceBase >= CHANGES_PER_STATE * stateLength;
    const manifest: Manifest = isWhole
      ? { ...entry, state }
      : { ...entry, changes: { ...rest, base: this.#base, streams } };
    const path = manifestPath(manifest.number);
    const bytes = withDigest(JSON.stringify(manifest));
    const isCreated = await this.#store.create(path, bytes);
    // After a lost response, the retry finds this run's own manifest.
    if (!isCreated && !(await this.#store.read(path))?.equals(bytes)) throw new Overtaken();
    this.#advance(manifest, bytes);
    this.#savedPositions = positions;
    this.#savedRest = restText;
  }

  async #replay(number: number): Promise<void> {
    const newest = intact({ number, bytes: await this.#store.read(manifestPath(number)) });
    const base = 'changes' in newest.manifest ? newest.manifest.changes.base : number;
    const earlier = await Array.fromAsync(readManifests(this.#store, number - 1, base), intact);
    const positions = new Map<string, StreamPosition>();
    for (const { manifest, bytes } of [...earlier.reverse(), newest]) {
      if (manifest.number > base && manifest.previous_sha256 !== this.#digest)
        throw changedManifest(this.#number);
      this.#state = stateAfter(manifest, this.state);
      for (const stream of this.state.streams) positions.set(stream.stream_id, stream);
      this.#advance(manifest, bytes);
    }
    this.#state = { ...this.state, streams: [...positions.values()] };
  }

  #advance(manifest: Manifest, bytes: Buffer): void {
    this.#number = manifest.number;
    this.#digest = sha256(bytes);
    if ('state' in manifest) [this.#base, this.#bytesSinceBase] = [manifest.number, 0];
    else this.#bytesSinceBase += bytes.length;
  }
}

/** Repeats the work until no other run overtakes it. One of the runs always gets on. */
export async function withJournal<Result>(
  store: ArchiveStore,
  work: (journal: Journal) => Promise<Result>,
): Promise<Result> {
  for (;;) {
    try {
      return await work(await Journal.load(store));
    } catch (error) {
      if (!(error instanceof Overtaken)) throw error;
    }
  }
}

/** The result has only the positions that this manifest has. */
function stateAfter(manifest: Manifest, before: ArchiveState): ArchiveState {
  if ('state' in manifest) return manifest.state;
  const { base: _, unreported_count: count, ...state } = manifest.changes;
  const events = before.unreported.concat(manifest.events.filter(isForReport));
  return { ...state, unreported: events.slice(events.length - count) };
}

function isForReport({ kind }: ArchiveEvent): boolean {
  return kind === 'gap' || kind === 'vanished' || kind === 'restored';
}

function positionTexts({ streams }: ArchiveState): Map<string, string> {
  return new Map(streams.map((stream) => [stream.stream_id, JSON.stringify(stream)]));
}

function restOf({ streams: _, unreported, ...rest }: ArchiveState) {
  return { ...rest, unreported_count: unreported.length };
}

function intact({ number, bytes }: StoredManifest): { manifest: Manifest; bytes: Buffer } {
  if (bytes === undefined) throw new Error(`${manifestPath(number)} is missing; put it back`);
  const manifest = parseManifest(bytes);
  if (manifest?.number !== number) throw changedManifest(number);
  return { manifest, bytes };
}

function changedManifest(number: number): Error {
  return new Error(`${manifestPath(number)} was changed; put back the original`);
}
