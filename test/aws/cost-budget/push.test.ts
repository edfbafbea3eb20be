/** The units of push delivery, on warm instances of the API and of the runner. */

import { expect, test } from 'vitest';
import { OPERATION_UNITS, sumUnits } from '../../../lib/cli/cost/operation-units.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { setTarget } from '../../../lib/services/push/manage-target.ts';
import { runInvocation } from '../../../lib/services/push/start-runners.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { batchOf } from '../../support/batches.ts';
import { openStream, STREAM, STREAM_ID } from './counted-store.ts';

const { signal } = new AbortController();
const difference = (more, less, times = 1) =>
  sumUnits([
    [more, 1 / times],
    [less, -1 / times],
  ]);

test('PU14: a wake-up, a run, and each further call and second', async () => {
  const store = await openStream();
  const { clock } = store;
  let handlerMs = 0;
  const [api, runner] = [store, store.another()].map((one) =>
    createComponents({
      store: { ...one, waker: { ...createLocalWaker(), polls: true } },
      clock,
      random: createSystemRandom(),
      metrics: createLogMetrics(createPrometheusMeter()),
      defer: queueMicrotask,
      pushCaller: {
        refusal: async () => undefined,
        call: () => clock.wait(handlerMs, signal).then(() => ({ kind: 'done', failures: [] })),
      },
    }),
  );
  const group = { stream: STREAM, group: 'g' };
  await declareGroup(api, group, {
    principal: ANYONE,
    settings: undefined,
    start: { position: { kind: 'first' } },
  });
  const setBatchSize = (batch_size) =>
    setTarget(api, group, {
      principal: ANYONE,
      fields: { function: 'f', concurrency: 1, batch_size },
    });
  // Calls of this size have a claim each.
  await setBatchSize(100);
  const publish = (count) =>
    store.costOf(() =>
      publishMessages(api, {
        principal: ANYONE,
        stream: STREAM,
        batch: batchOf(...'m'.repeat(count)),
      }),
    );
  const run = () =>
    store.costOf(async () => {
      const invocation = { event: { stream_id: STREAM_ID }, claimingMs: 600_000, abandon: signal };
      let isRunning = true;
      const running = runInvocation({ components: runner, telemetry: console }, invocation).finally(
        () => {
          isRunning = false;
        },
      );
      while (isRunning) await clock.advance(10);
      await running;
      await clock.advance(60_000);
    });
  await publish(1);
  await run();

  const waking = await publish(1);
  const single = await run();
  await publish(200);
  const awake = await publish(300);
  // Quicker calls read less, because they share a cached snapshot of the group.
  handlerMs = 300;
  const fiveCalls = await run();
  await publish(1);
  handlerMs = 1_500;
  const equallyLong = await run();
  await publish(1);
  handlerMs = 10_000;
  const slow = await run();

  const call = difference(fiveCalls, equallyLong, 4);
  expect(awake).toEqual(OPERATION_UNITS.publish);
  expect(OPERATION_UNITS).toMatchObject({
    pushWakeUp: difference(waking, awake),
    pushRun: single,
    pushCall: { ...call, gets: 0 },
    pushTenSeconds: difference(slow, single),
  });
  expect(fiveCalls.gets).toBe(2);

  handlerMs = 0;
  await setBatchSize(10);
  await publish(50);
  expect((await run()).writeUnits).toBeLessThan(fiveCalls.writeUnits);
});
