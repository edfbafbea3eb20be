/** The limits of an import and of patterns, and imports that take several requests. */
import { describe, expect, vi } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { createLambdaApp } from '../../../lib/protocols/http/lambda/lambda-app.ts';
import { createApi } from '../../support/api.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { told } from '../../support/publish/publish-steps.ts';

const times = (length, make) => Array.from({ length }, (_, n) => make(n));
const load = async (api, body, query = '') =>
  told(await api.call(`POST /v1/definitions${query}`, { body }));
const exported = async (api) => (await api.call('GET /v1/definitions')).text;
const policy = (name, pattern) => ({ name, pattern, definition: { 'max-length': 7 } });
const setPolicy = async (api, { name, ...body }) =>
  told(await api.call(`PUT /v1/policies/${name}`, { body }));

const FOLDING = `(?i)${'[B-\\x{1E942}]'.repeat(19)}`;
const bind = (source, destination_type, destination) => ({ source, destination_type, destination });
const LONG = {
  streams: [{ name: 's' }],
  super_streams: [{ name: 'parts', partitions: 2 }],
  queues: times(70, (n) => ({ name: `q${n}` })),
  exchanges: times(2, (n) => ({ name: `x${n}`, type: 'fanout' })),
  bindings: [
    ...times(3, (n) => bind('x0', 'queue', `q${n}`)),
    bind('x0', 'queue', 'q1'),
    bind('x1', 'exchange', 'x0'),
    bind('amq.fanout', 'stream', 'parts-1'),
  ],
  policies: [policy('p', '^none')],
};

/** Time passes whenever the service looks at the clock. */
function slowDown({ clock }, stepMs = 60_000) {
  let elapsedMs = 0;
  vi.spyOn(clock, 'elapsedMs').mockImplementation(() => {
    elapsedMs += stepMs;
    return elapsedMs;
  });
}

function clientOf(api) {
  return connect({
    url: 'http://127.0.0.1',
    fetch: (url, { method, body }) => {
      const { pathname, search } = new URL(url);
      return api.open(`${method} ${pathname}${search}`, { body });
    },
  });
}

describe('limits', () => {
  const test = groupTest('embedded');

  test('POL10: the number and size of entries are checked before their content', async ({
    api,
  }) => {
    const large = { name: 'q', dead_letter_routing_key: 'k'.repeat(300_000) };

    expect(await load(api, `{"queues":[${'{},'.repeat(300_000)}{}]}`)).toMatchObject({
      status: 413,
      actual: 300_001,
    });
    expect(await load(api, { queues: [{}, large] })).toMatchObject({
      status: 413,
      field: 'queues[1]',
    });
    expect(await load(api, Object.fromEntries(times(101, (n) => [n, 0])))).toMatchObject({
      field: 'the body',
    });
    const partitioned = times(301, (n) => ({ name: `s${n}`, partitions: 1_000 }));
    expect(await load(api, { super_streams: partitioned }, '?dry_run=true')).toMatchObject({
      field: 'super_streams[300].partitions',
    });
  });

  test('POL10: nothing after the first invalid entry is parsed', async ({ api }) => {
    const tooDeep = `${'['.repeat(100_000)}${']'.repeat(100_000)}`;

    expect(await load(api, `{"queues":[{},${tooDeep}]}`)).toMatchObject({
      field: 'queues[0].name',
    });
  });

  test('POL10: a pattern that is expensive to compile is refused', async ({ api }) => {
    for (const pattern of [FOLDING, `(?i)[\\d-${'B-\u{1e942}'.repeat(20)}]`, '^\\pL{900}$']) {
      const one = policy('p', pattern);
      expect(await setPolicy(api, one)).toMatchObject({ status: 400, field: 'pattern' });
      expect(await load(api, { policies: [one] }, '?dry_run=true')).toMatchObject({
        field: 'policies[0].pattern',
      });
      expect((await load(api, { vhosts: [], policies: [one] })).unsupported).toHaveLength(1);
    }
    for (const pattern of ['(?i)^[a-z\\x{80}-\\x{10FFFF}]+$', '^[\\pL\\pN]{1,255}$', '.{0,990}'])
      expect(await setPolicy(api, policy('p', pattern))).toMatchObject({ pattern });
  });

  test('POL10: the cost of all patterns together is limited', async ({ api }) => {
    const policies = times(13, (n) => policy(`p${n}`, `\\pL{480}${n}`));

    for (const extra of [{}, { vhosts: [] }])
      expect(await load(api, { ...extra, policies })).toMatchObject({
        field: 'policies[12].pattern',
      });
    expect(await load(api, { policies: policies.slice(1) })).toMatchObject({ status: 200 });
    expect(await setPolicy(api, policies[0])).toMatchObject({ status: 413 });
  });

  test('POL10: stored policies beyond the limits apply, and compiling them yields', async ({
    api,
  }) => {
    const patterns = [`${FOLDING}|^q`, ...times(7, (n) => `\\pL{999}${n}`)];
    const policies = patterns.map((pattern, n) => ({
      kind: 'policy',
      apply_to: 'all',
      priority: 0,
      ...policy(`p${n}`, pattern),
    }));
    await api.components.policies.save({ policies }, 0);
    slowDown(api, 10);
    const pauses = vi.spyOn(api.clock, 'wait');

    const queues = await Promise.all(times(3, (n) => api.call(`PUT /v1/queues/q${n}`)));

    for (const queue of queues)
      expect(queue.json().effective_settings.max_length).toEqual({ value: 7, source: 'policy:p0' });
    expect(pauses.mock.calls.filter(([ms]) => ms === 0)).toHaveLength(8);
    expect(await setPolicy(api, policy('p1', 'cheaper'))).toMatchObject({ status: 200 });
  });
});

