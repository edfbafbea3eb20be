/** Nack options, and the error that a handler throws to set them (SPEC S7). */

import type { Duration } from './group-settings.ts';

export interface NackOptions {
  /** Redelivers after this delay (at most 30 days) without counting a failure. Default: the `backoff` setting. */
  readonly delay?: Duration | undefined;
  /** Marks the message dead immediately. */
  readonly terminal?: boolean | undefined;
}

export interface Rejection extends NackOptions {
  /** Shown in the group's deliveries and in the dead letter. Truncated to 255 bytes. */
  readonly reason?: string | undefined;
}

/** Throw this from a handler to override the retry policy for one message. */
export class Nack extends Error {
  override readonly name = 'Nack';
  readonly options: NackOptions;

  constructor(reason: string, options: NackOptions = {}) {
    super(reason);
    this.options = options;
  }
}

/** Never throws, whatever a handler threw. */
export function rejectionOf(thrown: unknown): Rejection {
  try {
    const reason = String(thrown instanceof Error ? thrown.message || thrown.name : thrown);
    return JSON.parse(JSON.stringify({ ...(thrown instanceof Nack && thrown.options), reason }));
  } catch {
    return { reason: 'the handler threw a value that cannot be described' };
  }
}

const REASON_BYTES_MAX = 255;

export function writeRejection({ delay, terminal, reason = '' }: Rejection): object {
  const text = reason.toWellFormed();
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(REASON_BYTES_MAX));
  return { delay, terminal, reason: text.slice(0, read) };
}

export function writeRequeue({ terminal, ...rejection }: Rejection): object {
  const { delay, reason } = Object(writeRejection(rejection));
  return { requeue: !terminal, delay, reason: reason || undefined };
}
