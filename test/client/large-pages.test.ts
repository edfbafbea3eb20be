/** Readers that are behind in a stream whose messages are not packed. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { createApi } from '../support/api.ts';
import {
  all,
  clientOf,
  fetchOf,
  offsets,
  take,
  withOffsets,
} from '../support/client/client-api.ts';
import { createManualTimer } from '../support/client/client-timers.ts';
import { emptyStores, openApi } from '../support/read/packed-history.ts';
import { range } from '../support/read/read-steps.ts';

const MIB = 1024 * 1024;
const LARGE = `${4 * MIB}`;
/** Sixteen of these fill a page of the default size. */
const MESSAGE = { body: new Uint8Array(MIB / 16) };

async function start({ api = openApi(emptyStores()), settings = {}, ...options } = {}) {
  onTestFinished(api.close);
  const rig = { sent: [], intercept: (_query) => undefined };
  const fetch = async (url, init) => {
    const query = Object.fromEntries(new URL(withOffsets(url)).searchParams);
    const request = { ...query };
    rig.sent.push(request);
    const response = await (rig.intercept(query) ?? fetchOf(api)(url, init));
    Object.assign(request, { status: response.status, offer: response.headers.get('varve-ahead') });
    return response;
  };
  const admin = clientOf(api).stream('s');
  await admin.declare(settings);
  async function publish(mib) {
    for (let left = mib; left > 0; left--) {
      await api.clock.advance(1);
      await admin.publish(Array(16).fill(MESSAGE));
    }
  }
  const stream = clientOf(api, { fetch, ...options }).stream('s');
  const counts = async (more = {}) => (await all(stream.pages(more))).map(({ count }) => count);
  return Object.assign(rig, { api, admin, stream, publish, counts });
}

function runInSmallFunction() {
  vi.stubEnv('AWS_LAMBDA_FUNCTION_MEMORY_SIZE', '128');
  onTestFinished(() => vi.unstubAllEnvs());
}

test('LR50: on a folder, the pages after the first are large', async () => {
  const { publish, counts } = await start({ api: createApi() });
  await publish(10);

  expect(await counts()).toEqual([16, 64, 64, 16]);
  expect(await counts({ pageBytes: 2 * MIB })).toEqual(Array(5).fill(32));
});

test('LR50: a small function keeps the default size, and requests nothing ahead', async () => {
  runInSmallFunction();
  const { publish, counts, sent } = await start();
  await publish(6);

  expect(await counts()).toEqual(Array(6).fill(16));
  expect(sent.filter(({ offer }) => offer)).toEqual([]);
});

test('LR51: after a large page has timed out, 32 pages have the default size', async () => {
  const timer = createManualTimer();
  const rig = await start({ api: createApi(), timer, timeoutMs: 7_000 });
  await rig.publish(37);
  rig.intercept = () => (rig.sent.length === 2 ? new Promise(() => {}) : undefined);
  const counts = rig.counts();
  await expect.poll(() => rig.sent).toHaveLength(2);
  timer.fire(7_000);
  await expect.poll(() => timer.waiting()).toEqual([50]);
  timer.fire(50);

  expect(await counts).toEqual([...Array(33).fill(16), 64]);
});

test.for([
  ['active', {}],
  ['sealed', { segmentMaxBytes: 2 * MIB }],
])('LR52: the pages of %s segments are requested ahead, each once', async ([, settings]) => {
  const { publish, stream, sent } = await start({ settings });
  await publish(15);

  expect(offsets(await all(stream.read({})))).toEqual(range(0, 240));
  expect(sent[1]).toMatchObject({ max_bytes: LARGE, offer: '128,160,192,224' });
  expect(sent.map(({ from, status }) => `${from}:${status}`)).toEqual(
    ['first', 16, 80, 128, 160, 192, 224].map((from) => `${from}:200`),
  );
});

test('LR52: an offer has at most push_invocations pages', async () => {
  const { publish, counts, sent } = await start({ api: openApi(emptyStores(), 2) });
  await publish(15);
  await counts();

  expect(sent[1].offer).toBe('128,160');
});

