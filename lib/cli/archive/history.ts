/** Reads the manifests from the newest back, so that it knows what became of each file and loss when it reaches its record (SPEC AR7, AR13). */
import {
  type ArchiveEvent,
  type FileRecord,
  type Manifest,
  manifestPath,
  parseManifest,
  readManifests,
  type StreamPosition,
} from './manifests.ts';
import { type ArchiveStore, dayOfFile, sha256 } from './stored-files.ts';

export interface Finding {
  readonly path: string;
  readonly problem: 'changed' | 'missing' | 'added' | 'second version' | 'delete marker';
}

type Dated<Event> = Event & { readonly recorded_at: string };

export type LossDetails = { readonly stream: string; readonly stream_id: string } & (
  | Extract<ArchiveEvent, { kind: 'gap' | 'vanished' }>
  | { readonly kind: 'missing'; readonly path: string }
);

/** A loss is `open` until an operator accepts it, or erases its stream. */
export type Loss = Dated<LossDetails> & { readonly status: 'open' | 'accepted' | 'erased' };

export type Erasure = Dated<{ readonly stream: string; readonly stream_id: string }>;

/** A file may be absent if it has `expired`, or an operator has `accepted` its loss. */
export type KnownFile = FileRecord & { readonly excuse: 'expired' | 'accepted' | undefined };

/** Everything in it describes the manifests that `files` has read so far, newest first. */
export class History {
  readonly findings: Finding[] = [];
  readonly losses: Loss[] = [];
  readonly erasures: Erasure[] = [];
  /** The newest position of each stream, by its id. */
  readonly positions = new Map<string, StreamPosition>();
  newestDigest: string | null = null;
  readonly #store: ArchiveStore;
  readonly #erased = new Set<string>();
  readonly #expiredBefore = new Map<string, string>();
  readonly #vanished = new Set<string>();
  readonly #acceptedThrough = new Map<string, number>();
  readonly #acceptedFiles = new Set<string>();

  constructor(store: ArchiveStore) {
    this.#store = store;
  }

  /** The recorded files that were not erased. Call it once. */
  async *files(newest: number, oldest = 1): AsyncGenerator<KnownFile> {
    let expected: string | null | undefined;
    for await (const { number, bytes } of readManifests(this.#store, newest, oldest)) {
      const manifest = bytes && parseManifest(bytes);
      const digest = sha256(bytes ?? '');
      if (manifest?.number !== number || digest !== (expected ?? digest))
        this.findings.push({ path: manifestPath(number), problem: bytes ? 'changed' : 'missing' });
      expected = manifest?.previous_sha256;
      if (manifest === undefined) continue;
      this.newestDigest ??= digest;
      // A removal covers only what earlier manifests record.
      const files = manifest.files
        .filter((file) => !this.#isErased(file))
        .map((file) => ({ ...file, excuse: this.#excuseFor(file) }));
      this.#note(manifest);
      yield* files;
    }
  }

  expects(file: FileRecord): boolean {
    return !this.#isErased(file) && this.#excuseFor(file) === undefined;
  }

  reservedPaths(): string[] {
    return [...this.positions.values()].flatMap(({ reserved }) => reserved.map(({ path }) => path));
  }

  /** Files without rows outlast an erasure. */
  #isErased({ stream_id: id, rows }: FileRecord): boolean {
    return rows > 0 && this.#erased.has(id);
  }

  #excuseFor({ stream_id: id, path }: FileRecord): KnownFile['excuse'] {
    if (this.#acceptedFiles.has(path)) return 'accepted';
    return dayOfFile(path) < (this.#expiredBefore.get(id) ?? '') ? 'expired' : undefined;
  }

  #lossStatus(streamId: string, manifestNumber: number): Loss['status'] {
    if (this.#erased.has(streamId)) return 'erased';
    return manifestNumber <= (this.#acceptedThrough.get(streamId) ?? 0) ? 'accepted' : 'open';
  }

  #note(manifest: Manifest): void {
    for (const stream of ('state' in manifest ? manifest.state : manifest.changes).streams)
      this.positions.getOrInsert(stream.stream_id, stream);
    for (const event of manifest.events.toReversed()) this.#noteEvent(event, manifest);
  }

  #noteEvent(event: ArchiveEvent, { number, written_at: time }: Manifest): void {
    const { stream, stream_id: id } = event;
    const subject = { stream, stream_id: id, recorded_at: time };
    const status = this.#lossStatus(id, number);
    if (event.kind === 'gap') {
      this.losses.push({ ...event, ...subject, status });
    } else if (event.kind === 'vanished') {
      // A restore can bring a stream back, and its archive then continues.
      if (this.positions.get(id)?.vanished && !this.#vanished.has(id) && status !== 'erased')
        this.losses.push({ kind: 'vanished', ...subject, status });
      this.#vanished.add(id);
    } else if (event.kind === 'erased') {
      this.#erased.add(id);
      this.erasures.push(subject);
    } else if (event.kind === 'expired') {
      if (event.before > (this.#expiredBefore.get(id) ?? ''))
        this.#expiredBefore.set(id, event.before);
    } else if (event.kind === 'accepted') {
      this.#acceptedThrough.set(id, Math.max(event.through, this.#acceptedThrough.get(id) ?? 0));
      for (const path of event.missing_files) {
        this.#acceptedFiles.add(path);
        this.losses.push({ kind: 'missing', path, ...subject, status: 'accepted' });
      }
    }
  }
}
