/** A preview tells what a change would remove. Most cases then make the change, and compare. */
import { describe, expect, test as plainTest } from 'vitest';
import { GROUP_FIELDS } from '../../../lib/core/groups/parse-group.ts';
import { STREAM_FIELDS } from '../../../lib/core/log/settings.ts';
import type { RemovingTable } from '../../../lib/core/log/tightening.ts';
import { QUEUE_FIELDS } from '../../../lib/core/queues/queue-settings.ts';
import { namesWhere } from '../../../lib/core/values/field-table.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import type { Api, LocalApi } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { ALL_SCOPES, securedApi } from '../../support/http/secured-api.ts';
import { deadTo, newQueue, ok } from '../../support/queues/queue-steps.ts';

const test = inProcess('its hand on the clock');
const HOUR_MS = 3_600_000;
const S = '/v1/streams/s';
const G = `${S}/groups/g`;
const Q = '/v1/queues/q';
const TEN = { messages: Array.from({ length: 10 }, () => ({ text: 'x'.repeat(100) })) };
const NOTHING = { resources: [], later: [], complete: true };

/** Five segments of ten messages. They are four hours old, three hours old, and so on. */
async function fill(api: LocalApi, path: string, settings: object = {}): Promise<void> {
  await ok(api, `PUT ${path}`, { segment_max_bytes: 1, ...settings });
  for (let segment = 0; segment < 5; segment++) {
    if (segment > 0) await api.clock.advance(HOUR_MS);
    await ok(api, `POST ${path}/messages`, TEN);
  }
}

async function previewOf(api: Api, path: string, body?: object): Promise<unknown> {
  return (await ok(api, `POST ${path}/preview`, body))['removals'];
}

async function dryRun(api: Api, definitions: object): Promise<unknown> {
  return (await ok(api, 'POST /v1/definitions?dry_run=true', definitions))['removals'];
}

async function firstOf(api: Api, path = S): Promise<unknown> {
  return (await ok(api, `GET ${path}`))['first'];
}

function only(removal: object): object {
  return { ...NOTHING, resources: [{ kind: 'stream', name: 's', held: 0, ...removal }] };
}

function onlyLater(setting: string): object {
  return { ...NOTHING, later: [{ kind: 'stream', name: 's', settings: [setting] }] };
}

/** Finishes the first ten messages, fails the next ten, and finishes the rest. */
async function failSecondSegment(api: Api, nack: object): Promise<void> {
  for (const [action, max] of [
    ['ack', 10],
    ['nack', 10],
    ['ack', 30],
  ] as const) {
    const { claim } = await ok(api, `POST ${G}/receive`, { member: 'm', max });
    await ok(api, `POST ${G}/${action}`, { claim, ...(action === 'nack' && nack) });
  }
}

const STREAM_CASES = [
  ['max_age', '150min', 20],
  ['max_length', 15, 30],
  ['max_length_bytes', 1, 40],
] as const;

