/** A deployment of `varve/cdk` leaves what an operator has changed, unless it changes the same field. */
import { expect, test } from 'vitest';
import { queueReference, readGroup } from '../../lib/services/groups/load-group.ts';
import { nack, receive } from '../support/groups/group-steps.ts';
import { createStack, logged, rolledBack, UPDATED } from './fake-stack.ts';

const DOCUMENT = {
  streams: [{ name: 'orders', max_length: 100, max_age: '7D' }, { name: 'old' }],
  super_streams: [{ name: 'parts', partitions: 2 }],
  queues: [{ name: 'jobs', max_length: 100, push: { function: 'f', batch_size: 5 } }],
  groups: [
    { stream: 'orders', name: 'billing', max_attempts: 2, push: { function: 'f' } },
    { super_stream: 'parts', name: 'audit', max_attempts: 2 },
  ],
  exchanges: [{ name: 'x', type: 'topic' }],
  bindings: [{ source: 'x', destination: 'old', destination_type: 'stream', routing_key: '#' }],
  schedules: [{ name: 'tick', queue: 'jobs', every: '1h', message: { text: 'a' } }],
  policies: [{ name: 'p', pattern: '^none$', definition: { 'max-length': 1 } }],
};

/** `DOCUMENT` with other fields in the first entry of a section. */
const edited = (section, fields) => ({
  ...DOCUMENT,
  [section]: DOCUMENT[section].with(0, { ...DOCUMENT[section][0], ...fields }),
});
const propertiesOf = (document, more) => ({ Document: JSON.stringify(document), ...more });
const inTable = (Name, Revision = '1') =>
  propertiesOf(DOCUMENT, { Table: { Name, Protected: 'true', Revision } });

async function operatedStack() {
  const stack = createStack();
  expect(await stack.create(DOCUMENT)).toBe('SUCCESS');
  await stack.operate({
    streams: [{ name: 'orders', max_length: 100_000, max_age: '7D' }],
    queues: [
      { name: 'jobs', max_length: 900, push: { function: 'f', batch_size: 5, concurrency: 1 } },
    ],
    groups: DOCUMENT.groups.map((group) => ({ ...group, max_attempts: 9 })),
    schedules: [{ ...DOCUMENT.schedules[0], every: '2h' }],
    policies: [{ ...DOCUMENT.policies[0], priority: 3 }],
  });
  await stack.api.call('DELETE /v1/streams/old');
  return Object.assign(stack, { operated: await stack.exported() });
}

test('CDK3: a new revision of the table, another order and their rollback change nothing', async () => {
  await using stack = await operatedStack();
  const reversed = JSON.parse(JSON.stringify(DOCUMENT), (_, value) => {
    if (Array.isArray(value)) return value.toReversed();
    return typeof value === 'object'
      ? Object.fromEntries(Object.entries(value).toReversed())
      : value;
  });
  stack.aws.isApiGone = true;
  expect(await stack.update(inTable('t', '2'), inTable('t'))).toBe('SUCCESS');
  expect(await stack.update(reversed, DOCUMENT)).toBe('SUCCESS');
  stack.aws.isApiGone = false;
  await stack.undoUpdate(inTable('t'), inTable('t', '2'));

  expect(await stack.exported()).toEqual(stack.operated);
  expect(stack.aws.isProtected).toBe(true);
});

test.for([
  ['streams', { max_age: '3D' }, (entry) => Object.assign(entry, { max_age: '3D' })],
  [
    'groups',
    { push: { function: 'f', concurrency: 2 } },
    ({ push }) => Object.assign(push, { concurrency: 2 }),
  ],
  ['queues', { lease: '2m' }, (entry) => Object.assign(entry, { lease: '2m' })],
  [
    'queues',
    { push: { function: 'g', batch_size: 7 } },
    ({ push }) => Object.assign(push, { function: 'g', batch_size: 7 }),
  ],
  ['groups', { lease: '2m' }, (entry) => Object.assign(entry, { lease: '2m' })],
])(
  'CDK3: a change of %s to %j, and its rollback, touch only those fields',
  async ([section, fields, change]) => {
    await using stack = await operatedStack();
    const expected = structuredClone(stack.operated);
    change(expected[section][0]);

    expect(await stack.update(edited(section, fields), DOCUMENT)).toBe('SUCCESS');
    expect(await stack.exported()).toEqual(expected);
    await stack.undoUpdate(DOCUMENT, edited(section, fields));
    expect(await stack.exported()).toEqual(stack.operated);
  },
);

