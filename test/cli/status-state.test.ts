/** The state and backlog of a source, and the list of queues that `varve status` takes them from. */
import { expect, test } from 'vitest';
import type { Client, Group, Queue } from '../../lib/client/connect.ts';
import { corruptError } from '../../lib/ports/store-error.ts';
import { withKeptJobs, withKeptLetters } from '../support/queues/kept-steps.ts';
import { scopedCli } from '../support/scoped-cli.ts';
import { asLastRelease, type Relay, watchedCli } from '../support/watched-cli.ts';

async function reject(source: Queue | Group, max: number): Promise<void> {
  const claim = await source.receive({ max, waitSeconds: 0, member: 'worker' });
  await claim.nack(claim.messages, { terminal: true, reason: 'broken' });
  await source.leave('worker');
}

/** Three queues and a group share the dead-letter queue `failed`. Only `spared` has no letter in it. */
async function withSharedLetters(client: Client): Promise<void> {
  await client.queue('failed').declare();
  await client.exchange('dlx').declare({ type: 'fanout' });
  await client.exchange('dlx').bind({ destination: 'failed', destinationType: 'queue' });
  await client.queue('direct').declare({ deadLetterQueue: 'failed' });
  await client.queue('routed').declare({ deadLetterExchange: 'dlx' });
  await client.queue('spared').declare({ deadLetterQueue: 'failed' });
  await client.stream('orders').declare();
  const billing = client.stream('orders').group('billing');
  await billing.declare({ start: 'first', deadLetterQueue: 'failed' });
  for (const [target, source, length] of [
    [client.queue('direct'), client.queue('direct'), 1],
    [client.queue('routed'), client.queue('routed'), 2],
    [client.stream('orders'), billing, 3],
  ] as const) {
    await target.publish(Array.from({ length }, () => ({ text: 'a' })));
    await reject(source, length);
  }
}

function setUp() {
  const cli = watchedCli();
  async function rows(relay?: Relay, flags = '') {
    const { out, err } = await cli.varve(`status --json${flags}`, relay);
    expect(err).toBe('');
    const { work } = JSON.parse(out);
    return Object.fromEntries(work.map((row) => [row.name, row]));
  }
  return { ...cli, rows };
}

test('MO20: a source is failing while its own letters wait in a shared dead-letter queue', async () => {
  const { client, rows } = setUp();
  await withSharedLetters(client);

  expect(await rows()).toMatchObject({
    direct: { failing: true, dead: 1, dead_lettered: 1, problems: ['1 dead letter in failed'] },
    routed: { failing: true, dead: 2 },
    'orders/billing': { failing: true, dead: 3, backlog: 0 },
    spared: { state: 'healthy', dead: 0 },
  });
  expect(await rows(undefined, ' --prefix rou')).toMatchObject({ routed: { dead: 2 } });
  await client.queue('failed').purge();
  expect(await rows()).toMatchObject({ direct: { state: 'healthy' } });
});

test('MO20: letters that workers take are a further step, and no failure', async () => {
  const { client, rows } = setUp();
  await withSharedLetters(client);
  await client.queue('failed').receive({ max: 1 });

  expect(await rows()).toMatchObject({ direct: { state: 'healthy', dead: 0 } });
});

test('MO20: a queue whose letters cannot be told from others is not called healthy', async () => {
  const { client, rows } = setUp();
  await withSharedLetters(client);

  expect(await rows(asLastRelease)).toMatchObject({
    direct: { state: 'waiting', problems: ['may have dead letters in failed'] },
    'orders/billing': { failing: true, dead: 3 },
  });
});

test('MO20: letters count in a queue that has a dead-letter route of its own', async () => {
  const { client, rows } = setUp();
  await withSharedLetters(client);
  await client.queue('last').declare();
  await client.queue('failed').update({ deadLetterQueue: 'last', messageTtl: '7D' });

  expect(await rows()).toMatchObject({ direct: { failing: true, dead: 1 } });

  await reject(client.queue('failed'), 6);
  expect(await rows()).toMatchObject({
    direct: { state: 'waiting', problems: ['may have dead letters in last'] },
    failed: { failing: true, dead: 6 },
  });
});