describe('a stream', () => {
  test.for(STREAM_CASES)(
    'T33: %s %s removes %i messages, but only when it is set',
    async ([name, value, messages], { api }) => {
      await fill(api, S);

      expect(await previewOf(api, S, { [name]: value })).toEqual(
        only({ settings: [name], messages }),
      );
      expect(await ok(api, `GET ${S}`)).toMatchObject({
        first: 0,
        effective_settings: { [name]: { value: null } },
      });
      expect(await ok(api, `PATCH ${S}`, { [name]: value })).toMatchObject({ first: messages });
    },
  );

  test('T33 T51: a limit that is raised or overridden removes nothing, and one that is not reached nothing at once', async ({
    api,
  }) => {
    await fill(api, S, { max_length: 45, max_age: '2D' });
    await ok(api, 'PUT /v1/policies/p', { pattern: '', definition: { 'max-age': '1D' } });

    expect(await previewOf(api, S, { max_age: '5h' })).toEqual(onlyLater('max_age'));
    for (const change of [{ max_length: null }, { max_age: '2D' }])
      expect(await previewOf(api, S, change)).toEqual(NOTHING);
  });

  test('T33: a preview is refused like its change', async ({ api }) => {
    await ok(api, 'PUT /v1/super-streams/ss', { partitions: 1 });
    await ok(api, `PUT ${S}`);
    for (const [path, body] of [
      [S, { max_age: 'soon' }],
      ['/v1/streams/none', { max_age: '1h' }],
      ['/v1/streams/ss-0', { max_age: '1h' }],
      ['/v1/queues/s', { max_length: 1 }],
      [G, { inactive_after: '1h' }],
    ] as const) {
      const { code, status } = (await api.call(`PATCH ${path}`, { body })).json();

      expect(status).toBeGreaterThanOrEqual(400);
      expect((await api.call(`POST ${path}/preview`, { body })).json()).toMatchObject({
        code,
        status,
      });
    }
  });

  test('T33: the partitions of a super stream add up', async ({ api }) => {
    const path = '/v1/super-streams/ss';
    await ok(api, `PUT ${path}`, { partitions: 2, segment_max_bytes: 1 });
    for (const partition of [0, 0, 0, 1, 1])
      await ok(api, `POST /v1/streams/ss-${partition}/messages`, TEN);
    const expected = only({
      kind: 'super_stream',
      name: 'ss',
      settings: ['max_length'],
      messages: 30,
    });
    const entry = { name: 'ss', partitions: 2, segment_max_bytes: 1, max_length: 1 };

    expect(await previewOf(api, path, { max_length: 1 })).toEqual(expected);
    expect(await dryRun(api, { super_streams: [entry] })).toEqual(expected);
  });

  test('T51: a super stream loses nothing at once only if that is known of every partition', async ({
    api,
  }) => {
    const path = '/v1/super-streams/ss';
    await ok(api, `PUT ${path}`, { partitions: 2, segment_max_bytes: 1 });
    for (const _ of [1, 2]) await ok(api, 'POST /v1/streams/ss-0/messages', TEN);

    expect(await previewOf(api, path, { max_length: 1 })).toMatchObject({
      resources: [{ name: 'ss', messages: 10 }],
      later: [],
    });
    expect(await previewOf(api, path, { max_length: 99 })).toEqual({
      ...NOTHING,
      later: [{ kind: 'super_stream', name: 'ss', settings: ['max_length'] }],
    });
    api.components.log.segments = () => Promise.reject(unavailableError('down'));
    expect(await previewOf(api, path, { max_length: 99 })).toEqual({ ...NOTHING, complete: false });
  });

  test('T34: messages count while a group holds them, and again when that hold is lifted', async ({
    api,
  }) => {
    await fill(api, S);
    await ok(api, `PUT ${G}`, { start: 10 });

    expect(await previewOf(api, S, { max_length: 1 })).toEqual(
      only({ settings: ['max_length'], messages: 40, held: 30 }),
    );
    expect(await ok(api, `PATCH ${S}`, { max_length: 1 })).toMatchObject({ first: 10 });
    expect(await previewOf(api, S, { max_age: '1Y' })).toEqual(onlyLater('max_age'));
    expect(await previewOf(api, S, { allow_drop_past_committed: true })).toEqual(
      only({ settings: ['allow_drop_past_committed'], messages: 30 }),
    );
  });

  test('T34: the active segment counts if it is too old, because the next publish removes it', async ({
    api,
  }) => {
    await ok(api, `PUT ${S}`);
    await ok(api, `POST ${S}/messages`, TEN);
    await api.clock.advance(HOUR_MS);

    expect(await previewOf(api, S, { max_age: '6m' })).toEqual(
      only({ settings: ['max_age'], messages: 10, held: 10 }),
    );
    expect(await ok(api, `PATCH ${S}`, { max_age: '6m' })).toMatchObject({ first: 0 });
    await ok(api, `POST ${S}/messages`, TEN);
    expect(await firstOf(api)).toBe(10);
  });

  test('T34: delete_after counts the whole stream', async ({ api }) => {
    await fill(api, S);

    expect(await previewOf(api, S, { delete_after: '1h' })).toEqual(
      only({ settings: ['delete_after'], messages: 50, held: 50, deleted_after: '1h' }),
    );
  });
});

