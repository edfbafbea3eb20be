/** `/metrics`: the counters match the requests exactly. */
import { describe, expect } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import type { Api } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { createApiOn, createFaultyApi } from '../../support/faulty-api.ts';
import { parseExposition } from '../../support/http/exposition.ts';
import { listen } from '../../support/http/listen.ts';
import { metricValue, metricValues, ofFamily } from '../../support/http/metric-values.ts';
import { exchange, openSocket, requestText } from '../../support/http/raw-exchange.ts';
import { settle } from '../../support/manual-clock.ts';
import { createStream, publish, STREAM, texts } from '../../support/publish/publish-steps.ts';
import { openEvents } from '../../support/read/event-reader.ts';

const test = inProcess('a look behind the API');

const MESSAGES = '/v1/streams/{stream}/messages';

/** Publishes on the fast path, or on the general path if `extra` has an unknown header. */
async function post(port: number, body: string, extra: readonly string[] = []): Promise<number> {
  const headers = [`content-length: ${body.length}`, ...extra];
  const text = requestText(`POST ${STREAM}/messages`, headers, body);
  return (await exchange(port, text)).status;
}

test('A8: /metrics is Prometheus text, and needs no authentication', async ({ api }) => {
  await createStream(api);
  const response = await api.call('GET /metrics?any=1');

  expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8');
  const names = [...parseExposition(response.text).keys()];
  expect(names).toEqual([...names].sort());
  expect(names.length).toBeGreaterThan(15);
});

test('label cardinality is bounded: no stream names or client-supplied paths', async ({ api }) => {
  await createStream(api);
  await publish(api, texts('a'), { publisher: 'some-publisher', publishing_id: 1 });
  await api.call(`GET ${STREAM}/publishers/some-publisher`);
  await api.call('GET /v1/streams/some-stream');
  await api.call('GET /some/path');
  await api.call('PROPFIND /v1/streams');
  await api.call('SOMEMETHOD /v1/streams');
  const values = await metricValues(api);
  const labels = [...values.keys()].flatMap((sample) => /\{(.*)\}/.exec(sample)?.[1] ?? []);

  expect(labels.filter((text) => /some|PROPFIND/i.test(text))).toEqual([]);
  expect(ofFamily(values, 'varve_http_requests_total')).toMatchObject({
    'route="/v1/streams",method="other",status="405"': 2,
    'route="none",method="GET",status="404"': 1,
    'route="/v1/streams/{stream}/publishers/{publisher}",method="GET",status="200"': 1,
  });
});

test('requests are counted on every path: fast, general, chunked, streamed and malformed', async ({
  api,
}) => {
  await createStream(api);
  await using server = await listen(api);
  const get = async (line: string) => (await exchange(server.port, requestText(line))).status;
  expect([
    await post(server.port, 'abc'),
    await post(server.port, 'abc'),
    await post(server.port, 'abc', ['x-unheard-of: 1']),
    await post(server.port, 'abc', ['content-type: application/json']),
    await get(`GET ${STREAM}/messages?as=binary`),
    await get(`HEAD ${STREAM}/messages?as=binary`),
    await get(`GET ${STREAM}/messages?as=sse&limit=1`),
    await get(`GET ${STREAM}/messages?from=x`),
    await get(`OPTIONS ${STREAM}/messages`),
    (await exchange(server.port, 'no http\r\n\r\n')).status,
  ]).toEqual([200, 200, 200, 400, 200, 200, 200, 400, 204, 400]);
  const values = await metricValues(api);

  expect(ofFamily(values, 'varve_http_requests_total')).toEqual({
    'route="/v1/streams/{stream}",method="PUT",status="201"': 1,
    [`route="${MESSAGES}",method="POST",status="200"`]: 3,
    [`route="${MESSAGES}",method="POST",status="400"`]: 1,
    [`route="${MESSAGES}",method="GET",status="200"`]: 2,
    [`route="${MESSAGES}",method="HEAD",status="200"`]: 1,
    [`route="${MESSAGES}",method="GET",status="400"`]: 1,
    [`route="${MESSAGES}",method="OPTIONS",status="204"`]: 1,
    'route="none",method="other",status="400"': 1,
  });
  expect(ofFamily(values, 'varve_http_request_duration_seconds_count')).toEqual({
    'route="/v1/streams/{stream}"': 1,
    [`route="${MESSAGES}"`]: 9,
  });
  expect(ofFamily(values, 'varve_http_problems_total')).toEqual({
    'code="invalid_request"': 2,
    'code="invalid_offset"': 1,
  });
});