test('MO20: letters that wait to return through a TTL are retries', async () => {
  const { client, rows } = setUp();
  await withSharedLetters(client);
  await client.queue('failed').update({ deadLetterQueue: 'direct' });
  expect(await rows()).toMatchObject({ direct: { failing: true, dead: 1 } });

  await client.queue('failed').update({ messageTtl: '1h' });
  expect(await rows()).toMatchObject({
    direct: { state: 'healthy', dead: 0 },
    routed: { failing: true, dead: 2 },
  });

  await reject(client.queue('failed'), 6);
  expect(await rows()).toMatchObject({ direct: { backlog: 6 }, failed: { dead: 0 } });
});

test('MO20: a dead-letter route goes on through further exchanges, also in a circle', async () => {
  const { client, rows } = setUp();
  await withSharedLetters(client);
  await client.exchange('front').declare({ type: 'fanout' });
  await client.exchange('front').bind({ destination: 'dlx', destinationType: 'exchange' });
  await client.exchange('dlx').bind({ destination: 'front', destinationType: 'exchange' });
  await client.queue('routed').update({ deadLetterExchange: 'front' });

  expect(await rows()).toMatchObject({ routed: { failing: true, dead: 2 } });
});

test.for([
  { through: 'a fanout exchange under another key', type: 'fanout', destination: 'failed' },
  { through: 'a further exchange', type: 'fanout', destination: 'dlx' },
  { through: 'an alternate exchange', type: 'direct', destination: undefined },
] as const)('MO20: a dead-letter route is followed through $through', async (shape) => {
  const { type, destination } = shape;
  const { client, rows } = setUp();
  await client.queue('failed').declare();
  await client.exchange('dlx').declare({ type: 'fanout' });
  await client.exchange('dlx').bind({ destination: 'failed', destinationType: 'queue' });
  const front = client.exchange('front');
  await front.declare({ type, ...(!destination && { alternateExchange: 'dlx' }) });
  const destinationType = destination === 'dlx' ? 'exchange' : 'queue';
  if (destination) await front.bind({ destination, destinationType, routingKey: 'other' });
  const jobs = client.queue('jobs');
  await jobs.declare({ deadLetterExchange: 'front', deadLetterRoutingKey: 'jobs' });
  await jobs.publish({ text: 'a' });
  await reject(jobs, 1);

  expect(await rows()).toMatchObject({
    jobs: { failing: true, dead: 1 },
    failed: { kind: 'dead-letter queue' },
  });
});

test.for([
  { type: 'direct', binding: { routingKey: 'other' }, route: {} },
  {
    type: 'headers',
    binding: { arguments: { kind: 'other' } },
    route: { deadLetterRoutingKey: 'jobs' },
  },
])(
  'MO20: a letter that misses the bindings of a $type exchange is found behind its alternate',
  async ({ type, binding, route }) => {
    const { client, rows } = setUp();
    for (const name of ['failed', 'other']) await client.queue(name).declare();
    await client.exchange('rest').declare({ type: 'fanout' });
    await client.exchange('rest').bind({ destination: 'failed', destinationType: 'queue' });
    const front = client.exchange('front');
    await front.declare({ type, alternateExchange: 'rest' });
    await front.bind({ destination: 'other', destinationType: 'queue', ...binding });
    await client.queue('jobs').declare({ deadLetterExchange: 'front', ...route });
    await client.queue('jobs').publish({ text: 'a' });
    await reject(client.queue('jobs'), 1);

    expect(await rows()).toMatchObject({ jobs: { failing: true, dead: 1 } });
  },
);

test('MO20: a topic pattern that the key of the letters does not match makes them no retries', async () => {
  const { client, rows } = setUp();
  const events = client.exchange('events');
  await events.declare({ type: 'topic' });
  const to = (key: string) => ({ deadLetterExchange: 'events', deadLetterRoutingKey: key });
  await client.queue('jobs').declare(to('failed.jobs'));
  await client.queue('failed').declare({ ...to('last.jobs'), messageTtl: '7D' });
  for (const destination of ['jobs', 'failed'])
    await events.bind({ destination, destinationType: 'queue', routingKey: `${destination}.*` });
  await client.queue('jobs').publish({ text: 'a' });
  await reject(client.queue('jobs'), 1);

  expect(await rows()).toMatchObject({ jobs: { failing: true, dead: 1 } });
});

