import { describe, expect, test } from 'vitest';
import { groupId } from '../../../../lib/core/groups/group.ts';
import { GROUP_DEFAULTS, parseGroup } from '../../../../lib/core/groups/parse-group.ts';
import { offset } from '../../../../lib/core/log/ids.ts';
import type { Groups } from '../../../../lib/ports/groups.ts';
import type { Components } from '../../../../lib/services/components.ts';
import { createComponents } from '../../../../lib/services/create-components.ts';
import { receiveClaim } from '../../../../lib/services/groups/receive/receive-claim.ts';
import { settleClaim } from '../../../../lib/services/groups/settle-claim.ts';
import { createSystemRandom } from '../../../../lib/system/system-random.ts';
import { createApi } from '../../../support/api.ts';
import { batchOf, idOf, streamName } from '../../../support/batches.ts';
import { groupName, memberName } from '../../../support/groups/stored-groups.ts';

const STREAM = streamName('s');
const GROUP = groupName('g');
const REFERENCE = { stream: STREAM, group: GROUP };
const never = new AbortController().signal;

/** Starts several processes on one store, and counts their calls to its groups port. */
async function open(messages: number, fields: object = {}, options = {}) {
  const api = createApi(options);
  const calls = { load: 0, change: 0, refused: 0 };
  const { groups, log } = api.components;
  const counted: Groups = {
    ...groups,
    load: (...args) => {
      calls.load++;
      return groups.load(...args);
    },
    change: async (...args) => {
      calls.change++;
      const outcome = await groups.change(...args);
      if (outcome.kind === 'conflict') calls.refused++;
      return outcome;
    },
  };
  const bodies = Array.from({ length: messages }, (_, index) => `${index}`);
  const append = { stream: STREAM, batch: batchOf(...bodies), timeMs: 1, createAs: idOf(1) };
  await log.commit([append]);
  const parsed = parseGroup({ ...fields }, undefined);
  if (parsed.kind === 'reject') throw new Error(parsed.reason);
  const declare = async (incarnation: number) => {
    const id = groupId(`${incarnation}`.repeat(32));
    const entry = { name: GROUP, groupId: id, streamId: idOf(1), settings: parsed.settings };
    await groups.create({ ...entry, createdMs: 1, claimed: offset(0), first: offset(0) });
  };
  await declare(1);
  const start = (): Components =>
    createComponents({
      store: { ...api.components, groups: counted },
      clock: api.clock,
      random: createSystemRandom(),
      metrics: api.components.metrics,
      defer: setImmediate,
    });
  return { start, calls, api, declare };
}

async function receive(components: Components, member: string, options: number | object = 1) {
  const own = typeof options === 'number' ? { max: options } : options;
  const request = { member: memberName(member), max: 1, bytesMax: 1e6, waitMs: 0, ...own };
  const received = await receiveClaim(
    components,
    { ...REFERENCE, ...request, takeTurn: async () => {} },
    never,
  );
  const chunks = received.delivered?.chunks ?? [];
  const offsets = chunks.flatMap(({ base, count }) =>
    [...Array(count).keys()].map((at) => base + at),
  );
  return { token: received.delivered?.token ?? '', offsets };
}

