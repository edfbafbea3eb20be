/** A retry makes the waiting messages of a group or queue due now, and they can be counted by error. */

import { describe, expect, vi } from 'vitest';
import { Nack } from '../../../lib/client/connect.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { clientOf, fetchOf } from '../../support/client/client-api.ts';
import {
  ack,
  attemptsIn,
  declareGroup,
  GROUP,
  nack,
  offsetsIn,
  publishMany,
  receive,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { newQueue, ok, withBackOff } from '../../support/queues/queue-steps.ts';
import { range, trim } from '../../support/read/read-steps.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';

const QUEUE = '/v1/queues/q';
const HOUR_MS = 3_600_000;
const SLOW = { backoff: { base: '1h', factor: 1, cap: '1h' } };
const NOTHING = { retried: 0, last_attempt: 0 };

async function open(api, path, { count, ...settings }) {
  if (path === QUEUE) {
    const queue = await newQueue(api, 'q', { ...SLOW, ...settings });
    await queue.publish(...range(0, count).map(String));
    return;
  }
  await publishMany(api, count, () => 'k');
  await declareGroup(api, { ...SLOW, max_attempts: 9, ...settings });
}

const retry = (api, path, body = {}) => withBackOff(api, ok(api, `POST ${path}/retry`, body));
const waiting = (api, path) => ok(api, `GET ${path}/errors?waiting=true`);
const receiveAll = (api, path) => receive(api, { max: 1_000 }, path);

/** Fails everything that is due, in one nack for each value of `groupOf`. Returns the offsets. */
async function failDue(api, path, groupOf = (_offset) => 0) {
  const failed = [];
  for (let claim = await receiveAll(api, path); claim.claim; claim = await receiveAll(api, path)) {
    for (const [name, offsets] of Map.groupBy(offsetsIn(claim), groupOf))
      await nack(api, claim, { path, offsets, reason: `reason ${name}` });
    failed.push(...offsetsIn(claim));
  }
  return failed;
}

/** Makes each request of a retry end after one write. */
function slowDownWrites({ clock, components: { groups } }) {
  const change = groups.change.bind(groups);
  const elapsedMs = clock.elapsedMs.bind(clock);
  let extraMs = 0;
  vi.spyOn(clock, 'elapsedMs').mockImplementation(() => elapsedMs() + extraMs);
  vi.spyOn(groups, 'change').mockImplementation((group, one) => {
    if (one.revival) extraMs += 1_000;
    return change(group, one);
  });
}

describe.each(STORES)('%s', (store) => {
  const test = groupTest(store);

  describe.each([GROUP, QUEUE])('%s', (path) => {
    test('S29: ends backoffs and delays, keeps attempts, and leaves messages in flight alone', async ({
      api,
    }) => {
      await open(api, path, { count: 4 });
      const claim = await receiveAll(api, path);
      await nack(api, claim, { path, offsets: [0, 3] });
      await nack(api, claim, { path, offsets: [1], delay: '2h' });
      await ok(api, `POST ${path.split('/groups')[0]}/messages`, {
        messages: [{ text: 'later', delay_ms: HOUR_MS }],
      });

      expect(await retry(api, path, { dry_run: true })).toEqual({ ...NOTHING, retried: 3 });
      expect(offsetsIn(await receiveAll(api, path))).toEqual([]);
      expect(await retry(api, path)).toEqual({ ...NOTHING, retried: 3 });
      expect(await retry(api, path)).toEqual(NOTHING);

      expect(attemptsIn(await receiveAll(api, path))).toEqual({ 0: 2, 1: 1, 3: 2 });
      expect(await ack(api, claim, { path, offsets: [2] })).toMatchObject({ status: 200 });
      expect((await api.call('GET /metrics')).text).toContain('varve_retried_messages_total 3\n');
    });

    test.for([
      [{ error_type: 'Timeout' }, [0, 1, 2]],
      [{ reason: 'busy' }, [3, 4]],
      [{ offsets: [1, 4, 99] }, [1, 4]],
      [{ offsets: [1, 4], error_type: 'Timeout' }, [1]],
      [{ error_type: 'Other' }, []],
    ])(
      'S29: %j selects %j, and the others keep their time',
      async ([selection, selected], { api }) => {
        await open(api, path, { count: 5 });
        const claim = await receiveAll(api, path);
        await nack(api, claim, { path, offsets: [0, 1, 2], reason: 'slow', error_type: 'Timeout' });
        await nack(api, claim, { path, offsets: [3, 4], reason: 'busy' });

        expect(await retry(api, path, selection)).toMatchObject({ retried: selected.length });

        const early = await receiveAll(api, path);
        expect(offsetsIn(early)).toEqual(selected);
        if (early.claim) await ack(api, early, { path });
        await api.clock.advance(HOUR_MS);
        const others = range(0, 5).filter((offset) => !selected.includes(offset));
        expect(offsetsIn(await receiveAll(api, path))).toEqual(others);
      },
    );

    test('S29: a long poll gets the message without any time passing', async ({ api }) => {
      await open(api, path, { count: 1 });
      await failDue(api, path);
      const poll = receive(api, { wait: 20 }, path);
      await api.clock.advance(10);

      await ok(api, `POST ${path}/retry`, {});

      expect(offsetsIn(await poll)).toEqual([0]);
    });

    test.for([
      ['alone', (offset) => offset],
      ['in scattered batches', (offset) => offset % 100],
    ])(
      'S30: a run makes each message due once, although all fail again between its requests, %s',
      async ([, groupOf], { api }) => {
        await open(api, path, { count: 130, ...(path === GROUP && { max_in_flight: 1_000 }) });
        await failDue(api, path, groupOf);
        expect(await retry(api, path, { dry_run: true })).toMatchObject({ retried: 130 });
        slowDownWrites(api);
        const delivered = [];
        const counts = [];

        let cursor: string | undefined;
        do {
          const part = await retry(api, path, { cursor });
          counts.push(part.retried);
          delivered.push(...(await failDue(api, path, groupOf)));
          cursor = part.cursor;
        } while (cursor);

        expect(counts.length).toBeGreaterThan(1);
        expect(counts.reduce((sum, count) => sum + count)).toBe(130);
        expect(delivered.toSorted((a, b) => a - b)).toEqual(range(0, 130));
      },
    );

    test('S31: counts waiting messages by error, with the first due time of each', async ({
      api,
    }) => {
      await open(api, path, { count: 5 });
      const claim = await receiveAll(api, path);
      const startMs = api.clock.nowMs();
      for (const offset of [0, 1]) {
        await nack(api, claim, { path, offsets: [offset], reason: 'slow', error_type: 'Timeout' });
        await api.clock.advance(10);
      }
      await nack(api, claim, { path, offsets: [2], reason: 'busy', delay: '1m' });
      await nack(api, claim, { path, offsets: [3], reason: 'over', delay: '1s' });
      await api.clock.advance(1_000);

      const { items, ...rest } = await waiting(api, path);
      const byType = (a, b) => b.count - a.count || a.error_type.localeCompare(b.error_type);
      expect({ ...rest, items: items.toSorted(byType) }).toEqual({
        items: [
          {
            error_type: 'Timeout',
            count: 2,
            next_due_at: startMs + HOUR_MS,
            reason: 'slow',
            error: { type: 'Timeout' },
          },
          { error_type: 'busy', count: 1, next_due_at: startMs + 60_020, reason: 'busy' },
          { error_type: 'over', count: 1, next_due_at: startMs + 1_020, reason: 'over' },
        ],
        has_more: false,
      });
      expect(await ok(api, `GET ${path}/errors`)).toMatchObject({ items: [] });
    });

    test('S31: counts a failed message while it is due or in flight, until it is acknowledged', async ({
      api,
    }) => {
      await open(api, path, { count: 20 });
      await nack(api, await receiveAll(api, path), { path, reason: 'hangs' });
      await api.clock.advance(HOUR_MS);
      const claim = await receive(api, { max: 4 }, path);

      for (const query of ['', ...(path === QUEUE ? [] : ['&key=k'])])
        expect(await ok(api, `GET ${path}/errors?waiting=true${query}`)).toMatchObject({
          items: [{ error_type: 'hangs', count: 20 }],
        });
      await ok(api, `POST ${path}/ack`, { claim: claim.claim });
      expect(await waiting(api, path)).toMatchObject({ items: [{ count: 16 }] });
    });

    test('S42: a nack records a reason for each offset, once, and refuses reasons that do not pair up', async ({
      api,
    }) => {
      await open(api, path, { count: 3 });
      const { claim } = await receiveAll(api, path);
      const send = (body) => api.call(`POST ${path}/nack`, { body: { claim, ...body } });
      for (const body of [
        { reasons: ['a'] },
        { offsets: [0, 1], reasons: ['a'] },
        { offsets: [0, 0], reasons: ['a', 'b'] },
        { offsets: [0], reasons: ['a'], reason: 'b' },
      ])
        expect((await send(body)).json()).toMatchObject({
          field: 'reasons',
        });

      const body = { offsets: [2, 0], reasons: ['two', 'lease_expired'] };
      expect((await send(body)).json()).toMatchObject({ settled: 2 });
      expect((await send(body)).json()).toMatchObject({ already_settled: true });
      expect((await send({ ...body, reasons: ['two', 'other'] })).status).toBe(409);

      const { items } = await waiting(api, path);
      expect(items.map(({ reason, count }) => [reason, count]).sort()).toEqual([
        ['lease_expired', 1],
        ['two', 1],
      ]);
      await retry(api, path, { reason: 'two' });
      expect(offsetsIn(await receiveAll(api, path))).toEqual([2]);
    });

    test.for([false, true])(
      'S42 K24: a worker records each reason (the service refuses their delay: %s)',
      async (isRefused, { api }) => {
        await open(api, path, { count: 5 });
        const nacks = [];
        const client = clientOf(api, {
          onWarning() {},
          fetch(url, init) {
            if (`${url}`.endsWith('/nack')) nacks.push(init.body);
            return fetchOf(api)(url, init);
          },
        });
        const receiver = path === QUEUE ? client.queue('q') : client.stream('s').group('g');
        const stop = new AbortController();
        let failures = 0;
        const onFailure = () => ++failures === 5 && stop.abort();
        const fail = ({ offset }) =>
          Promise.reject(new Nack(`job ${offset}`, isRefused ? { delay: 'soon' } : {}));

        await withBackOff(
          api,
          receiver.work(fail, { concurrency: 5, onFailure, signal: stop.signal }),
        );

        expect(nacks).toHaveLength(isRefused ? 4 : 2);
        for (const offset of range(0, 5))
          expect(await retry(api, path, { reason: `job ${offset}` })).toMatchObject({ retried: 1 });
      },
    );

    test.for([
      [{ cursor: '1-2' }, 'cursor'],
      [{ dry_run: 'perhaps' }, 'dry_run'],
      [{ offsets: [0], reason: 'a' }, 'reason'],
    ])('S29: refuses %j', async ([body, field], { api }) => {
      await open(api, path, { count: 1 });

      const answer = await api.call(`POST ${path}/retry`, { body });

      expect([answer.status, answer.text]).toEqual([400, expect.stringContaining(field)]);
    });
  });

  test.for([
    ['a group', GROUP],
    ['a queue', QUEUE],
  ])('S30: reports the last attempts of %s', async ([, path], { api }) => {
    await open(api, path, { count: 3, max_attempts: 2 });
    const claim = await receiveAll(api, path);
    await nack(api, claim, { path, offsets: [0, 1] });
    await nack(api, claim, { path, offsets: [2], delay: '1h' });
    const expected = { retried: 3, last_attempt: 2 };

    expect(await retry(api, path, { dry_run: true })).toEqual(expected);
    expect(await retry(api, path)).toEqual(expected);
  });

  test.for(['key', 'stream'])(
    'S29: a message keeps its place in %s order',
    async (ordering, { api }) => {
      await open(api, GROUP, { count: 3, ordering });
      await nack(api, await receiveAll(api, GROUP), { offsets: [0] });

      expect(await retry(api, GROUP)).toMatchObject({ retried: 1 });

      for (const offset of [0, 1, 2]) {
        const claim = await receive(api, { max: 1 });
        expect(attemptsIn(claim)).toEqual({ [offset]: offset === 0 ? 2 : 1 });
        await ack(api, claim);
      }
    },
  );

  test('S29: a message keeps its priority', async ({ api }) => {
    const queue = await newQueue(api, 'q', { ...SLOW, max_priority: 5 });
    await queue.publish('low', { text: 'high', properties: { priority: 5 } });
    await failDue(api, QUEUE, (offset) => offset);
    await queue.publish({ text: 'middle', properties: { priority: 3 } });

    await retry(api, QUEUE);

    expect(await queue.texts()).toEqual(['high', 'middle', 'low']);
  });

  test('S29: the limit of a key still applies', async ({ api }) => {
    await open(api, GROUP, { count: 3, max_in_flight_per_key: 1 });
    expect(await failDue(api, GROUP)).toEqual([0, 1, 2]);

    expect(await retry(api, GROUP)).toMatchObject({ retried: 3 });

    expect(offsetsIn(await receiveAll(api, GROUP))).toEqual([0]);
    expect(offsetsIn(await receiveAll(api, GROUP))).toEqual([]);
  });

  test('S29 K11: the pause and the rate of a key still apply', async ({ api }) => {
    await open(api, GROUP, { count: 2, rate_per_key: { messages: 1, per: '1m', burst: 2 } });
    await nack(api, await receiveAll(api, GROUP), { delay: '30m', pause_key: true });

    expect(await retry(api, GROUP)).toMatchObject({ retried: 2 });

    await api.clock.advance(HOUR_MS / 2 - 1_000);
    expect(offsetsIn(await receiveAll(api, GROUP))).toEqual([]);
    await api.clock.advance(2_000);
    expect(offsetsIn(await receiveAll(api, GROUP))).toEqual([0]);
    expect(offsetsIn(await receiveAll(api, GROUP))).toEqual([]);
  });

  test('S29: neither dead nor trimmed messages are counted', async ({ api }) => {
    await open(api, GROUP, { count: 3 });
    const claim = await receiveAll(api, GROUP);
    await nack(api, claim, { offsets: [0, 1] });
    await nack(api, claim, { offsets: [2], terminal: true });
    await trim(api, 1);

    expect((await waiting(api, GROUP)).items).toMatchObject([{ count: 1 }]);
    expect(await retry(api, GROUP)).toMatchObject({ retried: 1 });
    expect(offsetsIn(await receiveAll(api, GROUP))).toEqual([1]);
  });

  test('S29 S31: the client covers every partition of a super stream', async ({ api }) => {
    const path = '/v1/super-streams/all/groups/g';
    await ok(api, 'PUT /v1/super-streams/all', { partitions: 3 });
    await ok(api, `PUT ${path}`, SLOW);
    const messages = range(0, 12).map((at) => ({ text: '', key: `k${at}` }));
    await ok(api, 'POST /v1/super-streams/all/messages', { messages });
    await failDue(api, path);
    slowDownWrites(api);
    const group = clientOf(api).group({ superStream: 'all', name: 'g' });
    const onProgress = vi.fn();

    expect((await group.errors({ waiting: true })).items).toMatchObject([{ count: 12 }]);
    expect(await group.retry({ onProgress })).toEqual({ ...NOTHING, retried: 12 });

    expect(onProgress).toHaveBeenCalledTimes(3);
    expect(await failDue(api, path)).toHaveLength(12);
  });

  test('S30: the client does not resend a request whose response was lost', async ({ api }) => {
    await open(api, QUEUE, { count: 1 });
    await failDue(api, QUEUE);
    const fetch = vi.fn(async (input, init) => {
      await fetchOf(api)(input, init);
      await failDue(api, QUEUE);
      throw new TypeError('fetch failed');
    });

    await expect(clientOf(api, { fetch }).queue('q').retry()).rejects.toMatchObject({
      sideEffects: 'possible',
    });

    expect(fetch).toHaveBeenCalledOnce();
  });

  test('S30: a write that the store refuses ends the request with a cursor, and the run goes on', async ({
    api,
  }) => {
    await open(api, QUEUE, { count: 40 });
    await failDue(api, QUEUE, (offset) => offset);
    const { groups } = api.components;
    const change = groups.change.bind(groups);
    vi.spyOn(groups, 'change')
      .mockImplementationOnce(change)
      .mockRejectedValueOnce(unavailableError('throttled'));

    const first = await retry(api, QUEUE);
    const second = await retry(api, QUEUE, { cursor: first.cursor });

    expect(first.retried).toBeLessThan(40);
    expect(second).toEqual({ ...NOTHING, retried: 40 - first.retried });
  });

  test('S29: like a redrive into it, the retry of a queue needs read and write', async ({
    api,
  }) => {
    await open(api, QUEUE, { count: 1 });
    await requireTokens(api);
    const statusWith = async (scope) =>
      (await api.call(`POST ${QUEUE}/retry`, { headers: await bearer(scope) })).status;

    expect(await statusWith('read:*/q')).toBe(403);
    expect(await statusWith('write:*/q')).toBe(403);
    expect(await statusWith('read:*/q write:*/q')).toBe(200);
  });
});
