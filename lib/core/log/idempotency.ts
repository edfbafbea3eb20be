/**
 * Idempotency keys. A key belongs to a publish, not to the stored message, and is remembered for a time however many
 * others follow. It names one message, which a digest stands for (SPEC M9-M12, M16-M18).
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

export interface DigestedKey {
  readonly key: string;
  /** 32 bits of the body, key and routing key of each message that the key covers. */
  readonly digest: number;
}

/** One key for the whole request, or the keys of some messages, sorted by index. Both kinds match each other. */
export type Idempotency = {
  /** What becomes of another message with a known key: a duplicate, or a message of its own. By default it is refused. */
  readonly onReuse?: 'keep_first' | 'keep_both';
} & (
  | (DigestedKey & {
      readonly kind: 'request';
      /** A new key is recorded together with its {@link wholeBatchKey}. */
      readonly isWholeBatch?: true;
    })
  | { readonly kind: 'messages'; readonly keys: readonly (MessageKey & DigestedKey)[] }
);

export interface KeyRecord {
  readonly expiresMs: number;
  /** Releases before 0.13.0 recorded none. Such a key matches any message. */
  readonly digest?: number | undefined;
}

export interface RecordedKey extends KeyRecord {
  readonly key: string;
}

/** A stream's recorded keys. May include expired ones. */
export interface KeyRecords {
  recordOf(key: string): KeyRecord | undefined;
}

export const NO_KEYS: KeyRecords = { recordOf: () => undefined };

/** Every key that a check of the request may look up. */
export function keysOf(idempotency: Idempotency | undefined): readonly string[] {
  if (idempotency === undefined) return [];
  if (idempotency.kind === 'messages') return idempotency.keys.map(({ key }) => key);
  const { key, isWholeBatch, onReuse } = idempotency;
  if (onReuse === 'keep_both') return [key, variantKey(idempotency)];
  return isWholeBatch ? [key, wholeBatchKey(key)] : [key];
}

/** Records that a delayed exchange took every message of the request with this key. It is too long to be a user's key. */
export function wholeBatchKey(key: string): string {
  return '*'.repeat(IDEMPOTENCY_KEY_BYTES_MAX) + key;
}

/** Names a further message with a known key, under `keep_both`. It is too long to be a user's key. */
export function variantKey({ key, digest }: DigestedKey): string {
  return `${'+'.repeat(IDEMPOTENCY_KEY_BYTES_MAX)}${digest} ${key}`;
}

export function recordedAmong(
  records: KeyRecords,
  keys: readonly string[],
): readonly RecordedKey[] {
  return keys.flatMap((key) => {
    const record = records.recordOf(key);
    return record === undefined
      ? []
      : [{ key, expiresMs: record.expiresMs, digest: record.digest }];
  });
}

/** The key that protects the message: its own, or that of its request. */
export function keyAt(idempotency: Idempotency | undefined, index: number): string | undefined {
  if (idempotency?.kind !== 'messages') return idempotency?.key;
  return idempotency.keys.find((one) => one.index === index)?.key;
}

/** Tells the message from any other that is stored with an idempotency key. */
export function identityAt(
  idempotency: Idempotency | undefined,
  index: number,
): string | undefined {
  const isShared = idempotency?.kind === 'request' && idempotency.onReuse === 'keep_both';
  return isShared ? variantKey(idempotency) : keyAt(idempotency, index);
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
  const byIndex = new Map(idempotency.keys.map((one) => [one.index, one]));
  const keys = indexes.flatMap((original, index) => {
    const one = byIndex.get(original);
    return one === undefined ? [] : [{ ...one, index }];
  });
  return keys.length === 0 ? undefined : { ...idempotency, keys };
}

/** A key that already names another message. */
export interface ReusedKey {
  readonly key: string;
  /** The message's index in the request. Absent for the key of a request. */
  readonly index?: number;
  /** The other message is not stored, but comes earlier in this request. */
  readonly isInRequest?: true;
}

