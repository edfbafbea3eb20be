import { describe, expect, onTestFinished, test } from 'vitest';
import { parseAccessConfig } from '../../../lib/server/config/access-config.ts';
import { createApi } from '../../support/api.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { bearer, sign, TOKEN_SETTINGS } from '../../support/tokens.ts';
import { basic, requireUsers } from '../../support/users.ts';

fileInProcess('options of its own');

const DEFINITIONS = {
  streams: [{ name: 'log', max_age: '7D' }],
  queues: [
    { name: 'a/b', count_deliveries: true, message_ttl: '1h', dead_letter_exchange: 'x' },
    { name: 'jobs' },
  ],
  exchanges: [{ name: 'x', type: 'topic', alternate_exchange: 'spare' }],
  bindings: [
    { source: 'x', destination_type: 'queue', destination: 'jobs', routing_key: 'k.#' },
    { source: 'x', destination_type: 'stream', destination: 'log', arguments: { a: 1 } },
    { source: 'amq.topic', destination_type: 'exchange', destination: 'x' },
  ],
  policies: [{ name: 'cap', pattern: '^jobs', definition: { 'max-length': 99 } }],
};

async function start(store) {
  const api = createApi({ store });
  onTestFinished(() => api.close());
  await api.call('POST /v1/definitions', { body: DEFINITIONS });
  const publish = async (count) => {
    const body = Array.from({ length: count }, () => ({ job: 1 }));
    const { status, text } = await api.call('POST /v1/queues/jobs/messages', { body });
    expect(status, text).toBeLessThan(300);
  };
  await publish(3);
  await api.call('POST /v1/queues/jobs/receive', { body: { max: 1 } });
  const get = async (path, headers) => (await api.call(`GET /api/${path}`, { headers })).json();
  const names = async (...call) => (await get(...call)).map(({ name }) => name);
  return { api, get, names, publish };
}

describe.each(STORES)('the management API, in %s', (store) => {
  test('MG2: queues and streams have the fields of RabbitMQ', async () => {
    const { get } = await start(store);
    const jobs = {
      name: 'jobs',
      vhost: '/',
      type: 'classic',
      durable: true,
      arguments: {},
      policy: 'cap',
      effective_policy_definition: { 'max-length': 99 },
      consumers: 0,
      messages: 3,
      messages_ready: 2,
      messages_unacknowledged: 1,
    };
    expect(await get('queues/%2F/jobs')).toMatchObject(jobs);
    expect(await get('queues/')).toMatchObject([
      { name: 'a/b', type: 'quorum', arguments: { 'x-message-ttl': 3_600_000 } },
      jobs,
      { name: 'log', type: 'stream', arguments: { 'x-queue-type': 'stream', 'x-max-age': '7D' } },
    ]);
    expect(await get('queues/%2f/a%2Fb?columns=name')).toEqual({ name: 'a/b' });
    expect(await get('overview')).toMatchObject({
      object_totals: { queues: 3, exchanges: 7, consumers: 0 },
      queue_totals: { messages: 3, messages_ready: 2, messages_unacknowledged: 1 },
    });
  });

  test('MG3: the requests of KEDA return counts and rates', async () => {
    const { api, get, publish } = await start(store);
    const path = 'queues/%2F?page=1&use_regex=true&pagination=false&name=%5Ejo.s%24&page_size=100';
    await get(path);
    await publish(20);
    await api.call('POST /v1/queues/jobs/receive', { body: { max: 5 } });
    await api.clock.advance(10_000);
    const queue = {
      name: 'jobs',
      messages: 23,
      messages_ready: 17,
      messages_unacknowledged: 6,
      message_stats: { publish_details: { rate: 2 }, deliver_get_details: { rate: 0.5 } },
    };
    expect(await get(path)).toMatchObject({ page_count: 1, items: [queue] });
    expect(await get('queues/%2F/jobs')).toMatchObject(queue);
  });

  test('MG2: exchanges and bindings include the built-in ones', async () => {
    const { get, names } = await start(store);
    const ends = async (path) =>
      (await get(path)).map(({ source, destination }) => `${source}>${destination}`);
    expect(await names('exchanges?name=AMQ.D')).toEqual(['amq.direct']);
    expect(await get('exchanges/%2F/amq.default')).toMatchObject({ name: '', type: 'direct' });
    expect((await get('exchanges/%2F/x')).arguments).toEqual({ 'alternate-exchange': 'spare' });
    expect(await ends('bindings')).toEqual([
      '>a/b',
      '>jobs',
      '>log',
      'amq.topic>x',
      'x>jobs',
      'x>log',
    ]);
    expect(await ends('queues/%2F/jobs/bindings')).toEqual(['>jobs', 'x>jobs']);
    expect(await ends('exchanges/%2F/x/bindings/source')).toEqual(['x>jobs', 'x>log']);
    expect(await ends('exchanges/%2F/x/bindings/destination')).toEqual(['amq.topic>x']);
    expect(await get('bindings/%2F/e/x/q/log')).toMatchObject([
      { destination_type: 'queue', routing_key: '', arguments: { a: 1 } },
    ]);
  });
});

