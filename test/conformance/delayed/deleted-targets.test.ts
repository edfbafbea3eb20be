/** Maintenance drops the delayed messages of deleted targets. */
import { describe, expect } from 'vitest';
import type { LocalApi } from '../../support/api.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { ok } from '../../support/queues/queue-steps.ts';

const YEAR_MS = 365 * 86_400_000;
const TARGETS = {
  streams: {},
  queues: {},
  'super-streams': { partitions: 2 },
  exchanges: { type: 'fanout', delayed: true },
};

function delay(api: LocalApi, path: string, { count = 1, delayMs = YEAR_MS }) {
  const messages = Array.from({ length: count }, (_, at) => ({
    text: 'm',
    key: `k${at}`,
    delay_ms: delayMs,
  }));
  return ok(api, `POST ${path}/messages`, { messages });
}

async function dropped(api: LocalApi): Promise<number> {
  const { text } = await api.call('GET /metrics');
  return Number(/varve_dropped_total\{reason="target_deleted"\} (\d+)/.exec(text)?.[1] ?? 0);
}

describe.each(STORES)('%s', (store) => {
  const test = groupTest(store);

  test.for(Object.keys(TARGETS))(
    'L12: maintenance drops and counts the delayed messages of deleted %s',
    async (kind, { api }) => {
      const path = `/v1/${kind}/t`;
      await ok(api, `PUT ${path}`, TARGETS[kind]);
      await delay(api, path, { count: 3 });
      await delay(api, path, { count: 250 });
      await api.call(`DELETE ${path}`);
      await ok(api, `PUT ${path}`, TARGETS[kind]);
      await delay(api, path, { delayMs: 2 * YEAR_MS });

      await api.maintain();

      expect(await dropped(api)).toBe(253);
      expect((await api.release()).nextDueMs).toBe(api.clock.nowMs() + 2 * YEAR_MS);
      expect(await ok(api, 'GET /v1/delayed?count=true')).toMatchObject({ count: 1 });
      expect(api.errors).toEqual([]);
    },
  );
});
