/** A query that overlaps another instance's transaction, and misses the row that it moves (PROTOCOL R20). */

import { expect, test } from 'vitest';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { receiveClaim } from '../../../lib/services/groups/receive/receive-claim.ts';
import { settleClaim } from '../../../lib/services/groups/settle-claim.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';

const GROUP = { stream: 's', group: 'g' };
const POSTPONED = { kind: 'delayed', delayMs: 0, reason: '' };
const { signal } = new AbortController();

function instanceOn(store) {
  const components = createComponents({
    store: { ...store, waker: createLocalWaker() },
    clock: { ...store.clock, wait: async () => {} },
    random: createSystemRandom(),
    metrics: createLogMetrics(createPrometheusMeter()),
    defer: queueMicrotask,
    lanes: 'stream',
  });
  const request = { ...GROUP, bytesMax: 1_000, waitMs: 0, takeTurn: async () => {} };
  return {
    components,
    receive: async (max) => (await receiveClaim(components, { ...request, max }, signal)).delivered,
    settle: ({ token }, rejection) =>
      settleClaim(components, GROUP, { claim: token, selection: { kind: 'all' }, rejection }),
  };
}

/** Offsets 0 and 1 share a row, and 0 is in flight. The first query of `reader` overlaps the settlement of 0. */
async function open(settings, keys, rejection) {
  const store = openMemoryAws();
  const writer = instanceOn(store);
  const batch = encodeBatch(
    [...keys].map((key) => ({
      body: Buffer.of(),
      contentType: 'text/plain',
      key: Buffer.from(key),
    })),
    true,
  );
  await publishMessages(writer.components, { stream: 's', batch, create: true });
  await declareGroup(writer.components, GROUP, {
    principal: ANYONE,
    settings: groupSettings(settings),
    start: { position: { kind: 'first' }, from: 'first' },
  });
  await writer.settle(await writer.receive(2), POSTPONED);
  const first = await writer.receive(1);
  let hasOverlapped = false;
  const table = (real) => ({
    ...real,
    async query(request) {
      if (hasOverlapped) return await real.query(request);
      hasOverlapped = true;
      await writer.settle(first, rejection);
      return { items: (await real.query(request)).items.slice(0, -1) };
    },
  });
  return { writer, reader: instanceOn(store.another({ table })) };
}

test('S6: a settlement that missed its row is planned again', async () => {
  const { writer, reader } = await open({}, 'ab');
  expect(await reader.settle(await writer.receive(1))).toMatchObject({ settled: 1 });
  expect(await reader.receive(2)).toBeUndefined();
});

test.each([
  ['an ack', undefined],
  ['a nack', { ...POSTPONED, delayMs: 60_000 }],
])('S13: a message does not overtake one whose row %s is moving', async (_, rejection) => {
  const { reader } = await open({ ordering: 'key' }, 'abb', rejection);
  expect((await reader.receive(1)).claim.runs).toEqual([{ first: 1, count: 1 }]);
});
