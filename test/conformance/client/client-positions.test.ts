/** Where the client's readers start, and what they report about it. */
import { expect, vi } from 'vitest';
import { loadTracked } from '../../../lib/client/read/read.ts';
import { inProcess } from '../../support/api-test.ts';
import { all, clientOf, interceptedFetch, offsets, take } from '../../support/client/client-api.ts';
import { store, storedOf } from '../../support/consumers/consumer-steps.ts';
import { publishEach, range, retained } from '../../support/read/read-steps.ts';

const test = inProcess('its hand on the clock');
const keyed = (count, keyOf) => range(0, count).map((json) => ({ json, key: keyOf(json) }));

test.for(['read', 'pages', 'follow'])(
  'IN20: each %s() reports a warning once, over all of its pages',
  async (method, { api }) => {
    const onWarning = vi.fn();
    const stream = clientOf(api, { onWarning }).stream('s');
    await retained(api, 1, 4);

    for (const _ of ['one', 'two']) {
      const reader = stream[method]({ from: 'ts:1990-01-02', pageBytes: 1 });
      expect(await take(reader, 3)).toHaveLength(3);
      await reader.return();
    }

    expect(onWarning.mock.calls).toEqual(
      [1, 2].map(() => [expect.stringContaining('retained history')]),
    );
  },
);

test('O20: every position takes a Date, and refuses an invalid one', async ({ api }) => {
  await retained(api, 0, 2);
  await api.clock.advance(1_000);
  const date = new Date(api.clock.nowMs());
  await publishEach(api, 2);
  const stream = clientOf(api).stream('s');
  const [started, moved] = ['a', 'b'].map((name) => stream.group(name));
  await moved.declare();
  const committed = (group) => async () => (await group.info()).committed;

  for (const [field, use] of [
    ['from', async (from) => (await all(stream.read({ from })))[0].offset],
    ['from', async (from) => (await take(stream.follow({ from }), 1))[0].offset],
    ['until', async (until) => (await all(stream.read({ until }))).length],
    [
      'fromDefault',
      async (fromDefault) =>
        (await all(stream.consume({ name: 'c', fromDefault, stopWhenIdle: true })))[0].start,
    ],
    ['from', (from) => stream.resolve(from)],
    ['start', (start) => started.declare({ start }).then(committed(started))],
    ['from', (from) => moved.seek(from).then(committed(moved))],
  ]) {
    await expect(use(new Date(Number.NaN))).rejects.toThrow(`${field} is an invalid Date`);
    expect(await use(date)).toBe(2);
  }
  expect(await stream.resolve(new Date(0))).toBe(0);
});

test('O21: newest gives the end of a plain read', async ({ api }) => {
  const stream = clientOf(api).stream('s');
  const edges = [0, 119, 120, 1_143, 1_144, 1_399];
  const messages = keyed(1_400, (at) => (edges.includes(at) ? 'edge' : `k${Math.floor(at / 700)}`));
  await stream.publish(messages.slice(0, 700), { create: true });
  await api.clock.advance(1_000);
  const until = api.clock.nowMs();
  await stream.publish(messages.slice(700));

  for (const first of [0, 200]) {
    await stream.trim(first);
    for (const options of [
      {},
      { until },
      { key: 'edge' },
      { key: 'edge', until },
      { key: 'k0', pageBytes: 2_000 },
      { key: 'none' },
      { from: 1_141, before: 1_146 },
      { key: 'edge', from: 200, before: 1_399 },
    ]) {
      const plain = offsets(await all(stream.read(options)));
      for (const newest of [0, 1, 3, 5, 300])
        expect(offsets(await all(stream.read({ ...options, newest })))).toEqual(
          plain.slice(Math.max(plain.length - newest, 0)),
        );
    }
  }
});

test('O21: follow() continues after the newest, and reads no further back than it must', async ({
  api,
}) => {
  const starts = [];
  const fetch = interceptedFetch(
    api,
    (call) => void starts.push(/from=(\d+)/.exec(call)?.[1] ?? []),
  );
  const stream = clientOf(api, { fetch }).stream('s');
  await stream.publish(
    keyed(1_000, (at) => `k${at % 50}`),
    { create: true },
  );

  const following = stream.follow({ key: 'k0', newest: 2 });
  expect(offsets(await take(following, 2))).toEqual([900, 950]);
  await stream.publish({ key: 'k0', json: 1 });
  expect(offsets(await take(following, 1))).toEqual([1_000]);
  await following.return();

  expect(Math.min(...starts.flat())).toBe(900);
});

