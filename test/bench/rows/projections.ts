/** Ordered groups beside an unordered one, with one claim of 100 at a time and a handler that does nothing. */
import { join } from 'node:path';
import { connect } from '../../../lib/client/connect.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { changeGroup } from '../../../lib/services/groups/declare-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { batchOf } from '../../support/batches.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { declare, setFunction } from '../simulated-aws/push-rows.ts';
import { createStage } from '../simulated-aws/stage.ts';

const CLAIM = 100;
const ROUNDS = 7;
const BODY = 'm'.repeat(256);
const VARIANTS = {
  unordered: {},
  'stream order': { ordering: 'stream' },
  'stream order with hold': { ordering: 'stream', onFailure: 'hold' },
};

export async function measureProjections({ folder, under, entry, messages }) {
  const server = await startServerProcess({ data: join(folder, 'projections'), under, entry });
  try {
    const stream = connect({ url: server.url }).stream('events');
    await stream.declare();
    for (let sent = 0; sent < messages; sent += 1_000)
      await stream.publish(Array(1_000).fill({ text: BODY }));
    const rates = Object.fromEntries(Object.keys(VARIANTS).map((name) => [name, []]));
    for (let round = 0; round < ROUNDS; round++)
      for (const [name, settings] of Object.entries(VARIANTS))
        rates[name].push(await rateOf(stream.group('view'), settings, messages / 20));
    const medianOf = (values) => values.toSorted((a, b) => a - b)[ROUNDS >> 1];
    return {
      ...Object.fromEntries(
        Object.entries(rates).map(([name, values]) => [`messages/s, ${name}`, medianOf(values)]),
      ),
      'deliveries behind a held message': await deliveriesWhileHeld(stream.group('held')),
    };
  } finally {
    await server.end('SIGTERM');
  }
}

async function rateOf(group, settings: object, count: number): Promise<number> {
  await group.create({ ...settings, maxInFlight: CLAIM });
  const stop = new AbortController();
  const startMs = performance.now();
  let endMs = startMs;
  let handled = 0;
  const handle = () => {
    if (++handled < count) return;
    endMs = performance.now();
    stop.abort();
  };
  await group.work(handle, { max: CLAIM, signal: stop.signal });
  await group.delete();
  return (1_000 * count) / (endMs - startMs);
}

async function deliveriesWhileHeld(group): Promise<number> {
  await group.create({ ...VARIANTS['stream order with hold'], maxAttempts: 1 });
  const options = { max: 1, signal: AbortSignal.timeout(3_000), onFailure: () => {} };
  await group.work(() => Promise.reject(new Error('unknown event')), options);
  const { ready, deferred } = await group.info();
  return ready + deferred;
}

async function measurePushed(seed: number, settings: object, callMs: number) {
  const stage = createStage(seed);
  let calls = 0;
  let handled = 0;
  stage.push.call = async ({ chunks }) => {
    await stage.sleep(callMs);
    calls++;
    handled += chunks.reduce((sum, { count }) => sum + count, 0);
    return { kind: 'done', failures: [], keepsOrder: true };
  };
  const measure = async () => {
    const owner = await declare(stage, 's');
    const change = (before) => ({ ...before, ...settings });
    await changeGroup(stage.fastApi, owner, { principal: ANYONE, change });
    const batch = batchOf(...Array(CLAIM).fill(BODY));
    for (let sent = 0; sent < 500; sent++)
      await publishMessages(stage.fastApi, { stream: 's', batch });
    await setFunction(stage, owner, { batch_size: CLAIM, concurrency: 1 });
    const before = { ...stage.totals };
    await stage.sleep(10_000);
    return {
      'messages/s': handled / 10,
      'write units/call': (stage.totals.write - before.write) / calls,
      'read units/call': (stage.totals.read - before.read) / calls,
    };
  };
  return await stage.run(measure());
}

export const PROJECTION_ROWS = Object.fromEntries(
  [20, 120].flatMap((callMs) =>
    Object.entries(VARIANTS).map(([name, settings]) => [
      `pushed projection: ${name}, calls of ${callMs} ms`,
      ({ seed }) => measurePushed(seed, settings, callMs),
    ]),
  ),
);
