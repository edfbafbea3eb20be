/** The client's management methods, option spellings and tokens, against the real API. */
import { readFileSync } from 'node:fs';
import { expect, vi } from 'vitest';
import { Context } from '../../lib/cli/shared/context.ts';
import { connect } from '../../lib/client/connect.ts';
import { inProcess } from '../support/api-test.ts';
import { all, clientOf, fetchOf, interceptedFetch } from '../support/client/client-api.ts';

const test = inProcess('the client calls the API directly');
const names = async (listing) => (await all(listing)).map(({ name }) => name);

async function useSchedules(varve) {
  const schedule = varve.schedule('n');
  await schedule.set({ exchange: 'amq.topic', every: '1h', message: { text: 'a' } });
  await schedule.pause();
  expect(await schedule.describe()).toMatchObject({ state: 'paused' });
  expect(await names(varve.schedules())).toEqual(['n']);
  await schedule.delete();
}

async function usePolicies(varve) {
  for (const [policy, list] of [
    [varve.policy('p'), varve.policies],
    [varve.operatorPolicy('p'), varve.operatorPolicies],
  ]) {
    const declaration = { pattern: '^none', applyTo: 'queues', definition: { expires: '1h' } };
    await policy.previewSet(declaration);
    await policy.set(declaration);
    expect(await policy.describe()).toMatchObject({ apply_to: 'queues' });
    expect(await names(list())).toEqual(['p']);
    await policy.previewDelete();
    await policy.delete();
  }
  expect(
    await varve.definitions.apply(await varve.definitions.export(), { dryRun: true }),
  ).toMatchObject({ dry_run: true, changes: [] });
}

async function usePush({ push }) {
  await push.set({ url: 'https://shop.example/hook', format: 'batch', batchSize: 5, paused: true });
  await push.update({ rate: { calls: 1 } });
  expect(await push.describe()).toMatchObject({ batch_size: 5, status: { state: 'paused' } });
  await push.delete();
}

async function useQueues(varve) {
  const queue = varve.queue('a/q');
  await queue.declare({ maxLength: 5 });
  expect(await queue.retention()).toEqual({ unfinished: [] });
  await queue.previewUpdate({ maxLength: 4 });
  expect((await queue.update({ maxLength: null, deliveryLimit: 1 })).settings).toEqual({
    delivery_limit: 1,
  });
  expect(await Array.fromAsync(varve.queues())).toMatchObject([{ name: 'a/q' }]);
  await queue.publish([{ text: 'a' }, { text: 'b' }, { text: 'c' }]);
  const claim = await queue.receive({ member: 'ada' });
  expect([
    await claim.extend(),
    await claim.release(claim.messages.slice(2)),
    await claim.nack(claim.messages.slice(1)),
    await claim.ack(),
  ]).toEqual([true, true, true, true]);
  await queue.leave('ada');
  expect(await queue.get()).toMatchObject([{ offset: 1, redelivered: true }]);
  expect(await queue.retry()).toMatchObject({ retried: 0 });
  expect(await queue.redrive()).toMatchObject({
    redriven: 0,
    skipped: 2,
    skips: [{ reason: 'not_dead_letter', count: 2 }],
  });
  expect([(await queue.errors()).items, await queue.discard({ offsets: [99] })]).toEqual([[], 0]);
  expect(await queue.purge()).toMatchObject({ purged: 2 });
  await usePush(queue);
  await queue.delete();
}

