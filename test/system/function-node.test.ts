import { expect, test } from 'vitest';
import { requireFunctionNode } from '../../lib/system/function-node.ts';

test('DR20: a function needs Node 26, in any release that Lambda chooses', () => {
  expect(() => requireFunctionNode('24.21.0')).toThrow(
    'runs on 24.21.0; use the runtime nodejs26.x',
  );
  expect(() => requireFunctionNode('26.0.0')).not.toThrow();
});
