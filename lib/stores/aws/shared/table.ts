/**
 * The metadata table interface. Every read is strongly consistent (PROTOCOL, invariant 6). In
 * expressions, `#x` means attribute `x` unless `names` maps it. Failures throw StoreError, with
 * `sideEffects: 'none'` only if nothing was or will be written.
 */
import { asFields } from '../../../wire/fields.ts';

export type Attribute =
  | { readonly S: string }
  | { readonly N: string }
  | { readonly B: Uint8Array }
  | { readonly BS: readonly Uint8Array[] }
  | { readonly L: readonly Attribute[] }
  | { readonly M: Item };

export interface Item {
  readonly [name: string]: Attribute;
}

/** Partition key and sort key. */
export interface ItemKey {
  readonly k: string;
  readonly s: string;
}

export interface Expression {
  readonly condition?: string;
  /** Explicit aliases, such as `{'#q0': 'qL3…'}`. */
  readonly names?: { readonly [alias: string]: string };
  readonly values?: { readonly [placeholder: string]: Attribute };
  /** For a write that is sent once, or any step of a transaction. It is not sent to the table. */
  readonly lateEffect?: LateEffect;
}

/** Why a copy of a write does no harm if it changes its item after later writes. */
export type LateEffect =
  /** The item only decides when or where work is done, so the copy delays or repeats some. */
  | 'hint'
  /** The copy at worst restores an item that nothing refers to, and that a sweep removes. */
  | 'orphan'
  /** It removes data that is never needed again. */
  | 'obsolete'
  /** A publish, receive or settlement. These are not ordered, and an unknown outcome is reported. */
  | 'concurrent'
  /** Part of a repair, which runs while the stage is stopped. */
  | 'repair';

/**
 * Why a write can be sent again after a lost response. The tests' table verifies that no copy of a write can change
 * its item later, unless the write states a {@link LateEffect}.
 */
export type ResendPolicy =
  /** It is not sent again, and the caller must determine the outcome. */
  | 'once'
  /** The condition names a version, an id or an absence that never returns. */
  | 'versioned'
  /** The condition compares with a value that only grows. */
  | 'monotonic'
  | Exclude<LateEffect, 'concurrent'>;

export interface UpdateRequest extends Expression {
  readonly key: ItemKey;
  readonly update: string;
  /** The condition holds only briefly, and a failed one is billed. So a throttled request fails instead of waiting. */
  readonly isPerishable?: boolean;
}

export interface PutRequest extends Expression {
  /** Includes the key attributes `k` and `s`. */
  readonly item: Item;
}

export interface DeleteRequest extends Expression {
  readonly key: ItemKey;
}

export type TransactionStep =
  | ({ readonly kind: 'update' } & UpdateRequest)
  | ({ readonly kind: 'put' } & PutRequest)
  | ({ readonly kind: 'delete' } & DeleteRequest)
  | ({ readonly kind: 'check' } & DeleteRequest);

/** `item` is the new item after an update, or the current item after a failed condition. */
export type WriteResult =
  | { readonly kind: 'done'; readonly item?: Item }
  | { readonly kind: 'conflict'; readonly item?: Item };

export type TransactionResult =
  | { readonly kind: 'done' }
  /** Per step: whether its condition failed, and the current item. */
  | {
      readonly kind: 'conflict';
      readonly steps: readonly { readonly conditionFailed: boolean; readonly item?: Item }[];
    };

export interface QueryRequest {
  readonly k: string;
  /** Inclusive bounds on the sort key. */
  readonly from?: string;
  readonly to?: string;
  readonly descending?: boolean;
  readonly limit?: number;
  /** The previous page's `next`. */
  readonly page?: string;
}

export interface QueryPage {
  readonly items: readonly Item[];
  /** Present if there may be more items. */
  readonly next?: string;
}

export interface Table {
  get(key: ItemKey): Promise<Item | undefined>;
  /** Reads up to 100 distinct keys. The result is unordered and omits missing items. */
  getMany(keys: readonly ItemKey[]): Promise<readonly Item[]>;
  /**
   * Like `getMany` at twice the price, but waits for transactions that are writing these items. The other reads may
   * return an item's previous value even after another item of the same transaction was seen (PROTOCOL R20).
   */
  transactGet(keys: readonly ItemKey[]): Promise<readonly Item[]>;
  query(request: QueryRequest): Promise<QueryPage>;
  /** Every item, in no order. Only for the repair: a stage's roles may not scan. */
  scan(): AsyncIterable<Item>;
  update(request: UpdateRequest, resend: ResendPolicy): Promise<WriteResult>;
  put(request: PutRequest, resend: ResendPolicy): Promise<WriteResult>;
  delete(request: DeleteRequest, resend: ResendPolicy): Promise<WriteResult>;
  /** Atomic, and idempotent for the same token. A conflict is final: if an attempt may still apply, it throws instead. */
  transact(steps: readonly TransactionStep[], token: string): Promise<TransactionResult>;
  /** Unconditional. Ignores missing items. */
  deleteMany(keys: readonly ItemKey[]): Promise<void>;
}

export function isMissingTable(error: unknown): boolean {
  return asFields(asFields(error)['cause'])['name'] === 'ResourceNotFoundException';
}
