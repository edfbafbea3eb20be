/** Finds different rows of one input that have the same idempotency key, since only the first is stored. */

import { createHash } from 'node:crypto';
import type { OutgoingMessage } from '../../client/publish/outgoing-message.ts';
import { quote } from '../../core/quote.ts';

const REMEMBERED_KEYS_MAX = 50_000;
const WARNINGS_MAX = 10;

interface FirstRow {
  readonly number: number;
  readonly hash: string;
}

export class SharedKeys {
  readonly #unit: string;
  readonly #warn: (message: string) => void;
  #recent = new Map<string, FirstRow>();
  /** Replaced by `#recent` when that is full. */
  #older = new Map<string, FirstRow>();
  #count = 0;

  constructor(unit: string, warn: (message: string) => void) {
    this.#unit = unit;
    this.#warn = warn;
  }

  check(
    { idempotencyKey, body }: OutgoingMessage & { readonly body: Buffer },
    number: number,
  ): void {
    if (idempotencyKey === undefined) return;
    const key = String(idempotencyKey);
    const hash = createHash('sha256').update(body).digest('base64');
    const first = this.#recent.get(key) ?? this.#older.get(key) ?? { number, hash };
    if (this.#recent.size === REMEMBERED_KEYS_MAX) {
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    this.#recent.set(key, first);
    if (first.hash === hash) return;
    this.#count++;
    if (this.#count > WARNINGS_MAX) return;
    this.#warn(
      `${this.#unit}s ${first.number} and ${number} differ but share the idempotency key ${quote(key)}, so the later one counts as a duplicate; correct it, or give --idempotency-key-field a unique field`,
    );
  }

  finish(): void {
    if (this.#count > WARNINGS_MAX)
      this.#warn(`in all, ${this.#count} ${this.#unit}s differ from an earlier one with their key`);
  }
}
