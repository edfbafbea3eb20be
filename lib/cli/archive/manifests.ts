/**
 * The manifests are one numbered sequence. Each is created only if absent, so of two runs only one can add the next.
 * Each has what happened since the one before, and the position of every stream, so a run loads only the newest.
 * A file is reserved in one manifest, then written, and recorded in a later one (SPEC AR4, AR7).
 */
import { randomUUID } from 'node:crypto';
import { type ArchiveStore, DATA, sha256 } from './stored-files.ts';

export const MANIFESTS = 'manifests/';

const FORMAT = 1;
/** Names count down, because S3 lists only upwards. They all start with a 9. */
const NAME_BASE = 1_000_000_000_000;

/** The offsets from `first` up to `next` belong in this file, and in no other. */
export interface Reservation {
  readonly path: string;
  readonly source_id: string;
  readonly first: number;
  readonly next: number;
}

export interface FileRecord extends Reservation {
  readonly stream_id: string;
  readonly rows: number;
  readonly sha256: string;
}

export interface StreamPosition {
  readonly name: string;
  readonly stream_id: string;
  readonly super_stream?: string | undefined;
  /** Both are absent until the stream was read. */
  source_id?: string | undefined;
  next?: number;
  rollbacks?: number;
  /** The files that may or may not exist yet. */
  reserved: Reservation[];
  vanished?: true | undefined;
  /** The files that manifests below this number record were erased, except those without rows. */
  erased_before?: number;
}

type EventDetails =
  | {
      readonly kind: 'gap';
      readonly first: number;
      readonly next: number;
      readonly missing: number;
    }
  | { readonly kind: 'restored'; readonly next: number }
  | { readonly kind: 'vanished' | 'erased' };

export type ArchiveEvent = EventDetails & { readonly stream: string; readonly stream_id: string };

export interface ArchiveState {
  readonly streams: StreamPosition[];
  /** That of the first run's service. */
  store_id?: string;
  /** The `created_at` of the first run's newest stream. A later stream is expected from offset 0. */
  began_at?: number;
  /** The id of the last stream that a run began before its time ran out. */
  stopped_at?: string | undefined;
  /** The events with which no run has ended yet. */
  unreported: ArchiveEvent[];
}

export interface Manifest {
  readonly format: number;
  readonly number: number;
  readonly id: string;
  readonly written_at: string;
  readonly previous_sha256: string | null;
  readonly files: readonly FileRecord[];
  readonly events: readonly ArchiveEvent[];
  readonly state: ArchiveState;
}

/** Another run has added a manifest, so this one must start again from that. */
export class Overtaken extends Error {}

export function manifestPath(number: number): string {
  return `${MANIFESTS}${NAME_BASE - number}.jsonl`;
}

/** Undefined for any other file. */
export function manifestNumber(path: string): number | undefined {
  const [, digits] = /^manifests\/(9\d{11})\.jsonl$/.exec(path) ?? [];
  return digits === undefined ? undefined : NAME_BASE - Number(digits);
}

/** Zero if there is none. */
export async function newestNumber(store: ArchiveStore): Promise<number> {
  const path = await store.first(MANIFESTS, '9');
  if (path === undefined) return 0;
  const number = manifestNumber(path);
  if (number === undefined) throw new Error(`${path} is not a manifest; move it elsewhere`);
  return number;
}

/** The second line is the digest of the first, because nothing else vouches for the newest manifest. */
function withDigest(line: string): Buffer {
  return Buffer.from(`${line}\n{"sha256":"${sha256(line)}"}\n`);
}

/** Undefined if it was changed. */
export function parseManifest(bytes: Buffer): Manifest | undefined {
  const line = bytes.toString('utf8', 0, bytes.indexOf('\n'));
  if (!withDigest(line).equals(bytes)) return undefined;
  const manifest: Manifest = JSON.parse(line);
  if (manifest.format !== FORMAT)
    throw new Error('a newer release of Varve has written to this archive; update this one');
  return manifest;
}

/** The newest manifest's state, and the changes for the next. */
export class Journal {
  readonly state: ArchiveState;
  readonly #store: ArchiveStore;
  #number: number;
  #digest: string | null;
  #savedState: string;
  readonly #files: FileRecord[] = [];
  readonly #events: ArchiveEvent[] = [];

  private constructor(store: ArchiveStore, newest?: Manifest, digest: string | null = null) {
    this.state = newest?.state ?? { streams: [], unreported: [] };
    this.#store = store;
    this.#number = newest?.number ?? 0;
    this.#digest = digest;
    this.#savedState = JSON.stringify(this.state);
  }

  static async load(store: ArchiveStore): Promise<Journal> {
    let number = await newestNumber(store);
    if (number === 0) {
      if ((await store.first(DATA)) === undefined) return new Journal(store);
      // Another first run may have begun meanwhile.
      number = await newestNumber(store);
    }
    if (number === 0)
      throw new Error(
        `the destination has files in ${DATA} but no manifest; put back ${MANIFESTS}, or choose another destination`,
      );
    const bytes = await store.read(manifestPath(number));
    const manifest = bytes && parseManifest(bytes);
    if (!bytes || manifest?.number !== number)
      throw new Error(`${manifestPath(number)} was changed; put back the original`);
    return new Journal(store, manifest, sha256(bytes));
  }

  get nextNumber(): number {
    return this.#number + 1;
  }

  recordFile(stream: StreamPosition, file: Omit<FileRecord, 'stream_id'>): void {
    stream.reserved = stream.reserved.filter(({ path }) => path !== file.path);
    this.#files.push({ ...file, stream_id: stream.stream_id });
  }

  recordEvent({ name, stream_id }: StreamPosition, details: EventDetails): void {
    const event = { ...details, stream: name, stream_id };
    this.#events.push(event);
    if (event.kind !== 'erased') this.state.unreported.push(event);
  }

  /** Saves the changes up to this call, if there are any. Calls must not overlap, and none may follow a failure. */
  async commit(): Promise<void> {
    const state = JSON.stringify(this.state);
    if (state === this.#savedState && this.#files.length + this.#events.length === 0) return;
    const manifest: Manifest = {
      format: FORMAT,
      number: this.nextNumber,
      id: randomUUID(),
      written_at: new Date().toISOString(),
      previous_sha256: this.#digest,
      files: this.#files.splice(0),
      events: this.#events.splice(0),
      state: this.state,
    };
    const path = manifestPath(manifest.number);
    const bytes = withDigest(JSON.stringify(manifest));
    const isCreated = await this.#store.create(path, bytes);
    // After a lost response, the retry finds this run's own manifest.
    if (!isCreated && !(await this.#store.read(path))?.equals(bytes)) throw new Overtaken();
    this.#number = manifest.number;
    this.#digest = sha256(bytes);
    this.#savedState = state;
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
