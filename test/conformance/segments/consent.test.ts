/** A change that would remove or repeat messages is refused until its caller accepts that. */
import { describe, expect } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { type Api, readAnswer } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { clientOf, interceptedFetch } from '../../support/client/client-api.ts';
import { securedApi } from '../../support/http/secured-api.ts';
import { GROUP, HOOK, pushing, STREAM } from '../../support/push/pushing.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { bearer } from '../../support/tokens.ts';

/** Unlike `call`, this accepts no loss. */
async function send(api: Api, line: string, body?: object) {
  const answer = await readAnswer(await api.open(line, body && { body }));
  return { ...(answer.text && answer.json()), status: answer.status };
}

/** The queue `q`, the stream `s` and the super stream `ss` have three messages each. */
async function fill(api: Api): Promise<void> {
  await ok(api, 'PUT /v1/queues/q');
  await ok(api, 'PUT /v1/streams/s', { segment_max_bytes: 1 });
  await ok(api, 'PUT /v1/super-streams/ss', { partitions: 1, segment_max_bytes: 1 });
  for (const text of ['a', 'b', 'c'])
    for (const path of ['queues/q', 'streams/s', 'streams/ss-0'])
      await ok(api, `POST /v1/${path}/messages`, { messages: [{ text }] });
}

async function storedCounts(api: Api): Promise<Record<string, number>> {
  const countOf = async (name: string) => {
    const { first, next } = await ok(api, `GET /v1/streams/${name}`);
    return next - first;
  };
  const { depth } = await ok(api, 'GET /v1/queues/q');
  return { q: depth, s: await countOf('s'), ss: await countOf('ss-0') };
}

const FULL = { q: 3, s: 3, ss: 3 };
const ONE = { max_length: 1 };
const policy = (pattern: string, max = 1) => ({ pattern, definition: { 'max-length': max } });

describe.for([
  ['PATCH /v1/streams/s', ONE, 's'],
  ['PATCH /v1/super-streams/ss', ONE, 'ss'],
  ['PATCH /v1/queues/q', ONE, 'q'],
  ['PUT /v1/policies/p', policy('^s$'), 's'],
  ['PUT /v1/operator-policies/p', policy('^q$'), 'q'],
  ['POST /v1/definitions', { streams: [{ name: 'new' }], queues: [{ name: 'q', ...ONE }] }, 'q'],
  ['POST /v1/definitions', { policies: [{ name: 'p', ...policy('^ss') }] }, 'ss'],
] as const)('%s with %j', ([line, body, name]) => {
  test('T57 T58: is refused until the loss is accepted, and can then be repeated', async ({
    api,
  }) => {
    await fill(api);
    const before = await ok(api, 'GET /v1/definitions');
    expect(await send(api, line, body)).toMatchObject({
      status: 409,
      code: 'would_remove',
      side_effects: 'none',
      message: expect.stringMatching(`"${name}" would lose about 2 .*max_length.*accept_loss=true`),
      removals: { resources: [{ name, messages: 2 }], complete: true },
    });
    expect(await ok(api, 'GET /v1/definitions')).toEqual(before);
    expect(await storedCounts(api)).toEqual(FULL);

    expect((await send(api, `${line}?accept_loss=true`, body)).status).toBeLessThan(300);
    expect(await storedCounts(api)).toEqual({ ...FULL, [name]: 1 });
    expect((await send(api, line, body)).status).toBe(200);
  });
});

test('T57: deleting a policy is refused if that uncovers a lower limit', async ({ api }) => {
  await ok(api, 'PUT /v1/policies/wide', { ...policy('^q$', 10), priority: 1 });
  await ok(api, 'PUT /v1/policies/narrow', policy('^q$'));
  await fill(api);
  expect(await send(api, 'DELETE /v1/policies/wide')).toMatchObject({ code: 'would_remove' });
  expect(await storedCounts(api)).toEqual(FULL);
  await clientOf(api).policy('wide').delete({ acceptLoss: true });
  expect(await storedCounts(api)).toEqual({ ...FULL, q: 1 });
});

test.for(['streams/s', 'super-streams/ss'])(
  'T57: a group of %s cannot give up its hold unasked',
  async (source, { api }) => {
    await fill(api);
    await ok(api, `PUT /v1/${source}/groups/g`);
    await ok(api, `PATCH /v1/${source}`, ONE);
    const line = `PATCH /v1/${source}/groups/g`;
    expect(await send(api, line, { inactive_after: '1h' })).toMatchObject({ code: 'would_remove' });
    expect((await send(api, `${line}?accept_loss=true`, { inactive_after: '1h' })).status).toBe(
      200,
    );
  },
);

