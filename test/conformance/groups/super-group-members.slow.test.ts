/** Partition assignment in a `single_active` super stream group. */
import { describe, expect } from 'vitest';
import { MEMBERS_MAX } from '../../../lib/core/groups/group-state.ts';
import { type Api, START_MS } from '../../support/api.ts';
import { askFor, LOST, occupy, shown, whileTimePasses } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import {
  declareSuperGroup,
  type FromPartition,
  fill,
  leaveSuper,
  placesIn,
  SUPER_GROUP,
  settle,
  take,
} from '../../support/groups/super-group-steps.ts';
import { told } from '../../support/publish/publish-steps.ts';

const LEASE_MS = 30_000;
const SINGLE_ACTIVE = { mode: 'single_active' };

interface ListedMember {
  readonly member: string;
  readonly partitions?: readonly number[];
}

/** `{A: [0, 2], B: [1]}` */
async function assigned(api: Api): Promise<Record<string, readonly number[] | undefined>> {
  const response = await api.call(`GET ${SUPER_GROUP}/members`);
  const { items = [] }: { items?: readonly ListedMember[] } = response.json();
  return Object.fromEntries(items.map(({ member, partitions }) => [member, partitions]));
}

/** Receives and settles claims until none is left, and returns their partitions. */
async function drain(api: Api, member: string): Promise<readonly (number | null)[]> {
  const partitions: (number | null)[] = [];
  for (;;) {
    const claim = await take(api, member);
    if (claim.claim === null) return partitions.sort();
    partitions.push(claim.partition);
    await settled(api, claim);
  }
}

async function settled(api: Api, claim: FromPartition): Promise<void> {
  expect(await settle(api, ['ack', claim])).toMatchObject({ status: 200 });
}