export interface KeyCheck {
  /** The ascending indexes of the messages that repeat a key. */
  readonly repeats: readonly number[];
  readonly recorded: readonly RecordedKey[];
  /** Any of these refuses the request. */
  readonly reused: readonly ReusedKey[];
}

export const NOTHING_KEYED: KeyCheck = { repeats: [], recorded: [], reused: [] };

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
  request: KeyedRequest,
): KeyCheck {
  return idempotency.kind === 'request'
    ? checkRequestKey(idempotency, records, request)
    : checkMessageKeys(idempotency, records, request);
}

function checkRequestKey(
  idempotency: Extract<Idempotency, { kind: 'request' }>,
  records: KeyRecords,
  { from, count, nowMs, windowMs }: KeyedRequest,
): KeyCheck {
  const { digest, onReuse, isWholeBatch } = idempotency;
  const key = onReuse === 'keep_both' ? ownKey(idempotency, records, nowMs) : idempotency.key;
  const use = useOf({ key, digest }, records, nowMs);
  if (use === 'first') {
    const keys = isWholeBatch ? [key, wholeBatchKey(key)] : [key];
    const recorded = keys.map((one) => ({ key: one, digest, expiresMs: nowMs + windowMs }));
    return { ...NOTHING_KEYED, recorded };
  }
  if (use === 'reuse' && onReuse !== 'keep_first') return { ...NOTHING_KEYED, reused: [{ key }] };
  return { ...NOTHING_KEYED, repeats: Array.from({ length: count - from }, (_, at) => from + at) };
}

/** The first message gets the plain key, which every other publish looks up. A variant can outlast that key. */
function ownKey(sent: DigestedKey, records: KeyRecords, nowMs: number): string {
  const variant = { ...sent, key: variantKey(sent) };
  const isVariant =
    useOf(sent, records, nowMs) === 'reuse' || useOf(variant, records, nowMs) === 'repeat';
  return isVariant ? variant.key : sent.key;
}

function checkMessageKeys(
  { keys, onReuse }: Extract<Idempotency, { kind: 'messages' }>,
  records: KeyRecords,
  { from, nowMs, windowMs }: KeyedRequest,
): KeyCheck {
  const ledger = new KeyLedger(records);
  const repeats: number[] = [];
  const reused: ReusedKey[] = [];
  for (const sent of keys) {
    const { index, key, digest } = sent;
    if (index < from) continue;
    const use = useOf(sent, ledger, nowMs);
    if (use === 'first') ledger.record([{ key, digest, expiresMs: nowMs + windowMs }]);
    else if (use === 'repeat' || onReuse === 'keep_first') repeats.push(index);
    else if (useOf(sent, records, nowMs) === 'reuse') reused.push({ index, key });
    else reused.push({ index, key, isInRequest: true });
  }
  return { repeats, recorded: ledger.recorded, reused };
}

function useOf(
  { key, digest }: DigestedKey,
  records: KeyRecords,
  nowMs: number,
): 'first' | 'repeat' | 'reuse' {
  const record = records.recordOf(key);
  if (record === undefined || nowMs >= record.expiresMs) return 'first';
  return (record.digest ?? digest) === digest ? 'repeat' : 'reuse';
}

/** Overlays uncommitted keys on the stored ones. */
export class KeyLedger implements KeyRecords {
  readonly #base: KeyRecords;
  readonly #recorded: RecordedKey[] = [];
  #byKey: Map<string, KeyRecord> | undefined;

  constructor(base: KeyRecords) {
    this.#base = base;
  }

  get recorded(): readonly RecordedKey[] {
    return this.#recorded;
  }

  recordOf(key: string): KeyRecord | undefined {
    return this.#byKey?.get(key) ?? this.#base.recordOf(key);
  }

  record(keys: readonly RecordedKey[]): void {
    for (const one of keys) {
      this.#recorded.push(one);
      this.#byKey ??= new Map();
      this.#byKey.set(one.key, one);
    }
  }
}
