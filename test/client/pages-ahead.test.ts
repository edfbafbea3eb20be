import { setImmediate as turn } from 'node:timers/promises';
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { ConnectOptions } from '../../lib/client/connect.ts';
import {
  all,
  clientOf,
  fetchOf,
  offsets,
  take,
  withOffsets,
} from '../support/client/client-api.ts';
import { createManualTimer } from '../support/client/client-timers.ts';
import { copyStores, openApi, packedStores, type Stores } from '../support/read/packed-history.ts';

const SEGMENTS = 24;
const EVERY_OFFSET = Array.from({ length: 10 * (SEGMENTS + 1) }, (_, offset) => offset);

interface Sent {
  readonly query: URLSearchParams;
  readonly signal: AbortSignal;
}

interface Options extends Partial<ConnectOptions> {
  readonly pushInvocations?: number;
  /** Replaces the offer of the page that starts at each offset. */
  readonly offers?: { readonly [from: number]: string };
  /** Replaces the service's response, unless it returns undefined. */
  intercept?(from: number): Response | Promise<Response> | undefined;
}

let history: Stores;
beforeAll(async () => {
  history = await packedStores(SEGMENTS);
});

async function start({ pushInvocations, offers = {}, intercept, ...options }: Options = {}) {
  const api = openApi(await copyStores(history), pushInvocations);
  onTestFinished(api.close);
  const sent: Sent[] = [];
  const fetch: typeof globalThis.fetch = async (url, init) => {
    const query = new URL(withOffsets(url)).searchParams;
    sent.push({ query, signal: init.signal });
    const from = Number(query.get('from'));
    const response = await (intercept?.(from) ?? fetchOf(api)(url, init));
    if (from in offers) response.headers.set('varve-ahead', offers[from]);
    return response;
  };
  const stream = clientOf(api, { fetch, ...options }).stream('s');
  /** How many pages were requested beyond each one when the caller got it. */
  async function depths(more = {}): Promise<number[]> {
    const found: number[] = [];
    for await (const _ of stream.pages({ from: 0, ...more })) {
      const starts = new Set(sent.map(({ query }) => query.get('from')));
      found.push(starts.size - found.length - 1);
    }
    return found;
  }
  return { api, stream, sent, depths };
}

function throttling(start: number, headers = {}): Options['intercept'] {
  let isThrottled = false;
  return (from) => {
    if (from !== start || isThrottled) return undefined;
    isThrottled = true;
    return new Response('{"Message":"Rate Exceeded."}', { status: 429, headers });
  };
}

test('LR23: the depth doubles up to eight pages, and a full read makes no extra request', async () => {
  const { depths, sent } = await start();

  expect((await depths()).slice(0, 6)).toEqual([1, 2, 4, 8, 8, 8]);
  expect(sent).toHaveLength(SEGMENTS + 1);
});

test('LR23: the depth is at most push_invocations', async () => {
  const { depths } = await start({ pushInvocations: 2 });
  expect(Math.max(...(await depths()))).toBe(2);
});

test('LR23: the request for the rest of a range counts towards the depth', async () => {
  const { depths } = await start({ pushInvocations: 2, offers: { 10: '35,36' } });
  expect(Math.max(...(await depths()))).toBe(2);
});

test('LR23: a malformed offer is ignored', async () => {
  const { depths } = await start({ offers: { 10: '30,4e1,-1' } });
  expect((await depths()).slice(0, 2)).toEqual([1, 1]);
});

test('LR23: one page is requested ahead with pageBytes', async () => {
  const { depths } = await start();
  expect(Math.max(...(await depths({ pageBytes: 4_000_000 })))).toBe(1);
});

test.for([
  ['128', 1],
  ['256', 8],
])('LR23: a function of %s MB requests %i ahead', async ([memoryMb, depth]) => {
  vi.stubEnv('AWS_LAMBDA_FUNCTION_MEMORY_SIZE', memoryMb);
  onTestFinished(() => vi.unstubAllEnvs());
  const { depths } = await start();

  expect(Math.max(...(await depths()))).toBe(depth);
});

test.for([
  [10, ['0+10']],
  [45, ['0+45', '10+10', '20+10', '30+10', '40+5']],
])('LR23: a read of %i messages requests nothing beyond them', async ([limit, requests]) => {
  const { stream, sent } = await start();

  expect(offsets(await all(stream.read({ from: 0, limit })))).toEqual(EVERY_OFFSET.slice(0, limit));
  expect(sent.map(({ query }) => `${query.get('from')}+${query.get('limit')}`)).toEqual(requests);
});

test('LR23: a page does not show the offer', async () => {
  const { stream } = await start();
  const [page] = await all(stream.pages({ from: 0, limit: 10 }));

  expect(Reflect.ownKeys(page).toSorted().join(' ')).toBe(
    'count cursor isUpToDate messages next sourceId start streamId',
  );
});

test('LR23: a 429 halves the depth, and uses none of the attempts', async () => {
  const { depths } = await start({ intercept: throttling(130), retry: { attempts: 1 } });
  const found = await depths();

  expect(found).toHaveLength(SEGMENTS + 1);
  expect(found.slice(5, 16)).toEqual([8, 7, 6, 5, 4, 4, 4, 4, 4, 4, 4]);
});

test('LR23: a throttled page is requested again only after Retry-After', async () => {
  const timer = createManualTimer();
  const { stream, sent } = await start({
    intercept: throttling(30, { 'retry-after': '7' }),
    timer,
  });
  const pages = stream.pages({ from: 0 });
  await take(pages, 3);
  const rest = all(pages);
  await expect.poll(timer.waiting).toEqual([7_000]);

  expect(sent.filter(({ query }) => query.get('from') === '30')).toHaveLength(1);
  timer.fire(7_000);
  expect((await rest)[0]).toMatchObject({ start: 30, count: 10 });
});

test('LR23: a caller that stops cancels the requests ahead', async () => {
  const { stream, sent } = await start({
    intercept: (from) => (from >= 50 ? new Promise(() => {}) : undefined),
  });
  const pages = stream.pages({ from: 0 });
  await take(pages, 4);
  const hanging = sent.slice(5);
  expect(hanging.map(({ signal }) => signal.aborted)).toEqual(Array(7).fill(false));

  await pages.return();
  await turn();
  expect(hanging.map(({ signal }) => signal.aborted)).toEqual(Array(7).fill(true));
  expect(sent).toHaveLength(12);
});

test('LR23: only the first request names the consumer and its commit', async () => {
  const { api, stream, sent } = await start();
  const messages = await all(stream.read({ consumer: 'c', commit: 20 }));

  expect(offsets(messages)).toEqual(EVERY_OFFSET.slice(20));
  expect(sent.filter(({ query }) => query.has('commit') || query.has('consumer'))).toEqual([
    sent[0],
  ]);
  expect((await api.call('GET /v1/streams/s/consumers/c')).json()).toMatchObject({ next: 20 });
});

test('LR23: a follower reads ahead while it catches up', async () => {
  const { stream, sent } = await start();
  const follower = stream.follow({ from: 0 });
  onTestFinished(() => follower.return());

  expect(offsets(await take(follower, 40))).toEqual(EVERY_OFFSET.slice(0, 40));
  expect(sent).toHaveLength(12);
});