inProcess('faults in the store')(
  'T57: a change whose loss cannot be counted is refused',
  async ({ api }) => {
    await fill(api);
    const before = await ok(api, 'GET /v1/definitions');
    const { log } = api.components;
    const { segments } = log;
    log.segments = () => Promise.reject(unavailableError('down'));
    const refused = await send(api, 'PATCH /v1/streams/s', ONE);
    log.segments = segments;

    expect(refused).toMatchObject({
      code: 'would_remove',
      removals: { resources: [], complete: false },
    });
    expect(await ok(api, 'GET /v1/definitions')).toEqual(before);
  },
);

test('T58: a limit that removes nothing now needs no consent', async ({ api }) => {
  await fill(api);
  expect((await send(api, 'PATCH /v1/streams/s', { max_age: '7D' })).status).toBe(200);
  expect((await send(api, 'PATCH /v1/queues/q', { max_length: 3 })).status).toBe(200);
  expect((await send(api, 'PUT /v1/policies/p', policy('.', 5))).status).toBe(201);
  expect(await storedCounts(api)).toEqual(FULL);
});

inProcess('options of its own')(
  'T59: a caller who may only configure learns no figure',
  async () => {
    const { api } = await securedApi();
    const withScope = async (scope: string): Promise<Api> => {
      const headers = await bearer(scope);
      return { ...api, open: (line, options) => api.open(line, { ...options, headers }) };
    };
    const owner = await withScope('configure:*/* write:*/* read:*/*');
    await send(owner, 'PUT /v1/queues/q');
    await send(owner, 'POST /v1/queues/q/messages', { messages: [{ text: 'a' }, { text: 'b' }] });
    const configurer = await withScope('configure:*/*');

    expect((await send(configurer, 'PATCH /v1/queues/q', { max_length: 2 })).status).toBe(200);
    const refused = await send(configurer, 'PATCH /v1/queues/q', ONE);
    expect(refused.removals).toEqual({ resources: [], later: [], complete: false });
    expect(refused.message).not.toContain('about');
  },
);

test('T60: the client sends its consent only after a refusal', async ({ api }) => {
  await fill(api);
  const calls: string[] = [];
  const fetch = interceptedFetch(api, (call) => void calls.push(call));
  const queue = clientOf(api, { fetch }).queue('q');

  await expect(queue.update({ maxLength: 1 })).rejects.toThrow(/with \{ acceptLoss: true \}$/);
  await queue.update({ maxLength: 3 }, { acceptLoss: true });
  await queue.update({ maxLength: 1 }, { acceptLoss: true });
  expect(calls.map((call) => call.split('?')[1])).toEqual([
    undefined,
    undefined,
    undefined,
    'accept_loss=true',
  ]);
  expect(await storedCounts(api)).toEqual({ ...FULL, q: 1 });
});

