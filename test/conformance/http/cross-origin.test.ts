/** `--cors-origin`: which origins may send requests and read the responses. */
import { describe, expect } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { document } from '../../support/http/described-answer.ts';
import { listen } from '../../support/http/listen.ts';
import { exchange, requestText } from '../../support/http/raw-exchange.ts';
import { createStream, nextOffset, STREAM, told } from '../../support/publish/publish-steps.ts';

const test = inProcess('options of its own');

const APP = 'https://app.example';
const DEV = 'http://localhost:5173';
const LINES = [
  `GET ${STREAM}`,
  `GET ${STREAM}/messages`,
  `GET ${STREAM}/messages?as=binary`,
  `GET ${STREAM}/messages?as=sse&limit=0`,
  'GET /v1/streams/missing',
  'GET /nothing',
  'DELETE /v1/streams',
  'OPTIONS /v1/streams',
  'GET /v1/docs',
  'GET /metrics',
];
const CORS = /^(?:access-control-|vary$)/;

const corsHeaders = (headers: Headers) =>
  Object.fromEntries([...headers].filter(([name]) => CORS.test(name)));

/** Splits `Vary`, which also lists the route's own headers. */
const varies = (headers: Headers) => (headers.get('vary') ?? '').split(', ');

describe('with listed origins', () => {
  test.override({ apiOptions: { corsOrigins: [APP, DEV] } });

  test.for(LINES)(
    'A6: a listed origin may read the response, including errors: %s',
    async (line, { api }) => {
      await createStream(api);
      for (const origin of [APP, DEV]) {
        const { status, headers } = await api.call(line, { headers: { origin } });

        expect(status).not.toBe(403);
        expect(headers.get('access-control-allow-origin')).toBe(origin);
        expect(headers.get('access-control-expose-headers')).toContain('Varve-Next');
        expect(headers.has('access-control-allow-credentials')).toBe(false);
        expect(varies(headers)).toContain('Origin');
      }
    },
  );

  test("A6: Vary keeps the route's own headers", async ({ api }) => {
    await createStream(api);
    const { headers } = await api.call(`GET ${STREAM}/messages`, { headers: { origin: APP } });

    expect(headers.get('vary')).toBe(
      'Origin, Accept, Accept-Encoding, Authorization, Varve-Source-Id',
    );
  });

  test('A6: a listed origin may publish', async ({ api }) => {
    await createStream(api);
    const response = await api.call(`POST ${STREAM}/messages`, {
      body: 'a',
      headers: { origin: APP },
    });

    expect([response.status, await nextOffset(api)]).toEqual([200, 1]);
  });

  test.for([
    'https://evil.example',
    'https://app.example.evil.example',
    'https://app.example:8443',
    'http://app.example',
    'https://sub.app.example',
    'http://localhost:5174',
    'null',
    '',
    '*',
    `${APP}, ${DEV}`,
  ])('A6: an unlisted origin is rejected: "%s"', async (origin, { api }) => {
    await createStream(api);
    const headers = { origin };
    const response = await api.call(`POST ${STREAM}/messages`, { body: 'a', headers });
    const preflight = await api.call(`OPTIONS ${STREAM}/messages`, {
      headers: { origin, 'access-control-request-method': 'POST' },
    });

    expect(told(response)).toMatchObject({ status: 403, code: 'foreign_origin' });
    expect(preflight.status).toBe(403);
    expect(corsHeaders(response.headers)).toEqual({ vary: 'Origin' });
    expect(corsHeaders(preflight.headers)).toEqual({ vary: 'Origin' });
    expect(await nextOffset(api)).toBe(0);
  });

  test('A6: a listed origin does not allow a foreign host', async ({ api }) => {
    const headers = { host: 'evil.example', origin: APP };

    expect((await api.call('GET /v1/streams', { headers })).status).toBe(403);
  });

  test('A6: a preflight returns the allowed methods and headers', async ({ api }) => {
    const response = await api.call(`OPTIONS ${STREAM}/messages`, {
      headers: {
        origin: APP,
        'access-control-request-method': 'POST',
        'access-control-request-headers': 'content-type,varve-header-a',
      },
    });

    expect([response.status, response.text]).toEqual([204, '']);
    expect(response.headers.get('allow')).toBe('POST, GET, HEAD, OPTIONS');
    expect(corsHeaders(response.headers)).toEqual({
      'access-control-allow-origin': APP,
      'access-control-allow-methods': 'POST, GET, HEAD, OPTIONS',
      'access-control-allow-headers': 'content-type,varve-header-a',
      'access-control-expose-headers': expect.any(String),
      'access-control-max-age': '7200',
      vary: 'Origin, Access-Control-Request-Method, Access-Control-Request-Headers',
    });
  });

  test.for(['', 'a b', 'a\u00e4', 'a,,b', ',a'])(
    'A6: a preflight does not allow malformed header names: "%s"',
    async (names, { api }) => {
      const response = await api.call(`OPTIONS ${STREAM}/messages`, {
        headers: {
          origin: APP,
          'access-control-request-method': 'POST',
          'access-control-request-headers': names,
        },
      });

      expect(response.status).toBe(204);
      expect(response.headers.has('access-control-allow-headers')).toBe(false);
    },
  );

  test('A6: a preflight allows private network access only on request', async ({ api }) => {
    const preflight = async (requested: Record<string, string>) => {
      const headers = { origin: APP, 'access-control-request-method': 'GET', ...requested };
      const response = await api.call('OPTIONS /v1/streams', { headers });
      return response.headers.get('access-control-allow-private-network');
    };

    expect(await preflight({ 'access-control-request-private-network': 'true' })).toBe('true');
    expect(await preflight({})).toBeNull();
  });

  test('A6: an OPTIONS request that is not a preflight gets no CORS methods', async ({ api }) => {
    const response = await api.call('OPTIONS /v1/streams', { headers: { origin: APP } });

    expect(response.headers.get('allow')).toBe('GET, HEAD, OPTIONS');
    expect(response.headers.has('access-control-allow-methods')).toBe(false);
  });

  test('A6: every documented response header is exposed', async ({ api }) => {
    const { headers } = await api.call('GET /v1/streams', { headers: { origin: APP } });
    const exposed = (headers.get('access-control-expose-headers') ?? '').split(', ');

    expect(exposed).toEqual(expect.arrayContaining(Object.keys(document.components.headers)));
  });

  test.for([[], ['x-unheard-of: 1']])(
    'A6: a publish without Origin gets Vary: Origin on the fast and general paths: %s',
    async (extra, { api }) => {
      await createStream(api);
      await using server = await listen(api);
      const headers = ['content-length: 1', ...extra];
      const { status, head } = await exchange(
        server.port,
        requestText(`POST ${STREAM}/messages`, headers, 'x'),
      );

      expect(status).toBe(200);
      expect(head.toLowerCase()).toContain('\r\nvary: origin\r\n');
      expect(head.toLowerCase()).not.toContain('access-control-');
    },
  );
});

describe('with any origin', () => {
  test.override({ apiOptions: { corsOrigins: ['*'], insecure: true } });

  test.for(LINES)('A6: every origin may read the response: %s', async (line, { api }) => {
    await createStream(api);
    const { headers } = await api.call(line, { headers: { origin: 'https://any.example' } });

    expect(headers.get('access-control-allow-origin')).toBe('*');
    expect(varies(headers)).not.toContain('Origin');
  });
});

describe('without --cors-origin', () => {
  test.for(LINES)('A6: no CORS header is sent: %s', async (line, { api }) => {
    await createStream(api);
    const headers = { host: 'localhost', origin: 'http://localhost' };
    const response = await api.call(line, { headers });

    expect([...response.headers.keys()].filter((name) => name.startsWith('access-'))).toEqual([]);
    expect(varies(response.headers)).not.toContain('Origin');
  });
});

describe('with only --insecure', () => {
  test.override({ apiOptions: { insecure: true } });

  test('A6: a foreign origin is served, but gets no CORS headers', async ({ api }) => {
    const headers = { origin: APP };
    const response = await api.call('GET /v1/streams', { headers });

    expect(response.status).toBe(200);
    expect(corsHeaders(response.headers)).toEqual({});
  });
});
