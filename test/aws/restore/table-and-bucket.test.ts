/** Servers, functions and audits with another bucket than their table's. The stage has `table1` and `bucket1`. */
import { randomBytes } from 'node:crypto';
import { beforeEach, expect, test, vi } from 'vitest';
import { errorOf, failureOf } from '../../../lib/stores/aws/sdk/aws-error.ts';
import { createUndelete } from '../../../lib/stores/aws/sdk/undelete-objects.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { LAYOUT_KEY, RECHECK_MS } from '../../../lib/stores/aws/shared/table-layout.ts';
import { decodeTail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { START_MS } from '../../support/api.ts';
import { Account, HOUR_MS, NEVER } from './account.ts';

vi.mock('../../../lib/stores/aws/sdk/create-aws.ts');
vi.mock('../../../lib/stores/aws/sdk/undelete-objects.ts');

const SERVES = 'serves';
const MISMATCH = 'table table1 belongs to the bucket bucket1, not bucket2; check --bucket';
const REPAIR =
  'varve audit --repair --store aws --region eu-west-1 --bucket bucket1 --table table1';
const MAINTAINED = 'it was maintained in the last ten minutes';
const WATCHER = { found() {}, progress() {} };

let account: Account;

beforeEach(async () => {
  account = await Account.create();
});

const server = (bucket: string) => account.deploy('table1', bucket);
const functions = (bucket = 'bucket1') => account.deploy('table1', bucket, { isFunction: true });
const layout = (table = 'table1') => account.tables.get(table).get(LAYOUT_KEY);

/** SERVES, or the error. */
async function answer(api): Promise<string> {
  const response = await api.call('GET /v1/streams/s');
  if (response.status === 200) return SERVES;
  expect(response.status).toBe(503);
  return response.json().detail;
}

async function publish(api, stream: string, messages: object[] = [{ text: 'text' }]) {
  const path = `/v1/streams/${stream}/messages?create=true`;
  expect((await api.call(`POST ${path}`, { body: { messages } })).status).toBeLessThan(300);
}

const largeDelayed = () => ({ text: randomBytes(2_000).toString('hex'), delay_ms: HOUR_MS });

/** Leaves the layout item as an earlier version would, which has recorded this bucket or none. */
async function unbind(recorded?: string): Promise<void> {
  const change = recorded
    ? { update: 'SET #c = :c REMOVE #p', values: { ':c': { S: recorded } } }
    : { update: 'REMOVE #p, #c, #n' };
  await account.tables.get('table1').update({ key: LAYOUT_KEY, ...change }, 'repair');
}

async function loseObjects(): Promise<void> {
  const objects = account.buckets.get('bucket1');
  await objects.deleteMany(objects.names().filter((name) => !name.startsWith('replaced/')));
}

/** Returns the bucket of an unrelated stage. */
async function addOtherStage(): Promise<string> {
  const bucket = await account.addBucket();
  await account.addStage(bucket, await account.addTable([]), []);
  return bucket;
}

/** Leaves a table that a server has just maintained, and that refers to no object. */
async function emptyStream(): Promise<void> {
  const api = server('bucket1');
  await api.call('DELETE /v1/streams/s');
  await api.call('PUT /v1/streams/s');
  await api.maintain();
}

test.each([server, functions])(
  'FD22: a process with another bucket names both, and changes nothing (%#)',
  async (start) => {
    await publish(server('bucket1'), 's', [largeDelayed()]);
    account.nowMs += 2 * HOUR_MS;
    const api = start(await account.addBucket());
    const before = account.contents('table1', 'bucket2');

    expect(await answer(api)).toContain(MISMATCH);
    const published = await api.call('POST /v1/streams/new/messages?create=true', { body: 'text' });
    expect(published.json().detail).toContain(MISMATCH);
    await expect(api.maintain()).rejects.toThrow(MISMATCH);
    await api.release().catch(() => {});
    expect(account.contents('table1', 'bucket2')).toEqual(before);
  },
);

test('FD22: the replacement record in another bucket does not stop the table', async () => {
  const record = JSON.stringify({ by: 'restored', lineages: [START_MS] });
  await account.buckets.get(await account.addBucket()).put('replaced/table1', Buffer.from(record));

  await expect(functions('bucket2').maintain()).rejects.toThrow(MISMATCH);
  expect(await answer(server('bucket1'))).toBe(SERVES);
});

test('FD22: a refused function checks again only after ten seconds', async () => {
  const api = functions(await account.addBucket());
  await answer(api);
  await account.sync('bucket1', 'bucket2');

  expect(await answer(api)).toContain('lacks the object');
  await api.clock.advance(10_000);
  expect(await answer(api)).toBe(SERVES);
});

test('FD23: servers move to a complete copy at once, and a running one does not move back', async () => {
  const forgotten = server('bucket1');
  await forgotten.maintain();
  await account.addBucket('bucket1');

  const moved = [server('bucket2'), server('bucket2')];
  expect(await Promise.all(moved.map(answer))).toEqual([SERVES, SERVES]);
  await forgotten.clock.advance(RECHECK_MS);
  expect(await answer(forgotten)).toMatch(/bucket bucket2, not bucket1.*restart the server/);
});

test('FD22: a server that the table has left stores no object for a stream that it knows', async () => {
  const forgotten = server('bucket1');
  await publish(forgotten, 's');
  await forgotten.clock.advance(RECHECK_MS - 1);
  await publish(forgotten, 's');
  await answer(server(await account.addBucket('bucket1')));
  await forgotten.clock.advance(1);
  const before = account.contents('table1', 'bucket1');

  expect((await forgotten.call('POST /v1/streams/s/messages', { body: 'text' })).status).toBe(503);
  expect(account.contents('table1', 'bucket1')).toEqual(before);
});

test('FD23: a server that has yet to notice a move does not record its bucket', async () => {
  const forgotten = server('bucket1');
  await answer(forgotten);
  await server(await account.addBucket('bucket1')).maintain();

  await forgotten.maintain();
  expect(await layout()).toMatchObject({ c: { S: 'bucket2' } });
});

test("FD23 FD25: a table without objects moves to another stage's bucket only once it is idle", async () => {
  const other = await addOtherStage();
  await emptyStream();
  account.nowMs += 10 * 60_000 - 1;
  const before = account.contents('table1', other);

  expect(await answer(server(other))).toContain(MAINTAINED);
  await expect(account.repair('table1', other)).rejects.toThrow(MAINTAINED);
  expect(account.contents('table1', other)).toEqual(before);
  account.nowMs += 1;
  expect(await answer(server(other))).toBe(SERVES);
});

test.each(['bucket1', undefined])(
  'FD23: a table without objects moves at once to a copy or an empty bucket, and back (%#)',
  async (source) => {
    await emptyStream();

    expect(await answer(server(await account.addBucket(source)))).toBe(SERVES);
    expect(await answer(server('bucket1'))).toBe(SERVES);
  },
);

test('FD23: functions need no claim to take a table without objects from a server', async () => {
  const shared = await addOtherStage();
  await emptyStream();

  expect(await answer(functions(shared))).toBe(SERVES);
});

test('FD23: a table stays for ten minutes after maintenance by functions, but its clone does not wait', async () => {
  await functions().maintain();
  await server('bucket1').maintain();
  const clone = await account.addTable(account.tables.get('table1').items());
  await account.addBucket('bucket1');
  expect(await answer(account.deploy(clone, await account.addBucket('bucket1')))).toBe(SERVES);

  account.nowMs += 10 * 60_000 - 1;
  expect(await answer(server('bucket2'))).toContain("a stage's functions maintained it");
  account.nowMs += 1;
  expect(await answer(server('bucket2'))).toBe(SERVES);
});

const ADDITIONS = {
  'the newest chunk': (api) => publish(api, 's'),
  'a delayed body': (api) => publish(api, 's', [largeDelayed()]),
  'a bulk': (api) => publish(api, 's', Array(200).fill({ text: 'text', delay_ms: HOUR_MS })),
  async 'a bundle between other express messages'(api) {
    await api.call('PUT /v1/streams/fast', { body: { storage_class: 'express' } });
    for (let flushes = 0; flushes < 2; flushes++) {
      await account.sync('bucket1', 'bucket2');
      await publish(api, 'fast');
      await api.clock.advance(RECHECK_MS);
      await api.maintain();
    }
    for (let count = 0; count < 70; count++) await publish(api, 'fast');
  },
  async 'a packed segment'(api) {
    for (let count = 0; count < 3; count++) await publish(api, 's');
    await api.clock.advance(25 * HOUR_MS);
    await publish(api, 's');
    await account.sync('bucket1', 'bucket2');
    await api.clock.advance(RECHECK_MS);
    await api.maintain();
  },
  async 'a packed segment between two others'(api) {
    for (let day = 0; day < 3; day++) {
      await api.clock.advance(25 * HOUR_MS);
      for (let count = 0; count < 3; count++) await publish(api, 's');
      await account.sync('bucket1', 'bucket2');
      await api.clock.advance(RECHECK_MS);
      await api.maintain();
    }
  },
  async 'a chunk of the middle one of 1,003 streams'(api) {
    for (let index = 0; index < 1_002; index++)
      await api.call(`PUT /v1/streams/${index % 2 ? 'a' : 'z'}${index}`);
    await publish(api, 's');
  },
  async 'a delayed body that is due between 1,000 other messages'(api) {
    for (let index = 0; index < 1_000; index++)
      await publish(api, 's', [{ text: 'text', delay_ms: index % 2 ? HOUR_MS / 2 : 2 * HOUR_MS }]);
    await publish(api, 's', [largeDelayed()]);
  },
};

test.each(Object.keys(ADDITIONS))('FD23: a table moves only once the copy has %s', async (kind) => {
  await account.addBucket('bucket1');
  await ADDITIONS[kind](server('bucket1'));

  expect(await answer(server('bucket2'))).toContain('bucket2 lacks the object');
  await account.sync('bucket1', 'bucket2');
  expect(await answer(server('bucket2'))).toBe(SERVES);
});

test('FD23: a move needs each object of a stream, until an audit has accepted its loss', async () => {
  const api = server('bucket1');
  const objects = account.buckets.get('bucket1');
  const earlier = objects.names();
  await publish(api, 's');
  const lost = objects.names().filter((name) => !earlier.includes(name));
  await publish(api, 's');
  await objects.deleteMany(lost);
  await account.addBucket('bucket1');

  expect(await answer(server('bucket2'))).toContain(`bucket2 lacks the object ${lost[0]}`);
  await account.open('table1', 'bucket1').run({ ...WATCHER, skipped() {} }, NEVER);
  await account.sync('bucket1', 'bucket2');
  expect(await answer(server('bucket2'))).toBe(SERVES);
});

test('FD23: a move needs no bundle whose messages are still in the table, and no trimmed chunk', async () => {
  const api = server('bucket1');
  await api.call('PUT /v1/streams/fast', { body: { storage_class: 'express' } });
  for (let count = 0; count < 70; count++) await publish(api, 'fast');
  await loseObjects();
  await publish(api, 's');
  await api.call('POST /v1/streams/s/trim', { body: { before: 1 } });

  expect(await answer(server(await account.addBucket('bucket1')))).toBe(SERVES);
});

test('FD23: a damaged item does not hide a missing object', async () => {
  await account.addBucket('bucket1');
  await publish(server('bucket1'), 's', [largeDelayed()]);
  const table = account.tables.get('table1');
  const { k } = table.items().find((item) => item.o?.B && item.s.S.length === 44);
  await table.put({ item: { k, s: { S: '0'.repeat(44) } } }, 'repair');

  expect(await answer(server('bucket2'))).toContain('bucket2 lacks the object');
});

test('FD23: a server starts although another has moved the table and released a body during its check', async () => {
  await publish(server('bucket1'), 's', [largeDelayed()]);
  account.nowMs += 2 * HOUR_MS;
  const objects = account.buckets.get(await account.addBucket('bucket1'));
  const { list } = objects;
  objects.list = async (query) => {
    if (!query.prefix.endsWith('/h/')) return await list(query);
    objects.list = list;
    await server('bucket2').release();
    return await list(query);
  };

  expect(await answer(server('bucket2'))).toBe(SERVES);
  expect(objects.names()).not.toContainEqual(expect.stringContaining('/h/'));
});

test('FD23 FD24: an archived object stops neither an upgrade nor a move', async () => {
  await publish(server('bucket1'), 'archive');
  const { streamId: id } = decodeTail(await account.tables.get('table1').get(tailKey('archive')));
  await account.addBucket('bucket1');
  await unbind();
  const cause = Object.assign(new Error('archived'), {
    name: 'InvalidObjectState',
    $metadata: { httpStatusCode: 403 },
  });
  const error = errorOf(failureOf(cause), { operation: 'GetObject', sideEffects: 'none', cause });
  for (const objects of account.buckets.values())
    for (const method of ['get', 'getRange']) {
      const read = objects[method];
      objects[method] = (name, range) =>
        name.includes(`/${id}/`) ? Promise.reject(error) : read(name, range);
    }

  expect(await answer(server('bucket1'))).toBe(SERVES);
  expect(await answer(server('bucket2'))).toBe(SERVES);
});

test('FD23: a move does not need the delayed bodies of a deleted stream', async () => {
  await account.addBucket('bucket1');
  const api = server('bucket1');
  await publish(api, 'gone', [largeDelayed()]);
  await api.call('DELETE /v1/streams/gone');

  expect(await answer(server('bucket2'))).toBe(SERVES);
});

test.each(['bucket1', undefined])(
  'FD24: an upgrade survives a missing object and a wrong first server (recorded: %s)',
  async (recorded) => {
    await loseObjects();
    await publish(server('bucket1'), 's');
    await unbind(recorded);

    await account.expectNoChange('table1', await account.addBucket());
    expect(await answer(server('bucket1'))).toBe(SERVES);
  },
);

test('FD24: a wrong first server does not bind the bucket that its earlier version recorded', async () => {
  await unbind(await account.addBucket());

  await account.expectNoChange('table1', 'bucket2');
  expect(await answer(functions())).toBe(SERVES);
});

test('FD24: functions take their table back from a server at once, and record their bucket again', async () => {
  const stage = functions();
  await stage.maintain();
  account.nowMs += HOUR_MS;
  await server(await account.addBucket('bucket1')).maintain();
  expect(await layout()).toMatchObject({ c: { S: 'bucket2' } });

  await stage.clock.advance(HOUR_MS);
  await stage.maintain();
  expect(await layout()).toMatchObject({ c: { S: 'bucket1' }, p: { S: 'table1/bucket1' } });
  expect(await answer(server('bucket2'))).toContain(MISMATCH);
});

test.each([server, functions])(
  'FD24: the right bucket wins over one that an earlier version recorded (%#)',
  async (start) => {
    await unbind(await account.addBucket());

    expect(await answer(start('bucket1'))).toBe(SERVES);
    await account.expectNoChange('table1', 'bucket2');
  },
);

test('FD24: a clone that 0.7.0 maintained serves although its drill has claimed its bucket', async () => {
  const items = account.tables.get('table1').items();
  const clone = await account.addTable(items);
  await account.repair(await account.addTable(items), await account.addBucket('bucket1'));

  expect(await account.use(clone, 'bucket2')).toMatchObject({ status: 200, deleted: [] });
});

test.each(['bucket1', 'bucket2', undefined])(
  'FD24 FD25: if no bucket is evidently right, the error names the repair, which decides (recorded: %s)',
  async (recorded) => {
    await loseObjects();
    await unbind(recorded);

    expect(await answer(server('bucket1'))).toContain(REPAIR);
    await account.repair('table1', 'bucket1');
    expect(await answer(server('bucket1'))).toBe(SERVES);
  },
);

test('FD25: an audit reads another bucket and warns, but accepts no loss there', async () => {
  const warn = vi.fn();
  const audit = account.open('table1', await account.addBucket(), { warn });
  const before = account.contents('table1', 'bucket2');
  const found = vi.fn();

  await audit.run({ ...WATCHER, found }, NEVER);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining(MISMATCH));
  expect(found).toHaveBeenCalledWith(expect.objectContaining({ kind: 'dangling' }));
  await expect(audit.run({ ...WATCHER, skipped() {} }, NEVER)).rejects.toThrow(MISMATCH);
  expect(account.contents('table1', 'bucket2')).toEqual(before);
});

