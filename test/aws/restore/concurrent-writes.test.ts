/** Requests that overlap a torn transaction, an audit or a repair. */

import { expect, test } from 'vitest';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { UPGRADE_WAIT_MS, upgradeLayout } from '../../../lib/stores/aws/shared/table-layout.ts';
import { layoutItem } from './account.ts';
import { drain, recordTransactions, restore } from './restored-table.ts';
import { STORIES } from './stories.ts';

const publish = (...messages) => ['POST queues/q/messages', { messages }];
const keyed = (text, more) => ({ text, idempotency_key: text, ...more });
const valued = (text, more) => ({ text, headers: { id: text }, ...more });
const many = (message) => publish(...Array.from({ length: 40 }, (_, n) => message(`later${n}`)));
const wait =
  (ms) =>
  ({ api }) =>
    api.clock.advance(ms);
const cache = (size) => ({ deduplication: { header: 'id', cache_size: size } });
const DELAY = { delay_ms: 60_000 };

/** The table after all `steps`, without the delayed messages of their first transaction. */
async function restoreOverlapped(given, steps) {
  const [torn, ...later] = await recordTransactions(given, [...steps, ['PUT streams/last', {}]]);
  const lost = torn.changes.filter(({ key }) => key.k.startsWith('M')).map(({ key }) => ({ key }));
  expect(lost).toHaveLength(1);
  return await restore(later.at(-1), lost);
}

test.for([
  ['another delayed publish', {}, keyed('torn', DELAY), publish(keyed('later', DELAY))],
  ['a publish after its due time', {}, keyed('torn', { delay_ms: 10 }), publish(keyed('later'))],
  ['a spill of keys', {}, keyed('torn', DELAY), many(keyed)],
  ['a spill of a small cache', cache(100), valued('torn', DELAY), many(valued)],
  ['a spill of a large cache', cache(1_000), valued('torn', DELAY), many(valued)],
])('FD10: the retry of a torn publish is stored despite %s', async ([, settings, torn, later]) => {
  const old = publish(keyed('old'));
  const service = await restoreOverlapped(
    [['PUT queues/q', settings], old, wait(20_000)],
    [publish(torn), wait(20), later],
  );
  await service.repair();
  await service.run(old, publish(torn), 61_000);

  const texts = await drain(service, 'queues/q');
  expect(texts.filter((text) => !text.startsWith('later'))).toEqual(['old', 'torn']);
});

test('FD10: a delayed publish of the same millisecond does not hide a torn one', async () => {
  const torn = publish(keyed('torn', DELAY));
  const service = await restoreOverlapped(
    [['PUT queues/q', {}]],
    [torn, publish(keyed('later', DELAY))],
  );
  // The witness of an instance whose cached tail predates the torn publish.
  const tail = await service.table.get(tailKey('q'));
  await service.table.put(
    { item: { ...tail, dw: { L: tail.dw.L.with(1, { N: '0' }) } } },
    'repair',
  );
  await service.repair();
  await service.run(torn, 61_000);

  expect(await drain(service, 'queues/q')).toContain('torn');
});

const NUMBERED = [
  'POST queues/q/messages',
  { publisher: 'p', publishing_id: 1, messages: [{ text: 'torn', ...DELAY }] },
];

test.for([
  ['values', cache(100), publish(valued('torn', DELAY)), valued],
  ['publishing ids', {}, NUMBERED, keyed],
])('FD11: overlapping %s fail the audit', async ([, settings, torn, message]) => {
  const service = await restoreOverlapped(
    [['PUT queues/q', settings]],
    [torn, publish(message('later', DELAY))],
  );
  await service.repair();
  expect(await service.audit()).toEqual([expect.stringMatching(/^stream "q": cannot verify/)]);
});

test.for([
  ['delayed keys', 1],
  ['delayed publishing ids', 1],
  ['values of an exchange', 1],
  ['retries of a queue', 0],
])('FD11: at layout 9, %s give %i findings about older builds', async ([name, count]) => {
  const [transaction] = await recordTransactions(STORIES[name].given, STORIES[name].during);
  const service = await restore(transaction, transaction.changes);
  // Upgraded after the restore point, which must not hide the finding.
  await service.table.put({ item: layoutItem(9) }, 'repair');
  await upgradeLayout(service.table, service.api.clock);
  await service.api.clock.advance(UPGRADE_WAIT_MS);
  await service.repair();

  const findings = await service.audit();
  expect(findings.filter((what) => what.includes('before 0.5.0'))).toHaveLength(count);
});

async function firstNack() {
  const { given, during } = STORIES['retries of a queue'];
  return (await recordTransactions(given, during))[0];
}

test('FD11: an audit without a repair reports a torn group', async () => {
  const nack = await firstNack();
  const service = await restore(
    nack,
    nack.changes.filter(({ key }) => key.s === 'h'),
  );
  expect(await service.audit()).toEqual([expect.stringMatching(/disagree.*--repair$/)]);
});

test.each([true, false])(
  'FD11: an audit waits for a transaction that is committing (root first: %s)',
  async (isRootFirst) => {
    const nack = await firstNack();
    const { table, audit } = await restore(
      nack,
      nack.changes.filter(({ key }) => (key.s === 'h') === isRootFirst),
    );
    const { transactGet } = table;
    table.transactGet = async (keys) => {
      if (keys.some(({ k }) => k.startsWith('H')))
        for (const { after } of nack.changes) await table.put({ item: after }, 'repair');
      return await transactGet(keys);
    };
    expect(await audit()).toEqual([]);
  },
);

test('FD11: a repair refuses a table that gets a stream during its scan', async () => {
  const service = await restore(await firstNack(), []);
  async function* scan() {
    for await (const item of service.table.scan()) if (item.k.S >= 'R') yield item;
    await service.run(['PUT streams/new', {}]);
    for await (const item of service.table.scan()) if (item.k.S < 'R') yield item;
  }

  await expect(service.repair({ ...service.table, scan })).rejects.toThrow('the table is in use');
  expect(await service.audit()).toEqual([]);
});

test('FD11: a repair refuses a table that has only consumers', async () => {
  const service = await restore(await firstNack(), []);
  async function* scan() {
    yield* service.table.scan();
    await service.run(['POST queues/q/receive', { max: 1 }]);
  }

  await expect(service.repair({ ...service.table, scan })).rejects.toThrow('the table is in use');
});

test('T23: a stream that was restored without its task expires a period after the repair', async () => {
  const [creation] = await recordTransactions([], [['PUT streams/s', { delete_after: '10m' }]]);
  const service = await restore(
    creation,
    creation.changes.filter(({ key }) => !key.k.startsWith('D')),
  );
  await service.repair();

  await service.run(60_000, 530_000, ['GET streams/s'], 120_000);
  expect(await service.send(['GET streams/s'])).toMatchObject({ status: 404 });
});