test('MO20: a count that stopped at its limit is shown as a lower bound', async () => {
  const { client, rows, varve } = setUp();
  await withSharedLetters(client);
  const stopping: Relay = async (request, send) => {
    const response = await send(request);
    if (!request.url.includes('/errors')) return response;
    const counts = { ...(await response.json()), has_more: true };
    return Response.json(counts, { headers: response.headers });
  };

  // Many error types also set `has_more`, although every letter was attributed.
  expect((await rows(stopping)).direct).not.toHaveProperty('dead_lower_bound');
  await client.queue('failed').publish([{ text: 'not read' }]);
  expect((await rows()).direct).not.toHaveProperty('dead_lower_bound');
  expect(await rows(stopping)).toMatchObject({
    direct: { dead: 1, dead_lower_bound: true, problems: ['at least 1 dead letter in failed'] },
    'orders/billing': { dead: 3, dead_lower_bound: true },
  });
  expect((await varve('status', stopping)).out).toMatch(/\ndirect +queue +failing +0 +0 +0 +1\+ /);
});

test('MO20: a dead-letter route that the caller may not inspect is reported as not checked', async () => {
  const { owner, run } = await scopedCli();
  await withSharedLetters(owner);
  const sources = 'inspect:*/direct inspect:*/routed inspect:*/orders';

  for (const further of ['', ' inspect:*/dlx', ' view:*/dlx view:*/failed']) {
    const { code, out } = await run(sources + further, 'status --check --json');
    const unchecked = {
      state: 'healthy',
      dead_lower_bound: true,
      problems: ['dead letters not checked: no permission'],
    };
    expect(code).toBe(0);
    expect(JSON.parse(out).work, further).toMatchObject([unchecked, unchecked, unchecked]);
  }
  expect((await run(sources, 'status')).out).toMatch(/\ndirect +queue +healthy +0 +0 +0 +0\+ /);
  const { out } = await run(`${sources} inspect:*/dlx read:*/failed`, 'status');
  expect(out).not.toContain('not checked');
});

test('MO22: status and the commands of a source name the queue that has its dead letters', async () => {
  const { client, rows, varve } = setUp();
  await withSharedLetters(client);
  const remedies = [{ command: 'varve queues errors failed' }];

  expect(await rows()).toMatchObject({ direct: { remedies }, 'orders/billing': { remedies } });
  expect((await varve('status')).out).toMatch(
    /\ndirect: 1 dead letter in failed\n.*\n.*\n +varve queues errors failed\n/,
  );
  for (const command of [
    'queues dead direct',
    'queues errors direct',
    'queues redrive direct --dead',
    'groups dead orders billing',
  ])
    expect((await varve(command)).err, command).toMatch(/not included.*varve queues errors failed/);
  expect((await varve('queues dead routed')).err).toContain('varve queues errors QUEUE');
  for (const command of ['dead failed', 'dead direct --json', 'errors direct --waiting'])
    expect((await varve(`queues ${command}`)).err, command).toBe('');
});

test.for(['stream', 'superStream'] as const)(
  'DL28: the kept messages of a %s are in one row each, also after their group is deleted',
  async (kind) => {
    const { client, rows } = setUp();
    const [billing] = await withKeptLetters(client, kind);
    const total = async () => Object.values(await rows()).reduce((sum, { dead }) => sum + dead, 0);

    expect(Object.keys(await rows())).toEqual(['orders/billing', 'orders/shipping']);
    expect(await total()).toBe(6);
    await billing.delete();
    expect(await total()).toBe(6);
  },
);

test('DL28: a stream is stuck from 1 GiB of kept messages on, although its groups count them', async () => {
  const { client, rows } = setUp();
  await withKeptLetters(client);
  const grown: Relay = async (request, send) => {
    const response = await send(request);
    const text = (await response.text()).replace(/(?<="retained_bytes":)\d+/, `${2 ** 30}`);
    return Response.json(JSON.parse(text), response);
  };

  expect(await rows(grown)).toMatchObject({ orders: { state: 'stuck', dead: 0 } });
});