test('FD25: a repair moves a table without its objects, but not from its functions', async () => {
  await functions().maintain();
  const before = account.contents('table1', await account.addBucket());
  await expect(account.repair('table1', 'bucket2')).rejects.toThrow('functions maintained it');
  expect(account.contents('table1', 'bucket2')).toEqual(before);

  account.nowMs += HOUR_MS;
  expect(await account.repair('table1', 'bucket2')).toContain(
    'moved table table1 from the bucket bucket1 to bucket2',
  );
});

test.each([addOtherStage, () => account.addBucket()])(
  'FD25: a repair with an unrelated bucket does not take a table from its servers (%#)',
  async (addBucket) => {
    const wrong = await addBucket();
    await server('bucket1').maintain();
    const before = account.contents('table1', wrong);

    await expect(account.repair('table1', wrong)).rejects.toThrow(MAINTAINED);
    expect(account.contents('table1', wrong)).toEqual(before);
  },
);

test('FD25: a repair moves a table at once to a copy, even if all its objects are lost', async () => {
  await loseObjects();

  expect(await answer(server(await account.addBucket('bucket1')))).toContain('audit --repair');
  expect(await account.repair('table1', 'bucket2')).toContain('moved table');
});

test('FD25: a repair that accepts losses needs the objects, except for a copy that has not served', async () => {
  const options = { skipsDamage: true };
  const clone = await account.copyOf(account.stages[0]);
  expect(await account.repair(clone, await account.addBucket(), options)).toContain('moved table');

  account.nowMs += HOUR_MS;
  const before = account.contents('table1', await account.addBucket());
  await expect(account.repair('table1', 'bucket3', options)).rejects.toThrow('lacks the object');
  expect(account.contents('table1', 'bucket3')).toEqual(before);
});