describe('receives in one process', () => {
  test('S2: share one write when concurrent, and get different messages', async () => {
    const { start, calls } = await open(20);
    const process = start();
    const members = Array.from({ length: 10 }, (_, index) => `m${index}`);
    const received = await Promise.all(members.map((member) => receive(process, member)));

    expect(received.flatMap(({ offsets }) => offsets).sort((a, b) => a - b)).toEqual([
      0, 1, 2, 3, 4, 5, 6, 7, 8, 9,
    ]);
    expect(new Set(received.map(({ token }) => token)).size).toBe(10);
    expect(calls).toEqual({ load: expect.any(Number), change: 1, refused: 0 });
  });

  test('S2: use the cached snapshot without loading the group', async () => {
    const { start, calls } = await open(20);
    const process = start();
    await receive(process, 'm');
    calls.load = 0;
    for (let round = 1; round < 5; round++)
      expect((await receive(process, 'm')).offsets).toEqual([round]);
    expect(calls).toEqual({ load: 0, change: 5, refused: 0 });
  });

  test('S2: reload after a conflict with another process', async () => {
    const { start, calls } = await open(6);
    const [one, two] = [start(), start()];
    const received: number[] = [];
    for (let round = 0; round < 3; round++) {
      received.push(...(await receive(one, 'm')).offsets, ...(await receive(two, 'n')).offsets);
    }
    expect(received).toEqual([0, 1, 2, 3, 4, 5]);
    expect(calls.refused).toBeGreaterThan(0);
    expect((await receive(one, 'm')).offsets).toEqual([]);
  });

  test('S2 S7: prefer a message nacked by another process once the snapshot expires', async () => {
    const { start, api } = await open(9, { backoff: { base: 0 } });
    const [one, two] = [start(), start()];
    const { token } = await receive(two, 'n');
    await receive(one, 'm');
    const rejection = { kind: 'failed', reason: '' } as const;
    await settleClaim(two, REFERENCE, { claim: token, selection: { kind: 'all' }, rejection });
    await api.clock.advance(251);
    expect((await receive(one, 'm')).offsets).toEqual([0]);
  });

  test('S6: do not redeliver from cached rows a message that another process settled', async () => {
    const { start, api } = await open(4, { backoff: { base: 0 } });
    const [one, two] = [start(), start()];
    const rejection = { kind: 'failed', reason: '' } as const;
    const first = await receive(one, 'm', 4);
    await settleClaim(one, REFERENCE, {
      claim: first.token,
      selection: { kind: 'all' },
      rejection,
    });
    const some = await receive(one, 'm', 2);
    expect(some.offsets).toEqual([0, 1]);
    await settleClaim(two, REFERENCE, { claim: some.token, selection: { kind: 'all' } });
    expect((await receive(one, 'n', 4)).offsets).toEqual([2, 3]);
    await api.clock.advance(251);
    expect((await receive(one, 'n', 4)).offsets).toEqual([]);
  });

  test('S14 S2: apply settings changed by another process immediately', async () => {
    const { start } = await open(9);
    const [one, two] = [start(), start()];
    await receive(one, 'm');
    const found = await two.groups.load(idOf(1), GROUP);
    if (found === undefined) throw new Error('no group');
    const settings = { ...GROUP_DEFAULTS, routingKeyGlobs: ['nothing'] };
    await two.groups.saveSettings(found.entry, { settings, expected: found.entry.revision });
    expect((await receive(one, 'm')).offsets).toEqual([]);
  });
});

describe('receives from a local store', () => {
  const LOCAL = { store: 'embedded', keepsRootSize: true };
  const settling = ({ token }) => ({ settle: { claim: token, selection: { kind: 'all' } } });

  test('S2 S17: share one read and one write, however many they are', async () => {
    const reads = [];
    const wrapLog = (log) => ({
      ...log,
      readChunks: (range) => reads.push(range) && log.readChunks(range),
    });
    const { start, calls } = await open(400, {}, { ...LOCAL, wrapLog });
    const process = start();
    const members = Array.from({ length: 200 }, (_, index) => `m${index}`);
    const first = await Promise.all(members.map((member) => receive(process, member)));
    [reads.length, calls.change] = [0, 0];

    const next = await Promise.all(
      members.map((member, at) => receive(process, member, settling(first[at]))),
    );

    expect(next.flatMap(({ offsets }) => offsets)).toEqual(members.map((_, at) => 200 + at));
    expect([reads.length, calls.change]).toEqual([1, 1]);
    const { state } = await process.groups.load(idOf(1), GROUP);
    expect([state.claims.size, state.lanes]).toEqual([200, undefined]);
  });

  test('S2 S3: keep their own limits, retries and errors in a shared write', async () => {
    const { start } = await open(30, {}, LOCAL);
    const process = start();
    const [held] = [await receive(process, 'm'), await receive(process, 'n')];
    const lost = { token: held.token.replace(/-\d+$/, '-999') };

    const [, small, once, again, rejected, last] = await Promise.allSettled([
      receive(process, 'n'),
      receive(process, 'n', { max: 5, bytesMax: 2 }),
      receive(process, 'm', { max: 2, requestId: 'r', ...settling(held) }),
      receive(process, 'm', { max: 2, requestId: 'r', ...settling(held) }),
      receive(process, 'n', settling(lost)),
      receive(process, 'n'),
    ]);

    expect([once, last, small].map(({ value }) => value.offsets)).toEqual([[3, 4], [5], [6, 7]]);
    expect(again).toEqual(once);
    expect(rejected.reason).toMatchObject({ code: 'claim_lost' });
  });

  const append = (api, text) =>
    api.components.log.commit([{ stream: STREAM, batch: batchOf(text), timeMs: 1 }]);

  test.for([{}, { ordering: 'key' }])(
    'S2: take a new message without loading the group %j',
    async (settings) => {
      const { start, calls, api } = await open(1, settings, LOCAL);
      const process = start();
      const first = await receive(process, 'm');
      await append(api, 'new');
      calls.load = 0;

      expect((await receive(process, 'm', settling(first))).offsets).toEqual([1]);
      expect(calls.load).toBe(0);
    },
  );

  test('S2: load the group before they report that a new message must wait', async () => {
    const { start, api } = await open(1, { max_in_flight: 1 }, LOCAL);
    const process = start();
    const { token } = await receive(process, 'm');
    await settleClaim(process, REFERENCE, { claim: token, selection: { kind: 'all' } });
    await append(api, 'new');

    expect((await receive(process, 'm')).offsets).toEqual([1]);
  });

  test('S2: load the group if another process has created the stream again', async () => {
    const { start, calls, api } = await open(1, {}, LOCAL);
    const process = start();
    await receive(process, 'm');
    await api.call(`DELETE /v1/streams/${STREAM}`);
    const batch = batchOf('first', 'second');
    await api.components.log.commit([{ stream: STREAM, batch, timeMs: 1, createAs: idOf(2) }]);
    await api.call(`PUT /v1/streams/${STREAM}/groups/${GROUP}`, { body: { start: 'first' } });
    calls.change = 0;

    expect((await receive(process, 'm')).offsets).toEqual([0]);
    expect(calls).toMatchObject({ change: 1, refused: 0 });
  });

  test.for(['revision', 'first'])(
    "S2: load the group if the stream's %s has changed",
    async (field) => {
      const changes = { revision: 2, first: 1 };
      let change = {};
      const wrapLog = (log) => ({
        ...log,
        async tail(name) {
          const changed = { ...(await log.tail(name)), ...change };
          change = {};
          return changed;
        },
      });
      const { start, calls } = await open(2, {}, { ...LOCAL, wrapLog });
      const process = start();
      await receive(process, 'm');
      change = { [field]: changes[field] };
      calls.load = 0;

      expect((await receive(process, 'm')).offsets).toEqual([1]);
      expect(calls).toMatchObject({ load: 1, change: 2, refused: 0 });
    },
  );
});