const GROUP_CASES = [
  ['max_attempts', 1],
  ['max_delays', 0],
] as const;

describe('a group', () => {
  test('T33 T34: inactive_after counts what the group holds, whether or not it is idle yet', async ({
    api,
  }) => {
    await fill(api, S);
    await ok(api, `PUT ${G}`, { start: 10 });
    await ok(api, `PATCH ${S}`, { max_length: 1 });
    await api.clock.advance(HOUR_MS);
    const lowered = (idle: string): object => ({
      settings: ['inactive_after'],
      messages: 30,
      idle_groups: [{ name: 'g', inactive_after: idle }],
    });
    const removal = lowered('30m');
    const entry = { stream: 's', name: 'g', inactive_after: '30min' };

    expect(await previewOf(api, G, { inactive_after: '2h' })).toEqual(
      only({ ...lowered('2h'), held: 30 }),
    );
    expect(await previewOf(api, G, { inactive_after: '30min' })).toEqual(only(removal));
    expect(await dryRun(api, { groups: [entry] })).toEqual(only(removal));
    await ok(api, `PATCH ${G}`, { inactive_after: '30min' });
    expect(await ok(api, `PATCH ${S}`, { max_length: 1 })).toMatchObject({ first: 40 });
  });

  test('T33: inactive_after of a super stream group counts every partition', async ({ api }) => {
    const path = '/v1/super-streams/ss';
    await ok(api, `PUT ${path}`, { partitions: 2, segment_max_bytes: 1, max_length: 1 });
    await ok(api, `PUT ${path}/groups/g`);
    for (const partition of [0, 0, 1, 1])
      await ok(api, `POST /v1/streams/ss-${partition}/messages`, TEN);
    await api.clock.advance(HOUR_MS);

    expect(await previewOf(api, `${path}/groups/g`, { inactive_after: '1s' })).toEqual(
      only({
        kind: 'super_stream',
        name: 'ss',
        settings: ['inactive_after'],
        messages: 20,
        idle_groups: [{ name: 'g', inactive_after: '1s' }],
      }),
    );
  });

  test.for(GROUP_CASES)(
    'T34: a lower %s counts what its retries hold',
    async ([name, value], { api }) => {
      await fill(api, S);
      await ok(api, `PUT ${G}`);
      await ok(api, `PATCH ${S}`, { max_length: 1 });
      expect(await previewOf(api, G, { [name]: value })).toEqual(onlyLater(name));
      await failSecondSegment(api, { delay: '1D' });
      await ok(api, `PATCH ${S}`, { max_length: 1 });

      expect(await previewOf(api, G, { [name]: value })).toEqual(
        only({ settings: [name], messages: 30, held: 30 }),
      );
    },
  );

  test('T33: the end of a hold counts what its dead messages held', async ({ api }) => {
    await fill(api, S);
    await ok(api, `PUT ${G}`, { ordering: 'key', on_failure: 'hold' });
    await failSecondSegment(api, { terminal: true });
    await ok(api, `PATCH ${S}`, { max_length: 1 });

    expect(await previewOf(api, G, { on_failure: 'continue' })).toEqual(
      only({ settings: ['on_failure'], messages: 30 }),
    );
  });

  test('T33: the end of a dead-letter route counts what refused dead letters held', async ({
    api,
  }) => {
    await fill(api, S);
    await newQueue(api, 'full', { max_length: 0, overflow: 'reject-publish' });
    await ok(api, `PUT ${G}`, deadTo('full'));
    // The first dead letters are already on their way, and keep their destination.
    for (const max of [10, 40]) {
      const { claim } = await ok(api, `POST ${G}/receive`, { member: 'm', max });
      await ok(api, `POST ${G}/nack`, { claim, terminal: true });
    }
    await ok(api, `PATCH ${S}`, { max_length: 1 });

    expect(await previewOf(api, G, { dead_letter_queue: null })).toMatchObject({
      resources: [
        { settings: expect.arrayContaining(['dead_letter_exchange']), messages: 40, held: 40 },
      ],
    });
  });
});