async function useStreams(varve) {
  const stream = varve.stream('a/b');
  await stream.declare({ maxLength: 50_000, deduplication: { cacheSize: 5 } });
  expect((await stream.update({ max_length: 60_000, deduplication: null })).settings).toEqual({
    max_length: 60_000,
  });
  await stream.previewUpdate({ maxLength: 70_000 });
  await stream.setFencingToken('t');
  expect(await stream.fencingToken()).toBe('t');
  const batch = { publisher: 'p', firstId: 7, expectedOffset: 0, fencingToken: 't' };
  expect(await stream.publish([{ text: 'a' }, { json: 1 }], batch)).toMatchObject({ stored: 2 });
  await stream.setFencingToken(null);
  await expect(stream.publish({ text: 'c' }, { expected_offset: 0 })).rejects.toMatchObject({
    sideEffects: 'none',
  });
  expect(await names(stream.publishers())).toEqual(['p']);
  expect(await stream.describePublisher('p')).toMatchObject({ publishing_id: 8 });
  expect(await all(stream.segments())).toMatchObject([{ first: 0, end: 2 }]);
  expect(await stream.resolve(-1)).toBe(1);
  await expect(stream.readPlan()).rejects.toMatchObject({ retryable: false });
  expect(await all(varve.read({ stream: 'a/b' }))).toHaveLength(2);
  expect(await all(varve.read({ stream: 'a/b', filter: { long: 'x'.repeat(5_000) } }))).toEqual([]);

  const consumer = varve.consumer({ stream: 'a/b', name: 'c' });
  expect([await consumer.set(0), await consumer.ack(0)]).toEqual([0, 1]);
  expect(await consumer.describe()).toMatchObject({ lag: { messages: 1 } });
  await consumer.delete();
  expect(await names(stream.consumers())).toEqual([]);
  await useGroup(varve.group({ stream: 'a/b', name: 'g' }), stream);

  const [{ id }] = (await stream.publish({ text: 'later', delayMs: 60_000 })).held;
  expect(await all(varve.delayed.list({ stream: 'a/b' }))).toMatchObject([{ id }]);
  expect(await varve.delayed.get(id)).toMatchObject({ message: { text: 'later' } });
  expect((await varve.delayed.getMessage(id)).text()).toBe('later');
  await varve.delayed.cancel(id);
  expect(await varve.delayed.cancelMany({ stream: 'a/b', all: true })).toMatchObject({
    cancelled: 0,
  });
  expect(await varve.delayed.count()).toBe(0);

  expect(await Array.fromAsync(stream.trace({ offset: 1 }))).toHaveLength(1);
  expect([await stream.trim(1), await stream.purge()]).toMatchObject([{ first: 1 }, { purged: 1 }]);
  expect(await stream.describe()).toMatchObject({ messages: 0 });
  expect(await stream.retention()).toEqual({ unfinished: [] });
  await stream.delete();
  await stream.delete({ ifExists: true });
  expect(await names(varve.streams())).toEqual([]);
}

async function useGroup(group, source) {
  await group.declare({ max_attempts: 20 });
  await group.previewUpdate({ maxInFlight: 5 });
  expect((await group.update({ maxInFlight: 5 })).settings).toMatchObject({
    max_attempts: 20,
    max_in_flight: 5,
  });
  await (await group.receive({ member: 'm', requestId: 'first' })).release();
  const claim = await group.receive({ member: 'm' });
  await claim.extend();
  await claim.nack(claim.messages.slice(1), { terminal: true });
  await claim.ack();
  expect(await group.members()).toMatchObject([{ member: 'm' }]);
  expect(await all(group.deliveries())).toMatchObject([{ offset: 1, status: 'dead' }]);
  expect((await group.errors()).items).toMatchObject([{ error_type: 'rejected', count: 1 }]);
  expect(await group.discard({ reason: 'another' })).toBe(0);
  expect(await group.retry()).toMatchObject({ retried: 0 });
  expect(await group.redrive()).toBe(1);
  await group.leave('m');
  await group.seek('first');
  expect(await group.info()).toMatchObject({ name: 'g', lag: { messages: 2 } });
  await usePush(group);
  await group.delete();
  expect(await names(source.groups())).toEqual([]);
}

async function useSuperStreams(varve) {
  const clicks = varve.superStream('clicks');
  await clicks.declare({ partitions: 2 });
  await clicks.previewUpdate({ maxLength: 90_000 });
  await clicks.publish(
    [1, 2].map((json) => ({ json, key: 'k' })),
    { publisher: 'p', firstId: 1 },
  );
  expect((await clicks.update({ maxLength: 90_000 })).settings).toEqual({ max_length: 90_000 });
  expect(await all(clicks.read({ key: 'k' }))).toHaveLength(2);
  expect(await all(clicks.read({ key: 'k'.repeat(5_000) }))).toEqual([]);
  const { partition } = await clicks.partitionOf('k');
  expect((await clicks.describe()).partitions[partition].next).toBe(2);
  expect(await clicks.describePublisher('p')).toMatchObject({ max: 2 });
  await useGroup(varve.group({ super_stream: 'clicks', name: 'g' }), clicks);
  await clicks.delete();
  expect(await names(varve.superStreams())).toEqual([]);
}

async function useExchanges(varve) {
  const exchange = varve.exchange('e');
  await varve.stream('s').declare();
  await exchange.declare({ type: 'topic' });
  const binding = await exchange.bind({ destination: 's', routingKey: 'a/%.#' });
  const messages = ['a/%.b', 'c'].map((routingKey) => ({ json: 1, routingKey }));
  await expect(exchange.publish(messages)).rejects.toMatchObject({
    code: 'no_route',
    sideEffects: 'none',
  });
  expect(await exchange.publish(messages, { mandatory: false })).toMatchObject({
    unrouted: 1,
    destinations: [{ stream: 's', stored: 1 }],
  });
  await exchange.unbind(binding);
  expect(await all(exchange.bindings())).toEqual([]);
  expect(await exchange.describe()).toMatchObject({ type: 'topic' });
  await exchange.delete();
  expect(await names(varve.exchanges())).not.toContain('e');
}

