/**
 * The manifests are one numbered sequence. Each is created only if absent, so of two runs only one can add the next.
 * Each has what happened since the one before, and either the whole state or the changes to it (SPEC AR12).
 * A file is reserved in one manifest, then written, and recorded in a later one (SPEC AR4, AR7).
 */
import { REQUESTS_AT_ONCE } from './at-once.ts';
import { type ArchiveStore, sha256 } from './stored-files.ts';

export const MANIFESTS = 'manifests/';

/** In format 1, every manifest has the whole state. */
export const FORMAT = 2;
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
  /** Nothing of the stream can expire before this day has passed the age. Absent until an expiry has listed its files. */
  oldest_day?: string;
}

export type EventDetails =
  | {
      readonly kind: 'gap';
      readonly first: number;
      readonly next: number;
      readonly missing: number;
    }
  | { readonly kind: 'restored'; readonly next: number }
  | { readonly kind: 'vanished' }
  | { readonly kind: 'erased' }
  | {
      readonly kind: 'expired';
      /** The files of earlier days that earlier manifests record are removed, or will be once they have no lock. */
      readonly before: string;
    }
  | {
      readonly kind: 'accepted';
      /** It covers the stream's gaps and vanishing in the manifests up to this number. */
      readonly through: number;
      readonly missing_files: readonly string[];
    };

export type ArchiveEvent = EventDetails & { readonly stream: string; readonly stream_id: string };

export interface ArchiveState {
  readonly streams: StreamPosition[];
  /** That of the first run's service. */
  store_id?: string;
  /** The first that a run saw, or the last that was adopted. */
  copy_id?: string;
  /** The age that was last set. */
  max_age_ms?: number;
  /** The `created_at` of the first run's newest stream. A later stream is expected from offset 0. */
  began_at?: number;
  /** The id of the last stream that a run began before its time ran out. */
  stopped_at?: string | undefined;
  /** The events with which no run has ended yet. */
  unreported: ArchiveEvent[];
}

export interface StateChanges extends Omit<ArchiveState, 'unreported'> {
  /** Only those that have changed. The other fields are complete. */
  readonly streams: StreamPosition[];
  /** The number of the last manifest with the whole state. */
  readonly base: number;
  /** How many of the newest events that a run reports are still unreported. */
  readonly unreported_count: number;
}

export type Manifest = ManifestEntry &
  ({ readonly state: ArchiveState } | { readonly changes: StateChanges });

export interface ManifestEntry {
  readonly format: number;
  readonly number: number;
  readonly id: string;
  readonly written_at: string;
  readonly previous_sha256: string | null;
  readonly files: readonly FileRecord[];
  readonly events: readonly ArchiveEvent[];
}

export interface StoredManifest {
  readonly number: number;
  /** Undefined if the file is missing. */
  readonly bytes: Buffer | undefined;
}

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

/** Returns the number of the newest manifest. */
export async function requireManifests(store: ArchiveStore): Promise<number> {
  const number = await newestNumber(store);
  if (number === 0) throw new Error(`the destination has nothing in ${MANIFESTS}; check its name`);
  return number;
}

/** The second line is the digest of the first, because nothing else vouches for the newest manifest. */
export function withDigest(line: string): Buffer {
  return Buffer.from(`${line}\n{"sha256":"${sha256(line)}"}\n`);
}

/** Undefined if it was changed. */
export function parseManifest(bytes: Buffer): Manifest | undefined {
  const line = bytes.toString('utf8', 0, bytes.indexOf('\n'));
  if (!withDigest(line).equals(bytes)) return undefined;
  const manifest: Manifest = JSON.parse(line);
  if (manifest.format > FORMAT)
    throw new Error('a newer release of Varve has written to this archive; update this one');
  return manifest;
}

/** Yields the manifests from `newest` down to `oldest`, and downloads several at once. */
export async function* readManifests(
  store: ArchiveStore,
  newest: number,
  oldest = 1,
): AsyncGenerator<StoredManifest> {
  for (let top = newest; top >= oldest; top -= REQUESTS_AT_ONCE) {
    const length = Math.min(REQUESTS_AT_ONCE, top - oldest + 1);
    const numbers = Array.from({ length }, (_, index) => top - index);
    yield* await Promise.all(
      numbers.map(async (number) => ({ number, bytes: await store.read(manifestPath(number)) })),
    );
  }
}
