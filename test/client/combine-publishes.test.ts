/** Concurrent `publish()` calls share requests, through the real `fetch` and a proxy that can fail. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { expect, test, vi } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { signedFetch } from '../../lib/client/lambda.ts';
import { isPlainFetch } from '../../lib/client/transport/plain-fetch.ts';
import { START_MS } from '../support/api.ts';
import { problem, start, times } from './proxied-client.ts';

const SIGNING = { region: 'eu-west-1', credentials: { accessKeyId: 'a', secretAccessKey: 'b' } };

test('P13: each call gets the result that it would get alone', async () => {
  const message = (id, more?) => ({ text: id, headers: { id, ...more } });
  const calls = [
    message('a'),
    message('a'),
    ['b', 'a', 'c'].map((id) => message(id)),
    message('d', { 'x-geo-lat': 1 }),
  ];
  const [together, alone] = [await start(), await start()];
  const results = await times(4, (at) => together.stream.publish(calls[at]));
  for (const [at, call] of calls.entries())
    expect(results[at]).toEqual({
      ...(await alone.stream.publish(call)),
      tail: 4,
      stream_id: results[0].stream_id,
    });
  expect(together.posts).toHaveLength(1);
});

/** Without what differs between two services, or with the order of the calls. */
function comparable({ tail: _tail, depth: _depth, stream_id: _id, ...result }) {
  return JSON.parse(JSON.stringify(result, (name, value) => (name === 'id' ? '' : value)));
}

test.for(['stream', 'queue'])(
  'P16: each delayed call to a %s gets the result and the warnings that it would get alone',
  async (kind) => {
    const message = (key, more?) => ({
      text: key,
      idempotencyKey: key,
      deliverAt: START_MS + 60_000,
      ...more,
    });
    const past = { deliverAt: START_MS - 1 };
    const mistaken = { headers: { 'x-geo-lat': 1 } };
    const calls = [
      message('new'),
      message('waiting'),
      message('past', past),
      message('moved', { deliverAt: START_MS + 90_000 }),
      message('delivered', past),
      message('new'),
      message('also past', past),
      message('mistaken', mistaken),
      message('also mistaken', mistaken),
    ];
    const together = await start();
    const alone = await start();
    for (const rig of [together, alone])
      await rig[kind].publish([message('waiting'), message('moved'), message('delivered', past)]);

    const results = await times(calls.length, (at) => together[kind].publish(calls[at]));

    for (const [at, call] of calls.entries())
      expect(comparable(results[at])).toEqual(comparable(await alone[kind].publish(call)));
    expect(results[5].already_held).toEqual(results[0].held);
    expect(results.flatMap(({ warnings }, at) => (warnings ? at : []))).toEqual([3, 7, 8]);
    // The set-up, one for each set of headers, and the two duplicates without an original.
    expect(together.posts).toHaveLength(5);
  },
);

test('P16: nine delayed calls share a request, and an invalid one fails alone', async () => {
  const { queue, posts } = await start();
  const publish = (key, timing) => queue.publish({ text: 'a', idempotencyKey: key, ...timing });
  const results = await times(20, (at) => publish(at, at < 19 && { delay: '1h' }));
  expect(posts).toHaveLength(4);
  expect(new Set(results.flatMap(({ held }) => held.map(({ id }) => id))).size).toBe(19);

  expect(
    await Promise.allSettled([publish('a', { delay: 5 }), publish('b', { deliverAt: 'soon' })]),
  ).toMatchObject([
    { status: 'fulfilled' },
    { reason: { details: { field: 'line 1.deliver_at' } } },
  ]);
});

const wrapped = (...request) => fetch(...request);

test.for([
  ['signed calls', 1, { fetch: signedFetch(SIGNING) }],
  ['calls with a token', 1, { token: async () => 't' }],
  ['calls through another fetch', 3, { fetch: wrapped }],
  ['signed calls through another fetch', 3, { fetch: signedFetch({ ...SIGNING, fetch: wrapped }) }],
  [
    'calls with a credentials provider',
    3,
    { fetch: signedFetch({ ...SIGNING, credentials: async () => SIGNING.credentials }) },
  ],
  ['named calls', 3, {}, { publisher: 'p', firstId: 1 }],
  ['calls with an offset', 3, {}, { expectedOffset: 0 }],
  ['fenced calls', 3, {}, { fencingToken: 't' }],
  ['delayed calls', 3, {}, {}, { delay: 5 }],
  ['large calls', 2, {}, {}, { text: 'a'.repeat(400_000) }],
])('P13: three %s make %i requests', async ([, count, options, batch, message]) => {
  const { stream, posts } = await start(options);
  await times(3, () => stream.publish({ text: 'a', ...message }, batch));
  expect(posts).toHaveLength(count);
});

test('P13: a tracer that wraps or watches fetch sees every call', async () => {
  const { queue, posts } = await start();
  const [real, listen] = [fetch, () => {}];
  const publish = () => times(3, () => queue.publish({ text: 'a' }));
  globalThis.fetch = real.bind(globalThis);
  await publish();
  globalThis.fetch = real;
  subscribe('undici:request:create', listen);
  await publish();
  unsubscribe('undici:request:create', listen);
  await publish();
  expect(posts).toHaveLength(7);
});

