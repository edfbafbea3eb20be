/** Receiving and settling in a super stream group. */
import { describe, expect } from 'vitest';
import { START_MS } from '../../support/api.ts';
import { askFor, LOST, shown, whileTimePasses } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import {
  declareSuperGroup,
  type FromPartition,
  fill,
  placesIn,
  publishKeys,
  SUPER_GROUP,
  settle,
  take,
} from '../../support/groups/super-group-steps.ts';
import { told } from '../../support/publish/publish-steps.ts';

const LEASE_MS = 30_000;

describe.each(STORES)('a receive on a super stream, in %s', (store) => {
  const test = groupTest(store);

  test('S2 SS6: returns a claim on one partition, and labels its messages with it', async ({
    api,
  }) => {
    await declareSuperGroup(api);
    await publishKeys(api, ['hello2']);
    const received = await take(api, 'A', { max: 5 });
    expect(received).toEqual({
      status: 200,
      claim: expect.stringMatching(/^0\.[0-9a-f]{32}-[1-9]$/),
      source_id: expect.any(String),
      deadline: api.clock.nowMs() + LEASE_MS,
      member: 'A',
      partition: 0,
      stream: 'o-0',
      messages: [
        expect.objectContaining({ partition: 0, offset: 0, key: 'hello2', text: 'hello2' }),
      ],
      committed: 0,
      poll_after_ms: 0,
    });
    expect(await take(api, 'A')).toEqual({
      status: 200,
      claim: null,
      deadline: null,
      member: 'A',
      partition: null,
      stream: null,
      messages: [],
      committed: null,
      poll_after_ms: 1_000,
    });
    const nameless = await askFor(api, {}, SUPER_GROUP);
    expect(nameless.json()).toMatchObject({ member: 'default' });
  });

  test('S2 P1: delivers each message once to shared members', async ({ api }) => {
    await declareSuperGroup(api);
    const keys = Array.from({ length: 200 }, (_, at) => `key${at}`);
    await publishKeys(api, keys);
    const texts: unknown[] = [];
    const work = async (member: string) => {
      let claim: FromPartition | undefined;
      for (;;) {
        const done = claim && { settle: { claim: claim.claim } };
        const next = await take(api, member, { max: 7, ...done });
        if (next.claim === null) return;
        texts.push(...next.messages.map(({ text }) => text));
        claim = next;
      }
    };
    await whileTimePasses(api, Promise.all(['A', 'B', 'C'].map(work)));
    expect(texts.toSorted()).toEqual(keys.toSorted());
    const { lag, inflight } = await shown(api, SUPER_GROUP);
    expect([lag, inflight]).toEqual([{ messages: 0, ms: 0 }, 0]);
  });

  test('S2: returns the same claim for a repeated request_id in any partition', async ({ api }) => {
    await declareSuperGroup(api);
    const requests = Array.from({ length: 12 }, (_, at) => `r${at}`);
    const received = new Map<string, FromPartition>();
    for (const [at, id] of requests.entries()) {
      await fill(api, at % 3, 1);
      received.set(id, await take(api, 'A', { max: 1, request_id: id }));
    }
    for (const partition of [0, 1, 2]) await fill(api, partition, 5);
    const partitions = [...received.values()].map(({ partition }) => partition);
    expect(partitions).toEqual(requests.map((_, at) => at % 3));
    expect(new Set([...received.values()].map(({ claim }) => claim)).size).toBe(requests.length);
    for (const id of requests) {
      expect(await take(api, 'A', { max: 1, request_id: id })).toEqual(received.get(id));
    }
    const other = await take(api, 'B', { max: 1, request_id: 'r0' });
    expect([...received.values()].map(({ claim }) => claim)).not.toContain(other.claim);
    expect(await shown(api, SUPER_GROUP)).toMatchObject({ inflight: 13 });
  });

  test('S2: finds the claim of a request_id without a member name', async ({ api }) => {
    await declareSuperGroup(api);
    await fill(api, 1, 2);
    const request = async () =>
      (await askFor(api, { max: 1, request_id: 'r' }, SUPER_GROUP)).json();
    const first = await request();
    expect(await request()).toEqual(first);
    expect(first).toMatchObject({ partition: 1, messages: [{ offset: 0 }] });
  });

  test('S2 S3: settles a claim of another partition', async ({ api }) => {
    await declareSuperGroup(api);
    await fill(api, 1, 4);
    const first = await take(api, 'A', { max: 4 });
    await fill(api, 2, 4);
    const request = { max: 4, request_id: 'r', settle: { claim: first.claim, through: 2 } };
    const second = await take(api, 'A', request);
    expect(placesIn(second)).toEqual(['2/0', '2/1', '2/2', '2/3']);
    const after = { partitions: [{ committed: 0 }, { committed: 3 }, { committed: 0 }] };
    expect(await shown(api, SUPER_GROUP)).toMatchObject(after);
    expect(await take(api, 'A', request)).toEqual(second);
    const nothing = { settle: { claim: second.claim } };
    expect((await take(api, 'A', nothing)).claim).toBeNull();
    expect(await shown(api, SUPER_GROUP)).toMatchObject({
      partitions: [{ committed: 0 }, { committed: 3 }, { committed: 4 }],
    });
  });

  test('S2 S3: is rejected when its settlement is rejected', async ({ api }) => {
    await declareSuperGroup(api);
    for (const partition of [0, 1, 2]) await fill(api, partition, 4);
    const old = await take(api, 'A', { max: 2 });
    await api.clock.advance(LEASE_MS);
    for (let at = 0; at < 6; at++) await take(api, 'B', { max: 2 });
    const before = await shown(api, SUPER_GROUP);
    for (let at = 0; at < 6; at++) {
      const rejected = await askFor(
        api,
        { member: 'A', settle: { claim: old.claim } },
        SUPER_GROUP,
      );
      expect(told(rejected)).toEqual(LOST);
      expect(told(rejected)['claim']).toBe(old.claim);
    }
    const { partitions } = await shown(api, SUPER_GROUP);
    expect(partitions).toEqual(before['partitions']);
    for (const claim of ['x', '7.x', '00.x', old.claim?.slice(2)]) {
      const rejected = told(await askFor(api, { settle: { claim } }, SUPER_GROUP));
      expect(rejected).toMatchObject({ status: 400, code: 'invalid_request', field: 'claim' });
    }
    const elsewhere = `${(old.partition ?? 0) === 0 ? 1 : 0}${old.claim?.slice(1)}`;
    expect(await settle(api, ['ack', { claim: elsewhere }])).toEqual(LOST);
  });

  test('S2 SS6: large claims take the partitions in turn, and a retry finds its claim', async ({
    api,
  }) => {
    await declareSuperGroup(api);
    for (const partition of [0, 1, 2]) await fill(api, partition, 303);
    let previous = await take(api, 'A', { max: 101 });
    for (let at = 0; at < 6; at++) {
      const request = { max: 101, request_id: `r${at}`, settle: { claim: previous.claim } };
      const next = await take(api, 'A', request);
      expect(next.partition).toBe((previous.partition + 1) % 3);
      expect(await take(api, 'A', request)).toMatchObject({ claim: next.claim });
      previous = next;
    }
  });

  test('S2 SS6: rotates through the partitions, even with settle', async ({ api }) => {
    await declareSuperGroup(api);
    for (const partition of [0, 1, 2]) await fill(api, partition, 200);
    const seen = new Set<number | null>();
    let claim = await take(api, 'A', { max: 1 });
    for (let at = 0; at < 100 && seen.size < 3; at++) {
      claim = await take(api, 'A', { max: 1, settle: { claim: claim.claim } });
      seen.add(claim.partition);
    }
    expect([...seen].sort()).toEqual([0, 1, 2]);
  });

  test.for([0, 1, 2])(
    'S2 LR1: stops waiting at a publish to partition %d',
    async (partition, { api }) => {
      await declareSuperGroup(api);
      const waiting = take(api, 'A', { wait: 20 });
      await api.clock.advance(1);
      await fill(api, partition, 2);
      expect(placesIn(await whileTimePasses(api, waiting))).toEqual([
        `${partition}/0`,
        `${partition}/1`,
      ]);
      expect(api.clock.nowMs() - START_MS).toBeLessThan(50);
    },
  );

  test('S5 S7: stops waiting when a retry becomes due', async ({ api }) => {
    await declareSuperGroup(api);
    await fill(api, 1, 1);
    await settle(api, ['nack', await take(api, 'A')]);
    const waiting = take(api, 'A', { wait: 20 });
    await api.clock.advance(1);
    await api.clock.advance(4_998);
    expect(await Promise.race([waiting, 'waits'])).toBe('waits');
    await api.clock.advance(1);
    expect(await whileTimePasses(api, waiting)).toMatchObject({
      partition: 1,
      messages: [{ partition: 1, offset: 0, attempt: 2 }],
    });
    expect(api.clock.nowMs() - START_MS).toBeLessThan(5_050);
  });

  test('LR1: returns empty when its wait times out', async ({ api }) => {
    await declareSuperGroup(api);
    const waiting = take(api, 'A', { wait: 2 });
    await api.clock.advance(1);
    for (let second = 0; second < 3; second++) await api.clock.advance(1_000);
    expect(await waiting).toMatchObject({ claim: null, poll_after_ms: 0 });
    expect(api.clock.waiting()).toBe(0);
  });

  test('S15: reports a gap in a partition', async ({ api }) => {
    await declareSuperGroup(api);
    await fill(api, 1, 4);
    await api.call('POST /v1/streams/o-1/trim', { body: { before: 4 } });
    expect(await take(api, 'A', { wait: 20 })).toMatchObject({
      claim: null,
      partition: 1,
      stream: 'o-1',
      gap: { requested: 0, first_available: 4, missing: 4 },
      committed: 4,
    });
  });
});