test('MG2: lists can be sorted, paged and cut to columns', async () => {
  const { get, names } = await start();
  expect((await names('queues?sort=messages&sort_reverse=true'))[0]).toBe('jobs');
  expect(await get('queues?page=2&page_size=1&columns=name,message_stats.publish')).toEqual({
    items: [{ name: 'jobs', message_stats: { publish: 3 } }],
    item_count: 1,
    filtered_count: 3,
    total_count: 3,
    page: 2,
    page_count: 3,
    page_size: 1,
  });
  expect(await get('queues/%2F/jobs?disable_stats=true')).not.toHaveProperty('messages');
});

test.each([
  ['GET /api/health/checks/alarms', 200, 'ok'],
  ['GET /api/aliveness-test/%2F', 200, 'ok'],
  ['GET /api/shovels', 404, 'only a read-only part'],
  ['PUT /api/queues/%2F/new', 405, 'read-only'],
  ['GET /api/queues/other', 404, 'virtual host'],
  ['GET /api/queues/%2F/job', 404, 'job'],
  [`GET /api/exchanges/%2F/${'x'.repeat(2_000)}`, 404, 'does not exist'],
  ['GET /api/queues/%2F/%ff', 400, 'percent-encoded'],
  ['GET /api/queues?page=9', 400, 'out of range'],
  ['GET /api/queues?page=1&page_size=0', 400, 'page_size'],
  ['GET /api/queues?use_regex=true&name=(', 400, 'name: '],
])('MG4: request %# gets its status and reason', async (line, status, text) => {
  const response = await (await start('aws')).api.call(line);
  const { reason, status: result } = response.json();
  expect([response.status, reason ?? result]).toEqual([status, expect.stringContaining(text)]);
});

test('MG1: a password or token sees only what it may read', async () => {
  const { api, get, names } = await start();
  const { audit } = await requireUsers(
    api,
    {
      app: 'read:*/a* read:*/jobs',
      ops: 'tag:monitoring',
    },
    { access: parseAccessConfig(TOKEN_SETTINGS) },
  );
  const token = await sign({ scope: 'read:*/x read:*/log' });

  const refused = await api.call('GET /api/queues');
  expect([refused.status, refused.headers.get('www-authenticate')]).toEqual([
    401,
    'Basic realm="RabbitMQ Management"',
  ]);
  expect(await get('queues', basic('app', 'wrong'))).toMatchObject({ status: 401 });
  expect(await names('queues', basic('app'))).toEqual(['a/b', 'jobs']);
  expect(await names('queues', basic('any', token))).toEqual(['log']);
  expect(await get('bindings', await bearer('read:*/x read:*/log'))).toMatchObject([
    { source: 'x', destination: 'log' },
  ]);
  expect((await get('queues/%2F/a%2Fb', basic('app'))).arguments).toMatchObject({
    'x-dead-letter-exchange': 'varve.hidden',
  });
  for (const path of ['queues/%2F/log', 'queues/%2F/missing', 'exchanges/%2F/x', 'overview'])
    expect(await get(path, basic('app'))).toMatchObject({ status: 403 });
  expect((await get('overview', basic('ops'))).queue_totals.messages).toBe(3);
  expect(audit.filter(({ operation }) => operation === 'management')).toHaveLength(6);
});

test('MG5: a function is one node without process figures, which only monitors see', async () => {
  const { api, get, names } = await start('aws');
  await requireUsers(api, { app: 'read:*/jobs', ops: 'tag:monitoring' });

  const [node] = await get('nodes', basic('ops'));
  expect(node).toMatchObject({ name: 'varve', running: true, partitions: [] });
  expect(node).not.toHaveProperty('mem_used');
  expect(await get('nodes/rabbit@host', basic('ops'))).toMatchObject({ name: 'varve' });
  expect(await get('connections', basic('ops'))).toEqual([]);
  expect(await get('whoami', basic('ops'))).toEqual({ name: 'ops', tags: ['monitoring'] });
  expect(await names('vhosts', basic('app'))).toEqual(['/']);
  for (const path of ['nodes', 'nodes/varve', 'connections', 'channels'])
    expect(await get(path, basic('app'))).toMatchObject({ status: 403 });
});
