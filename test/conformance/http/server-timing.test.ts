/** `Server-Timing`: the time spent in the store, and the total. */
import { describe, expect } from 'vitest';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { usesStore } from '../../../lib/protocols/http/openapi/operation.ts';
import type { Answer, LocalApi } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { createApiOn, createFaultyApi } from '../../support/faulty-api.ts';
import { namedPath } from '../../support/http/described-answer.ts';
import { listen } from '../../support/http/listen.ts';
import { exchange, requestText } from '../../support/http/raw-exchange.ts';
import { settle } from '../../support/manual-clock.ts';
import { createStream, publish, STREAM, texts } from '../../support/publish/publish-steps.ts';

const localTest = inProcess('its hand on the clock');

const USING_STORE = [
  `PUT ${STREAM}`,
  `POST ${STREAM}/messages`,
  `GET ${STREAM}/messages`,
  `HEAD ${STREAM}/messages`,
  `GET ${STREAM}/messages?as=ndjson`,
  `GET ${STREAM}/messages?as=text`,
  `GET ${STREAM}/messages?as=binary`,
  `GET ${STREAM}/messages?as=cloudevents`,
  `GET ${STREAM}/messages?as=sse&limit=1`,
  `POST ${STREAM}/read`,
  `GET ${STREAM}/offsets`,
  `GET ${STREAM}`,
  'GET /v1/streams',
  `GET ${STREAM}/publishers`,
  `GET ${STREAM}/fencing-token`,
  `POST ${STREAM}/purge`,
  'GET /health/ready',
  'GET /v1/overview',
  'GET /v1/streams/missing',
  `GET ${STREAM}/messages?unknown=1`,
  `DELETE ${STREAM}`,
];
const NOT_USING_STORE = [
  'GET /health/live',
  'GET /metrics',
  'GET /v1/whoami',
  'GET /v1/disk',
  'GET /v1/openapi.json',
  'GET /nothing',
  'DELETE /v1/streams',
  'OPTIONS /v1/streams',
];

/** Every GET route that uses the store, so that each port is covered. */
const GETS = ROUTES.filter(({ method, operation }) => method === 'GET' && usesStore(operation)).map(
  ({ path }) => `GET ${namedPath(path)}`,
);

const TIMES = /^store;dur=[0-9]+\.[0-9]{3}, total;dur=[0-9]+\.[0-9]{3}$/;
const timing = ({ headers }: Answer) => headers.get('server-timing');
const body = (line: string) => (line === `POST ${STREAM}/messages` ? { body: 'a' } : {});

test.for([...USING_STORE, ...GETS])('is on the response to %s', async (line, { api }) => {
  await createStream(api);
  await publish(api, texts('a'));

  expect(timing(await api.call(line, body(line)))).toMatch(TIMES);
});

test.for(NOT_USING_STORE)(
  'is absent for %s, which does not use the store',
  async (line, { api }) => {
    expect(timing(await api.call(line))).toBeNull();
  },
);

test('is on a 412 and on a 304', async ({ api }) => {
  await createStream(api);
  const fenced = await api.call(`POST ${STREAM}/messages?fencing_token=a`, { body: 'a' });
  const unchanged = await api.call(`GET ${STREAM}`, { headers: { 'if-none-match': '*' } });

  expect([fenced.status, unchanged.status]).toEqual([412, 304]);
  expect([timing(fenced), timing(unchanged)]).toEqual([
    expect.stringMatching(TIMES),
    expect.stringMatching(TIMES),
  ]);
});

localTest('does not count waiting for a message as store time', async () => {
  const api: LocalApi = createApiOn((log) => ({
    ...log,
    tail: async (stream) => {
      await api.clock.advance(2);
      return log.tail(stream);
    },
  }));
  await createStream(api);
  const waiting = api.call(`GET ${STREAM}/messages?wait=20`);
  while (api.clock.waiting() === 0) await settle();
  await api.clock.advance(20_000);

  // The tail is read to find the stream, for the page, and again at the deadline.
  expect(timing(await waiting)).toBe('store;dur=4.000, total;dur=20004.000');
});

describe('concurrent requests', () => {
  localTest('each report their own time, including time in the append queue', async () => {
    const { api, store } = createFaultyApi();
    await createStream(api);
    const release = store.holdNext('commit');
    const first = api.call(`POST ${STREAM}/messages`, { body: 'a' });
    await settle();
    await api.clock.advance(30);
    const second = api.call(`POST ${STREAM}/messages`, { body: 'b' });
    const read = await api.call(`GET ${STREAM}/messages`);
    await api.clock.advance(12);
    release();

    expect(timing(await first)).toBe('store;dur=42.000, total;dur=42.000');
    expect(timing(await second)).toBe('store;dur=12.000, total;dur=12.000');
    expect(timing(read)).toBe('store;dur=0.000, total;dur=0.000');
  });
});

localTest.for([[], ['x-unheard-of: 1']])(
  'is the same on the fast and general publish paths: %s',
  async (extra) => {
    const { api, store } = createFaultyApi();
    await createStream(api);
    await using server = await listen(api);
    const release = store.holdNext('commit');
    const headers = ['content-length: 1', ...extra];
    const response = exchange(server.port, requestText(`POST ${STREAM}/messages`, headers, 'x'));
    while (store.calls('commit') === 0) await settle();
    await api.clock.advance(7);
    release();

    expect((await response).head.toLowerCase()).toContain(
      'server-timing: store;dur=7.000, total;dur=7.000\r\n',
    );
  },
);