async function useService({ service }) {
  expect(await service.health('live')).toHaveProperty('status');
  expect(await service.health()).toHaveProperty('status');
  expect(await service.overview()).toHaveProperty('version');
  expect(await service.disk()).toMatchObject({ refuses_publishes: false });
  expect(await service.store()).toEqual({ id: expect.any(String), copy_id: expect.any(String) });
  expect(await service.whoami()).toHaveProperty('principal');
  expect(await service.metrics()).toContain('varve_');
}

async function useEverything(varve) {
  for (const use of [
    useStreams,
    useQueues,
    usePolicies,
    useSuperStreams,
    useExchanges,
    useService,
    useSchedules,
  ])
    await use(varve);
}

const DOCUMENT = JSON.parse(readFileSync('test/golden/openapi.json', 'utf8'));

const OPERATIONS = Object.entries(DOCUMENT.paths).flatMap(([path, { head: _, ...methods }]) =>
  Object.entries(methods).map(([method, { responses }]) => ({
    route: `${method} ${path}`,
    pattern: new RegExp(`^${method} ${path.replace(/\{\w+\}/g, '[^/?]+')}(\\?|$)`, 'i'),
    canWarn: Object.values(responses).some(({ content }) => {
      const { $ref = '', ...inline } = content?.['application/json']?.schema ?? {};
      return (DOCUMENT.components.schemas[$ref.split('/').at(-1)] ?? inline).properties?.warnings;
    }),
  })),
);

/** Adds a warning to each response that can have one, and lists its text in `sent`. */
const MARKED = { headers: { 'x-request-id': 'r' } };

function warningFetch(api, sent) {
  return async (url, init) => {
    const call = `${init.method} ${new URL(url).pathname}`;
    const { route, canWarn } = OPERATIONS.find(({ pattern }) => pattern.test(call));
    const response = await fetchOf(api)(url, init);
    // The store in memory has no read plans.
    if (call === 'POST /v1/streams/planned/read-plan')
      return Response.json({ warnings: warn() }, MARKED);
    if (!canWarn || !response.ok) return response;
    if (response.status === 204) return Response.json({ warnings: warn() }, MARKED);
    if (response.headers.get('content-type').startsWith('application/json'))
      return Response.json({ ...(await response.json()), warnings: warn() }, response);
    const headers = [...response.headers, ['varve-warnings', JSON.stringify(warn())]];
    return new Response(response.body, { headers });

    function warn() {
      const message = `${route} #${sent.length}`;
      sent.push(message);
      return [{ code: 'careful', field: message, message }];
    }
  };
}

test.for(
  Object.entries({
    onWarning: (fetch, onWarning) => connect({ url: 'http://127.0.0.1:1', fetch, onWarning }),
    'standard error': (fetch, report) => {
      const stderr = { write: (line) => report(/^varve: warning: (.*)\n$/.exec(line)?.[1]) };
      return Object.assign(new Context({ env: {}, stderr }, {}), { fetch }).client;
    },
  }),
)(
  'IN20: the warnings of every operation in the OpenAPI document reach %s',
  async ([, clientWith], { api }) => {
    const sent = [];
    const reported = [];
    const varve = clientWith(warningFetch(api, sent), (text) => reported.push(text));

    await useEverything(varve);
    await varve.stream('planned').readPlan();

    expect(reported).toEqual(sent);
    expect(new Set(sent.map((text) => text.split(' #')[0]))).toEqual(
      new Set(
        OPERATIONS.filter(({ canWarn, route }) => canWarn && route !== 'get /v1/delayed').map(
          ({ route }) => route,
        ),
      ),
    );
  },
);

test('the client calls every operation of the API, except for its documentation', async ({
  api,
}) => {
  const calls = [];
  const onWarning = vi.fn();
  const varve = clientOf(api, {
    onWarning,
    fetch: interceptedFetch(api, (call) => void calls.push(call)),
  });
  await useEverything(varve);

  const unused = OPERATIONS.filter(({ pattern }) => !calls.some((call) => pattern.test(call))).map(
    ({ route }) => route,
  );
  expect(unused).toEqual(['get /v1/delayed', 'get /v1/openapi.json', 'get /v1/docs']);
  expect(onWarning).not.toHaveBeenCalled();
});

test('lists continue across pages', async ({ api }) => {
  const varve = clientOf(api, {
    fetch: (url, init) => fetchOf(api)(url.replace(/limit=\d+/, 'limit=1'), init),
  });
  for (const name of 'abcd') await varve.stream(name).declare();

  expect(await names(varve.streams({ startAfter: 'a' }))).toEqual(['b', 'c', 'd']);
  expect(await names(varve.streams({ limit: 2 }))).toEqual(['a', 'b']);
});

