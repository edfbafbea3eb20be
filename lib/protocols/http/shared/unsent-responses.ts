/**
 * Limits the memory held by responses that clients do not read. Above the limit pages shrink instead of
 * blocking, which readers tolerate because `max_bytes` is only an upper bound.
 */
import type { Socket } from 'node:net';
import { READ_BYTES_MAX } from '../../../core/log/limits.ts';

const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** Fits in the kernel's socket buffer. */
const PAGE_BYTES_UNDER_PRESSURE = 64 * 1024;
/** A recount visits every connection, so it is rate-limited. */
const RECOUNT_MS = 50;

export interface UnsentResponses {
  /** Tracks a connection until it closes. A set of responses would keep many finished ones until a full garbage collection. */
  watch(socket: Socket): void;
  /** The current page size limit. Report each page built with `add`. */
  pageBytesMax(): number;
  add(bytes: number): void;
}

export interface UnsentOptions {
  readonly heldBytesMax?: number;
  readonly nowMs?: () => number;
}

export function createUnsentResponses(options: UnsentOptions = {}): UnsentResponses {
  const { heldBytesMax = HELD_BYTES_MAX, nowMs = () => performance.now() } = options;
  const open = new Set<Socket>();
  /** An upper bound: only a recount lowers it. */
  let heldBytes = 0;
  let refreshedMs = Number.NEGATIVE_INFINITY;

  function refresh(): void {
    refreshedMs = nowMs();
    heldBytes = 0;
    for (const { writableLength } of open) heldBytes += writableLength;
  }

  return {
    watch(socket) {
      if (open.has(socket) || socket.destroyed) return;
      open.add(socket);
      socket.once('close', () => open.delete(socket));
    },
    pageBytesMax() {
      if (heldBytes > heldBytesMax && nowMs() - refreshedMs >= RECOUNT_MS) refresh();
      return heldBytes > heldBytesMax ? PAGE_BYTES_UNDER_PRESSURE : READ_BYTES_MAX;
    },
    add(bytes) {
      heldBytes += bytes;
    },
  };
}
