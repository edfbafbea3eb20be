/** Large requests of delayed messages, released by instances that race and crash. */

import { expect, test } from 'vitest';
import { dueMsOf } from '../../../lib/core/delayed/delayed-id.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { releaseDue } from '../../../lib/services/delayed/release-due.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { repairTable } from '../../../lib/stores/aws/restore/repair-table.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { decodeRecord } from '../../../lib/wire/record.ts';
import { VarintReader } from '../../../lib/wire/varint.ts';
import { createFleet } from '../../bench/simulated-aws/fleet.ts';
import { endingAt } from '../../support/aws/ending-table.ts';
import { batchOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';

const release = (instance) => releaseDue(instance, new AbortController().signal);

/** Each message names its due time. The requests interleave, and none is sorted. */
async function withRequests(seed, sizes) {
  const fleet = createFleet(seed);
  for (const [request, size] of sizes.entries()) {
    const times = range(0, size).map((at) => 1 + ((at * 7) % size) * 20 + request);
    const delayed = times.map((ms, index) => ({
      index,
      field: 'delay_ms',
      delay: { kind: 'after', ms },
    }));
    await publishMessages(fleet.setUp, {
      stream: 's',
      create: true,
      batch: batchOf(...times.map(String)),
      delayed,
    });
  }
  const ids = (await fleet.setUp.timers.list({ startAfter: '', limit: 10_000 })).map(
    ({ id }) => id,
  );
  const startMs = fleet.clock.nowMs();
  return { fleet, ids, textOf: (id) => String(dueMsOf(id) - startMs) };
}

async function released({ setUp: { log }, table }) {
  const { streamId, next } = await log.tail('s');
  const texts = [];
  while (texts.length < next) {
    for (const { records, count } of await log.readChunks({
      streamId,
      from: texts.length,
      end: next,
      bytesMax: 1 << 20,
    })) {
      const reader = new VarintReader(records);
      texts.push(...range(0, count).map(() => Buffer.from(decodeRecord(reader).body).toString()));
    }
  }
  expect(table.items().filter(({ k }) => k.S.startsWith('bulk'))).toEqual([]);
  return texts;
}

test.each([1])(
  'L4 L5 L10: racing releases and cancellations handle each message once, seed %i',
  async (seed) => {
    const { fleet, ids, textOf } = await withRequests(seed, [5, ...Array(12).fill(100)]);
    const bodies = fleet.objects.names();
    const cancelled = new Set();
    const releasing = async (instance) => {
      while ((await release(instance)).nextDueMs) await fleet.sleep(50);
    };
    const cancelling = async ({ timers }) => {
      for (const id of ids.filter((_, at) => at % 50 === 0))
        if (await timers.cancel(id)) cancelled.add(id);
    };

    await fleet.run(
      Promise.all([releasing, releasing, cancelling].map((work) => work(fleet.instance()))),
    );

    expect([ids.length, cancelled.size > 0]).toEqual([1_205, true]);
    expect(await released(fleet)).toEqual(ids.filter((id) => !cancelled.has(id)).map(textOf));
    expect(fleet.objects.names().filter((name) => bodies.includes(name))).toEqual([]);
  },
);

test.each(range(0, 20))(
  'L5: a release that crashes after write %i is finished by another',
  async (write) => {
    const { fleet, ids, textOf } = await withRequests(1, [5, 100, 200]);
    await fleet.run(fleet.sleep(2_500));

    await fleet.run(
      release(
        fleet.instance({ objects: fleet.objects, table: endingAt(write, 'after')(fleet.table) }),
      ),
    );
    await fleet.run(fleet.sleep(2_500));
    await fleet.run(release(fleet.setUp));
    await fleet.run(fleet.sleep(1_500));
    await fleet.run(release(fleet.setUp));

    expect(await released(fleet)).toEqual(ids.map(textOf));
  },
);

test("L11: a release leaves another process's plan alone for 1.5 s, and then takes it over", async () => {
  const { fleet } = await withRequests(1, [5]);
  await fleet.run(fleet.sleep(2_500));
  const table = { ...fleet.table, deleteMany: () => Promise.reject(unavailableError('down')) };
  await fleet.run(release(fleet.instance({ objects: fleet.objects, table })));

  for (const waitMs of [0, 1_499]) {
    await fleet.run(fleet.sleep(waitMs));
    const nextDueMs = fleet.clock.nowMs() + 250;
    expect(await release(fleet.setUp)).toMatchObject({ released: 0, failed: 0, nextDueMs });
  }
  await fleet.run(fleet.sleep(1));
  expect(await release(fleet.setUp)).toMatchObject({ released: 5 });
});

test.each(['state', 'index'])(
  'L5: a bulk that a restore left without its %s fails one release, and blocks no other message',
  async (missing) => {
    const { fleet } = await withRequests(1, [100, 5]);
    const { k, s } = fleet.table
      .items()
      .find(({ k }) => k.S.startsWith('bulk') && (k.S === 'bulks') === (missing === 'state'));
    await fleet.table.delete({ key: { k: k.S, s: s.S } }, 'repair');
    await fleet.run(fleet.sleep(2_500));
    const errors = [];
    const telemetry = { error: (_, { error }) => errors.push(error.message) };
    const instance = fleet.open({ ...fleet.slow, telemetry });
    const stop = new AbortController();
    // Ends a release that spins.
    fleet.clock.alarm(20_000, () => stop.abort());
    const run = () => fleet.run(releaseDue(instance.components, stop.signal));

    expect(await run()).toMatchObject({ released: 5, failed: 1 });
    expect(errors).toEqual([expect.stringMatching(/partly restored bulk .* up to 100 delayed/)]);
    expect(instance.components.metrics.dropped.lost.value()).toBe(100);
    expect(await run()).toEqual({ released: 0, failed: 0, overdueMs: 0 });
    expect(await released(fleet)).toHaveLength(5);
  },
);

test.each(['missing', 'outdated'])('L5: repair restores a pointer that is %s', async (fault) => {
  const { fleet, ids, textOf } = await withRequests(1, [100]);
  const { table, clock, objects, setUp } = fleet;
  const pointer = table.items().find(({ k, u }) => k.S.startsWith('M') && u);
  if (fault === 'outdated') await setUp.timers.cancel(ids.shift());
  const current = table.items().find(({ k, u }) => k.S.startsWith('M') && u?.S);
  await table.deleteMany([{ k: current.k.S, s: current.s.S }]);
  if (fault === 'outdated') await table.put({ item: pointer }, 'repair');
  const context = createAwsContext({ table, objects, clock, meter: createPrometheusMeter() });

  expect(await Array.fromAsync(repairTable(context))).toHaveLength(fault === 'missing' ? 1 : 2);
  expect(await Array.fromAsync(repairTable(context))).toEqual([]);
  await fleet.run(fleet.sleep(2_500));
  expect(await release(setUp)).toMatchObject({ failed: 0 });
  expect(await released(fleet)).toEqual(ids.map(textOf));
});

test('L11: a shard with a backlog does not keep an idle one from being read again', async () => {
  const { fleet } = await withRequests(1, Array(35).fill(1_000));
  await fleet.run(fleet.sleep(30_000));
  const delayed = [{ index: 0, field: 'delay_ms', delay: { kind: 'after', ms: 100 } }];
  const streams = range(0, 8).map((at) => `other${at}`);
  for (const stream of streams)
    await publishMessages(fleet.setUp, { stream, create: true, batch: batchOf('a'), delayed });

  await fleet.run(release(fleet.instance()));

  const tails = await Promise.all(streams.map((stream) => fleet.setUp.log.tail(stream)));
  expect(tails.map(({ next }) => next)).toEqual(streams.map(() => 1));
});