test("CDK3: a changed field or schedule replaces the operator's value", async () => {
  await using stack = await operatedStack();
  const { schedules } = edited('schedules', { every: '3h' });
  await stack.update({ ...edited('streams', { max_length: 200 }), schedules }, DOCUMENT);

  expect(await stack.exported()).toMatchObject({
    streams: [{ name: 'orders', max_length: 200 }],
    schedules: [{ every: '3h' }],
  });
});

test('CDK3: a refusal names the declared position, and its rollback changes nothing', async () => {
  await using stack = await operatedStack();
  const groups = [...DOCUMENT.groups, { stream: 'missing', name: 'g' }];
  const refused = { ...edited('streams', { max_length: 200 }), groups };

  expect(await stack.update(refused, DOCUMENT)).toBe('FAILED');
  expect(stack.aws.response.Reason).toContain('groups[2]: stream "missing" does not exist');
  await stack.undoUpdate(DOCUMENT, refused);
  expect(await stack.exported()).toEqual(stack.operated);
});

test('CDK3: the rollback of a removal brings back only targets and schedules', async () => {
  await using stack = await operatedStack();
  await stack.update({}, DOCUMENT);
  await stack.undoUpdate(DOCUMENT, {});

  expect(await stack.exported()).toMatchObject({
    ...stack.operated,
    queues: [{ ...DOCUMENT.queues[0], max_length: 900 }],
    schedules: DOCUMENT.schedules,
  });
});

test('CDK3: a deleted stream returns when a new entry needs it', async () => {
  await using stack = await operatedStack();
  const groups = [...DOCUMENT.groups, { stream: 'old', name: 'g' }];

  expect(await stack.update({ ...DOCUMENT, groups }, DOCUMENT)).toBe('SUCCESS');
  expect((await stack.exported()).streams).toEqual([{ name: 'old' }, ...stack.operated.streams]);
});

test('CDK3 SS7: a deleted super stream returns when a new binding needs its exchange', async () => {
  await using stack = createStack();
  const before = { super_streams: [{ name: 'clicks', partitions: 2 }] };
  const bindings = [{ source: 'amq.topic', destination_type: 'exchange', destination: 'clicks' }];
  await stack.create(before);
  await stack.api.call('DELETE /v1/super-streams/clicks');

  expect(await stack.update({ ...before, bindings }, before)).toBe('SUCCESS');
  expect(await stack.exported()).toMatchObject({ ...before, bindings });
});

test("CDK3: a change of a group keeps the digits of the operator's filter", async () => {
  await using stack = createStack();
  const of = (group) => ({
    streams: [{ name: 's' }],
    groups: [{ stream: 's', name: 'g', ...group }],
  });
  await stack.operate(of({ filter: { id: JSON.rawJSON('9007199254740993') } }));

  expect(await stack.update(of({ lease: '2m' }), of())).toBe('SUCCESS');
  expect((await stack.api.call('GET /v1/definitions')).text).toContain('9007199254740993');
});

test("CDK3: a change of a broker's export is applied as one", async () => {
  await using stack = createStack();
  const of = (limit) => ({
    queues: [{ name: 'q', durable: true, arguments: { 'x-max-length': limit } }],
  });
  await stack.create(of(1));

  expect(await stack.update(of(2), of(1))).toBe('SUCCESS');
  expect((await stack.exported()).queues).toMatchObject([{ max_length: 2 }]);
});

test.for([
  ['named', inTable('old')],
  ['unnamed', propertiesOf(DOCUMENT)],
])('CDK3: a table that replaces an earlier, %s one gets every definition', async ([, old]) => {
  await using stack = createStack();
  stack.aws.createdSeconds = Date.parse(UPDATED) / 1_000 + 60;

  expect(await stack.update(inTable('new'), old)).toBe('SUCCESS');
  expect(await stack.exported()).toMatchObject({
    queues: DOCUMENT.queues,
    bindings: DOCUMENT.bindings,
  });
});