/** The queue has 20 messages, of which ten are an hour old. Three of these were returned, and two are leased. */
const QUEUE_CASES = [
  ['max_length', {}, 5, 15],
  ['max_length_bytes', {}, 500, 15],
  ['message_ttl', {}, '30min', 8],
  ['delivery_limit', {}, 0, 3],
  ['overflow', { overflow: 'reject-publish', max_length: 12 }, 'drop-head', 8],
  ['limits_apply_to', { limits_apply_to: 'waiting', max_length: 18 }, 'all', 2],
] as const;

describe('a queue', () => {
  test.for(QUEUE_CASES)(
    'T33: %s removes as many messages as its preview counts',
    async ([name, settings, value, messages], { api }) => {
      const queue = await newQueue(api, 'q', { lease: '12h' });
      await queue.publish(...TEN.messages);
      await queue.receive({ max: 2 });
      await queue.nack(true, 3);
      await api.clock.advance(HOUR_MS);
      await queue.publish(...TEN.messages);
      await queue.change(settings);

      expect(await previewOf(api, Q, { [name]: value })).toEqual(
        only({ kind: 'queue', name: 'q', settings: [name], messages }),
      );
      expect(await queue.describe()).toMatchObject({ depth: 20 });
      expect(await queue.change({ [name]: value })).toMatchObject({ depth: 20 - messages });
    },
  );

  test('T33: a queue that rejects publishes loses nothing, and one with a route dead-letters', async ({
    api,
  }) => {
    await newQueue(api, 'failed');
    await (await newQueue(api, 'q', deadTo('failed'))).publish('a', 'b', 'c');

    expect(await previewOf(api, Q, { max_length: 1, overflow: 'reject-publish' })).toEqual(NOTHING);
    expect(await previewOf(api, Q, { max_length: 1 })).toMatchObject({
      resources: [{ messages: 2, dead_lettered: true }],
    });
  });

  test('T33: a retry that is over a lowered delivery_limit counts once, whether or not it overflows', async ({
    api,
  }) => {
    const queue = await newQueue(api, 'q', { backoff: { base: '1h', cap: '1h' } });
    await queue.publish('a', 'b', 'c', 'd');
    await queue.nack(true, 2);

    for (const [max_length, messages] of [
      [3, 2],
      [1, 3],
    ])
      expect(await previewOf(api, Q, { delivery_limit: 0, max_length })).toMatchObject({
        resources: [{ messages }],
      });
  });

  test('T33: the end of a dead-letter route counts the dead letters that wait', async ({ api }) => {
    await newQueue(api, 'full', { max_length: 0, overflow: 'reject-publish' });
    const queue = await newQueue(api, 'q', deadTo('full'));
    await queue.publish('a', 'b', 'c');
    // The first dead letter is already on its way, and keeps its destination.
    await queue.nack(false);
    await queue.nack(false, 2);

    expect(await previewOf(api, Q, { dead_letter_queue: null })).toMatchObject({
      resources: [{ messages: 2, held: 0 }],
    });
  });

  test('T34: expires counts the whole queue, at once if it has been unused for that long', async ({
    api,
  }) => {
    await (await newQueue(api, 'q', { expires: '1D' })).publish('a', 'b');
    await api.clock.advance(HOUR_MS);
    const removal = { kind: 'queue', name: 'q', settings: ['expires'], messages: 2 };

    expect(await previewOf(api, Q, { expires: '2h' })).toEqual(
      only({ ...removal, held: 2, deleted_after: '2h' }),
    );
    expect(await previewOf(api, Q, { expires: '6m' })).toEqual(
      only({ ...removal, deleted_after: '6m' }),
    );
  });
});

