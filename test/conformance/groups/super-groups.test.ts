/** Super stream groups: declaring, updating, seeking and describing them, as a whole and per partition. */
import { describe, expect } from 'vitest';
import {
  deliveries,
  LOST,
  redrive,
  seek,
  shown,
  statuses,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import {
  declareSuperGroup,
  type FromPartition,
  fill,
  leaveSuper,
  placesIn,
  putSuperGroup,
  SUPER_GROUP,
  settle,
  take,
} from '../../support/groups/super-group-steps.ts';
import { told } from '../../support/publish/publish-steps.ts';
import { declareSuper } from '../../support/super-streams/super-stream-steps.ts';

const HEX = expect.stringMatching(/^[0-9a-f]{32}$/);
const ONE = '/v1/streams/o-1/groups/g';
const NONE = { messages: 0, ms: 0 };

describe.each(STORES)('a super stream group, in %s', (store) => {
  const test = groupTest(store);

  test('S1 SS6: is a group of that name on each partition', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 2 });
    const created = await putSuperGroup(api, { lease: '1m', filter: { a: 1 } });
    expect(created).toEqual({
      status: 201,
      name: 'g',
      super_stream: 'o',
      created_at: api.timeNow(),
      settings: expect.objectContaining({ lease: '1m', filter: { a: 1 } }),
    });
    for (const body of [undefined, { lease: '60s', filter: { a: 1 } }]) {
      expect(await putSuperGroup(api, body)).toEqual({ ...created, status: 200 });
    }
    expect(await putSuperGroup(api, {})).toMatchObject({ status: 409, code: 'settings_mismatch' });
    expect(await shown(api, ONE)).toMatchObject({
      settings: { lease: '1m', filter: { a: 1 } },
    });
    const { items } = (await api.call('GET /v1/super-streams/o/groups')).json();
    const { status, ...entry } = created;
    expect([status, items]).toEqual([201, [entry]]);
  });

  test('S10: reports totals and per-partition figures', async ({ api }) => {
    await declareSuperGroup(api, { max_attempts: 1 });
    await fill(api, 0, 3);
    await fill(api, 2, 2);
    await api.clock.advance(1_000);
    const first = await take(api, 'A', { max: 2, request_id: 'r' });
    await settle(api, ['nack', first], { offsets: [0] });
    const { partitions, ...all } = await shown(api, SUPER_GROUP);
    const [at, other] = first.partition === 0 ? [0, 2] : [2, 0];
    expect(all).toMatchObject({
      name: 'g',
      super_stream: 'o',
      lag: { messages: 4, ms: 1_000 },
      ready: 0,
      inflight: 1,
      deferred: 0,
      dead: 1,
      members: [{ member: 'A', active: true, inflight: 1, claims: 1 }],
    });
    expect(partitions).toHaveLength(3);
    expect((partitions as object[])[at]).toMatchObject({
      partition: at,
      stream: `o-${at}`,
      group_id: HEX,
      committed: 1,
      claimed: 2,
      inflight: 1,
      dead: 1,
    });
    expect((partitions as object[])[other]).toMatchObject({
      committed: 0,
      claimed: 0,
      inflight: 0,
    });
    expect((partitions as object[])[1]).toMatchObject({ lag: NONE, oldest: null });
  });

  test('S4: advances committed independently in each partition', async ({ api }) => {
    await declareSuperGroup(api);
    const last = [
      [0, 102, [100, 101]],
      [1, 201, [200]],
      [2, 302, [300, 301]],
    ] as const;
    for (const [partition, count] of last) await fill(api, partition, count);
    const claims: FromPartition[] = [];
    for (let at = 0; at < 3; at++) claims.push(await take(api, 'A', { max: 1_000 }));
    const ofPartition = (number: number) => {
      const claim = claims.find(({ partition }) => partition === number);
      if (claim === undefined) throw new Error(`nothing of ${number}`);
      return claim;
    };
    const committed = async () => {
      const { partitions } = await shown(api, SUPER_GROUP);
      return (partitions as { committed: number }[]).map((one) => one.committed);
    };
    for (const [number, , [next]] of last) {
      await settle(api, ['ack', ofPartition(number)], { through: next - 1 });
    }
    expect(await committed()).toEqual([100, 200, 300]);
    for (const number of [2, 1, 0]) {
      const [, count, offsets] = last[number] ?? [0, 0, []];
      expect(await settle(api, ['ack', ofPartition(number)], { offsets })).toEqual({
        status: 200,
        settled: offsets.length,
        committed: count,
      });
    }
    expect(await committed()).toEqual([102, 201, 302]);
  });

  test('S7 S8 S12: lists dead messages by partition, and redrives them', async ({ api }) => {
    await declareSuperGroup(api);
    for (const partition of [0, 1, 2]) await fill(api, partition, 2);
    for (let at = 0; at < 3; at++) {
      const claim = await take(api, 'A');
      await settle(api, ['nack', claim], {
        terminal: true,
        reason: claim.partition === 1 ? 'other' : 'bad',
      });
    }
    const all = ['0/0', '0/1', '1/0', '1/1', '2/0', '2/1'];
    const listed = async (query: string) => {
      const response = await api.call(`GET ${SUPER_GROUP}/deliveries${query}`);
      const { items, has_more } = response.json();
      const positions = (items as { partition: number; offset: number }[]).map(
        ({ partition, offset }) => `${partition}/${offset}`,
      );
      return [positions, has_more];
    };
    expect(await listed('')).toEqual([all, false]);
    expect(await listed('?status=dead&limit=2')).toEqual([all.slice(0, 2), true]);
    expect(await listed('?start_after=0-1&limit=3')).toEqual([all.slice(2, 5), true]);
    expect(await listed('?start_after=1-0&limit=3')).toEqual([all.slice(3), false]);
    expect(await listed('?start_after=7-0')).toEqual([[], false]);
    expect(await listed('?status=ready')).toEqual([[], false]);
    for (const wrong of ['0', '-1-0', '1-', '01-0', '1-0-0']) {
      expect(
        told(await api.call(`GET ${SUPER_GROUP}/deliveries?start_after=${wrong}`)),
      ).toMatchObject({ status: 400, field: 'start_after' });
    }
    expect(await redrive(api, { offsets: [0] }, SUPER_GROUP)).toMatchObject({
      status: 400,
      field: 'offsets',
    });
    expect(await redrive(api, { reason: 'bad' }, SUPER_GROUP)).toMatchObject({ redriven: 4 });
    expect(await statuses(api, ONE)).toEqual({ 0: 'dead', 1: 'dead' });
    expect(await redrive(api, {}, SUPER_GROUP)).toMatchObject({ redriven: 2 });
    expect((await deliveries(api, '?status=ready', SUPER_GROUP)).length).toBe(6);
  });

  test('S12 SS6: seeks to a position in each partition', async ({ api }) => {
    await declareSuperGroup(api, { start: 'next' });
    await fill(api, 0, 3);
    await fill(api, 1, 1);
    const claim = await take(api, 'A');
    expect(await seek(api, -2, SUPER_GROUP)).toEqual({
      status: 200,
      partitions: [
        { partition: 0, stream: 'o-0', next: 1 },
        { partition: 1, stream: 'o-1', next: 0 },
        { partition: 2, stream: 'o-2', next: 0 },
      ],
    });
    expect(await settle(api, ['ack', claim])).toEqual(LOST);
    expect(await seek(api, 2, SUPER_GROUP)).toMatchObject({
      partitions: [{ next: 2 }, { next: 1, clamped: true }, { next: 0, clamped: true }],
    });
    await api.call('POST /v1/streams/o-0/trim', { body: { before: 3 } });
    expect(await seek(api, 0, SUPER_GROUP)).toMatchObject({
      partitions: [
        { next: 3, gap: { requested: 0, first_available: 3, missing: 3 } },
        { next: 0 },
        { next: 0 },
      ],
    });
    expect(await seek(api, 'nonsense', SUPER_GROUP)).toMatchObject({ code: 'invalid_offset' });
  });

  test('SS6 T17: is 404 while a partition lacks it, and redeclaring completes it', async ({
    api,
  }) => {
    await declareSuperGroup(api, { lease: '1m' });
    await fill(api, 1, 1);
    await fill(api, 2, 1);
    const before = await shown(api, SUPER_GROUP);
    await api.call(`DELETE ${ONE}`);
    const incomplete = {
      status: 404,
      code: 'group_not_found',
      lacking: ['o-1'],
      super_stream: 'o',
    };
    expect(await shown(api, SUPER_GROUP)).toMatchObject(incomplete);
    expect(await seek(api, 'next', SUPER_GROUP)).toMatchObject(incomplete);
    const patch = { body: { lease: '2m' } };
    expect(told(await api.call(`PATCH ${SUPER_GROUP}`, patch))).toMatchObject({
      ...incomplete,
      side_effects: 'none',
    });
    expect(await shown(api, '/v1/streams/o-0/groups/g')).toMatchObject({
      settings: { lease: '1m' },
    });
    expect(await putSuperGroup(api)).toMatchObject({ status: 201, settings: { lease: '1m' } });
    const after = await shown(api, SUPER_GROUP);
    expect(after).toMatchObject({ ...before, partitions: expect.any(Array) });
    expect(await shown(api, ONE)).toMatchObject({ settings: { lease: '1m' }, committed: 0 });
  });

  test("SS6 T17: still exists when its partitions' settings differ, and a PATCH aligns them", async ({
    api,
  }) => {
    await declareSuperGroup(api);
    await api.call(`PATCH ${ONE}`, { body: { lease: '5m' } });
    expect(await putSuperGroup(api)).toMatchObject({ status: 200, settings: { lease: '30s' } });
    expect(await putSuperGroup(api, {})).toMatchObject({ status: 409, field: 'lease' });
    const patch = { body: { max_attempts: 9 } };
    expect(told(await api.call(`PATCH ${SUPER_GROUP}`, patch))).toMatchObject({
      status: 200,
      settings: { lease: '30s', max_attempts: 9 },
    });
    expect(await shown(api, ONE)).toMatchObject({ settings: { lease: '30s', max_attempts: 9 } });
    expect(told(await api.call(`PATCH ${SUPER_GROUP}`))).toMatchObject({ status: 400 });
  });

  test('S1: is deleted from all partitions, and starts afresh when redeclared', async ({ api }) => {
    await declareSuperGroup(api);
    await fill(api, 1, 2);
    const claim = await take(api, 'A');
    await api.call(`DELETE ${ONE}`);
    expect((await api.call(`DELETE ${SUPER_GROUP}`)).status).toBe(204);
    const missing = { status: 404, code: 'group_not_found', super_stream: 'o', group: 'g' };
    for (const line of [
      `GET ${SUPER_GROUP}`,
      `DELETE ${SUPER_GROUP}`,
      `PATCH ${SUPER_GROUP}`,
      `POST ${SUPER_GROUP}/receive`,
      `POST ${SUPER_GROUP}/ack`,
      `POST ${SUPER_GROUP}/seek`,
      `POST ${SUPER_GROUP}/redrive`,
      `GET ${SUPER_GROUP}/members`,
      `GET ${SUPER_GROUP}/deliveries?status=x`,
      `DELETE ${SUPER_GROUP}/members/A`,
    ]) {
      expect(told(await api.call(line))).toMatchObject(missing);
    }
    expect((await api.call(`DELETE ${SUPER_GROUP}?if_exists=true`)).status).toBe(204);
    for (const stream of ['o-0', 'o-1', 'o-2']) {
      expect((await api.call(`GET /v1/streams/${stream}/groups/g`)).status).toBe(404);
    }
    await putSuperGroup(api, {});
    expect(await settle(api, ['ack', claim])).toEqual(LOST);
    expect(placesIn(await take(api, 'A'))).toEqual(['1/0', '1/1']);
    expect(await leaveSuper(api, 'A')).toBe(204);
  });

  test('SS1: is 404 when the super stream does not exist', async ({ api }) => {
    for (const line of [
      `PUT ${SUPER_GROUP}`,
      `GET ${SUPER_GROUP}?x=1`,
      'GET /v1/super-streams/o/groups',
      `POST ${SUPER_GROUP}/receive`,
    ]) {
      expect(told(await api.call(line))).toMatchObject({
        status: 404,
        code: 'super_stream_not_found',
      });
    }
  });
});