test('LR52: no page is offered beyond before, or with until or a filter', async () => {
  const { publish, counts, sent, api, admin } = await start();
  await admin.publish({ key: 'k', ...MESSAGE });
  await publish(12);
  await counts({ before: 150 });
  expect(sent[1].offer).toBe('96,128');

  sent.length = 0;
  await counts({ until: api.clock.nowMs() });
  await counts({ filter: 'none', matchUnfiltered: true });
  expect(sent.filter(({ max_bytes }) => max_bytes === LARGE)).not.toEqual([]);
  expect(sent.filter(({ offer }) => offer)).toEqual([]);
});

test('LR53: a polling follower that falls behind reads ahead again', async () => {
  const { publish, stream, sent } = await start({ polling: { mode: 'short' } });
  await publish(1);
  const follower = stream.follow({ from: 0 });
  onTestFinished(() => follower.return());
  await take(follower, 16);
  await publish(14);

  expect(offsets(await take(follower, 224))).toEqual(range(16, 240));
  expect(sent[1]).toMatchObject({ from: '16', wait: '0', max_bytes: LARGE });
  expect(sent.filter(({ limit }) => limit === '32').map(({ from }) => from)).toEqual([
    '128',
    '160',
    '192',
  ]);
});

test('LR55: a follower sleeps only after a short poll', async () => {
  const timer = createManualTimer();
  const { publish, stream, sent } = await start({ polling: { mode: 'short' }, timer });
  const follower = stream.follow({ from: 0 });
  onTestFinished(() => follower.return());
  const taken = take(follower, 17);
  await expect.poll(() => timer.waiting()).toEqual([250]);
  await publish(1);
  timer.fire(250);
  await expect.poll(() => timer.waiting()).toEqual([250]);

  expect(sent.map(({ from }) => from)).toEqual(['0', '0', '0', '16']);
  await follower.return();
  expect(await taken).toHaveLength(16);
});

/** The sizes of the pages of a loop that takes `msOf(offset)` for each message. */
async function consumed(publish, msOf, options = {}) {
  let nowMs = 0;
  const timer = { ...createManualTimer(), now: () => nowMs };
  const rig = await start({ api: createApi(), timer });
  await publish(rig);
  const counts = [];
  for await (const page of rig.stream.consume({ name: 'c', stopWhenIdle: true, ...options })) {
    for (const { offset } of page.messages) nowMs += msOf(offset);
    counts.push(page.count);
  }
  return counts;
}

const small = async ({ admin }) => {
  for (const _ of range(0, 3)) await admin.publish(Array(6_000).fill({ text: 'a' }));
};
const large = ({ publish }) => publish(6);

test.for([
  ['small', 0, small, [1_000, 4_000, 10_000, 3_000]],
  ['small', 0.25, small, [1_000, 4_000, 4_000, 4_000, 4_000, 1_000]],
  ['small', 2, small, Array(18).fill(1_000)],
  ['large', 0, large, [16, 64, 16]],
  ['large', 40, large, [16, 25, 25, 25, 5]],
  ['large', 100, large, Array(6).fill(16)],
])('LR54: pages of %s messages of %d ms hold a second of work', async ([, ms, publish, counts]) => {
  expect(await consumed(publish, () => ms)).toEqual(counts);
});

test('LR54: a loop that turns slow returns to the default size', async () => {
  const counts = await consumed(small, (offset) => (offset < 1_000 ? 0 : 2));
  expect(counts).toEqual([1_000, 4_000, ...Array(13).fill(1_000)]);
});

test('LR54: a short page does not shorten the pages of a loop whose time is per page', async () => {
  let nowMs = 0;
  const rig = await start({
    api: createApi(),
    timer: { ...createManualTimer(), now: () => nowMs },
  });
  await rig.admin.publish([{ body: new Uint8Array(MIB / 2) }, { body: new Uint8Array(MIB - 2) }]);
  await rig.admin.publish(Array(20).fill({ text: 'a' }));
  const counts = [];
  for await (const { count } of rig.stream.consume({ name: 'c', stopWhenIdle: true })) {
    nowMs += 600;
    counts.push(count);
  }

  expect(counts).toEqual([1, 3, 5, 13]);
});

test('LR54: a set size and a small function keep their pages', async () => {
  const instantly = () => 0;
  expect(await consumed(small, instantly, { pageMessages: 2_000 })).toEqual(Array(9).fill(2_000));
  expect(await consumed(small, instantly, { pageBytes: MIB })).toEqual(Array(18).fill(1_000));
  runInSmallFunction();
  expect(await consumed(small, instantly)).toEqual(Array(18).fill(1_000));
});