test('messages and bytes are counted as stored, duplicate or rejected', async ({ api }) => {
  await createStream(api);
  const named = { publisher: 'p', publishing_id: 1, epoch: 2 };
  await publish(api, texts('abc', 'de'), named);
  await publish(api, texts('abc', 'de'), named);
  // The first two messages are duplicates, so three of the ten bytes are stored.
  await publish(api, texts('abcd', 'efg', 'hij'), named);
  await publish(api, [{ text: 'x', key: 'key' }]);
  await publish(api, texts('a'), { ...named, epoch: 1 });
  await publish(api, texts('a'), { fencing_token: 'other' });
  await publish(api, texts('a'), { expected_offset: 0 });
  await publish(api, texts('a'), { expected_offset: 0 });
  await api.call('POST /v1/streams/missing/messages', { body: 'a' });
  const values = await metricValues(api);

  expect(ofFamily(values, 'varve_published_messages_total')).toEqual({ '': 4 });
  expect(ofFamily(values, 'varve_published_bytes_total')).toEqual({ '': 5 + 3 + 4 });
  expect(ofFamily(values, 'varve_duplicate_messages_total')).toEqual({ '': 4 });
  expect(ofFamily(values, 'varve_refused_appends_total')).toEqual({
    'code="publisher_fenced"': 1,
    'code="fenced"': 1,
    'code="offset_mismatch"': 2,
    'code="stream_not_found"': 1,
  });
  expect(ofFamily(values, 'varve_commit_appends_count')).toEqual({ '': 9 });
  expect(ofFamily(values, 'varve_commit_bytes_sum')).toEqual({ '': 5 + 5 + 10 + 4 + 5 });
});

test('P7: a failed commit is not counted as stored', async () => {
  const { api, store } = createFaultyApi();
  await createStream(api);
  const failure = new StoreError('away', { kind: 'unavailable', sideEffects: 'possible' });
  store.failNext('after', failure);
  await publish(api, texts('a'));
  await publish(api, texts('b'));
  const values = await metricValues(api);

  expect(ofFamily(values, 'varve_failed_commits_total')).toEqual({ '': 1 });
  expect(ofFamily(values, 'varve_published_messages_total')).toEqual({ '': 1 });
  expect(ofFamily(values, 'varve_commit_duration_seconds_count')).toEqual({ '': 2 });
  expect(ofFamily(values, 'varve_http_problems_total')).toEqual({ 'code="unavailable"': 1 });
});

test('concurrent publishes count as one commit, whose duration is recorded', async () => {
  const { api, store } = createFaultyApi();
  await createStream(api);
  const release = store.holdNext('commit');
  const all = [publish(api, texts('a'))];
  await settle();
  all.push(publish(api, texts('b')), publish(api, texts('c')));
  await settle();
  await api.clock.advance(30);
  release();
  await Promise.all(all);
  const values = await metricValues(api);

  expect(ofFamily(values, 'varve_commit_appends_count')).toEqual({ '': 2 });
  expect(ofFamily(values, 'varve_commit_appends_sum')).toEqual({ '': 3 });
  expect(ofFamily(values, 'varve_commit_duration_seconds_sum')).toEqual({ '': 0.03 });
  expect(values.get('varve_commit_duration_seconds_bucket{le="0.02"}')).toBe(1);
  expect(values.get('varve_commit_duration_seconds_bucket{le="0.05"}')).toBe(2);
});

test('request duration runs until the response head, on the fast and general paths', async () => {
  const { api, store } = createFaultyApi();
  await createStream(api);
  await using server = await listen(api);
  for (const extra of [[], ['x-unheard-of: 1']]) {
    const release = store.holdNext('commit');
    const before = store.calls('commit');
    const response = post(server.port, 'a', extra);
    while (store.calls('commit') === before) await settle();
    await api.clock.advance(40);
    release();
    await response;
  }
  const values = await metricValues(api);
  const name = 'varve_http_request_duration_seconds';

  expect(values.get(`${name}_sum{route="${MESSAGES}"}`)).toBe(0.08);
  expect(values.get(`${name}_bucket{route="${MESSAGES}",le="0.02"}`)).toBe(0);
  expect(values.get(`${name}_bucket{route="${MESSAGES}",le="0.05"}`)).toBe(2);
});