test('FD25: a takeover without a repair needs the objects', async () => {
  const copy = await account.copyOf(account.stages[0]);
  await account.repair(copy, 'bucket1');
  account.nowMs += HOUR_MS;
  const before = account.contents(copy, await account.addBucket());

  const { takeOver } = account.openAudit(copy, 'bucket2', { replaces: ['table1'] });
  await expect(takeOver()).rejects.toThrow('bucket2 lacks the object');
  expect(account.contents(copy, 'bucket2')).toEqual(before);
});

test('FD52: a drill accepts no loss in the bucket of its original, until it takes over', async () => {
  const drill = await account.copyOf(account.stages[0]);
  await account.repair(drill, 'bucket1');
  await loseObjects();
  const before = account.contents(drill, 'bucket1');
  const skipped = vi.fn();
  const skip = () => account.open(drill, 'bucket1').run({ ...WATCHER, skipped }, NEVER);

  await expect(skip()).rejects.toThrow(/^--skip-damaged would change .* copy of table1/);
  expect(account.contents(drill, 'bucket1')).toEqual(before);

  account.nowMs += HOUR_MS;
  await account.repair(drill, 'bucket1', { mustTakeOver: true });
  await skip();
  expect(skipped).toHaveBeenCalledWith(expect.objectContaining({ kind: 'dangling' }));
});

