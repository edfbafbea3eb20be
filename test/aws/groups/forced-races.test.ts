/** Races that a random schedule rarely produces. An instance stalls at one request, while another acts. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { forwardDead } from '../../../lib/services/dead-letters/forward-dead.ts';
import { rowSortKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createApi } from '../../support/api.ts';
import {
  ack,
  declareGroup,
  nack,
  offsetsIn,
  publishMany,
  receive,
  redrive,
  seek,
} from '../../support/groups/group-steps.ts';
import { createStream } from '../../support/publish/publish-steps.ts';
import { expiring, newQueue, ok, withBackOff } from '../../support/queues/queue-steps.ts';

function setUp() {
  const table = createMemoryTable();
  const objects = createMemoryObjects();
  const open = () => {
    const own = { ...table };
    const api = createApi({ store: 'aws', aws: { table: own, objects } });
    onTestFinished(() => api.close());
    return { ...api, table: own };
  };
  return { api: open(), open };
}

/** Holds back the first matching call until `resume`. `alter` can then replace its result. */
function stall(owner, method, matches = (..._) => true) {
  const reached = Promise.withResolvers();
  const resumed = Promise.withResolvers();
  const send = owner[method].bind(owner);
  owner[method] = async (...request) => {
    if (!matches(...request)) return await send(...request);
    owner[method] = send;
    reached.resolve();
    const alter = await resumed.promise;
    return alter(await send(...request));
  };
  return {
    reached: reached.promise,
    resume: (alter = (result) => result) => resumed.resolve(alter),
  };
}

const stallRows = ({ table }, kind) =>
  stall(table, 'query', ({ k, from }) => k.startsWith('H') && from === rowSortKey(kind, 0));
const failing = (owner, method) =>
  vi.spyOn(owner, method).mockRejectedValue(unavailableError('down'));
const reject = async (api) => await nack(api, await receive(api, { max: 1 }), { terminal: true });

test('S12: a stalled seek does not cut the row of a redrive that began before it', async () => {
  const { api, open } = setUp();
  await publishMany(api, 1);
  await declareGroup(api);
  await reject(api);
  const redriver = open();
  const deadRows = stallRows(redriver, 'dead');
  const redriving = redrive(redriver);
  await deadRows.reached;
  const seeker = open();
  const openRows = stallRows(seeker, 'open');
  const seeking = seek(seeker, 0);
  await openRows.reached;
  await reject(open());

  deadRows.resume();
  expect(await withBackOff(redriver, redriving)).toMatchObject({ redriven: 1 });
  openRows.resume();
  await seeking;

  await api.clock.advance(1_000);
  expect(offsetsIn(await receive(api))).toEqual([0]);
});

test('S13: a nack takes the later messages of its key out of the claim, before their ack', async () => {
  const { api, open } = setUp();
  await publishMany(api, 3, (at) => 'aba'[at]);
  await declareGroup(api, { ordering: 'key', backoff: { base: 0 } });
  const claim = await receive(api);
  expect(offsetsIn(claim)).toEqual([0, 1, 2]);

  await nack(open(), claim, { offsets: [0] });
  await ack(api, claim);

  expect(offsetsIn(await receive(api))).toEqual([0, 2]);
});

test('DL6: a stalled forwarder does not close the plan that followed its own', async () => {
  const { api, open } = setUp();
  await publishMany(api, 2);
  const dead = await newQueue(api, 'dead');
  await declareGroup(api, { dead_letter_queue: 'dead' });
  const forward = ({ components }) =>
    forwardDead(components, { stream: 's', group: 'g' }, new Set());
  const slow = open();
  const copy = stall(slow.components.appends, 'submit');
  const rejecting = reject(slow);
  await copy.reached;
  await forward(api);
  const crashing = open();
  failing(crashing.components.appends, 'submit');
  await reject(crashing);

  copy.resume();
  await withBackOff(slow, rejecting);
  await forward(api);

  expect(await dead.peek()).toHaveLength(2);
});