test.for(['stream', 'superStream'] as const)(
  'MO20: a group of a %s counts only its own kept messages',
  async (kind) => {
    const { client, rows } = setUp();
    const [billing] = await withKeptLetters(client, kind);
    await billing.kept.discard({ key: 'ada' });

    expect(await rows()).toMatchObject({
      'orders/billing': { failing: true, kept: 2, dead: 2 },
      'orders/shipping': { failing: true, kept: 3, dead: 3 },
    });
  },
);

test('S10: the backlog omits the messages that were finished behind one in flight', async () => {
  const { api, client, rows, varve } = setUp();
  const orders = client.stream('orders');
  await orders.declare();
  const billing = orders.group('billing');
  await billing.declare({ start: 'first' });
  await orders.publish(Array.from({ length: 50 }, () => ({ text: 'a' })));
  await billing.receive({ member: 'slow', max: 1 });
  const claim = await billing.receive({ member: 'quick', max: 39 });
  await claim.ack(claim.messages);

  expect(await billing.describe()).toMatchObject({ depth: 11, lag: { messages: 50 } });
  for (const relay of [undefined, asLastRelease]) {
    expect(await rows(relay)).toMatchObject({ 'orders/billing': { backlog: 11 } });
    expect((await varve('groups lag orders', relay)).out).toMatch(/BACKLOG.*\nbilling +11 +50 /);
  }
  expect(api.errors).toEqual([]);
});

test('Q41: a list has counts only on request, and they are those of the descriptions', async () => {
  const { client } = setUp();
  const jobs = await withKeptJobs(client);

  expect((await Array.fromAsync(client.queues()))[0]).not.toHaveProperty('depth');
  expect(await Array.fromAsync(client.queues({ counts: true }))).toEqual([
    await jobs.describe(),
    await client.queue('varve.dead.jobs').describe(),
  ]);
});

test('Q41: a list with counts writes nothing, also to an unused or overdue queue', async () => {
  const { api, client, varve } = setUp();
  await withKeptJobs(client);
  await client.definitions.apply({ queues: [{ name: 'unused' }] });
  await client.queue('overdue').declare({ messageTtl: '1s', expires: '2s' });
  await client.queue('overdue').publish({ text: 'a' });
  await api.clock.advance(60_000);
  const onlyListing: Relay = (request, send) =>
    send(new Request(request.url.replace('/queues/overdue', '/queues/absent'), request));

  const { out, writes } = await varve('queues list --json', onlyListing);
  expect(JSON.parse(out).map(({ name, depth }) => [name, depth])).toEqual([
    ['jobs', 1],
    ['overdue', undefined],
    ['unused', 0],
    ['varve.dead.jobs', 3],
  ]);
  expect(writes).toBe(0);
  expect(await varve('status', onlyListing)).toMatchObject({ code: 0, writes: 0 });
});

test('Q41 Q11: the check fails for a queue whose expired messages are damaged', async () => {
  let isDamaged = false;
  const { api, client, varve } = watchedCli({
    wrapLog: (log) => ({
      ...log,
      readChunks: (range) =>
        isDamaged ? Promise.reject(corruptError('bad checksum')) : log.readChunks(range),
    }),
  });
  await client.queue('q').declare({ messageTtl: '1s' });
  await client.queue('q').publish([{ text: 'a' }, { text: 'b' }]);
  isDamaged = true;
  await api.clock.advance(1_000);

  expect(await varve('status --check')).toMatchObject({
    code: 1,
    out: expect.stringMatching(/\nq +queue +stuck +2 .*stored data is damaged/),
  });
});

test('Q41: expired messages do not make a queue stuck', async () => {
  const { api, client, varve } = setUp();
  await client.queue('q').declare({ messageTtl: '1s' });
  await client.queue('q').publish({ text: 'a' });
  await api.clock.advance(60_000);

  expect(await varve('status --check')).toMatchObject({ code: 0, err: '' });
});

test('Q41: a list counts the queues that are within their limits', async () => {
  const { api, client } = setUp();
  const limits = [
    { messageTtl: '1h' },
    { maxLength: 10 },
    { maxLengthBytes: '1MiB' },
    { maxPriority: 3 },
    { expires: '1h' },
  ];
  for (const [at, settings] of limits.entries()) {
    const queue = client.queue(`q${at}`);
    await queue.declare(settings);
    for (const text of ['a', 'b', 'c']) await queue.publish({ text });
    await queue.receive({ max: 1 });
  }
  await api.clock.advance(1_000);

  const listed = await Array.fromAsync(client.queues({ counts: true }));
  expect(listed.map(({ depth }) => depth)).toEqual(limits.map(() => 3));
});

