import { expect, test } from 'vitest';
import { assignedMember, type Member } from '../../../lib/core/groups/group-state.ts';

function members(orders: readonly number[]): readonly Member[] {
  return orders.map((order) => ({ key: `${order}`, order, untilMs: 1 }));
}

test.each([
  [[1], [1, 1, 1]],
  [
    [1, 2],
    [1, 2, 1],
  ],
  [
    [1, 2, 3],
    [1, 2, 3],
  ],
  [
    [2, 3],
    [2, 3, 2],
  ],
  [[3], [3, 3, 3]],
  [[], [undefined, undefined, undefined]],
])('S16: with members %j the partitions are assigned to %j', (orders, active) => {
  expect([0, 1, 2].map((partition) => assignedMember(members(orders), partition))).toEqual(active);
});