test('CDK3: the rollback to the earlier table changes nothing in it', async () => {
  await using stack = await operatedStack();
  const failed = { ...inTable('new'), ...propertiesOf(edited('streams', { max_length: 200 })) };
  await stack.undoUpdate(inTable('old'), failed);

  expect(await stack.exported()).toEqual(stack.operated);
});

test("CDK3: a target that moves to another stack leaves its queue's settings", async () => {
  await using stack = await operatedStack();
  await stack.update(edited('queues', { push: undefined }), DOCUMENT);
  const Derived = JSON.stringify({ movedTargets: [{ name: 'jobs' }] });
  await stack.create(propertiesOf({ queues: DOCUMENT.queues }, { Attached: 'true', Derived }));

  expect((await stack.exported()).queues).toMatchObject([
    { ...DOCUMENT.queues[0], max_length: 900 },
  ]);
});

test('CDK3: the rollback of a limit that was copied into the source deletes no message', async () => {
  await using stack = createStack();
  const of = (max_length) => ({ streams: [{ name: 's', max_length, segment_max_bytes: 1 }] });
  await stack.create(of(1));
  await stack.operate(of(100));
  const publish = () =>
    stack.api.call('POST /v1/streams/s/messages', { body: { messages: [{ text: 'a' }] } });
  for (let count = 0; count < 5; count++) await publish();

  await rolledBack(stack, of(1), of(100));
  await publish();

  expect((await stack.api.call('GET /v1/streams/s')).json().messages).toBe(6);
  expect(logged('rollback_kept')).toMatchObject([
    { section: 'streams', name: 's', fields: ['max_length'] },
  ]);
});

test.for([
  ['streams', { max_age: '7D' }, {}],
  ['streams', { max_age: '36h', max_length_bytes: 5 }, { max_age: '2D', max_length_bytes: 10 }],
  ['streams', { allow_drop_past_committed: true }, {}],
  ['streams', { delete_after: '1D' }, { delete_after: '90D' }],
  ['streams', { delete_after: '1D' }, {}],
  ['queues', {}, { dead_letter_queue: 'dead' }],
  ['groups', {}, { dead_letter_queue: 'dead' }],
  ['groups', { max_delays: 1 }, { max_attempts: 9 }],
  ['groups', { fairness: 'key' }, { ordering: 'key', on_failure: 'hold' }],
  ['queues', { max_length: 0, message_ttl: 5_000 }, { max_length: 9, message_ttl: '1m' }],
  ['queues', { expires: '1h', delivery_limit: 1 }, { delivery_limit: 2 }],
  ['queues', {}, { overflow: 'reject-publish', limits_apply_to: 'waiting' }],
  ['groups', { inactive_after: '1h' }, {}],
])('CDK3: a rollback of %s does not tighten to %j from %j', async ([section, tight, loose]) => {
  await using stack = createStack();
  const other = section === 'streams' ? 'consumer_limit' : 'lease';
  const of = (fields) => ({
    streams: [{ name: 's' }],
    [section]: [{ name: 'a', ...(section === 'groups' && { stream: 's' }), ...fields }],
  });
  await stack.create(of(tight));

  const { deployed, restored } = await rolledBack(
    stack,
    of(tight),
    of({ ...loose, [other]: 2_000 }),
  );

  expect(restored[section][0]).toEqual({ ...deployed[section][0], [other]: undefined });
});

test('CDK3: a rollback of stream order adds no setting in its place', async () => {
  await using stack = createStack();
  const of = (fields) => ({
    streams: [{ name: 's' }],
    groups: [{ stream: 's', name: 'g', ordering: 'key', ...fields }],
  });
  await stack.create(of());

  const { restored } = await rolledBack(stack, of(), of({ ordering: 'stream' }));

  expect(restored.groups).toEqual(of().groups);
});

