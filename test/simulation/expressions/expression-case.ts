/** An expression test case, for both this evaluator and a real or emulated table. */
import type {
  Attribute,
  Expression,
  Item,
  TransactionStep,
} from '../../../lib/stores/aws/shared/table.ts';

export interface ExpressionCase extends Expression {
  readonly name: string;
  /** The item without its key. Omit for a missing item. */
  readonly item?: Item;
  /** Absent when only the condition matters. */
  readonly update?: string;
  readonly outcome: Outcome;
  /** Set if an emulator is known to differ from DynamoDB. */
  readonly emulators?: 'differ';
}

export type Outcome =
  /** `item` is the expected result without its key, if it matters. */
  | { readonly kind: 'done'; readonly item?: Item }
  | { readonly kind: 'conflict' }
  | { readonly kind: 'invalid'; readonly says: RegExp };

export const DONE: Outcome = { kind: 'done' };
export const REFUSED: Outcome = { kind: 'conflict' };

export function leaves(item: Item): Outcome {
  return { kind: 'done', item };
}

export function invalid(says: RegExp): Outcome {
  return { kind: 'invalid', says };
}

export const KEY = { k: 'T=a', s: 't' };
export const KEY_ATTRIBUTES: Item = { k: { S: KEY.k }, s: { S: KEY.s } };

/** Builds the case's update. A case with only a condition writes a marker. */
export function stepOf(expressionCase: ExpressionCase): TransactionStep & { kind: 'update' } {
  const { update, condition, names, values } = expressionCase;
  const isMarked = update === undefined;
  return {
    kind: 'update',
    key: KEY,
    update: update ?? 'SET #mark = :mark',
    ...(condition !== undefined && { condition }),
    ...(names !== undefined && { names }),
    ...((values !== undefined || isMarked) && {
      values: { ...values, ...(isMarked && { ':mark': S('seen') }) },
    }),
  };
}

export function S(text: string): Attribute {
  return { S: text };
}

export function N(number: number | string): Attribute {
  return { N: String(number) };
}

export function B(...bytes: readonly number[]): Attribute {
  return { B: Uint8Array.from(bytes) };
}

export function BS(...members: readonly (readonly number[])[]): Attribute {
  return { BS: members.map((member) => Uint8Array.from(member)) };
}

export function L(...elements: readonly Attribute[]): Attribute {
  return { L: elements };
}

export function M(entries: Item): Attribute {
  return { M: entries };
}
