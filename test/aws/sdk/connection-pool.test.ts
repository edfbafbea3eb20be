/** What the pools of a process share. */
import { expect, test } from 'vitest';
import { createConnectionPool } from '../../../lib/stores/aws/sdk/connection-pool.ts';

test('DR8: all connections use one TLS context', () => {
  const [first, second] = [1, 2].map(
    () => createConnectionPool({ nowMs: () => 0 }).agents.httpsAgent.options.secureContext,
  );

  expect(first).toBeDefined();
  expect(second).toBe(first);
});
