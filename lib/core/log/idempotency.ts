/**
 * Idempotency keys. A key belongs to a publish, not to the stored message, and is remembered for a time however many
 * others follow (SPEC M9-M12).
 */

export const IDEMPOTENCY_KEY_BYTES_MAX = 255;
/** For messages with their own keys, together with their deduplication values. One conditional write checks them all. */
export const KEYS_PER_REQUEST_MAX = 100;

export const WINDOW_MS_MIN = 1_000;
export const WINDOW_MS_DEFAULT = 86_400_000;
export const WINDOW_MS_MAX = 30 * 86_400_000;

export interface MessageKey {
  /** The message's index in the request. */
  readonly index: number;
  readonly key: string;
}

/** One key for the whole request, or the keys of some messages, sorted by index. Both kinds match each other. */
export type Idempotency =
  | {
      readonly kind: 'request';
      readonly key: string;
      /** A new key is recorded together with its {@link wholeBatchKey}. */
      readonly isWholeBatch?: true;
    }
  | { readonly kind: 'messages'; readonly keys: readonly MessageKey[] };

export interface RecordedKey {
  readonly key: string;
  readonly expiresMs: number;
}

/** A stream's recorded keys. May include expired ones. */
export interface KeyRecords {
  expiryOf(key: string): number | undefined;
}

export const NO_KEYS: KeyRecords = { expiryOf: () => undefined };

export function keysOf(idempotency: Idempotency | undefined): readonly string[] {
  if (idempotency === undefined) return [];
  if (idempotency.kind === 'messages') return idempotency.keys.map(({ key }) => key);
  const { key, isWholeBatch } = idempotency;
  return isWholeBatch ? [key, wholeBatchKey(key)] : [key];
}

/** Records that a delayed exchange took every message of the request with this key. It is too long to be a user's key. */
export function wholeBatchKey(key: string): string {
  return '*'.repeat(IDEMPOTENCY_KEY_BYTES_MAX) + key;
}

export function recordedAmong(
  records: KeyRecords,
  keys: readonly string[],
): readonly RecordedKey[] {
  return keys.flatMap((key) => {
    const expiresMs = records.expiryOf(key);
    return expiresMs === undefined ? [] : [{ key, expiresMs }];
  });
}

/** The key that protects the message: its own, or that of its request. */
export function keyAt(idempotency: Idempotency | undefined, index: number): string | undefined {
  if (idempotency?.kind !== 'messages') return idempotency?.key;
  return idempotency.keys.find((one) => one.index === index)?.key;
}

export function hasKey(idempotency: Idempotency | undefined, index: number): boolean {
  return keyAt(idempotency, index) !== undefined;
}

/** The number of messages that a key protects, in a request of `count`. */
export function countKeyed(idempotency: Idempotency | undefined, count: number): number {
  if (idempotency === undefined) return 0;
  return idempotency.kind === 'request' ? count : idempotency.keys.length;
}

/** The keys of the messages at these ascending indexes, numbered as in a request of only those messages. */
export function idempotencyAmong(
  idempotency: Idempotency | undefined,
  indexes: readonly number[],
): Idempotency | undefined {
  if (idempotency?.kind !== 'messages') return idempotency;
  const byIndex = new Map(idempotency.keys.map(({ index, key }) => [index, key]));
  const keys = indexes.flatMap((original, index) => {
    const key = byIndex.get(original);
    return key === undefined ? [] : [{ index, key }];
  });
  return keys.length === 0 ? undefined : { kind: 'messages', keys };
}

export interface KeyCheck {
  /** The ascending indexes of the messages that repeat a key. */
  readonly repeats: readonly number[];
  readonly recorded: readonly RecordedKey[];
}

export const NOTHING_KEYED: KeyCheck = { repeats: [], recorded: [] };

interface KeyedRequest {
  /** Checks the messages in [from, count). */
  readonly from: number;
  readonly count: number;
  readonly nowMs: number;
  readonly windowMs: number;
}

/** Also detects repeats within the request. A repeat does not extend the window. */
export function checkKeys(
  idempotency: Idempotency,
  records: KeyRecords,
  { from, count, nowMs, windowMs }: KeyedRequest,
): KeyCheck {
  const ledger = new KeyLedger(records);
  const isRepeat = (key: string): boolean => {
    if (nowMs < (ledger.expiryOf(key) ?? 0)) return true;
    ledger.record([{ key, expiresMs: nowMs + windowMs }]);
    return false;
  };
  const repeats =
    idempotency.kind === 'request'
      ? Array.from({ length: isRepeat(idempotency.key) ? count - from : 0 }, (_, at) => from + at)
      : idempotency.keys.flatMap(({ index, key }) => (index >= from && isRepeat(key) ? index : []));
  if (idempotency.kind === 'request' && idempotency.isWholeBatch && repeats.length === 0)
    ledger.record([{ key: wholeBatchKey(idempotency.key), expiresMs: nowMs + windowMs }]);
  return { repeats, recorded: ledger.recorded };
}

/** Overlays uncommitted keys on the stored ones. */
export class KeyLedger implements KeyRecords {
  readonly #base: KeyRecords;
  readonly #recorded: RecordedKey[] = [];
  #expiries: Map<string, number> | undefined;

  constructor(base: KeyRecords) {
    this.#base = base;
  }

  get recorded(): readonly RecordedKey[] {
    return this.#recorded;
  }

  expiryOf(key: string): number | undefined {
    return this.#expiries?.get(key) ?? this.#base.expiryOf(key);
  }

  record(keys: readonly RecordedKey[]): void {
    for (const one of keys) {
      this.#recorded.push(one);
      this.#expiries ??= new Map();
      this.#expiries.set(one.key, one.expiresMs);
    }
  }
}