describe('a new group with the target of another', () => {
  const local = inProcess('its hand on the clock');
  const renamed = (fields = {}) => ({
    groups: [{ stream: 's', name: 'new', start: 'first', push: HOOK, ...fields }],
  });

  const DOUBLING = { group: 'new', delivered_by: 'g', messages: 0, doubles: true };

  async function withDelivered(): Promise<ReturnType<typeof pushing>> {
    const push = pushing({});
    await push.declare(GROUP);
    await push.request(`PUT ${GROUP}/push`, HOOK);
    await push.publish(STREAM, 'a', 'b', 'c');
    await push.pass(1_000);
    expect(push.texts()).toEqual(['a b c']);
    return push;
  }

  local('GS4: is refused in an import until the repeats are accepted', async () => {
    const push = await withDelivered();
    const repeats = [{ kind: 'stream', name: 's', group: 'new', delivered_by: 'g', messages: 3 }];
    expect(await send(push.api, 'POST /v1/definitions?dry_run=true', renamed())).toMatchObject({
      repeats,
    });
    expect(await send(push.api, 'POST /v1/definitions', renamed())).toMatchObject({
      code: 'would_remove',
      message: expect.stringContaining('start: "group:g"'),
      repeats,
    });
    expect((await send(push.api, `GET ${STREAM}/groups/new`)).status).toBe(404);

    await clientOf(push.api).definitions.apply(renamed(), { acceptLoss: true });
    await push.pass(1_000);
    expect(push.texts()).toEqual(['a b c', 'a b c']);
  });

  local(
    'GS4: is refused when its target is set later, and repeats nothing once it was moved on purpose',
    async () => {
      const push = await withDelivered();
      await push.request(`PUT ${STREAM}/groups/new`);
      await push.request(`PATCH ${STREAM}/groups/new`, { lease: '1m' });
      const line = `PUT ${STREAM}/groups/new/push`;
      expect(await send(push.api, line, HOOK)).toMatchObject({ code: 'would_remove' });
      expect(await send(push.api, 'POST /v1/definitions', renamed())).toMatchObject({
        status: 409,
      });

      await push.request(`POST ${STREAM}/groups/new/seek`, { from: 1 });
      expect(await send(push.api, line, HOOK)).toMatchObject({ repeats: [DOUBLING] });
      expect((await send(push.api, `${line}?accept_loss=true`, HOOK)).status).toBe(201);
      expect((await send(push.api, line, HOOK)).status).toBe(200);
    },
  );

  local.for(['group:g', 'next'])(
    'GS5: with the start %s, is refused until the other target is deleted',
    async (start) => {
      const push = await withDelivered();
      expect(await send(push.api, 'POST /v1/definitions', renamed({ start }))).toMatchObject({
        code: 'would_remove',
        message: expect.stringMatching(/twice.*start: "group:g".*delete the push target of "g"/),
        repeats: [DOUBLING],
      });

      await push.request(`DELETE ${GROUP}/push`);
      expect((await send(push.api, 'POST /v1/definitions', renamed({ start }))).status).toBe(200);
      await push.publish(STREAM, 'd');
      await push.pass(1_000);
      expect(push.texts()).toEqual(['a b c', 'd']);
    },
  );

  local.for([{ push: { url: 'https://other.example/hook' } }, { filter: { region: 'north' } }])(
    'GS4 GS5: only its repeats count if the import gives the other group %j',
    async (fields) => {
      const { api } = await withDelivered();
      const moved = (start: string) => ({
        groups: [{ stream: 's', name: 'g', ...fields }, ...renamed({ start }).groups],
      });
      expect(await send(api, 'POST /v1/definitions', moved('first'))).toMatchObject({
        repeats: [{ messages: 3, doubles: false }],
      });
      expect((await send(api, 'POST /v1/definitions', moved('group:g'))).status).toBe(200);
    },
  );

  local('GS5: a pair that one import declares is set, and can be applied again', async () => {
    const { api } = pushing({});
    const groups = [...renamed().groups, ...renamed({ name: 'g' }).groups];
    const pair = { streams: [{ name: 's' }], groups };
    expect((await send(api, 'POST /v1/definitions', pair)).status).toBe(200);
    expect((await send(api, 'POST /v1/definitions', pair)).status).toBe(200);
  });

  local.for([{ filter: { region: 'north' } }, { push: { url: 'https://other.example/hook' } }])(
    'GS4: is not refused with %j',
    async (fields) => {
      const { api } = await withDelivered();
      expect((await send(api, 'POST /v1/definitions', renamed(fields))).status).toBe(200);
    },
  );

  local('GS4: is counted over the partitions of a super stream', async () => {
    const push = pushing({});
    const groups = '/v1/super-streams/ss/groups';
    await push.request('PUT /v1/super-streams/ss', { partitions: 2 });
    await push.request(`PUT ${groups}/g`);
    await push.request(`PUT ${groups}/g/push`, HOOK);
    await push.publish('/v1/streams/ss-0', 'a', 'b');
    await push.publish('/v1/streams/ss-1', 'c');
    await push.pass(1_000);
    const refused = { repeats: [{ kind: 'super_stream', name: 'ss', group: 'new', messages: 3 }] };

    const document = renamed({ stream: undefined, super_stream: 'ss' });
    expect(await send(push.api, 'POST /v1/definitions', document)).toMatchObject(refused);
    await push.request(`PUT ${groups}/new`);
    expect(await send(push.api, `PUT ${groups}/new/push`, HOOK)).toMatchObject(refused);
  });

  local('GS4 GS5: repeats nothing if the other group has delivered nothing', async () => {
    const push = pushing({});
    await push.request(`PUT ${STREAM}`);
    await push.publish(STREAM, 'a');
    await push.request(`PUT ${GROUP}`, { start: 'next' });
    await push.request(`PUT ${GROUP}/push`, HOOK);
    await push.pass(1_000);
    expect(await send(push.api, 'POST /v1/definitions', renamed())).toMatchObject({
      repeats: [DOUBLING],
    });
  });
});
