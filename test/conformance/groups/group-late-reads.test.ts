/** Groups on a store that reads messages after claiming them, when that read fails or is slow. */
import { expect } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { inProcess } from '../../support/api-test.ts';
import { createApiOn } from '../../support/faulty-api.ts';
import {
  ack,
  askFor,
  attemptsIn,
  declareGroup,
  offsetsIn,
  receive,
  shown,
} from '../../support/groups/group-steps.ts';
import { createStream } from '../../support/publish/publish-steps.ts';
import { publishEach } from '../../support/read/read-steps.ts';

const test = inProcess('faults in the store');

/** Opens a stream of nine single-message chunks. `before` runs before each chunk read. */
async function open(before: () => Promise<unknown> | undefined) {
  const api = createApiOn(
    (log) => ({
      ...log,
      async readChunks(range) {
        await before();
        return await log.readChunks(range);
      },
    }),
    { store: 'aws' },
  );
  await createStream(api);
  await publishEach(api, 9);
  await declareGroup(api);
  return api;
}

test('S2 S9: a failed read releases its claim immediately without counting an attempt', async () => {
  const faults = [new StoreError('slow down', { kind: 'unavailable', sideEffects: 'none' })];
  const api = await open(async () => {
    const fault = faults.pop();
    if (fault !== undefined) throw fault;
  });
  expect(await askFor(api, { member: 'm', max: 3 })).toMatchObject({ status: 503 });

  const again = await receive(api, { member: 'n', max: 5 });
  expect(attemptsIn(again)).toEqual({ 0: 1, 1: 1, 2: 1 });
  expect(await ack(api, again)).toMatchObject({ settled: 3, committed: 3 });
  expect(offsetsIn(await receive(api, { member: 'n' }))).toEqual([3, 4, 5, 6, 7, 8]);
});

test('S15 T11: messages trimmed between claim and read are a gap, and the rest are delivered', async () => {
  const trims = [5];
  const api = await open(async () => {
    const before = trims.pop();
    if (before !== undefined) await api.call('POST /v1/streams/s/trim', { body: { before } });
  });
  const received = await receive(api, { member: 'm', max: 7 });

  expect(offsetsIn(received)).toEqual([5, 6]);
  expect(received.gap).toEqual({ requested: 0, first_available: 5, missing: 5 });
  expect(await ack(api, received)).toMatchObject({ settled: 2, committed: 7 });
  expect(await shown(api)).toMatchObject({ dropped: 5 });
});

test('S15 T12: a claim whose messages were all trimmed is skipped', async () => {
  const trims = [9];
  const api = await open(async () => {
    const before = trims.pop();
    if (before !== undefined) await api.call('POST /v1/streams/s/trim', { body: { before } });
  });
  const received = await receive(api, { member: 'm', max: 7 });

  expect(received).toMatchObject({ claim: null, messages: [], gap: { first_available: 9 } });
  expect(await shown(api)).toMatchObject({ committed: 9, inflight: 0, ready: 0 });
});

test("S2: one member's slow read does not block another member", async () => {
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  const holds = [released];
  const api = await open(() => holds.pop());
  const slow = receive(api, { member: 'slow', max: 2 });
  const quick = await receive(api, { member: 'quick', max: 2 });

  expect(offsetsIn(quick)).toEqual([2, 3]);
  release();
  expect(offsetsIn(await slow)).toEqual([0, 1]);
});