test.for([
  [{ dead_letter_exchange: 'x' }, { dead_letter_queue: 'dead' }],
  [{ on_failure: 'hold' }, { dead_letter_queue: 'dead' }],
  [{ dead_letter_queue: 'dead' }, { on_failure: 'hold' }],
  [{}, { max_attempts: 2 }],
])(
  'CDK3: a rollback of a group returns to %j from %j, which removes nothing',
  async ([earlier, failed]) => {
    await using stack = createStack();
    const of = (fields) => ({
      streams: [{ name: 's' }],
      groups: [{ stream: 's', name: 'g', ordering: 'key', ...fields }],
    });
    await stack.create(of(earlier));
    const before = await stack.exported();

    expect((await rolledBack(stack, of(earlier), of(failed))).restored).toEqual(before);
  },
);

test.for([
  ['^chat-', '90D'],
  ['^chat-tmp-', '1D'],
])('CDK3: a rollback keeps a policy for %s with a delete-after of %s', async (failed) => {
  await using stack = createStack();
  const of = (pattern, after) => ({
    streams: [{ name: 'chat-1' }],
    policies: [{ name: 'chats', pattern, definition: { delete_after: after } }],
  });
  await stack.create(of('^chat-', '1D'));

  const { deployed, restored } = await rolledBack(stack, of('^chat-', '1D'), of(...failed));

  expect(restored).toEqual(deployed);
  expect(logged('rollback_kept')).toMatchObject([{ fields: ['delete_after'] }]);
});

test.for([
  [{ overflow: 'drop-head' }, { definition: { overflow: 'reject-publish' } }],
  [{ count_deliveries: true }, { apply_to: 'quorum_queues', definition: { max_length: 1 } }],
])('CDK3: a rollback does not return a queue to %j under the policy %j', async ([own, policy]) => {
  await using stack = createStack();
  const of = (fields) => ({
    queues: [{ name: 'q', count_deliveries: false, ...fields }],
    policies: [{ name: 'p', pattern: 'q', ...policy }],
  });
  await stack.create(of(own));

  const { deployed, restored } = await rolledBack(stack, of(own), of());

  expect(restored).toEqual(deployed);
});

test('CDK3: a rollback that deletes targets keeps their backlog, and changes no idle queue', async () => {
  await using stack = createStack();
  const of = (push) => ({
    streams: [{ name: 's' }],
    groups: [{ stream: 's', name: 'g', inactive_after: '1h', push }],
    queues: ['busy', 'idle'].map((name) => ({ name, expires: '1h', push })),
  });
  await stack.create(of());
  for (const path of ['streams/s', 'queues/busy'])
    await stack.api.call(`POST /v1/${path}/messages`, { body: { messages: [{ text: 'a' }] } });
  await nack(stack.api, await receive(stack.api));

  const { restored } = await rolledBack(stack, {}, of({ function: 'f' }));

  expect(restored.groups).toEqual([{ stream: 's', name: 'g' }]);
  expect(restored.queues).toEqual([{ name: 'busy' }, { name: 'idle', expires: '1h' }]);
});

test('CDK3: the workers that a rollback brings back can declare their queue and group', async () => {
  await using stack = createStack();
  const names = ['g', 'claimed', 'unread'];
  const of = (push) => ({
    streams: [{ name: 's' }],
    groups: names.map((name) => ({ stream: 's', name, inactive_after: '1h', push })),
    queues: [{ name: 'q', expires: '1h', push }],
  });
  await stack.create(of());
  for (const path of ['streams/s', 'queues/q'])
    await stack.api.call(`POST /v1/${path}/messages`, { body: { messages: [{ text: 'a' }] } });
  await nack(stack.api, await receive(stack.api));
  await receive(stack.api, {}, '/v1/streams/s/groups/claimed');

  await rolledBack(stack, of(), of({ function: 'f' }));

  const declare = async (path, body) => (await stack.api.call(`PUT /v1/${path}`, { body })).status;
  expect(await declare('queues/q', { expires: '1h' })).toBe(200);
  for (const name of names)
    expect(await declare(`streams/s/groups/${name}`, { inactive_after: '1h' })).toBe(200);
  expect(logged('rollback_kept')).toEqual([]);
});