test('Q6: a message expires although a sweep missed its row, which an ack was moving', async () => {
  const { api, open } = setUp();
  const queue = await newQueue(api, 'q');
  await queue.publish('acked', expiring('held', 10_000), expiring('due', 5_000));
  await queue.nack(true, 2);
  const { claim } = await queue.receive({ max: 1 });
  const sweeper = open();
  await sweeper.clock.advance(5_000);
  const rows = stallRows(sweeper, 'open');
  const write = stall(sweeper.components.groups, 'change');
  const sweeping = ok(sweeper, 'GET /v1/queues/q');
  rows.resume((page) => ({ ...page, items: [] }));
  await write.reached;

  await queue.post('ack', { claim });
  write.resume();
  await withBackOff(sweeper, sweeping);

  await api.clock.advance(10_000);
  expect(await queue.describe()).toMatchObject({ depth: 0 });
});

test('T8 T29: retention keeps a message that is redriven between its scans', async () => {
  const { api, open } = setUp();
  await createStream(api, { max_length: 1, segment_max_bytes: 4_096 });
  await declareGroup(api, { dead_letter_queue: 'dead' });
  for (let count = 0; count < 3; count++)
    await ok(api, 'POST /v1/streams/s/messages', { messages: [{ text: 'x'.repeat(4_096) }] });
  await nack(api, await receive(api, { max: 1 }));
  await ack(api, await receive(api));
  await api.clock.advance(60_000);
  failing(api.components.sweeps, 'run');
  const maintainer = open();
  await maintainer.clock.advance(60_000);
  const { log } = maintainer.components;
  const retries = stallRows(maintainer, 'open');
  const retaining = log.retain((await log.tail('s')).streamId, maintainer.clock.nowMs());
  await retries.reached;
  await reject(api);
  const deadRows = stallRows(maintainer, 'dead');
  retries.resume();
  await deadRows.reached;

  expect(await redrive(api)).toMatchObject({ redriven: 1 });
  deadRows.resume();
  await retaining;

  expect(offsetsIn(await receive(maintainer))).toEqual([0]);
});

test('T8: retention keeps a message that is redriven after it has read the group', async () => {
  const { api, open } = setUp();
  await createStream(api, { max_length: 1, segment_max_bytes: 4_096 });
  await declareGroup(api);
  for (let count = 0; count < 3; count++)
    await ok(api, 'POST /v1/streams/s/messages', { messages: [{ text: 'x'.repeat(4_096) }] });
  await reject(api);
  await ack(api, await receive(api));
  const maintainer = open();
  const { log } = maintainer.components;
  const trim = stall(maintainer.table, 'update');
  const retaining = log.retain((await log.tail('s')).streamId, maintainer.clock.nowMs());
  await trim.reached;

  expect(await redrive(api)).toMatchObject({ redriven: 1 });
  trim.resume();
  await retaining;

  expect(offsetsIn(await receive(api))).toEqual([0]);
});

test('K16: a refill that reads the row of a newer nack keeps the retries of other keys', async () => {
  const { api, open } = setUp();
  await publishMany(api, 3, (at) => 'aba'[at]);
  await declareGroup(api, { fairness: 'key' });
  const failed = await receive(api, { max: 2 });
  await nack(api, failed, { offsets: [0], delay: 50 });
  await nack(api, failed, { offsets: [1], delay: 10_000 });
  const held = await receive(api, { max: 1 });
  await api.clock.advance(100);
  const refill = stall(api.components.groups, 'dueRows');
  const receiving = receive(api);
  await refill.reached;
  // The other instance's clock is 100 ms behind, so the refill finds this retry due.
  await nack(open(), held, { delay: 10 });
  refill.resume();
  const early = await receiving;
  await ack(api, early);

  await api.clock.advance(10_000);
  const late = await receive(api);

  expect([...offsetsIn(early), ...offsetsIn(late)].sort()).toEqual([0, 1, 2]);
});
