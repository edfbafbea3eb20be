/** Client library group members: handling, returning and handing over messages. */
import { describe, expect } from 'vitest';
import { Nack } from '../../../lib/client/work/nack.ts';
import { clientOf, interceptedFetch, offsets } from '../../support/client/client-api.ts';
import { endWithTest, groupOf, QUIET, work } from '../../support/client/client-group-steps.ts';
import { deliveries, shown, statuses } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream, publish, STREAM, texts } from '../../support/publish/publish-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';

describe.each(STORES)('a working member, in %s', (store) => {
  const test = groupTest(store);

  test('errors() can be a callback, whatever argument it then gets', async ({ api }) => {
    await createStream(api);
    const client = clientOf(api);
    for (const source of [groupOf(client), client.queue('q')]) {
      await source.declare({});
      for (const argument of [null, { created: true }])
        expect(await source.errors(argument)).toMatchObject({ items: [] });
    }
  });

  test('S2 S16: settles the previous claim with each receive, and leaves at the end', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 7);
    const calls: string[] = [];
    const fetch = interceptedFetch(api, (call) => {
      calls.push(call.replace(`${STREAM}/groups/g`, ''));
      return undefined;
    });
    const group = groupOf(clientOf(api, { fetch }));
    await group.declare(QUIET);
    await group.declare(QUIET);
    const seen = await work(group, { count: 7, max: 3, member: 'ada' });

    expect(offsets(seen)).toEqual(range(0, 7));
    expect(calls).toEqual([
      'PUT ',
      'PUT ',
      'GET ',
      ...Array(3).fill('POST /receive'),
      'POST /ack',
      'DELETE /members/ada?if_exists=true&unstarted=true',
    ]);
    expect(await shown(api)).toMatchObject({ committed: 7, inflight: 0, members: [] });
    expect(await group.describe()).toEqual({
      settings: expect.objectContaining({ mode: 'shared' }),
      depth: 0,
      lag: { messages: 0, ms: 0 },
      ...{ ready: 0, inflight: 0, deferred: 0, dead: 0, dropped: 0, members: [] },
    });
  });

  test('S16: finishes started messages on abort, and releases the rest immediately', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 9);
    const group = groupOf(clientOf(api));
    await group.declare(QUIET);
    const first = await work(group, { count: 4, concurrency: 2 });
    const second = await work(group, { count: 5 });

    expect([offsets(first), offsets(second)]).toEqual([range(0, 4), range(4, 9)]);
    expect(await shown(api)).toMatchObject({ committed: 9, ready: 0, dead: 0 });
    expect(await deliveries(api)).toEqual([]);
  });

  test('S7 S8 S12: nacks a message whose handler throws, until it is dead', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 4);
    const group = groupOf(clientOf(api));
    await group.declare({ ...QUIET, maxAttempts: 3 });
    const failures: unknown[] = [];
    const handler = ({ offset }: { offset: number }) => {
      if (offset === 2) throw new Error('ü'.repeat(200));
    };
    const seen = await work(group, {
      count: 6,
      handler,
      onFailure: (_, { offset, attempt }) => failures.push([offset, attempt]),
    });

    expect(offsets(seen)).toEqual([0, 1, 2, 2, 2, 3]);
    expect(failures).toEqual([1, 2, 3].map((attempt) => [2, attempt]));
    const dead = await Array.fromAsync(group.deliveries({ status: 'dead' }));
    expect(dead).toMatchObject([{ offset: 2, attempt: 3, reason: 'ü'.repeat(127) }]);
    expect(await group.redrive({ offsets: [2] })).toBe(1);
    expect(await work(group, { count: 1 })).toMatchObject([{ offset: 2, attempt: 1 }]);
    expect(await statuses(api)).toEqual({});
  });

  test('S7: batches the nacks of messages that fail with the same reason', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 9);
    let requests = 0;
    const fetch = interceptedFetch(api, (call) => {
      if (call.endsWith('/nack')) requests++;
      return undefined;
    });
    const group = groupOf(clientOf(api, { fetch }));
    await group.declare({ ...QUIET, maxAttempts: 1 });
    const handler = () => Promise.reject(new Error('the database is away'));
    await work(group, { count: 9, concurrency: 9, handler });

    expect(requests).toBe(2);
    expect(await shown(api)).toMatchObject({ committed: 9, dead: 9 });
  });

  test('S7 S9: delays or kills a message according to the Nack that its handler throws', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 3);
    const group = groupOf(clientOf(api));
    await group.declare(QUIET);
    await work(group, {
      count: 3,
      handler({ offset }) {
        if (offset === 0) throw new Nack('closed', { delay: '1h' });
        if (offset === 1) throw new Nack('no price', { terminal: true });
      },
    });

    expect(await deliveries(api)).toMatchObject([
      { offset: 0, status: 'ready', delays: 1, reason: 'closed' },
      { offset: 1, status: 'dead', attempt: 1, reason: 'no price' },
    ]);
    await api.clock.advance(3_600_000);
    expect(await work(group, { count: 1 })).toMatchObject([{ offset: 0, attempt: 1, delays: 1 }]);
  });

  test('S13: keeps per-key order with failures and concurrent handlers', async ({ api }) => {
    await createStream(api);
    const keys = range(0, 40).map((index) => 'abc'.charAt(index % 3));
    await publish(
      api,
      keys.map((key, index) => ({ text: `${index}`, ...(index % 7 > 0 && { key }) })),
    );
    const group = groupOf(clientOf(api));
    await group.declare({ ...QUIET, ordering: 'key', maxAttempts: 10 });
    const done: { key: string | undefined; offset: number }[] = [];
    const ending = endWithTest();
    const handler = async ({
      key,
      offset,
      attempt,
    }: (typeof done)[number] & { attempt: number }) => {
      await new Promise((resolve) => setImmediate(resolve));
      if (offset % 5 === 0 && attempt < 3) throw new Error('not yet');
      done.push({ key, offset });
      if (done.length === keys.length) ending.abort();
    };
    await group.work(handler, { signal: ending.signal, concurrency: 5, max: 15 });

    expect(done.map(({ offset }) => offset).toSorted((a, b) => a - b)).toEqual(range(0, 40));
    for (const key of 'abc') {
      const order = done.filter((one) => one.key === key).map(({ offset }) => offset);
      expect(order).toEqual(order.toSorted((a, b) => a - b));
    }
    expect(await shown(api)).toMatchObject({ committed: 40, ready: 0, deferred: 0 });
  });

  test('S3 S5: calls onLost and continues when another member takes over its claim', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 5);
    const group = groupOf(clientOf(api));
    await group.declare(QUIET);
    const lost: (readonly number[])[] = [];
    const others: (readonly number[])[] = [];
    const seen = await work(group, {
      count: 5,
      max: 3,
      onLost: (messages) => lost.push(offsets(messages)),
      async handler({ offset }) {
        if (offset !== 0 || others.length > 0) return;
        await api.clock.advance(60_000);
        const claim = await group.receive({ member: 'bo' });
        others.push(offsets(claim?.messages ?? []));
        await claim?.ack();
      },
    });

    expect([offsets(seen), lost, others]).toEqual([range(0, 5), [range(0, 3)], [range(0, 3)]]);
    expect(await shown(api)).toMatchObject({ committed: 5, ready: 0 });
  });

  test('S5: takes over the expired claim of another member', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 5);
    const group = groupOf(clientOf(api));
    await group.declare(QUIET);
    const gone = await group.receive({ member: 'gone', max: 3 });
    expect(offsets(await work(group, { count: 2 }))).toEqual([3, 4]);
    const waiting = work(group, { count: 3 });
    await api.clock.advance(60_000);

    expect((await waiting).map(({ offset, attempt }) => [offset, attempt])).toEqual([
      ...range(0, 3).map((offset) => [offset, 2]),
    ]);
    expect(await gone?.ack()).toBe(false);
    expect(gone?.signal.aborted).toBe(true);
    expect(await shown(api)).toMatchObject({ committed: 5 });
  });

  test('S15: reports messages trimmed before delivery to onGap', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 3, 3);
    const group = groupOf(clientOf(api));
    await group.declare(QUIET);
    await api.call(`POST ${STREAM}/trim`, { body: { before: 3 } });
    const gaps: object[] = [];
    const seen = await work(group, { count: 3, onGap: (gap) => gaps.push(gap) });

    expect(offsets(seen)).toEqual(range(3, 6));
    expect(gaps).toEqual([{ requested: 0, firstAvailable: 3, missing: 3 }]);
  });
});