test.for(['policies', 'operator_policies'])(
  'CDK3: a rollback of %s restores only what removes no message',
  async (section) => {
    await using stack = createStack();
    const of = (pattern, definition) => ({
      queues: [{ name: 'a' }, { name: 'b' }],
      [section]: [{ name: 'p', pattern, definition }],
    });
    const earlier = of('^[ab]', { 'max-length': 5, 'message-ttl': '1h', expires: '2D' });
    const outcome = async (failed) => {
      await stack.operate(earlier);
      const { pattern, definition } = (await rolledBack(stack, earlier, failed)).restored[
        section
      ][0];
      return [pattern, definition];
    };
    const { definition } = earlier[section][0];

    expect(await outcome(of('^[ab]', { max_length: 50, expires: '1D' }))).toEqual([
      '^[ab]',
      { 'max-length': 50, expires: '2D' },
    ]);
    expect(await outcome(of('^a', definition))).toEqual(['^a', definition]);
    expect(await outcome(of('.', definition))).toEqual(['^[ab]', definition]);
  },
);

test("CDK3: the rollback of a broker's export is applied only if it tightens nothing", async () => {
  await using stack = createStack();
  const of = (limit) => ({
    queues: [{ name: 'q', durable: true, arguments: { 'x-max-length': limit } }],
  });
  await stack.create(of(5));

  expect((await rolledBack(stack, of(5), of(1))).restored.queues[0].max_length).toBe(5);
  expect((await rolledBack(stack, of(5), of(9))).restored.queues[0].max_length).toBe(9);
});

test('CDK3: a new entry logs the settings that it replaces, which no rollback knows', async () => {
  await using stack = createStack();
  await stack.operate({ streams: [{ name: 's', max_length: 900 }] });

  await stack.update({ streams: [{ name: 's', max_length: 9 }] }, {});

  expect(logged('replaced')).toMatchObject([{ name: 's', replaced: { max_length: 900 } }]);
});

test('CDK3: a queue or stream returns with its bindings, groups and targets', async () => {
  await using stack = createStack();
  const bind = (source, destination, destination_type) => ({
    source,
    destination,
    destination_type,
  });
  const of = (max_length) => ({
    streams: [{ name: 's', max_length }],
    queues: [{ name: 'q', max_length, push: { function: 'f' } }],
    groups: [{ stream: 's', name: 'g', push: { function: 'f' } }],
    exchanges: ['x', 'gone'].map((name) => ({ name, type: 'fanout' })),
    bindings: [bind('x', 'q', 'queue'), bind('x', 's', 'stream'), bind('gone', 'q', 'queue')],
  });
  await stack.create(of(5));
  for (const path of ['streams/s', 'queues/q', 'exchanges/gone'])
    await stack.api.call(`DELETE /v1/${path}`);

  expect(await stack.update(of(6), of(5))).toBe('SUCCESS');

  const { bindings, exchanges } = await stack.exported();
  expect(bindings.map(({ destination }) => destination).sort()).toEqual(['q', 's']);
  expect(exchanges).toMatchObject([{ name: 'x' }]);
  expect(await stack.targets()).toEqual({ g: 'f', q: 'f' });
});

test.for([
  ['queues', { dead_letter_exchange: '', dead_letter_routing_key: 'dead' }, 'queues/dead'],
  ['queues', { dead_letter_exchange: 'dlx' }, 'exchanges/dlx'],
  ['policies', { definition: { 'dead-letter-exchange': 'dlx' } }, 'exchanges/dlx'],
  ['policies', { definition: { 'alternate-exchange': 'dlx' } }, 'exchanges/dlx'],
])('CDK3: a change of %s to %j brings back %s', async ([section, fields, path]) => {
  await using stack = createStack();
  const earlier = {
    queues: [{ name: 'jobs' }, { name: 'dead' }],
    exchanges: [{ name: 'dlx', type: 'fanout' }],
    bindings: [{ source: 'dlx', destination: 'dead', destination_type: 'queue' }],
    policies: [{ name: 'p', pattern: '^none', definition: { 'max-length': 1 } }],
  };
  await stack.create(earlier);
  await stack.api.call(`DELETE /v1/${path}`);
  const entries = earlier[section].with(0, { ...earlier[section][0], ...fields });

  expect(await stack.update({ ...earlier, [section]: entries }, earlier)).toBe('SUCCESS');

  expect((await stack.exported()).bindings).toMatchObject(earlier.bindings);
});