test('FD52: a drill brings back no object, but a clone and a takeover do', async () => {
  const undelete = vi.fn(async () => 1);
  createUndelete.mockReturnValue(undelete);
  const repair = (table, bucket, options) =>
    Array.fromAsync(account.open(table, bucket, options).repair(START_MS));
  const removal = expect.stringMatching(/^removed [1-9]/);
  const drill = await account.copyOf(account.stages[0]);
  const clone = await account.copyOf(account.stages[0]);
  account.nowMs += HOUR_MS;

  await expect(repair(drill, 'bucket1')).rejects.toThrow(
    /^--restore-point would change .* --take-over/,
  );
  expect(undelete).not.toHaveBeenCalled();

  expect(await repair(clone, await account.addBucket('bucket1'))).toContainEqual(removal);
  expect(await repair(drill, 'bucket1', { mustTakeOver: true })).toContainEqual(removal);
});

test('FD52: nor does a drill from before a move change the new bucket', async () => {
  const [stage] = account.stages;
  const drill = await account.copyOf(stage);
  account.nowMs += HOUR_MS;
  await account.use('table1', await account.addBucket('bucket1'));

  const repair = account.open(drill, 'bucket2').repair(START_MS);
  await expect(Array.fromAsync(repair)).rejects.toThrow(
    /^--restore-point would change .* table1 has claimed/,
  );
});