test('P13: only calls with the same headers share a request', async () => {
  const context = new AsyncLocalStorage();
  const traceOf = (id) => `00-${`${id}`.repeat(32)}-${'1'.repeat(16)}-01`;
  const { stream, posts, read } = await start({
    headers: async () => ({ traceparent: traceOf(context.getStore()) }),
  });
  await times(6, (at) =>
    context.run(1 + (at % 2), () => stream.publish({ text: '', key: `${1 + (at % 2)}` })),
  );
  expect((await read()).map(({ key, trace }) => trace.traceparent === traceOf(key))).toEqual(
    Array(6).fill(true),
  );
  expect(posts).toHaveLength(2);
});

test('P13: a bad message fails only its own call', async () => {
  const { stream, read } = await start();
  const results = await times(3, (at) =>
    stream.publish({ text: 'a', headers: { CC: at === 1 ? 5 : [] } }),
  );
  expect(results).toMatchObject([
    { stored: 1 },
    { details: { field: 'messages[0].headers.CC' } },
    { stored: 1 },
  ]);
  expect(await read()).toHaveLength(2);
});

test('P13: a full queue takes the calls that fit, and dead-letters the others once', async () => {
  const { queue, read } = await start({ retry: { attempts: 1 } });
  await queue.update({
    maxLength: 2,
    overflow: 'reject-publish-dlx',
    deadLetterExchange: '',
    deadLetterRoutingKey: 's',
  });
  const results = await times(3, () => queue.publish({ text: 'a' }));
  expect(results.map(({ code, stored }) => code ?? stored).sort()).toEqual([1, 1, 'queue_full']);
  expect(await read()).toHaveLength(1);
});

test('P13: calls are sent again only if nothing was stored', async () => {
  const rig = await start();
  const publish = () => times(2, () => rig.stream.publish({ text: 'a' }));
  rig.via = (pass) =>
    rig.posts.length === 1 ? problem(503, { code: 'unavailable', retryable: true }) : pass();
  expect(await publish()).toMatchObject([{ stored: 1 }, { stored: 1 }]);
  for (const reply of [
    undefined,
    problem(200, { stored: 1, duplicates: 0 }),
    problem(409, { code: 'x', side_effects: 'possible' }),
  ]) {
    rig.via = (pass) => pass().then(() => reply);
    expect(await publish()).toMatchObject(Array(2).fill({ sideEffects: 'possible' }));
  }
  expect(await rig.read()).toHaveLength(8);
});

test.for([
  ['Mozilla/5.0 (X11; Linux x86_64)', true],
  ['Bun/1.5.0', true],
  ['Cloudflare-Workers', false],
  [undefined, false],
])('P13: the native fetch of %s is shared: %s', ([userAgent, isShared]) => {
  const native = () => {};
  const { toString: sourceOf } = Function.prototype;
  const spy = vi.spyOn(Function.prototype, 'toString').mockImplementation(function () {
    return this === native ? 'function fetch() { [native code] }' : sourceOf.call(this);
  });
  vi.stubGlobal('fetch', native).stubGlobal('navigator', userAgent && { userAgent });
  const result = isPlainFetch(undefined);
  vi.unstubAllGlobals();
  spy.mockRestore();

  expect(result).toBe(isShared);
});

test('P13: an abort ends only its own call, which is not sent if it was still waiting', async () => {
  const rig = await start();
  const aborts = [0, 1, 2].map(() => new AbortController());
  rig.via = (pass) => aborts[0].abort('late') ?? pass();
  const calls = times(3, (at) =>
    rig.stream.publish({ text: '', key: `${at}` }, { signal: aborts[at].signal }),
  );
  aborts[1].abort('early');
  expect(await calls).toMatchObject(['late', 'early', { start: 1 }]);
  expect((await rig.read()).map(({ key }) => key)).toEqual(['0', '2']);
});

test('P13: calls gather behind two open requests, but do not wait for ones that hang', async () => {
  const rig = await start();
  rig.via = (pass) => (rig.posts.length > 2 ? pass() : new Promise(() => {}));
  const publish = () => rig.queue.publish({ text: 'a' });
  for (const count of [1, 2]) {
    publish().catch(() => {});
    await expect.poll(() => rig.posts).toHaveLength(count);
  }
  const first = publish();
  for (let ticks = 0; ticks < 20; ticks++) await undefined;
  expect(await Promise.all([first, publish()])).toMatchObject([{ start: 0 }, { start: 1 }]);
  expect(rig.posts).toHaveLength(3);
});

test('P13: a request is not sent once all of its calls are aborted', async () => {
  const [abort, loading] = [new AbortController(), Promise.withResolvers()];
  const { url, read } = await start();
  const stream = connect({ url, token: () => abort.abort('late') ?? loading.promise }).stream('s');
  const results = await times(2, () => stream.publish({ text: 'a' }, { signal: abort.signal }));
  expect(results).toEqual(['late', 'late']);
  loading.resolve('t');
  await stream.publish({ text: 'b' });
  expect(await read()).toHaveLength(1);
});

test('P13: each call gets its own error object', async () => {
  const { varve } = await start();
  const errors = await times(2, () => varve.queue('missing').publish({ text: 'a' }));
  expect(errors).toMatchObject(Array(2).fill({ code: 'queue_not_found', status: 404 }));
  expect(errors[0]).not.toBe(errors[1]);
});

test('a null signal is ignored, and a controller in its place is refused', async () => {
  const { queue } = await start();
  const signals = [null, new AbortController()];
  expect(
    await times(2, (at) => queue.publish({ text: 'a' }, { signal: signals[at] })),
  ).toMatchObject([{ stored: 1 }, { details: { field: 'signal' } }]);
});