test.for([undefined, { function: 'f' }, { url: 'https://shop.example/hook' }])(
  "CDK3: a super stream's group keeps each partition's own settings, with the new target %j",
  async (push) => {
    await using stack = await operatedStack();
    const path = (number) => `/v1/streams/parts-${number}/groups/audit`;
    await stack.api.call(`PATCH ${path(1)}`, { body: { max_in_flight: 5 } });
    const groups = DOCUMENT.groups.with(1, { ...DOCUMENT.groups[1], lease: '10s', push });

    expect(await stack.update({ ...DOCUMENT, groups }, DOCUMENT)).toBe('SUCCESS');

    for (const [number, max_in_flight] of [null, 5].entries())
      expect((await stack.api.call(`GET ${path(number)}`)).json().settings).toMatchObject({
        lease: '10s',
        max_attempts: 9,
        max_in_flight,
      });
    // Only partitions with one and the same target form a group of the super stream.
    await stack.api.call(`PATCH ${path(1)}`, { body: { max_in_flight: null } });
    const group = (await stack.exported()).groups.find(({ super_stream }) => super_stream);
    expect(group.push).toEqual(push);
  },
);

test("CDK3: a changed target does not inherit from one that replaced the stack's", async () => {
  await using stack = await operatedStack();
  await stack.operate({ queues: [{ name: 'jobs', push: { function: 'other', concurrency: 1 } }] });
  const push = { function: 'f', batch_size: 7 };

  await stack.update(edited('queues', { push }), DOCUMENT);

  expect((await stack.exported()).queues[0].push).toEqual(push);
});

test('CDK3: the rollback of a removed target leaves one that is still or again there', async () => {
  await using stack = await operatedStack();

  await stack.undoUpdate(DOCUMENT, edited('queues', { push: undefined }));

  expect(await stack.exported()).toEqual(stack.operated);
});

test('Q1 CDK3: max_attempts and dead_letter_queue are deployed as the settings that they stand for', async () => {
  await using stack = createStack();
  const of = (fields) => ({ queues: [{ name: 'jobs', ...fields }, { name: 'a' }, { name: 'b' }] });
  const jobs = async () => (await stack.exported()).queues.find(({ name }) => name === 'jobs');
  const first = of({ delivery_limit: 2, dead_letter_exchange: '', dead_letter_routing_key: 'a' });
  const respelled = of({ max_attempts: 3, dead_letter_queue: 'a' });
  await stack.create(first);
  await stack.api.call('PATCH /v1/queues/jobs', { body: { max_attempts: 10 } });

  expect(await stack.update(respelled, first)).toBe('SUCCESS');
  expect(await jobs()).toMatchObject({ delivery_limit: 9 });

  const raised = of({ max_attempts: 20, dead_letter_queue: 'b' });
  expect(await stack.update(raised, respelled)).toBe('SUCCESS');
  expect(await jobs()).toMatchObject({ delivery_limit: 19, dead_letter_routing_key: 'b' });

  await stack.rollBack(raised, respelled);
  expect(await jobs()).toMatchObject({ delivery_limit: 19, dead_letter_routing_key: 'a' });
});

test.for([
  ['a 410', { isGone: true }, false],
  ['an operator, after an earlier 410', { lastError: { atMs: 0, code: 'http_410' } }, true],
])('CDK3 PU1: a new URL after the pause of %s', async ([, status, paused]) => {
  const pushedTo = (path) => ({
    queues: [{ name: 'q', push: { url: `https://shop.example/${path}` } }],
  });
  await using stack = createStack();
  await stack.create(pushedTo('old'));
  const { components } = stack.api;
  const { entry } = await readGroup(components, queueReference('q'));
  const target = { ...entry.push, paused: true };
  await components.push.saveTarget(entry, { target, status, expected: entry.revision });

  expect(await stack.update(pushedTo('new'), pushedTo('old'))).toBe('SUCCESS');
  expect((await stack.api.call('GET /v1/queues/q/push')).json()).toMatchObject({ paused });
});
