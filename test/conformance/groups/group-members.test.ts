/** Group membership, the active member and group declarations. */
import { describe, expect } from 'vitest';
import type { LocalApi } from '../../support/api.ts';
import {
  ack,
  declareGroup,
  extend,
  GROUP,
  LOST,
  leave,
  offsetsIn,
  receive,
  shown,
  statuses,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream, told } from '../../support/publish/publish-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';

const LEASE_MS = 30_000;
const ONE = { mode: 'single_active' };

async function receiveOffsets(api: LocalApi, member: string, max = 1) {
  return offsetsIn(await receive(api, { member, max }));
}

async function members(api: LocalApi) {
  return (await api.call(`GET ${GROUP}/members`)).json()['items'];
}

describe.each(STORES)('members, in %s', (store) => {
  const test = groupTest(store);

  test('S2 S10: are listed with their claims until their lease expires', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api);
    await receive(api, { member: 'é 1', max: 3 });
    await receive(api, { member: 'é 1', max: 1 });
    await receive(api, { member: 'm2', max: 10, lease: '1h' });
    const until = api.clock.nowMs() + LEASE_MS;
    const first = { member: 'é 1', until, active: true, inflight: 4, claims: 2 };
    const second = { member: 'm2', active: true, inflight: 6, claims: 1 };
    expect(await members(api)).toMatchObject([first, second]);
    expect(await shown(api)).toMatchObject({ members: [first, second] });
    await api.clock.advance(LEASE_MS);
    expect(await members(api)).toMatchObject([second]);
  });

  test('S16: release their messages when they leave', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 4);
    await declareGroup(api);
    const claim = await receive(api, { member: 'm1', max: 2 });
    expect(await leave(api, 'm1')).toBe(204);
    expect(await ack(api, claim)).toEqual(LOST);
    expect(await receiveOffsets(api, 'm2', 4)).toEqual([0, 1]);
    const gone = await api.call(`DELETE ${GROUP}/members/m1`);
    expect(told(gone)).toMatchObject({ status: 404, code: 'member_not_found', member: 'm1' });
    expect((await api.call(`DELETE ${GROUP}/members/m1?if_exists=true`)).status).toBe(204);
  });
});

describe.each(STORES)('the single active member, in %s', (store) => {
  const test = groupTest(store);

  test('S16: is the earliest member, and the next takes over when it leaves', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 20);
    await declareGroup(api, ONE);
    expect(await receiveOffsets(api, 'c0')).toEqual([0]);
    expect([await receiveOffsets(api, 'c1'), await receiveOffsets(api, 'c2')]).toEqual([[], []]);
    expect(await members(api)).toMatchObject([
      { member: 'c0', active: true },
      { member: 'c1', active: false },
      { member: 'c2', active: false },
    ]);
    await leave(api, 'c0');
    expect(await receiveOffsets(api, 'c2')).toEqual([]);
    expect(await receiveOffsets(api, 'c1', 2)).toEqual([0]);
    expect(await statuses(api)).toEqual({ 0: 'inflight' });
    expect(await receiveOffsets(api, 'c0')).toEqual([]);
    await leave(api, 'c1');
    expect(await receiveOffsets(api, 'c0')).toEqual([]);
    expect(await receiveOffsets(api, 'c2')).toEqual([0]);
    expect(await statuses(api)).toEqual({ 0: 'inflight' });
  });

  test('S16 S5: is replaced when its lease expires, and can no longer settle', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api, ONE);
    const c0 = await receive(api, { member: 'c0', max: 5 });
    await api.clock.advance(LEASE_MS / 2);
    expect(await receiveOffsets(api, 'c1', 5)).toEqual([]);
    await api.clock.advance(LEASE_MS / 2);
    const c1 = await receive(api, { member: 'c1', max: 5 });
    expect(offsetsIn(c1)).toEqual(range(0, 5));
    expect(await ack(api, c0)).toEqual(LOST);
    expect(await extend(api, c0)).toEqual(LOST);
    expect(await statuses(api)).toMatchObject({ 0: 'inflight', 4: 'inflight' });
    expect(await ack(api, c1)).toMatchObject({ settled: 5, committed: 5 });
  });

  test('S16: is replaced within one lease even if two members vanish together', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api, ONE);
    await receive(api, { member: 'c0', max: 2 });
    for (const member of ['c1', 'c2', 'c3']) await receiveOffsets(api, member);
    await leave(api, 'c0');
    const got: Record<string, readonly number[]> = {};
    for (let passed = 0; passed <= LEASE_MS; passed += 5_000) {
      for (const member of ['c3', 'c2']) {
        const offsets = await receiveOffsets(api, member, 2);
        if (offsets.length > 0) got[member] = [...(got[member] ?? []), ...offsets];
      }
      await api.clock.advance(5_000);
    }
    expect(got).toEqual({ c2: [0, 1] });
  });

  test("S16 S1: starts at the group's start, and continues where its predecessor stopped", async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 50);
    await declareGroup(api, { ...ONE, start: 'first' });
    const c0 = await receive(api, { member: 'c0', max: 42 });
    expect(offsetsIn(c0)[0]).toBe(0);
    expect(await receiveOffsets(api, 'c1')).toEqual([]);
    await ack(api, c0);
    await leave(api, 'c0');
    expect(await receiveOffsets(api, 'c1')).toEqual([42]);
  });
});

