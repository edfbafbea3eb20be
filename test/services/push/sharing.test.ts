/** Streams that share invocations of the push function, on the fleet model. */
import { expect, test } from 'vitest';
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { queueReference } from '../../../lib/services/groups/load-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { InvokeRefused, retryInvoke } from '../../../lib/stores/aws/shared/retry-invoke.ts';
import { pushedStreams } from '../../bench/simulated-aws/account-rows.ts';
import { createFleet } from '../../bench/simulated-aws/fleet.ts';
import { setFunction } from '../../bench/simulated-aws/push-rows.ts';
import { createStage } from '../../bench/simulated-aws/stage.ts';
import { batchOf } from '../../support/batches.ts';
import { seededRandom } from '../../support/seeded-random.ts';

const DONE = { kind: 'done', failures: [] };
const FAILED = { kind: 'failed', code: 'http_500' };

async function onStage({ streams, fields, ...options }, work) {
  const stage = createStage(1, options);
  const pushed = await stage.run(
    pushedStreams(stage, streams, { chance: seededRandom(1), fields }),
  );
  const send = (stream) => pushed.publish(stage.fastApi, stream);
  /** Replaces the handler of every stream but s0. */
  const others = (call) => {
    const healthy = stage.push.call;
    stage.push.call = (one) => (one.stream === 's0' ? healthy : call)(one);
  };
  await stage.run(work({ ...stage, ...pushed, send, others }));
  return pushed.figures();
}

test.for([2, 8])(
  'PU21: a burst over many streams stays within a limit of %i',

  async (limit) => {
    const figures = await onStage({ streams: 24, pushInvocations: limit }, async (stage) => {
      await Promise.all(stage.names.map(stage.send));
      await stage.sleep(5_000);
      const totals = { ...stage.totals };
      await stage.sleep(20_000);
      expect(stage.totals).toEqual(totals);
    });

    expect(figures.unhandled).toBe(0);
    expect(figures['push invocations at once']).toBeLessThanOrEqual(limit);
  },
);

test.for(['slow', 'failing', 'damaged'])(
  'PU21: a %s stream delays no other in its invocation',
  async (kind) => {
    const figures = await onStage({ streams: 2, pushInvocations: 1 }, async (stage) => {
      stage.others(() => stage.sleep(kind === 'slow' ? 25_000 : 900).then(() => FAILED));
      const { put } = stage.objects;
      const names = [];
      stage.objects.put = (name, ...rest) => names.push(name) && put(name, ...rest);
      await publishMessages(stage.instance(), { stream: 's1', batch: batchOf('m') });
      expect(names).toHaveLength(1);
      if (kind === 'damaged') await stage.objects.deleteMany(names);
      await stage.fastApi.push.start((await stage.fastApi.log.tail('s1')).streamId);
      for (let at = 0; at < 8; at++) await stage.sleep(2_000).then(() => stage.send('s0'));
      await stage.sleep(1_000);
    });

    expect(figures).toMatchObject({ unhandled: 0, 'push invocations at once': 1 });
    expect(figures['handler max ms']).toBeLessThan(1_000);
  },
);

test('PU21: hanging targets stay within the connections of an invocation, and leave its slot to the others', async () => {
  const fields = { concurrency: 100, batch_size: 1 };
  let open = 0;
  const figures = await onStage({ streams: 9, pushInvocations: 1, fields }, async (stage) => {
    stage.others(() => ++open && stage.sleep(25_000).then(() => DONE));
    // Every runner is awake before its backlog arrives.
    for (const [count, waitMs] of [
      [1, 10_000],
      [99, 2_000],
    ]) {
      for (const stream of stage.names.slice(1))
        await publishMessages(stage.fastApi, { stream, batch: batchOf(...'m'.repeat(count)) });
      await stage.sleep(waitMs);
    }
    await stage.send('s0');
    await stage.sleep(1_000);
  });

  expect(open).toBeGreaterThanOrEqual(200);
  expect(open).toBeLessThanOrEqual(400);
  expect(figures).toMatchObject({ unhandled: 0, 'push invocations at once': 2 });
});