describe.each(STORES)('a long import, in %s', (store) => {
  const test = groupTest(store);

  test('POL11: the client completes it, with the result of a single request', async ({
    api,
    onTestFinished,
  }) => {
    const other = createApi({ store });
    onTestFinished(() => other.close());
    const existing = {
      ...LONG,
      queues: [{ name: 'q1' }, { name: 'q40', max_length: 1 }],
      bindings: [LONG.bindings[1]],
    };
    for (const one of [api, other])
      await load(one, { ...existing, policies: [], super_streams: [] });
    const whole = await clientOf(other).definitions.apply(LONG);
    slowDown(api);
    const lists = vi.spyOn(api.components.catalog, 'list');
    const progress = [];

    const result = await clientOf(api).definitions.apply(LONG, {
      onProgress: ({ done, total }) => progress.push(`${done}/${total}`),
    });

    expect(progress.join(' ')).toBe('4/81 36/81 68/81 74/81 75/81 78/81 79/81 80/81');
    expect(result).toEqual({ ...whole, changes: expect.arrayContaining(whole.changes) });
    expect(result.changes).toHaveLength(whole.changes.length);
    // Only the first request lists the store.
    expect(lists.mock.calls.filter(([{ prefix }]) => prefix === '')).toHaveLength(1);
    expect(await exported(api)).toBe(await exported(other));
  });

  test('POL11: without partial=true it fails until a repetition completes it', async ({ api }) => {
    slowDown(api);
    const body = { queues: LONG.queues };

    for (const done of [32, 64])
      expect(await load(api, body)).toMatchObject({
        status: 503,
        retryable: true,
        side_effects: 'possible',
        done,
        total: 70,
      });
    api.errors.length = 0;

    expect((await load(api, body)).changes).toHaveLength(6);
    expect(await load(api, LONG, '?dry_run=true')).toMatchObject({ status: 200 });
  });
});

describe('resuming', () => {
  const test = groupTest('embedded');

  test('POL11: resume is refused with another document, virtual host or a dry run', async ({
    api,
  }) => {
    slowDown(api);
    const { resume } = (await load(api, LONG, '?partial=true')).progress;

    for (const [body, query] of [
      [{ ...LONG, streams: [] }, ''],
      [LONG, '&vhost=a'],
      [LONG, '&dry_run=true'],
    ])
      expect(await load(api, body, `?resume=${resume}${query}`)).toMatchObject({ field: 'resume' });
  });

  test('POL11: behind an HTTP API it responds before the 29 s of the gateway', async ({ api }) => {
    const { catalog } = api.components;
    const create = catalog.create.bind(catalog);
    vi.spyOn(catalog, 'create').mockImplementation(async (entry) => {
      await api.clock.advance(350);
      return create(entry);
    });
    const event = {
      rawPath: '/v1/definitions',
      rawQueryString: '',
      headers: { host: 'localhost' },
      requestContext: { domainName: 'localhost', http: { method: 'POST', sourceIp: '127.0.0.1' } },
      body: JSON.stringify({ queues: LONG.queues }),
    };
    const app = createLambdaApp(api.http, { waitMsMax: 0, followMsMax: 0 });

    const { body } = await app.buffer(event, {
      awsRequestId: 'r',
      getRemainingTimeInMillis: () => 29_000,
    });

    expect(JSON.parse(body)).toMatchObject({ status: 503, done: 64 });
    api.errors.length = 0;
  });
});
