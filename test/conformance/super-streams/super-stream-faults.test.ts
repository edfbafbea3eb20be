/** Super streams when the store fails for one partition or for all. */
import { describe, expect } from 'vitest';
import type { StreamName } from '../../../lib/core/log/ids.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { superStreamName } from '../../contract/super-streams/super-stream-contract.ts';
import type { LocalApi } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { createApiOn } from '../../support/faulty-api.ts';
import { describeAnswer } from '../../support/http/described-answer.ts';
import { told } from '../../support/publish/publish-steps.ts';
import {
  declareSuper,
  keyed,
  outcomesIn,
  sendSuper,
  superStreamPath,
  textsIn,
} from '../../support/super-streams/super-stream-steps.ts';

const test = inProcess('faults in the store');

const failure = (sideEffects: 'none' | 'possible') =>
  new StoreError('inside', { kind: 'timeout', sideEffects });

/** Commits each partition separately. Commits to the partitions in `broken` fail. */
function openBroken(broken: Map<string, 'none' | 'possible'>): LocalApi {
  return createApiOn(
    (log) => ({
      ...log,
      commit: async (appends) => {
        const effects = appends.map(({ stream }) => broken.get(stream)).find(Boolean);
        if (effects !== undefined) throw failure(effects);
        return await log.commit(appends);
      },
    }),
    { store: 'aws' },
  );
}

/** To partitions 1, 0, 1, 2, 0, 2. */
const SIX = keyed('hello1', 'hello2', 'hello3', 'hello4', 'hello5', 'hello6');
const NAMED = { messages: SIX, publisher: 'p', publishing_id: 1 };

describe('a failing partition', () => {
  test('SS5 D2: is reported, and retrying a named publish stores the missing messages', async () => {
    const broken = new Map([['o-2', 'none' as const]]);
    const api = openBroken(broken);
    await declareSuper(api, 'o', { partitions: 3 });
    expect(told(await sendSuper(api, 'o', NAMED))).toMatchObject({
      status: 503,
      retryable: true,
      partitions: [
        { partition: 0, outcome: 'stored', stored: 2 },
        { partition: 1, outcome: 'stored', stored: 2 },
        { partition: 2, stream: 'o-2', outcome: 'failed', code: 'store_timeout', stored: 0 },
      ],
      message: expect.stringContaining('publisher'),
    });
    expect(api.errors).toMatchObject([
      { event: 'partition_failed', super_stream: 'o' },
      { event: 'request_failed' },
    ]);
    broken.clear();
    expect(outcomesIn(await sendSuper(api, 'o', NAMED))).toEqual([
      [0, 'duplicate', 0, 2],
      [1, 'duplicate', 0, 2],
      [2, 'stored', 2, 0],
    ]);
    expect(await textsIn(api, 'o-0')).toEqual(['hello2', 'hello5']);
    expect(await textsIn(api, 'o-1')).toEqual(['hello1', 'hello3']);
    expect(await textsIn(api, 'o-2')).toEqual(['hello4', 'hello6']);
  });

  test('SS5 P7: makes the retry of an unnamed publish unsafe', async () => {
    const api = openBroken(new Map([['o-2', 'none' as const]]));
    await declareSuper(api, 'o', { partitions: 3 });
    expect(told(await sendSuper(api, 'o', SIX))).toMatchObject({
      status: 409,
      retryable: false,
      message: expect.stringContaining('store duplicates'),
    });
  });

  test.for(['key_field=user', 'key_field=user&messages_field=batch'])(
    'IN76: asks a producer with %s to retry',
    async (query) => {
      const api = openBroken(new Map([['o-2', 'none' as const]]));
      await declareSuper(api, 'o', { partitions: 3 });
      const events = SIX.map(({ key }) => ({ user: key }));
      const body = query.includes('batch') ? { batch: events } : events;
      const answer = await api.call(`POST ${superStreamPath('o')}/messages?${query}`, { body });
      expect(told(answer)).toMatchObject({
        status: 503,
        retryable: true,
        side_effects: 'possible',
        partitions: [{ outcome: 'stored' }, { outcome: 'stored' }, { outcome: 'failed' }],
      });
      expect(answer.headers.has('retry-after')).toBe(true);
    },
  );

  test('SS5 P7: fails the request when all partitions fail, with the worst side effects', async () => {
    const api = openBroken(
      new Map([
        ['o-0', 'none' as const],
        ['o-1', 'possible' as const],
        ['o-2', 'none' as const],
      ]),
    );
    await declareSuper(api, 'o', { partitions: 3 });
    expect(told(await sendSuper(api, 'o', NAMED))).toMatchObject({
      status: 503,
      code: 'store_timeout',
      side_effects: 'possible',
    });
    expect(told(await sendSuper(api, 'o', keyed('hello2')))).toMatchObject({
      status: 503,
      side_effects: 'none',
    });
  });
});

