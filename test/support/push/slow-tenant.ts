/** A fair queue on a real server, whose target never finishes a call that two keys share. */

import { expect } from 'vitest';
import type { Client } from '../../../lib/client/connect.ts';
import { endpoint, SECRET } from './calls.ts';

/** Resolves when the description of the queue `hooks` names the key. */
export async function pushSlowKey(varve: Client, key: string): Promise<void> {
  const { url } = await endpoint(() => {});
  const queue = varve.queue('hooks');
  await queue.declare({ maxInFlightPerKey: 4 });
  await queue.publish([key, 'quick'].flatMap((one) => Array(20).fill({ key: one, text: 'order' })));
  await queue.push.set({ url, format: 'batch', timeout: '5m', secrets: [SECRET] });
  await expect
    .poll(async () => (await queue.describe()).push?.slow_keys, { timeout: 30_000 })
    .toContainEqual({ key, inflight: 4 });
}