test.each([true, false])(
  "FD53 AR23: a restored table and a clone have their original's id, and another copy_id (lineage: %s)",
  async (hasLineage) => {
    account = await Account.create({ hasLineage });
    const copyIds = new Set();
    const idOf = async (table, bucket) => {
      const store = (await account.deploy(table, bucket).call('GET /v1/store')).json();
      copyIds.add(store.copy_id);
      return store.id;
    };
    const id = await idOf('table1', 'bucket1');
    const clone = await account.copyOf(account.stages[0]);
    await account.repair(clone, await account.addBucket('bucket1'));
    const restored = await account.copyOf(account.stages[0]);
    await account.takeOver(account.stages[0], restored);
    const otherBucket = await addOtherStage();

    expect(id).not.toBe('');
    expect([await idOf(clone, 'bucket2'), await idOf(restored, 'bucket1')]).toEqual([id, id]);
    expect(copyIds.size).toBe(3);
    expect(await idOf(account.stages[1].serving, otherBucket)).not.toBe(id);
  },
);

test("FD24: a clone's repair is recorded as 0.8.0 does it, and that record binds the clone", async () => {
  const clone = await account.copyOf(account.stages[0]);
  await account.repair(clone, await account.addBucket('bucket1'));
  expect(await layout(clone)).toMatchObject({ h: { S: 'table2/bucket2' } });

  await account.tables.get(clone).update({ key: LAYOUT_KEY, update: 'REMOVE #p' }, 'repair');
  await account.expectNoChange(clone, 'bucket1');
});

test('FD26: a bucket gets its claim only once it has another object', async () => {
  const api = account.deploy(await account.addTable([]), await account.addBucket());
  const objects = account.buckets.get('bucket2');
  await api.call('PUT /v1/streams/s');
  await api.maintain();
  expect(objects.names()).toEqual([]);

  await publish(api, 's');
  await api.clock.advance(RECHECK_MS);
  await api.maintain();
  expect(objects.names()).toContainEqual(expect.stringContaining('replaced/claims/'));
});