test('PU14: a handover does not wait for the open call of another stream', async () => {
  const figures = await onStage(
    { streams: 2, pushInvocations: 1, claimingMs: 3_000 },
    async (stage) => {
      stage.others(() => stage.sleep(25_000).then(() => DONE));
      await publishMessages(stage.fastApi, { stream: 's1', batch: batchOf('m') });
      await stage.sleep(1_500);
      for (let at = 0; at < 20; at++) await stage.sleep(200).then(() => stage.send('s0'));
      await stage.sleep(1_000);
    },
  );

  expect(figures).toMatchObject({ unhandled: 0, 'push invocations at once': 2 });
  expect(figures['handler max ms']).toBeLessThan(1_500);
});

test.for([1, 100])('PU14: a failed invoke is repeated, with a limit of %i', async (limit) => {
  const figures = await onStage({ streams: 1, pushInvocations: limit }, async (stage) => {
    stage.account.outage('lambda:', 2_000);
    await stage.send('s0');
    await stage.sleep(1_000);
  });

  expect(figures.unhandled).toBe(0);
});

test('PU14: after an invoke was given up, the next wake-up of its slot starts both streams', async () => {
  const figures = await onStage({ streams: 2, pushInvocations: 1 }, async (stage) => {
    stage.account.outage('lambda:', 7_000);
    await Promise.all([stage.send('s0'), stage.sleep(7_000)]);
    await stage.send('s1');
    await stage.sleep(1_500);
  });

  expect(figures.unhandled).toBe(0);
});

test.for([
  [Error, 'warn', [5_500, 5_500]],
  [InvokeRefused, 'error', [0, 0]],
])(
  'PU14: only the first invoke of an outage waits, and none that is refused: %#',
  async ([Failure, level, times]) => {
    const { clock, run } = createFleet(1);
    const logged = [];
    const telemetry = { [level]: () => logged.push(clock.elapsedMs()) };
    const invoke = retryInvoke(() => Promise.reject(new Failure()), { clock, telemetry });

    expect([await run(invoke()), await run(invoke())]).toEqual([false, false]);
    expect(logged).toEqual(times);
  },
);

test('PU20: only long backoffs wait for the schedule, and they keep no function running', async () => {
  const stage = createStage(1, { callMs: 0 });
  const { fastApi, clock, sleep, run } = stage;
  const times = [[], []];
  stage.push.call = async ({ chunks }) => times[chunks[0].base].push(clock.elapsedMs()) && FAILED;
  const gaps = (all) => all.slice(1).map((ms, at) => Math.round((ms - all[at] - 200) / 1_000));
  const publish = () =>
    run(publishToQueue(fastApi, { principal, queue: 'q', batch: batchOf('m') }));
  await run(declareQueue(fastApi, 'q', { principal, settings: {} }));
  await run(setFunction(stage, queueReference('q')));
  await publish();
  await run(sleep(110_000));
  await publish();
  await run(sleep(200_000));
  const before = stage.busySeconds('deliver');
  await run(sleep(4_500_000));

  expect(gaps(times[1]).slice(0, 4)).toEqual([5, 10, 20, 40]);
  const long = times.flatMap((one) => gaps(one).slice(6));
  expect(long.filter((seconds) => seconds % 60 > 0)).toEqual([]);
  expect(Math.min(...long)).toBe(300);
  // The two messages share the target's probes, which are at most six minutes apart.
  expect(Math.max(...long)).toBeLessThanOrEqual(720);
  expect(stage.busySeconds('deliver') - before).toBeLessThan(15);
});

test.each(['http_500', 'http_502'])(
  'PU11 PU20: after an hour of %s, probes are minutes apart, and at most six',
  async (code) => {
    const stage = createStage(1);
    const { fastApi, clock, sleep, run } = stage;
    const times = [];
    stage.push.call = async () => times.push(clock.elapsedMs()) && { ...FAILED, code };
    await run(declareQueue(fastApi, 'q', { principal, settings: {} }));
    await run(setFunction(stage, queueReference('q')));
    await run(
      publishToQueue(fastApi, { principal, queue: 'q', batch: batchOf(...'abcdefghijklmnopqrst') }),
    );
    await run(sleep(6_000_000));
    const gaps = [...times.slice(1), clock.elapsedMs()].map((ms, at) => ms - times[at]);

    expect(Math.max(...gaps)).toBeGreaterThanOrEqual(0.75 * 300_000);
    expect(Math.max(...gaps)).toBeLessThanOrEqual(360_000);
  },
);
