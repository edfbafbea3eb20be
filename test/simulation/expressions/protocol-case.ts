/** A protocol expression, with one item for which its condition holds and one for which it fails. */
import type { Item } from '../../../lib/stores/aws/shared/table.ts';
import { type ExpressionCase, leaves, REFUSED } from './expression-case.ts';

export interface ProtocolCase
  extends Pick<ExpressionCase, 'update' | 'condition' | 'names' | 'values'> {
  readonly name: string;
  readonly on: Item;
  /** The resulting item if the condition holds. */
  readonly to: Item;
  /** An item for which the condition fails. */
  readonly refusedOn: Item | 'absent';
}

export function bothOutcomes(cases: readonly ProtocolCase[]): readonly ExpressionCase[] {
  return cases.flatMap(({ on, to, refusedOn, name, ...rest }): readonly ExpressionCase[] => [
    { name: `${name}: done`, item: on, ...rest, outcome: leaves(to) },
    {
      name: `${name}: refused`,
      ...(refusedOn !== 'absent' && { item: refusedOn }),
      ...rest,
      outcome: REFUSED,
    },
  ]);
}
