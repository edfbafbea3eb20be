/** Restores part of each transaction, repairs the table, and compares it with the tables before and after the transaction. */
import { expect, test } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { WRITES } from '../late-writes/fleet.ts';
import { OPERATIONS, VIEWS } from '../late-writes/operations.ts';
import { cutsOf, drain, recordTransactions, restore } from './restored-table.ts';
import { STORIES } from './stories.ts';

const SOURCES = ['queues/q', 'queues/dead', 'streams/s/groups/g', 'super-streams/p/groups/g'];
const CASES = {
  ...STORIES,
  ...Object.fromEntries(
    Object.entries(OPERATIONS).map(([name, { given, request }]) => [
      name,
      { given, during: [request], request },
    ]),
  ),
};
const QUICK = [
  'retries of a queue',
  'a partial ack of retries',
  'delayed keys',
  'values of an exchange',
  'declareQueue',
  'deleteGroup',
  'changeGroup',
  'deleteExchange',
];
const TIMEOUT_MS = 300_000;

async function delivered(service, { again = [] }) {
  await service.run(...again, 600_000, 600_000);
  const texts = [];
  for (const path of SOURCES) texts.push(...(await drain(service, path)));
  return new Set(texts);
}

async function expectWorkingNames(service, { request }) {
  if (request) await service.send(request);
  for (const path of VIEWS) await service.send([`GET ${path}`]);
  const declarations = {
    'streams/s/groups/g': {},
    'super-streams/p/groups/g': {},
    'exchanges/x': { type: 'fanout' },
    'queues/q': {},
  };
  const parents = { 'streams/s': {}, 'super-streams/p': { partitions: 2 } };
  const all = Object.entries({ ...parents, ...declarations });
  for (const [path] of all.toReversed()) await service.send([`DELETE ${path}`]);
  for (const [path, settings] of all)
    expect(await service.send([`PUT ${path}`, settings]), path).toMatchObject({ status: 201 });
}

/** Yields each cut with a function that restores it, and one that checks the repaired table. */
async function* trialsOf(story) {
  for (const transaction of await recordTransactions(story.given, story.during)) {
    const open = async (kept) => {
      const service = await restore(transaction, kept);
      await service.run(...(story.first ?? []));
      return service;
    };
    const before = await delivered(await open([]), story);
    const owed = before.intersection(await delivered(await open(transaction.changes), story));
    for (const kept of [transaction.changes, ...cutsOf(transaction)]) {
      const label = transaction.changes
        .map(
          (one) =>
            `${kept.includes(one) ? 'with' : 'without'} ${one.key.k.slice(0, 4)} ${one.key.s}`,
        )
        .join(', ');
      const check = async (service) => {
        // That doubt is about overlapping publishes, so it excuses no loss here.
        const findings = (await service.audit()).filter((what) => !what.includes('cannot verify'));
        for (const finding of findings) expect(finding, label).toMatch(story.finding ?? /^$/);
        const missing = owed.difference(await delivered(service, story));
        if (findings.length === 0) expect([...missing], label).toEqual([]);
        await expectWorkingNames(service, story);
        expect(service.api.errors, label).toEqual([]);
      };
      yield { open: () => open(kept), check };
    }
  }
}

test.each(IS_FULL ? Object.keys(CASES) : QUICK)(
  'FD10: after a repair, messages arrive and names work: %s',
  async (name) => {
    let cuts = 0;
    for await (const { open, check } of trialsOf(CASES[name])) {
      const service = await open();
      await service.repair();
      expect(await service.repair()).toEqual([]);
      await check(service);
      cuts++;
    }
    if (name in STORIES) expect(cuts).toBeGreaterThan(0);
  },
  TIMEOUT_MS,
);

function failingAfter(table, writes) {
  let left = writes;
  const guarded =
    (kind) =>
    (...args) =>
      left-- > 0 ? table[kind](...args) : Promise.reject(unavailableError('stopped'));
  return { ...table, ...Object.fromEntries(WRITES.map((kind) => [kind, guarded(kind)])) };
}

test.each(IS_FULL ? [...QUICK, 'lanes', 'dead letters', 'a delayed bulk'] : ['rejectInQueue'])(
  'FD11: a repair can be interrupted at any write: %s',
  async (name) => {
    for await (const { open, check } of trialsOf(CASES[name]))
      for (let writes = 1; ; writes++) {
        const service = await open();
        if (await service.repair(failingAfter(service.table, writes)).catch(() => undefined)) break;
        // The rest of the audit may fail on what is not repaired yet.
        const findings = [];
        await service.audit({ found: ({ what }) => findings.push(what) }).catch(() => undefined);
        expect(findings[0]).toContain('a repair has not finished');
        await service.repair();
        await check(service);
      }
  },
  TIMEOUT_MS,
);

test.each(Object.keys(STORIES).filter((name) => name !== 'lanes' && !STORIES[name].first))(
  'FD10: a table without a torn transaction needs no repair: %s',
  async (name) => {
    const { given, during } = STORIES[name];
    for (const transaction of await recordTransactions(given, [
      ...during,
      ['PUT streams/last', {}],
    ])) {
      const service = await restore(transaction, []);
      expect(await service.audit()).toEqual([]);
      expect(
        (await service.repair()).filter((line) => !/forgot \d+ idempotency key/.test(line)),
      ).toEqual([]);
    }
  },
);

async function restoreWithout(name, isLost) {
  const [transaction] = await recordTransactions(STORIES[name].given, STORIES[name].during);
  return await restore(
    transaction,
    transaction.changes.filter(({ key }) => !isLost(key)),
  );
}

test('FD10: a group that has lost no row repeats only what is unfinished', async () => {
  const service = await restoreWithout('retries of a group', ({ s }) => s === 'h');

  expect(await service.repair()).toEqual([
    expect.stringContaining('group "g" delivers again from offset 10'),
  ]);
  expect(await drain(service, 'streams/s/groups/g')).toHaveLength(20);
});

test('FD11: what cannot be repaired is a finding until it is accepted', async () => {
  const service = await restoreWithout('delayed publishing ids', ({ k }) => k.startsWith('M'));
  await service.repair();
  await service.repair();

  expect(await service.audit()).toEqual([expect.stringMatching(/^stream "q".*--skip-damaged$/)]);
  await service.audit({ skipped() {} });
  expect(await service.audit()).toEqual([]);
});

test('FD11: the audit finds a missing body of delayed messages', async () => {
  const service = await restoreWithout('a delayed bulk', () => false);
  await service.objects.deleteMany(service.objects.names());

  expect(await service.audit()).toEqual([expect.stringMatching(/^delayed message .* is missing$/)]);
});