test('read messages are counted by format, except for HEAD', async ({ api }) => {
  await createStream(api);
  await publish(api, texts('abc', 'de'));
  await publish(api, texts('f'));
  const formats = ['json', 'ndjson', 'text', 'binary', 'cloudevents'];
  for (const format of formats) await api.call(`GET ${STREAM}/messages?as=${format}`);
  await api.call(`POST ${STREAM}/read`, { body: { from: 1, limit: 1 } });
  await api.call(`HEAD ${STREAM}/messages`);
  await api.call(`GET ${STREAM}/messages?as=sse&limit=3`);
  await api.call(`GET ${STREAM}/messages?as=ndjson&follow=true&limit=2`);
  await api.call(`GET ${STREAM}/messages?as=text&follow=true&limit=1`);
  const values = await metricValues(api);

  expect(ofFamily(values, 'varve_read_messages_total')).toEqual({
    'format="json"': 4,
    'format="ndjson"': 5,
    'format="text"': 4,
    'format="binary"': 3,
    'format="cloudevents"': 3,
    'format="sse"': 3,
  });
  expect(ofFamily(values, 'varve_read_bytes_total')).toEqual({
    'format="json"': 6 + 2,
    'format="ndjson"': 6 + 5,
    'format="text"': 6 + 3,
    'format="binary"': 6,
    'format="cloudevents"': 6,
    'format="sse"': 6,
  });
});

describe('gauges', () => {
  test('LR5: count waiting readers until they return or disconnect', async ({ api }) => {
    await createStream(api);
    const gone = new AbortController();
    const waits = [{}, { signal: gone.signal }].map((options) =>
      api.call(`GET ${STREAM}/messages?wait=20`, options),
    );
    await settle();
    expect(await metricValue(api, 'varve_waiting_readers')).toBe(2);
    gone.abort();
    await settle();
    expect(await metricValue(api, 'varve_waiting_readers')).toBe(1);
    await publish(api, texts('a'));
    await Promise.allSettled(waits);

    expect(await metricValue(api, 'varve_waiting_readers')).toBe(0);
  });

  test('do not count a read that finds messages as waiting', async () => {
    const seen: (number | undefined)[] = [];
    const api: Api = createApiOn((log) => ({
      ...log,
      readChunks: async (range) => {
        seen.push(await metricValue(api, 'varve_waiting_readers'));
        return log.readChunks(range);
      },
    }));
    await createStream(api);
    await publish(api, texts('a'));
    await api.call(`GET ${STREAM}/messages?wait=20`);

    expect(seen).toEqual([0]);
  });

  test('LR5: count followers until they disconnect', async ({ api }) => {
    await createStream(api);
    const readers = [await openEvents(api), await openEvents(api)];
    for (const reader of readers) await reader.next();
    expect(await metricValue(api, 'varve_followers')).toBe(2);
    await readers[0]?.cancel();
    await settle();
    expect(await metricValue(api, 'varve_followers')).toBe(1);
    await readers[1]?.cancel();
    await settle();

    expect(await metricValue(api, 'varve_followers')).toBe(0);
  });

  test('count requests and large body bytes until the response', async () => {
    const { api, store } = createFaultyApi();
    await createStream(api);
    await using server = await listen(api);
    const release = store.holdNext('commit');
    const body = 'x'.repeat(100_000);
    const responses = [post(server.port, body)];
    while (store.calls('commit') === 0) await settle();
    responses.push(post(server.port, 'short'));
    const inFlight = () => metricValue(api, 'varve_http_requests_in_flight');
    // Includes the metrics request itself.
    await expect.poll(inFlight).toBe(3);
    expect(await metricValue(api, 'varve_http_held_body_bytes')).toBe(100_000);
    expect(await metricValue(api, 'varve_http_connections')).toBe(2);
    release();
    await Promise.all(responses);

    expect(await inFlight()).toBe(1);
    expect(await metricValue(api, 'varve_http_held_body_bytes')).toBe(0);
    await expect.poll(() => metricValue(api, 'varve_http_connections')).toBe(0);
  });

  test('return to their baseline after a truncated small body', async ({ api }) => {
    await createStream(api);
    await using server = await listen(api);
    const text = requestText(`POST ${STREAM}/messages`, ['content-length: 9'], 'half');
    const socket = await openSocket(server.port);
    socket.write(text);
    await expect.poll(() => metricValue(api, 'varve_http_connections')).toBe(1);
    socket.destroy();
    await expect.poll(() => metricValue(api, 'varve_http_connections')).toBe(0);

    expect(await metricValue(api, 'varve_http_requests_in_flight')).toBe(1);
  });
});