plainTest('T33: this file has a case for every setting that can remove messages', () => {
  const removing = (table: RemovingTable): readonly string[] =>
    namesWhere(table, ({ removesIf }) => removesIf !== 'never').toSorted();
  const covered = (cases: readonly (readonly [string, ...unknown[]])[], ...others: string[]) =>
    [...cases.map(([name]) => name), ...others].sort();

  expect(removing(STREAM_FIELDS)).toEqual(
    covered(STREAM_CASES, 'delete_after', 'allow_drop_past_committed'),
  );
  expect(removing(QUEUE_FIELDS)).toEqual(covered(QUEUE_CASES, 'expires', 'dead_letter_exchange'));
  expect(removing(GROUP_FIELDS)).toEqual(
    covered(GROUP_CASES, 'inactive_after', 'on_failure', 'dead_letter_exchange'),
  );
});

describe('policies and imports', () => {
  const SHORT = { pattern: 'logs*', definition: { 'max-length': 1 } };

  test('T33: a policy names each resource that would lose messages, the largest loss first', async ({
    api,
  }) => {
    await fill(api, '/v1/streams/catalog');
    await fill(api, S);
    await ok(api, 'PUT /v1/streams/logs-empty');
    await (await newQueue(api, 'backlog')).publish('a', 'b', 'c');
    const queue = { kind: 'queue', name: 'backlog', messages: 2 };
    const both = { resources: [{ name: 'catalog', messages: 40 }, queue], complete: true };

    expect(await previewOf(api, '/v1/policies/p', SHORT)).toMatchObject(both);
    expect(await dryRun(api, { policies: [{ name: 'p', ...SHORT }] })).toMatchObject(both);
    expect(await previewOf(api, '/v1/operator-policies/p', SHORT)).toMatchObject(both);
    expect(await ok(api, 'GET /v1/policies')).toMatchObject({ items: [] });
  });

  test('T33: deleting or narrowing a policy counts what the next one removes', async ({ api }) => {
    await fill(api, S);
    const keep = { pattern: '', priority: 1, definition: { 'max-age': '1Y' } };
    await ok(api, 'PUT /v1/policies/keep', keep);
    await ok(api, 'PUT /v1/policies/short', { ...SHORT, pattern: '' });
    const expected = only({ settings: ['max_length'], messages: 40 });

    expect(await previewOf(api, '/v1/policies/keep', { ...keep, pattern: '^other' })).toEqual(
      expected,
    );
    expect(await ok(api, 'POST /v1/policies/keep/preview-deletion')).toEqual({
      removals: expected,
    });
    expect(await firstOf(api)).toBe(0);
    await ok(api, 'DELETE /v1/policies/keep');
    expect(await firstOf(api)).toBe(40);
  });

  test('T33: every dry run has the field, and no import', async ({ api }) => {
    await fill(api, S);
    const streams = (max_age: string) => ({ streams: [{ name: 's', max_age }] });

    expect(await dryRun(api, streams('1D'))).toEqual(onlyLater('max_age'));
    expect(await dryRun(api, streams('150min'))).toEqual(
      only({ settings: ['max_age'], messages: 20 }),
    );
    expect(await ok(api, 'POST /v1/definitions', streams('150min'))).not.toHaveProperty('removals');
  });

  test('T33: an import counts what its policy removes before the queue gets its own settings', async ({
    api,
  }) => {
    const queue = await newQueue(api, 'backlog');
    await queue.publish('a', 'b', 'c');
    const definitions = {
      policies: [{ name: 'p', ...SHORT }],
      queues: [{ name: 'backlog', overflow: 'reject-publish' }],
    };

    expect(await dryRun(api, definitions)).toMatchObject({ resources: [{ messages: 2 }] });
    await ok(api, 'POST /v1/definitions', definitions);
    expect(await queue.texts()).toEqual(['c']);
  });

  test('T51: a policy names each other resource whose limit tightens, but not for a limit that its import ends again', async ({
    api,
  }) => {
    await (await newQueue(api, 'backlog')).publish('a', 'b', 'c');
    await newQueue(api, 'logs');
    const policies = [{ name: 'p', ...SHORT }];
    const queues = [{ name: 'logs', overflow: 'reject-publish' }];
    const both = { resources: [{ name: 'backlog' }], later: [{ name: 'logs' }] };

    expect(await previewOf(api, '/v1/policies/p', SHORT)).toMatchObject(both);
    expect(await dryRun(api, { policies })).toMatchObject(both);
    expect(await dryRun(api, { policies, queues })).toMatchObject({ ...both, later: [] });
  });

  test('T35: no resource is read after 10 seconds', async ({ api }) => {
    const names = Array.from({ length: 40 }, (_, at) => `s${at}`);
    await ok(api, 'POST /v1/definitions', { streams: names.map((name) => ({ name })) });
    const tighter = { streams: names.map((name) => ({ name, delete_after: '1h' })) };
    for (const name of names) await ok(api, `POST /v1/streams/${name}/messages`, TEN);
    const { log } = api.components;
    const segments = log.segments.bind(log);
    const afterStall = (ms: number): Promise<unknown> => {
      let stall: Promise<unknown> | undefined;
      log.segments = async (query) => {
        stall ??= api.clock.advance(ms);
        await stall;
        return await segments(query);
      };
      return dryRun(api, tighter);
    };

    expect(await afterStall(9_999)).toMatchObject({ resources: { length: 40 }, complete: true });
    expect(await afterStall(10_000)).toMatchObject({ resources: { length: 32 }, complete: false });
  });

  test('T35: a resource that cannot be read makes a dry run incomplete, not fail', async ({
    api,
  }) => {
    await fill(api, S);
    api.components.log.segments = () => Promise.reject(unavailableError('down'));

    expect(await dryRun(api, { streams: [{ name: 's', max_length: 1 }] })).toEqual({
      resources: [],
      later: [],
      complete: false,
    });
  });
});

