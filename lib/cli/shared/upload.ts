/**
 * Sends numbered lines in order, one request at a time, and tracks how far the input is stored.
 * Line numbers serve as publishing ids, which makes retries and resumed runs idempotent.
 */

import { KEY_REUSED } from '../../client/publish/idempotency.ts';
import type { OutgoingMessage } from '../../client/publish/outgoing-message.ts';
import { culprit } from '../../client/publish/publish-batch.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { asFields } from '../../wire/fields.ts';

export interface Line {
  readonly number: number;
  readonly message: OutgoingMessage;
}

export interface Totals {
  stored: number;
  duplicates: number;
  delayed: number;
  unrouted: number;
}

export type Send = (lines: readonly Line[]) => Promise<Partial<Totals>>;

export class LineError extends Error {
  readonly line: number;

  constructor(line: number, { cause }: ErrorOptions) {
    super(String(asFields(cause)['message'] ?? ''), { cause });
    this.line = line;
  }
}

export class Upload {
  readonly totals: Totals = { stored: 0, duplicates: 0, delayed: 0, unrouted: 0 };
  /** Every line up to this one was accepted. */
  through = 0;
  readonly #send: Send;
  #batchMax: number;

  constructor(send: Send, batchMax: number) {
    this.#send = send;
    this.#batchMax = batchMax;
  }

  async send(lines: readonly Line[]): Promise<void> {
    for (let start = 0; start < lines.length;) {
      const batch = lines.slice(start, start + this.#batchMax);
      try {
        const counts = await this.#send(batch);
        for (const name of Object.keys(this.totals) as (keyof Totals)[])
          this.totals[name] += counts[name] ?? 0;
        this.through = batch.at(-1)?.number ?? this.through;
        start += batch.length;
      } catch (error) {
        if (!isRejectedContent(error)) throw withLine(error, batch);
        if (batch.length === 1) throw new LineError(batch[0]?.number ?? 0, { cause: error });
        // Halving finds either a batch size that the destination accepts or the first bad line.
        this.#batchMax = Math.ceil(batch.length / 2);
      }
    }
  }
}

/** Names the line with a reused key, where other destinations have stored their share of the batch. */
function withLine(error: unknown, batch: readonly Line[]): unknown {
  if (!(error instanceof ClientError) || error.code !== KEY_REUSED) return error;
  const line = batch[culprit(error, batch.length) ?? 0];
  return new LineError(line?.number ?? 0, { cause: error });
}

function isRejectedContent(error: unknown): boolean {
  if (!(error instanceof ClientError) || error.sideEffects !== 'none') return false;
  return (
    [400, 413, 422].includes(error.status ?? 0) ||
    ['message_too_large', 'invalid_request', 'no_route', KEY_REUSED].includes(error.code)
  );
}