describe('the claims iterator', () => {
  const test = groupTest('embedded');

  test("S2 S3: acknowledges a claim's remaining messages when the next claim is requested", async ({
    api,
  }) => {
    await createStream(api);
    await publish(api, texts('a', 'b', 'c', 'd', 'e', 'f'));
    const group = groupOf(clientOf(api));
    await group.declare({ ...QUIET, backoff: { base: '1h' } });
    const seen: (readonly number[])[] = [];
    for await (const claim of group.claims({ max: 2 })) {
      seen.push(offsets(claim.messages));
      if (seen.length === 1) expect(await claim.nack(claim.messages.slice(1))).toBe(true);
      if (seen.length === 2) await claim.ack(claim.messages.slice(0, 1));
      if (seen.length === 3) break;
    }

    expect(seen).toEqual([range(0, 2), range(2, 4), range(4, 6)]);
    expect(await shown(api)).toMatchObject({ committed: 4, ready: 3, inflight: 0, members: [] });
    expect(offsets((await group.receive())?.messages ?? [])).toEqual([4, 5]);
  });

  test('S3 S7: does not acknowledge a message whose nack was rejected', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 5);
    const group = groupOf(clientOf(api));
    await group.declare(QUIET);
    let iterations = 0;
    for await (const claim of group.claims({ max: 3 })) {
      if (++iterations === 2) break;
      const rejected = claim.nack(claim.messages.slice(0, 1), { delay: 'soon' });
      await expect(rejected).rejects.toMatchObject({ code: 'invalid_request' });
    }

    expect(offsets((await group.receive())?.messages ?? [])).toEqual([0]);
    expect(await shown(api)).toMatchObject({ committed: 0 });
  });

  test('S12: continues from the new position after a seek', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 5);
    const group = groupOf(clientOf(api));
    await group.declare({ ...QUIET, start: 'next' });
    expect(await group.receive()).toBeUndefined();
    await group.seek(-2);
    const claim = await group.receive({ member: 'ada' });
    expect(offsets(claim?.messages ?? [])).toEqual([3, 4]);
    expect(await claim?.extend('2m')).toBe(true);
    await group.leave('ada');
    expect(await claim?.extend()).toBe(false);
    expect(await claim?.ack()).toBe(false);
  });
});