describe('an acknowledgement', () => {
  const all = { kind: 'all' } as const;

  test('S3: uses the cached snapshot without loading the group', async () => {
    const { start, calls } = await open(9);
    const process = start();
    const [first, second] = [await receive(process, 'm', 2), await receive(process, 'n', 3)];
    calls.load = 0;
    const settle = ({ token }: { readonly token: string }) =>
      settleClaim(process, REFERENCE, { claim: token, selection: all });
    expect(await settle(second)).toEqual({ settled: 3, committed: 0, already: false });
    expect(await settle(first)).toEqual({ settled: 2, committed: 5, already: false });
    expect(calls).toEqual({ load: 0, change: 4, refused: 0 });
    expect(await settle(first)).toEqual({ settled: 0, committed: 5, already: true });
  });

  test('S3: settles the rest of a claim that another process partly settled', async () => {
    const { start, calls } = await open(9);
    const [one, two] = [start(), start()];
    const { token: claim } = await receive(one, 'm', 4);
    const some = { kind: 'through', offset: 1 } as const;
    await settleClaim(two, REFERENCE, { claim, selection: some });
    const rest = await settleClaim(one, REFERENCE, { claim, selection: all });
    expect(rest).toEqual({ settled: 2, committed: 4, already: false });
    expect(calls.refused).toBe(1);
  });

  test('S3 T13: is rejected when another process has recreated the group', async () => {
    const { start, declare } = await open(9);
    const [one, two] = [start(), start()];
    const { token: claim } = await receive(one, 'm', 4);
    const found = await two.groups.load(idOf(1), GROUP);
    if (found === undefined) throw new Error('no group');
    await two.groups.remove(found.entry);
    await declare(2);
    await expect(settleClaim(one, REFERENCE, { claim, selection: all })).rejects.toMatchObject({
      code: 'claim_lost',
    });
  });
});

test('PU2: receives that would share a claim write are refused once the group has a push target', async () => {
  const { start, api } = await open(20);
  const members = ['a', 'b'];
  for (const member of members) await receive(start(), member);
  await api.call('PUT /v1/streams/s/groups/g/push', { body: { url: 'https://shop.example/hook' } });
  const process = start();

  const results = members.map((member) => receive(process, member).catch(({ code }) => code));

  expect(await Promise.all(results)).toEqual(['push_enabled', 'push_enabled']);
});