describe.each(STORES)('a group declaration, in %s', (store) => {
  const test = groupTest(store);

  test.for([
    ['single_active', 'true', 'invalid_request'],
    ['max_in_flight', '2', 'invalid_setting'],
    ['mode', 'singleactive', 'invalid_setting'],
    ['mode', true, 'invalid_setting'],
    ['ordering', 'fifo', 'invalid_setting'],
    ['lease', '999ms', 'invalid_setting'],
    ['lease', '13h', 'invalid_setting'],
    ['lease', '1 moment', 'invalid_setting'],
    ['max_attempts', 0, 'invalid_setting'],
    ['max_attempts', 1.5, 'invalid_setting'],
    ['max_delays', -1, 'invalid_setting'],
    ['backoff', 5, 'invalid_setting'],
    ['match', 'some', 'invalid_setting'],
    ['match_unfiltered', 'yes', 'invalid_setting'],
    ['routing_key_globs', 'a.*', 'invalid_setting'],
    ['routing_key_globs', [1], 'invalid_setting'],
    ['inactive_after', 0, 'invalid_setting'],
  ] as const)(
    'S2 S16: is rejected with the field name: %s %j',
    async ([field, value, code], { api }) => {
      await createStream(api);
      const body = { [field]: value };
      expect(told(await api.call(`PUT ${GROUP}`, { body }))).toMatchObject({
        status: 400,
        code,
        field,
        side_effects: 'none',
      });
      expect((await api.call(`GET ${GROUP}`)).status).toBe(404);
      await declareGroup(api);
      expect(told(await api.call(`PATCH ${GROUP}`, { body }))).toMatchObject({
        status: 400,
        field,
      });
    },
  );

  test('T17: is idempotent, and a mismatch names the first difference', async ({ api }) => {
    await createStream(api);
    const body = { lease: '60s', max_attempts: 3, backoff: { cap: '1h' } };
    await declareGroup(api, body);
    const put = async (wanted: object) => told(await api.call(`PUT ${GROUP}`, { body: wanted }));
    expect(await put({ ...body, lease: 60_000, mode: null, start: 7 })).toMatchObject({
      status: 200,
      settings: { lease: '1m', backoff: { base: '5s', factor: 2, cap: '1h' } },
    });
    expect(await put({ ...body, max_attempts: 4 })).toMatchObject({
      status: 409,
      code: 'settings_mismatch',
      field: 'max_attempts',
      expected: '4',
      actual: '3',
    });
    expect(await put({})).toMatchObject({ status: 409, field: 'lease' });
    expect((await api.call(`PUT ${GROUP}`)).status).toBe(200);
  });

  test('T17: is updated field by field with PATCH', async ({ api }) => {
    await createStream(api);
    await declareGroup(api, { lease: '60s', max_attempts: 3, backoff: { base: '1s', cap: '1h' } });
    const patch = async (body: object) => told(await api.call(`PATCH ${GROUP}`, { body }));
    expect(await patch({ lease: null, backoff: { base: '2s' } })).toMatchObject({
      status: 200,
      settings: { lease: '30s', max_attempts: 3, backoff: { base: '2s', factor: 2, cap: '5m' } },
    });
    expect(await patch({ start: 'first' })).toMatchObject({ status: 400, field: 'start' });
    expect(told(await api.call(`PATCH ${GROUP}`))).toMatchObject({ status: 400 });
  });
});
