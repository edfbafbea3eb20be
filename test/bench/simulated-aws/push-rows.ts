/** Rows for push delivery on a deployed stage. They run in virtual time. */

import { INVOKE_LATENCY } from '../../../lib/cli/cost/store-latency.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { changeGroup, declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { setTarget } from '../../../lib/services/push/manage-target.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { decodeRecord } from '../../../lib/wire/record.ts';
import { VarintReader } from '../../../lib/wire/varint.ts';
import { interceptTable } from '../../simulation/scenarios/intercept.ts';
import { batchOf } from '../../support/batches.ts';
import { handlerResult } from '../../support/push/declared-order.ts';
import { SITUATIONS } from '../../support/push/situations.ts';
import { createStage, type Stage } from './stage.ts';

/** Assumed: a synchronous invoke reaches a warm handler after this long. */
const CALL_MS = INVOKE_LATENCY.handlerMs;
const HANDLER_MS = 100;

const COLD_ROW = 'a publish after a quiet period, with a cold start of push';

const MEASURES: Record<string, (stage: Stage) => Promise<object>> = {
  'a publish after a quiet period': (stage) => measureLatency(stage, { gapMs: 5_000, count: 100 }),
  [COLD_ROW]: (stage) => measureLatency(stage, { gapMs: 5_000, count: 100 }),
  '50 publishes a second': (stage) => measureLatency(stage, { gapMs: 20, count: 1_000 }),
  '100 idle targets': measureIdle,
  'requests of a publish while the runner is awake': measureAwakePublish,
  'batches of 100 from one stream': (stage) => measureThroughput(stage, 10),
  'batches of 100 from one stream, concurrency 30': (stage) => measureThroughput(stage, 30),
  ...Object.fromEntries(
    SITUATIONS.map(({ name, run }) => [name, (stage) => run(hostOf(stage, 'group'))]),
  ),
};

export function hostOf({ fastApi, sleep, push }: Stage, kind: string) {
  return {
    kind,
    components: fastApi,
    pass: sleep,
    onCall: (call) => Object.assign(push, { call }),
  };
}

export const PUSH_ROWS = Object.fromEntries(
  Object.entries(MEASURES).map(([row, measure]) => [
    `push: ${row}`,
    async ({ seed }) => {
      const stage = createStage(seed, { isPushCold: row === COLD_ROW });
      const figures = await stage.run(measure(stage));
      const { 'denied calls': denied, 'logged errors': errors } = stage.figures();
      return { ...figures, 'denied calls': denied, 'logged errors': errors };
    },
  ]),
);

export async function declare({ fastApi }: Stage, stream: string) {
  await declareStream(fastApi, stream, {});
  const owner = { stream, group: 'g' };
  const start = { position: { kind: 'first' } };
  await declareGroup(fastApi, owner, { principal: ANYONE, settings: undefined, start });
  return owner;
}

export function setFunction({ fastApi }: Stage, owner, fields = {}) {
  return setTarget(fastApi, owner, { principal: ANYONE, fields: { function: 'f', ...fields } });
}

/** The target is a function in the stage's account. */
export function handleWith(stage: Stage, handle: (bodies: string[]) => void): void {
  stage.push.call = async (call) => {
    await stage.sleep(CALL_MS);
    const release = stage.account.occupy('target');
    if (!release) return { kind: 'unavailable', code: 'lambda_TooManyRequestsException' };
    handle(
      call.chunks.flatMap(({ count, records }) => {
        const reader = new VarintReader(records);
        return Array.from({ length: count }, () =>
          Buffer.from(decodeRecord(reader).body).toString(),
        );
      }),
    );
    await stage.sleep(HANDLER_MS);
    release();
    return handlerResult(call);
  };
}

const publish = (stage: Stage, stream: string, text: string) =>
  stage.request((api) => publishMessages(api, { stream, batch: batchOf(text) }));

/** From the start of the publish request to the start of the handler. */
async function measureLatency(stage: Stage, { gapMs, count }) {
  const { clock, sleep } = stage;
  const [handled, publishing]: [number[], Promise<number>[]] = [[], []];
  handleWith(stage, (bodies) =>
    handled.push(...bodies.map((at) => clock.elapsedMs() - Number(at))),
  );
  await setFunction(stage, await declare(stage, 's'));
  await sleep(2_000);
  const before = { ...stage.totals, seconds: stage.busySeconds('push') };
  for (let sent = 0; sent < count; sent++) {
    publishing.push(publish(stage, 's', String(clock.elapsedMs())));
    await sleep(gapMs);
  }
  await sleep(5_000);
  return {
    delivered: handled.length,
    ...percentiles('handler', handled),
    ...percentiles('publish', await Promise.all(publishing)),
    'write units/message': (stage.totals.write - before.write) / count,
    'read units/message': (stage.totals.read - before.read) / count,
    'runner ms/message': (1_000 * (stage.busySeconds('push') - before.seconds)) / count,
  };
}

async function measureIdle(stage: Stage) {
  const owners = [];
  for (let at = 0; at < 100; at++) owners.push(await declare(stage, `s${at}`));
  const overTenMinutes = async () => {
    await stage.sleep(60_000);
    const [{ read, write }, { invocations }] = [{ ...stage.totals }, stage.push];
    await stage.sleep(600_000);
    const units = stage.totals.read + stage.totals.write - read - write;
    return { units, invocations: stage.push.invocations - invocations };
  };
  const without = await overTenMinutes();
  for (const owner of owners) await setFunction(stage, owner);
  const { units, invocations } = await overTenMinutes();
  return { 'added units': units - without.units, invocations };
}

async function measureAwakePublish(stage: Stage) {
  handleWith(stage, () => {});
  await declare(stage, 'plain');
  await setFunction(stage, await declare(stage, 'pushed'));
  const requestsOf = async (stream: string) => {
    let requests = 0;
    const table = interceptTable(stage.slow.table, (_, send) => {
      requests++;
      return send();
    });
    const invokeRunner = async ({ stream_id: id }) => {
      requests++;
      await stage.fastApi.push.start(id);
    };
    const { components } = stage.open({ ...stage.slow, table, invokeRunner });
    for (let at = -16; at < 160; at++) {
      if (at === 0) requests = 0;
      await publishMessages(components, { stream, batch: batchOf('m') });
    }
    return requests / 160;
  };
  return { 'with a target': await requestsOf('pushed'), 'without one': await requestsOf('plain') };
}

async function measureThroughput(stage: Stage, concurrency: number) {
  let handled = 0;
  handleWith(stage, (bodies) => {
    handled += bodies.length;
  });
  const owner = await declare(stage, 's');
  await changeGroup(stage.fastApi, owner, {
    principal: ANYONE,
    change: (settings) => ({ ...settings, maxInFlight: 100 * concurrency }),
  });
  const batch = batchOf(...Array(100).fill('m'.repeat(256)));
  for (let at = 0; at < 150 * concurrency; at++)
    await publishMessages(stage.fastApi, { stream: 's', batch });
  await setFunction(stage, owner, { batch_size: 100, concurrency });
  await stage.sleep(3_000);
  const before = handled;
  await stage.sleep(10_000);
  return { 'messages/s': (handled - before) / 10 };
}

export function percentiles(what: string, values: readonly number[]) {
  const sorted = values.toSorted((a, b) => a - b);
  const at = (share: number) => sorted[Math.ceil(share * sorted.length) - 1];
  return { [`${what} p50 ms`]: at(0.5), [`${what} p99 ms`]: at(0.99) };
}