describe.each(STORES)('single-active members of a super stream group, in %s', (store) => {
  const test = groupTest(store);

  test('S16 SS6: are assigned partitions in registration order', async ({ api }) => {
    await declareSuperGroup(api, SINGLE_ACTIVE);
    const fillAll = async () => {
      for (const partition of [0, 1, 2]) await fill(api, partition, 1);
    };
    const steps = [
      ['A', { A: [0, 1, 2] }],
      ['B', { A: [0, 2], B: [1] }],
      ['C', { A: [0], B: [1], C: [2] }],
      ['-A', { B: [0, 2], C: [1] }],
      ['-B', { C: [0, 1, 2] }],
    ] as const;
    for (const [who, expected] of steps) {
      if (who.startsWith('-')) expect(await leaveSuper(api, who.slice(1))).toBe(204);
      else await take(api, who);
      expect(await assigned(api)).toEqual(expected);
      await fillAll();
      for (const [member, partitions] of Object.entries(expected)) {
        expect([who, member, await drain(api, member)]).toEqual([who, member, partitions]);
      }
    }
    expect(await leaveSuper(api, 'B')).toBe(404);
  });

  test('S16: hand over a partition so that only one has claims at a time', async ({ api }) => {
    await declareSuperGroup(api, { ...SINGLE_ACTIVE, backoff: { base: 0 } });
    await fill(api, 1, 9);
    const one = (member: string) => take(api, member, { max: 1 });
    const ofC0 = await one('c0');
    expect(placesIn(ofC0)).toEqual(['1/0']);
    expect((await one('c1')).claim).toBeNull();
    expect((await one('c0')).claim).toBeNull();
    await settled(api, ofC0);
    expect((await one('c0')).claim).toBeNull();
    const ofC1 = await one('c1');
    expect(placesIn(ofC1)).toEqual(['1/1']);
    expect((await one('c2')).claim).toBeNull();
    const another = await one('c1');
    expect(placesIn(another)).toEqual(['1/2']);
    await leaveSuper(api, 'c0');
    expect((await one('c2')).claim).toBeNull();
    expect((await one('c1')).claim).toBeNull();
    await settled(api, ofC1);
    expect((await one('c2')).claim).toBeNull();
    await settled(api, another);
    const ofC2 = await one('c2');
    expect(placesIn(ofC2)).toEqual(['1/3']);
    await leaveSuper(api, 'c1');
    expect(placesIn(await one('c2'))).toEqual(['1/4']);
    await settled(api, ofC2);
    expect(await shown(api, SUPER_GROUP)).toMatchObject({
      inflight: 1,
      lag: { messages: 5 },
      members: [{ member: 'c2', partitions: [0, 1, 2], active: true, inflight: 1, claims: 1 }],
    });
  });

  test("S16 S3: wait for the previous owner's unsettled claim to expire", async ({ api }) => {
    await declareSuperGroup(api, SINGLE_ACTIVE);
    await fill(api, 1, 4);
    const old = await take(api, 'c0', { max: 2 });
    await take(api, 'c1');
    await api.clock.advance(LEASE_MS - 1);
    expect((await take(api, 'c1')).claim).toBeNull();
    expect((await take(api, 'c0')).claim).toBeNull();
    await api.clock.advance(1);
    const next = await take(api, 'c1', { max: 4 });
    expect(placesIn(next)).toEqual(['1/0', '1/1']);
    const late = await settle(api, ['ack', old]);
    expect(late).toEqual(LOST);
    expect(late['claim']).toBe(old.claim);
    expect((await take(api, 'c0')).claim).toBeNull();
    await settled(api, next);
  });

  test('S16: take over immediately when the previous owner has no open claim', async ({ api }) => {
    await declareSuperGroup(api, SINGLE_ACTIVE);
    await fill(api, 1, 2);
    await settled(api, await take(api, 'c0', { max: 1 }));
    expect(placesIn(await take(api, 'c1'))).toEqual(['1/1']);
  });

  test('S16: can settle in a reassigned partition, but get no new messages from it', async ({
    api,
  }) => {
    await declareSuperGroup(api, SINGLE_ACTIVE);
    await fill(api, 1, 6);
    const ofA = await take(api, 'A', { max: 2 });
    await take(api, 'B');
    const settled = { claim: ofA.claim, through: 0 };
    expect((await take(api, 'A', { settle: settled })).claim).toBeNull();
    expect((await take(api, 'B')).claim).toBeNull();
    expect(await settle(api, ['extend', ofA], { lease: '2m' })).toMatchObject({ status: 200 });
    expect((await take(api, 'A', { settle: { claim: ofA.claim } })).claim).toBeNull();
    expect(placesIn(await take(api, 'B', { max: 1 }))).toEqual(['1/2']);
  });

  test('S16: stay present for one lease after a receive or an extension', async ({ api }) => {
    await declareSuperGroup(api, SINGLE_ACTIVE);
    await take(api, 'A');
    await take(api, 'B');
    await fill(api, 1, 2);
    const ofB = await take(api, 'B', { max: 1 });
    await api.clock.advance(LEASE_MS - 1);
    await take(api, 'A');
    await settle(api, ['extend', ofB]);
    await api.clock.advance(LEASE_MS - 1);
    expect(await assigned(api)).toEqual({ A: [0, 2], B: [1] });
    await take(api, 'A');
    await api.clock.advance(1);
    expect(await assigned(api)).toEqual({ A: [0, 1, 2] });
    expect(placesIn(await take(api, 'A'))).toEqual(['1/1']);
  });

  test('S16: must specify a member name', async ({ api }) => {
    await declareSuperGroup(api, SINGLE_ACTIVE);
    expect(told(await askFor(api, {}, SUPER_GROUP))).toMatchObject({
      status: 400,
      code: 'invalid_request',
      field: 'member',
    });
  });

  test('S16 LR1: stop waiting as soon as a partition is handed over', async ({ api }) => {
    await declareSuperGroup(api, { ...SINGLE_ACTIVE, backoff: { base: 0 } });
    await fill(api, 1, 2);
    const ofA = await take(api, 'A', { max: 1 });
    const waiting = take(api, 'B', { wait: 20 });
    await api.clock.advance(1);
    await settled(api, ofA);
    expect(placesIn(await whileTimePasses(api, waiting))).toEqual(['1/1']);
    const other = take(api, 'A', { wait: 20 });
    await api.clock.advance(1);
    await whileTimePasses(api, leaveSuper(api, 'B'));
    expect(placesIn(await whileTimePasses(api, other))).toEqual(['1/1']);
    expect(api.clock.nowMs() - START_MS).toBeLessThan(100);
  });

  test('S16: get an empty response and stay removed when they leave during a wait', async ({
    api,
  }) => {
    await declareSuperGroup(api, SINGLE_ACTIVE);
    const waiting = take(api, 'A', { wait: 20 });
    await api.clock.advance(1);
    await leaveSuper(api, 'A');
    expect(placesIn(await waiting)).toEqual([]);
    expect(await assigned(api)).toEqual({});
  });

  test('S2: are rejected beyond the member limit', async ({ api }) => {
    await declareSuperGroup(api, SINGLE_ACTIVE, 1);
    await occupy(api, { stream: 'o-0', members: MEMBERS_MAX - 1 });
    await take(api, 'last');
    expect(told(await askFor(api, { member: 'more' }, SUPER_GROUP))).toMatchObject({
      status: 429,
      code: 'too_many_claims',
    });
  });
});