test('after a lost response, a deletion succeeds and a purge is not repeated', async ({ api }) => {
  await clientOf(api).stream('s').declare();
  const fetch = vi.fn(fetchOf(api));
  const loseNext = () =>
    fetch.mockImplementationOnce((...request) =>
      fetchOf(api)(...request).then(() => Promise.reject(new Error('reset'))),
    );
  const stream = clientOf(api, { fetch }).stream('s');

  loseNext();
  await expect(stream.purge()).rejects.toMatchObject({ sideEffects: 'possible' });
  loseNext();
  await expect(stream.delete()).resolves.toBeUndefined();
});

test('HTTP spellings are honoured, and an unknown option is refused', async ({ api }) => {
  const onWarning = vi.fn();
  const varve = clientOf(api, { onWarning });
  const publisher = varve.publisher({
    stream: 's',
    create: true,
    publisher: 'p',
    publishing_id: 5,
  });

  expect(await publisher.publish({ json: 1, delay_ms: 60_000 })).toMatchObject({
    outcome: 'held',
    publishingId: 5,
  });
  const message = { base64: 'AQ==', routing_key: 'r', content_type: 'a/b' };
  await expect(async () => await publisher.publish({ ...message, later: 1 })).rejects.toThrow(
    /unknown message option "later".*delayMs/,
  );
  for (const _ of [1, 2]) await publisher.publish({ ...message, later: undefined });
  await varve.stream('s').trim(1);

  expect(await all(varve.read({ stream: 's', from: 0, on_gap: 'continue' }))).toMatchObject([
    { body: Uint8Array.of(1), routingKey: 'r', contentType: 'a/b' },
  ]);
  expect(onWarning.mock.calls).toEqual([]);
});

test('a token callback is cached, and called again after a 401 or an error', async ({ api }) => {
  let valid = 'one';
  const fetch = async (_, { headers }) =>
    headers.authorization === `Bearer ${valid}`
      ? Response.json({})
      : new Response('', { status: 401 });
  const token = vi.fn(async () => valid).mockRejectedValueOnce(new Error('provider is down'));
  const { service } = clientOf(api, { fetch, token });

  await Promise.all([service.whoami(), service.whoami()]);
  expect(token).toHaveBeenCalledTimes(2);
  valid = 'two';
  await Promise.all([service.whoami(), service.whoami()]);
  expect(token).toHaveBeenCalledTimes(3);

  await clientOf(api, { fetch, token: 'Bearer two\n' }).service.whoami();
  await expect(clientOf(api, { fetch, token: () => 'old' }).service.whoami()).rejects.toMatchObject(
    { status: 401 },
  );
  expect(() => clientOf(api, { token: 'sec\nret' })).toThrow(/^token must be[^"]*$/);
});

test('follow survives repeated token expiry on an idle stream', async ({ api }) => {
  const stream = clientOf(api).stream('s');
  await stream.declare();
  const expired = JSON.stringify({
    status: 401,
    code: 'unauthenticated',
    message: 'expired',
    retryable: false,
    side_effects: 'none',
  });
  let connections = 0;
  const fetch = async (url, init) => {
    if (init.headers.accept !== 'text/event-stream') return fetchOf(api)(url, init);
    if (++connections === 3) await stream.publish({ text: 'late' });
    return new Response(`event: ping\ndata: {"next":0}\n\nevent: error\ndata: ${expired}\n\n`, {
      headers: { 'content-type': 'text/event-stream' },
    });
  };

  const messages = clientOf(api, { fetch }).follow({ stream: 's' });

  expect((await messages.next()).value.text()).toBe('late');
  await messages.return();
});

test.for([{}, { timeout: '1m' }])(
  "a handler's context is no unknown option, in a worker with %j",
  async (options, { api }) => {
    const onWarning = vi.fn();
    const varve = clientOf(api, { onWarning });
    const stream = varve.stream('s');
    await stream.publish({ text: 'a' }, { create: true });
    await stream.group('g').declare({ start: 'first' });
    const stop = new AbortController();

    await stream.group('g').work(
      async (_, context) => {
        await varve.stream('t').publish({ text: 'b' }, { ...context, create: true });
        await all(stream.read(context));
        stop.abort();
      },
      { ...options, signal: stop.signal },
    );
    expect(onWarning.mock.calls).toEqual([]);

    expect(() => stream.read({ group: 'g', signal: new AbortController().signal })).toThrow(
      'read option "group"',
    );
  },
);