test.for([{ newest: -1 }, { newest: 1.5 }, { newest: 1, consumer: 'c' }])(
  'O21: refuses %j',
  async (options, { api }) => {
    await expect(clientOf(api).stream('s').read(options).next()).rejects.toMatchObject({
      details: { field: 'newest' },
    });
  },
);

test.for(
  Object.entries({
    consume: (stream, name, fromDefault) => stream.consume({ name, fromDefault }),
    follow: (stream, consumer, fromDefault) => stream.follow({ consumer, fromDefault }),
    pages: (stream, consumer, from) => stream.pages({ consumer, from, track: true }),
  }),
)('C10: %s() stores a relative start before its first message', async ([, start], { api }) => {
  const stream = clientOf(api).stream('s');
  await stream.declare();
  for (const json of range(0, 5)) await stream.publish({ json });

  for (const [name, from, stored] of [
    ['a', 'last', 4],
    ['b', -2, 3],
    ['c', '1h', 0],
    ['d', 'first', 'no_stored_offset'],
    ['amq.ctag-e', -2, 'no_stored_offset'],
  ]) {
    const reader = start(stream, name, from);
    await reader.next();
    await reader.return();
    expect(await storedOf(api, name)).toBe(stored);
  }
});

test('C10: the start that another reader stored first wins', async ({ api }) => {
  await retained(api, 0, 9);
  const fetch = interceptedFetch(api, async (_, number) => {
    if (number === 1) await store(api, 'c', 2);
  });

  const [page] = await take(
    clientOf(api, { fetch }).consume({ stream: 's', name: 'c', fromDefault: -1 }),
    1,
  );

  expect([page.start, await storedOf(api, 'c')]).toEqual([2, 2]);
});

const PAST_THE_END = [99, 'ts:2999-01-01T00:00:00Z'];

test.for(PAST_THE_END)(
  'C10: follow() does not store the start %s',
  async (fromDefault, { api }) => {
    await retained(api, 0, 3);
    const abort = new AbortController();
    const fetch = interceptedFetch(api, (call) => {
      if (call.includes('from=3')) abort.abort();
    });
    const stream = clientOf(api, { fetch }).stream('s');

    await all(stream.follow({ consumer: 'c', fromDefault, signal: abort.signal }));

    expect(await storedOf(api, 'c')).toBe('no_stored_offset');
  },
);

test.for(PAST_THE_END)(
  'C10: consume() says that it stores the start %s',
  async (fromDefault, { api }) => {
    await retained(api, 0, 3);
    const onWarning = vi.fn();
    const stream = clientOf(api, { onWarning }).stream('s');

    await all(stream.consume({ name: 'c', fromDefault, stopWhenIdle: true }));

    expect(await storedOf(api, 'c')).toBe(3);
    expect(onWarning.mock.lastCall[0]).toMatch(/"c" stores offset 3.*varve consumers seek/);
  },
);

test('C10: a start that meets a gap is stored before the gap', async () => {
  const gap = { requested: 2, firstAvailable: 5, missing: 3, lost: true };
  const load = vi.fn(async () => ({ hasRelativeStart: true, start: 5, gap }));

  await loadTracked(load, { consumer: 'c' });

  expect(load.mock.lastCall[0].commit).toBe(2);
});

/** Reads the newest two of five messages, and calls `change` between the search and the read. */
async function newestAfter(api, change) {
  const stream = clientOf(api).stream('s');
  const publish = () =>
    stream.publish(
      keyed(5, () => 'k'),
      { create: true },
    );
  await publish();
  const fetch = interceptedFetch(api, async (call) => {
    if (call.includes('from=3')) await change(stream, publish);
  });
  return offsets(
    await all(clientOf(api, { fetch }).read({ stream: 's', key: 'k', newest: 2, pageBytes: 1 })),
  );
}

test('O21: newest leaves out messages that arrive during the search', async ({ api }) => {
  expect(await newestAfter(api, (_, publish) => publish())).toEqual([3, 4]);
});

test('O21: newest fails if the stream is recreated after the search', async ({ api }) => {
  await expect(
    newestAfter(api, (stream, publish) => stream.delete().then(publish)),
  ).rejects.toMatchObject({ code: 'stream_recreated' });
});

test('O21: newest takes a future until without a warning', async ({ api }) => {
  await retained(api, 0, 3);
  const onWarning = vi.fn();

  await all(clientOf(api, { onWarning }).read({ stream: 's', newest: 1, until: new Date('2999') }));

  expect(onWarning).not.toHaveBeenCalled();
});