test('T35: a preview needs the permission of its change, and shows only what the caller may read', async () => {
  const { json, status } = await securedApi();
  for (const name of ['mine', 'secret']) {
    await json(ALL_SCOPES, `PUT /v1/queues/${name}`, {});
    await json(ALL_SCOPES, `POST /v1/queues/${name}/messages`, TEN);
  }
  const limit = { max_length: 1 };
  const policy = { pattern: '', definition: limit };

  expect(await status('read:*/*', 'POST /v1/queues/mine/preview', limit)).toBe(403);
  expect(await status(ALL_SCOPES, 'POST /v1/policies/p/preview', policy)).toBe(403);
  expect(await status('tag:policymaker', 'POST /v1/operator-policies/p/preview', policy)).toBe(403);
  expect(await json('configure:*/*', 'POST /v1/queues/secret/preview', limit)).toEqual({
    removals: { resources: [], later: [], complete: false },
  });
  expect(
    await json('tag:policymaker read:*/mine', 'POST /v1/policies/p/preview', policy),
  ).toMatchObject({
    removals: { resources: [{ name: 'mine' }], complete: false },
  });
  expect(await json('tag:administrator', 'POST /v1/policies/p/preview', policy)).toMatchObject({
    removals: { resources: [{ name: 'mine' }, { name: 'secret' }], complete: true },
  });
});