describe('a name reserved by an incomplete super stream', () => {
  test('SS1: cannot be declared as a stream', async () => {
    const api = createApiOn((log) => log);
    Object.assign(api.components.catalog, { create: async () => false });
    Object.assign(api.components.superStreams, { reserving: async () => 'o' });
    expect(told(await api.call('PUT /v1/streams/o-1'))).toMatchObject({
      status: 409,
      code: 'name_taken',
      stream: 'o-1',
      side_effects: 'none',
    });
  });

  test('SS1 P12: cannot be created by a publish', async () => {
    const taken = { kind: 'reject', code: 'name_taken' } as const;
    const api = createApiOn((log) => ({
      ...log,
      commit: async (appends) => appends.map(() => taken),
    }));
    const response = await api.call('POST /v1/streams/o-1/messages?create=true', { body: 'a' });
    expect(told(response)).toMatchObject({ status: 409, code: 'name_taken', stream: 'o-1' });
  });

  test('SS1: cannot be declared as another super stream', async () => {
    const api = createApiOn((log) => log);
    const create = async () => ({ kind: 'in_progress' });
    Object.assign(api.components.superStreams, { create });
    expect(await declareSuper(api, 'o', { partitions: 2 })).toMatchObject({
      status: 409,
      code: 'name_taken',
      super_stream: 'o',
    });
  });
});

describe('deleting a super stream', () => {
  test.for(['embedded', 'aws'] as const)(
    'SS5 T13: and recreating it routes publishes correctly despite a stale cache (%s)',
    async (store) => {
      const api = createApiOn((log) => log, { store });
      await declareSuper(api, 'o', { partitions: 3 });
      const { superStreams } = api.components;
      const old = await superStreams.recall(superStreamName('o'));
      await api.call(`DELETE ${superStreamPath('o')}`);
      Object.assign(superStreams, { recall: async () => old });
      expect(told(await sendSuper(api, 'o', SIX))).toMatchObject({
        status: 404,
        code: 'super_stream_not_found',
      });
      await declareSuper(api, 'o', { partitions: 2 });
      expect(told(await sendSuper(api, 'o', SIX))).toMatchObject({ status: 200, stored: 6 });
    },
  );

  test('SS1: lists the partitions that remain after a failure, and can be retried', async () => {
    const api = createApiOn((log) => log);
    await declareSuper(api, 'o', { partitions: 3 });
    const { superStreams } = api.components;
    const remove = superStreams.remove.bind(superStreams);
    const partitions = ['o-1' as StreamName];
    const remaining = async () => {
      return { kind: 'remaining' as const, partitions, cause: failure('possible') };
    };
    Object.assign(superStreams, { remove: remaining });
    expect(told(await api.call(`DELETE ${superStreamPath('o')}`))).toMatchObject({
      status: 503,
      code: 'store_timeout',
      remaining: ['o-1'],
      side_effects: 'possible',
      retryable: true,
    });
    Object.assign(superStreams, { remove });
    expect((await api.call(`DELETE ${superStreamPath('o')}`)).status).toBe(204);
    expect((await api.call(`DELETE ${superStreamPath('o')}`)).status).toBe(404);
  });

  test('SS1: wakes readers waiting on its partitions', async () => {
    const api = createApiOn((log) => log);
    await declareSuper(api, 'o', { partitions: 2 });
    const waiting = api.call('GET /v1/streams/o-1/messages?from=next&wait=20');
    await api.call('GET /v1/streams/o-1');
    await api.call(`DELETE ${superStreamPath('o')}`);
    expect((await waiting).status).toBe(404);
  });
});

test('PUT of a concurrently deleted super stream matches the OpenAPI document', async () => {
  const api = createApiOn((log) => ({ ...log, tail: () => Promise.resolve(undefined) }));
  const line = 'PUT /v1/super-streams/o';
  const response = await api.call(line, { body: { partitions: 2 } });

  expect([response.status, ...describeAnswer(line, response).faults]).toEqual([404]);
});
