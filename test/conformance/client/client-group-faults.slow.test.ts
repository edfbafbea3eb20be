/** Client library group members under lost responses and broken connections. */
import { describe, expect, vi } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import type { DeliveredMessage } from '../../../lib/client/work/received.ts';
import type { Api } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { clientOf, fetchOf, offsets } from '../../support/client/client-api.ts';
import { endWithTest, groupOf, QUIET, work } from '../../support/client/client-group-steps.ts';
import { createPromptTimer } from '../../support/client/client-timers.ts';
import { startCuttingProxy } from '../../support/client/cutting-proxy.ts';
import { shown } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { listen } from '../../support/http/listen.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';
import { withBackOff } from '../../support/queues/queue-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';
import { seededRandom } from '../../support/seeded-random.ts';

/** Drops the selected responses after the server has applied their requests. */
function losing(api: Api, isLost: (number: number) => boolean) {
  const pass = fetchOf(api);
  let number = 0;
  const losingFetch: typeof fetch = async (input, init) => {
    const response = await pass(input, init);
    // Background extensions follow a retry, and are neither counted nor dropped.
    if (String(input).endsWith('/extend')) return response;
    if (isLost(number++)) throw new TypeError('fetch failed');
    return response;
  };
  return { fetch: losingFetch, count: () => number };
}

describe.each(STORES)('a member that loses responses, in %s', (store) => {
  const test = groupTest(store);

  /** Runs a workload in which one message fails once and another is left for the next member. */
  async function workOver(api: Api, name: string, isLost: (number: number) => boolean) {
    await api.call(`PUT ${STREAM}/groups/${name}`, { body: QUIET });
    const { fetch, count } = losing(api, isLost);
    // Only retry delays fire, so that no early acknowledgement changes the number of requests.
    const prompt = createPromptTimer();
    const timer = { after: (ms, run) => (ms < 1 ? prompt.after(ms, run) : () => {}) };
    const group = clientOf(api, { fetch, timer, retry: { firstMs: 0 } }).group({
      stream: 's',
      name,
    });
    const lost: object[] = [];
    const working = work(group, {
      count: 8,
      max: 3,
      onLost: (messages) => lost.push(messages),
      handler({ offset, attempt }) {
        if (offset === 4 && attempt === 1) throw new Error('once');
      },
    });
    // A background extension can conflict with a settlement.
    const seen = await withBackOff(api, working);
    const { committed, ready } = await shown(api, `${STREAM}/groups/${name}`);
    return { seen: offsets(seen), lost, committed, ready, requests: count() };
  }

  test('S2 S3 S16: gets the same messages whichever response is lost', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 8);
    const usual = await workOver(api, 'usual', () => false);
    expect(usual).toMatchObject({ seen: [0, 1, 2, 3, 4, 5, 4, 6], lost: [], committed: 7 });

    for (const index of range(0, usual.requests)) {
      const one = await workOver(api, `without-${index}`, (number) => number === index);
      expect(one).toEqual({ ...usual, requests: usual.requests + 1 });
    }
    const each = await workOver(api, 'without-any-at-first', (number) => number % 2 === 0);
    expect(each).toEqual({ ...usual, requests: 2 * usual.requests });
  });
});

groupTest('embedded')(
  'S3: retries concurrent settlements without reporting a lost claim',
  async ({ api }) => {
    await createStream(api);
    await publishEach(api, 4);
    // Drop the first attempt of each request, in the order of sending.
    const { fetch } = losing(api, (number) => number === 3 || number === 5);
    const group = groupOf(clientOf(api, { fetch }));
    await group.declare(QUIET);
    const claim = await group.receive({ member: 'ada' });
    const [a = [], b = [], c = []] = range(0, 3).map((at) => claim?.messages.slice(at, at + 1));
    const settled = [claim?.ack(a), claim?.nack(b, { reason: 'no' }), claim?.ack(c), claim?.ack()];

    expect(await Promise.all(settled)).toEqual([true, true, true, true]);
    expect(await shown(api)).toMatchObject({ committed: 4, ready: 1, inflight: 0 });
  },
);

const test = inProcess('a server of its own');
const RETRY = { attempts: 5, firstMs: 1, maxMs: 20 };

test('S2 S3: two members handle each message once despite connection resets', async ({ api }) => {
  await createStream(api);
  await publishEach(api, 300);
  await groupOf(clientOf(api)).declare(QUIET);
  await using server = await listen(api);
  const random = seededRandom(11);
  await using proxy = await startCuttingProxy({
    port: server.port,
    cutAfter: () => (random() < 0.6 ? 0 : 2_000),
  });
  const ending = endWithTest();
  const seen: DeliveredMessage[] = [];
  const handled = Promise.withResolvers<void>();
  const handle = (message: DeliveredMessage) => {
    seen.push(message);
    if (seen.length === 300) handled.resolve();
  };
  const members = ['ada', 'bo'].map((member) => {
    const group = groupOf(connect({ url: proxy.url, retry: RETRY, onRetry() {} }));
    return group.work(handle, { member, max: 7, signal: ending.signal });
  });
  await Promise.race([handled.promise, ...members]);
  // A stopped member retries its last acknowledgement only a few times.
  proxy.stopCutting();
  await vi.waitFor(async () => expect(await shown(api)).toMatchObject({ committed: 300 }), 30_000);
  ending.abort();
  // The two leaves can conflict, and the retry waits on the manual clock.
  await withBackOff(api, Promise.all(members));

  expect(proxy.cuts()).toBeGreaterThan(20);
  expect(offsets(seen).toSorted((a, b) => a - b)).toEqual(range(0, 300));
  expect(await shown(api)).toMatchObject({ committed: 300, ready: 0, inflight: 0 });
});
