/** The cost of creating, changing, trimming and deleting a stream. None of these touches S3. */
import { describe, expect, test } from 'vitest';
import { OPERATION_UNITS, sumUnits } from '../../../lib/cli/cost/operation-units.ts';
import { varveBill } from '../../../lib/cli/cost/varve-bill.ts';
import { at, idOf, streamName } from '../../support/batches.ts';
import {
  appendTo,
  create,
  openCountedStore,
  openStream,
  publishTimes,
  STREAM,
  STREAM_ID,
} from './counted-store.ts';

const { createStream, deleteStream, trim, setFencingToken, changeSettings, maintenancePass } =
  OPERATION_UNITS;

test('a stream is created by one transaction over five items', async () => {
  const store = openCountedStore();

  expect(await store.costOf(() => create(store))).toEqual(createStream);
});

test('a stream is deleted by one transaction over four items', async () => {
  const store = await openStream();
  await publishTimes(store, 5);

  expect(await store.costOf(() => store.catalog.remove(STREAM, STREAM_ID))).toEqual(deleteStream);
});

test.each([['an offset', at(3)] as const, ['next', 'next'] as const])(
  'a trim to %s reads the tail once, schedules the removal and advances first',
  async (_name, before) => {
    const store = await openStream();
    await publishTimes(store, 5);

    expect(await store.costOf(() => store.log.trim(STREAM_ID, before))).toEqual(trim);
  },
);

test('a trim of a stream that has dropped nothing costs no write', async () => {
  const store = await openStream();

  expect(await store.costOf(() => store.log.trim(STREAM_ID, at(0)))).toEqual({
    ...OPERATION_UNITS.tailRead,
  });
});

test.each([['a token'], [undefined]])(
  'setting a fencing token to %s is one transaction',
  async (token) => {
    const store = await openStream();

    const cost = await store.costOf(() => store.log.setFencingToken(STREAM_ID, token));

    expect(cost).toEqual(setFencingToken);
  },
);

test('a settings change writes the settings, a maintenance task and the tail, and reads both items', async () => {
  const store = await openStream();
  const change = { settings: { segment_max_bytes: 1_000 }, expected: 1 };

  const cost = await store.costOf(() => store.catalog.saveSettings(STREAM_ID, change));

  expect(cost).toEqual(changeSettings);
});

describe('an idle deployment', () => {
  const idleRun = sumUnits([
    [maintenancePass, 1],
    [OPERATION_UNITS.recordUptime, 1],
  ]);

  test('costs only the reads of its maintenance passes, and the record that it is running', async () => {
    const store = await openStream();
    await store.clock.advance(86_400_000);

    const pass = () => store.maintenance.run(new AbortController().signal);

    expect(await store.costOf(pass)).toEqual(idleRun);
  });

  test('costs the same however many streams there are', async () => {
    const store = openCountedStore();
    for (let number = 0; number < 200; number++) {
      const name = streamName(`n${number}`);
      await create(store, { max_age: 1_000 }, { name, streamId: idOf(number) });
      await store.log.commit([appendTo(store, { name })]);
    }
    await store.clock.advance(86_400_000);

    const pass = () => store.maintenance.run(new AbortController().signal);

    expect(await store.costOf(pass)).toEqual(idleRun);
  });

  test('costs the 26 cents a month that the manual states, without monitoring', () => {
    const idle = { messagesPerSecond: 1e-6, messageBytes: 1, batch: 1, streams: 1, readers: 0 };
    const rest = {
      readEveryMs: 1_000,
      retentionMs: 1,
      publishers: 0,
      memoryMb: 1_024,
      undeleteDays: 35,
      deliverHours: 0,
    };

    const { lines } = varveBill({ ...idle, ...rest });
    const usage = lines.filter(({ label }) => !label.startsWith('CloudWatch'));
    expect(usage.reduce((sum, { usd }) => sum + usd, 0)).toBeCloseTo(0.26);
  });
});