test('Q41: a page with counts ends at 1 MiB', async () => {
  const { api, client } = setUp();
  // JSON takes six bytes for a control character.
  const messages = [...'abcde'].map((name) => ({ key: name.padEnd(1_024, '\u0001'), text: 'a' }));
  for (let at = 0; at < 40; at++) {
    const queue = client.queue(`q${at}`);
    await queue.declare({ fairness: 'key' });
    await queue.publish(messages);
    await queue.receive({ max: messages.length });
  }

  const page = (await api.call('GET /v1/queues?counts=true')).json();
  expect(page.has_more).toBe(true);
  expect(JSON.stringify(page.items.slice(0, -1)).length).toBeLessThan(2 ** 20);
  expect(await Array.fromAsync(client.queues({ counts: true }))).toHaveLength(40);
});

test('Q41 A5: a queue that is listed without counts hides its dead-letter queue', async () => {
  const { api, owner, run } = await scopedCli();
  await owner.queue('jobs').declare({ expires: '1s', deadLetterQueue: 'secret' });
  await api.clock.advance(2_000);

  const { out } = await run('inspect:*/jobs', 'queues list --json');
  const [listed] = JSON.parse(out);
  expect(listed.name).toBe('jobs');
  expect(listed).not.toHaveProperty('depth');
  expect(out).not.toContain('secret');
});

test('Q41: a list does not count the kept messages of an earlier queue of the same name', async () => {
  const { api, client } = setUp();
  const { queue_id: id } = await (await withKeptJobs(client)).describe();
  // A deletion that was interrupted before it reached the keeping queue.
  await api.components.catalog.remove('jobs', id);
  await client.queue('jobs').declare();

  const listed = await Array.fromAsync(client.queues({ counts: true }));
  expect(listed.map(({ name, depth, kept }) => [name, depth, kept])).toEqual([
    ['jobs', 0, undefined],
    ['varve.dead.jobs', undefined, undefined],
  ]);
});

test('Q41: a page with counts has at most 100 queues', async () => {
  const { api, client } = setUp();
  for (let at = 0; at < 101; at++) await client.queue(`q${at}`).declare();

  const page = (await api.call('GET /v1/queues?counts=true&limit=1000')).json();
  expect(page).toMatchObject({ items: { length: 100 }, has_more: true });
  expect(await Array.fromAsync(client.queues({ counts: true }))).toHaveLength(101);
});

test('Q41 A5: a list counts only the queues that the caller may read', async () => {
  const { owner, run } = await scopedCli();
  await withKeptJobs(owner);
  await owner.queue('other').declare();
  const listed = async (scope: string) =>
    JSON.parse((await run(scope, 'queues list --json')).out).map(({ name, depth }) => [
      name,
      depth,
    ]);

  expect(await listed('inspect:*/jobs')).toEqual([
    ['jobs', 1],
    ['varve.dead.jobs', 3],
  ]);
  expect(await listed('write:*/* configure:*/* read:*/other')).toEqual([['other', 0]]);
});

test('Q41: status gives the same rows if the service refuses or ignores the request for counts', async () => {
  const { client, rows } = setUp();
  await withKeptJobs(client);
  const ignoring: Relay = (request, send) =>
    send(new Request(request.url.replace('counts=true', 'counts=false'), request));

  const expected = await rows();
  expect(expected).toMatchObject({ jobs: { failing: true, kept: 3 } });
  expect(await rows(asLastRelease)).toEqual(expected);
  expect(await rows(ignoring)).toEqual(expected);
});

test.for([400, 403, 404])('Q41: status fails if the list fails with %i', async (status) => {
  const { client, varve } = setUp();
  await client.queue('jobs').declare();

  const { code, out } = await varve('status', async (request, send) => {
    if (!request.url.includes('/v1/queues?')) return await send(request);
    const { body, headers } = await send(new Request(`${request.url}&unknown=1`));
    return new Response(body, { status, headers });
  });
  expect(code).not.toBe(0);
  expect(out).toBe('');
});
