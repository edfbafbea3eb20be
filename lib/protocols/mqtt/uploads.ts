/**
 * Bounds the memory of incomplete packets (SPEC MT17). More than one read of a socket needs room in a pool, or else
 * a turn. Turns let packets complete when the pool is full. While others wait for one, a packet must keep arriving.
 */
import type { Clock } from '../../ports/clock.ts';
import { type Turn, UploadTurns } from '../sockets/upload-turns.ts';

/** One read of a socket, so that stalled uploads delay no ordinary packet. */
const EXEMPT_BYTES = 64 * 1024;
/** With a packet of the largest size for each turn, uploads then hold about twice this much. */
const POOL_BYTES = 32 * 1024 * 1024;
const TURNS = 32;
/** An upload has stalled if it takes longer than `ms` for this many bytes. */
const PROGRESS = { bytes: 4096, ms: 1_000 };
const CHECK_EVERY_MS = 100;

export interface Uploader {
  /** Its user and address. Uploads from one source tend to stall together. */
  readonly source: string;
  /** The server has paused reading for its own reasons. */
  readonly isWaiting: boolean;
  /** It may read again. */
  regulate(): void;
  closeStalled(): void;
}

interface Upload {
  pooledBytes: number;
  turn?: Turn;
  /** Its size and the time when it last made progress. */
  progress: { readonly bytes: number; readonly ms: number };
}

export class Uploads {
  readonly #uploads = new Map<Uploader, Upload>();
  readonly #turns = new UploadTurns(TURNS);
  readonly #clock: Clock;
  readonly #takeTurn: () => Promise<void>;
  #pooledBytes = 0;
  #isWatching = false;
  #prefersNewest = false;

  constructor(clock: Clock, takeTurn: () => Promise<void>) {
    this.#takeTurn = takeTurn;
    this.#clock = clock;
  }

  has(uploader: Uploader): boolean {
    return this.#uploads.has(uploader);
  }

  awaitsTurn(uploader: Uploader): boolean {
    return this.#uploads.get(uploader)?.turn?.isGranted === false;
  }

  /** Records how much of an incomplete packet the connection holds. */
  hold(uploader: Uploader, heldBytes: number): void {
    const bytes = heldBytes - EXEMPT_BYTES;
    if (bytes <= 0) return void this.end(uploader);
    const progress = { bytes, ms: this.#clock.elapsedMs() };
    const upload = this.#uploads.getOrInsert(uploader, { pooledBytes: 0, progress });
    if (bytes >= upload.progress.bytes + PROGRESS.bytes) upload.progress = progress;
    if (!upload.turn && this.#pooledBytes - upload.pooledBytes + bytes <= POOL_BYTES)
      return void this.#pool(upload, bytes);
    upload.turn ??= this.#turns.take(() => uploader.regulate());
    if (upload.turn.isGranted) this.#pool(upload, 0);
    else if (!this.#isWatching) this.#watch();
  }

  /** The time for which the server did not read is no stall. */
  resume(uploader: Uploader): void {
    const upload = this.#uploads.get(uploader);
    if (upload) upload.progress = { ...upload.progress, ms: this.#clock.elapsedMs() };
  }

  end(uploader: Uploader, next?: Turn): void {
    const upload = this.#uploads.get(uploader);
    if (!upload) return;
    this.#uploads.delete(uploader);
    this.#pool(upload, 0);
    upload.turn?.end(next);
  }

  #pool(upload: Upload, bytes: number): void {
    this.#pooledBytes += bytes - upload.pooledBytes;
    upload.pooledBytes = bytes;
  }

  /** Reads the sockets before each check, because a busy server would take its own pause for a stall. */
  #watch(): void {
    this.#isWatching = this.#turns.hasWaiting;
    if (!this.#isWatching) return;
    const stalledMs = this.#clock.elapsedMs() - PROGRESS.ms;
    void this.#takeTurn().then(() => this.#closeStalled(stalledMs));
    this.#clock.alarm(CHECK_EVERY_MS, () => this.#watch());
  }

  #closeStalled(stalledMs: number): void {
    for (const [uploader, { progress, turn }] of this.#uploads) {
      if (!this.#turns.hasWaiting) return;
      if (progress.ms > stalledMs || uploader.isWaiting) continue;
      this.end(uploader, turn && this.#chooseSuccessor());
      uploader.closeStalled();
    }
  }

  /**
   * Only reading shows which of the waiting uploads have stalled too. So that a crowd of them does not come first, this
   * takes those from the sources with the fewest, and of these the newest and the oldest alternately.
   */
  #chooseSuccessor(): Turn | undefined {
    const waiting = [...this.#uploads].filter(([, { turn }]) => turn?.isGranted === false);
    const bySource = [...Map.groupBy(waiting, ([{ source }]) => source).values()];
    const fewest = Math.min(...bySource.map(({ length }) => length));
    const candidates = bySource.filter(({ length }) => length === fewest).flat();
    this.#prefersNewest = !this.#prefersNewest;
    const [, upload] = candidates.at(this.#prefersNewest ? -1 : 0) ?? [];
    return upload?.turn;
  }
}
