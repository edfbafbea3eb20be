/** `publisher()` on a super stream. */
import { describe, expect, onTestFinished } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import type { Api } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { clientOf, fetchOf, interceptedFetch } from '../../support/client/client-api.ts';
import { createApiOn } from '../../support/faulty-api.ts';
import { declareSuper, keyed, textsIn } from '../../support/super-streams/super-stream-steps.ts';

/** To partitions 1, 0, 1, 2, 0, 2. */
const SIX = keyed('hello1', 'hello2', 'hello3', 'hello4', 'hello5', 'hello6');
const STORED = [
  ['hello2', 'hello5'],
  ['hello1', 'hello3'],
  ['hello4', 'hello6'],
];

const partitionTexts = (api: Api) => Promise.all([0, 1, 2].map((at) => textsIn(api, `o-${at}`)));

/** Each message's result, or its error. */
function publishAll(publisher, messages: readonly object[] = SIX) {
  return Promise.all(messages.map((message) => publisher.publish(message).catch((error) => error)));
}

test('LR60 SS15: each message resolves with its partition and offset', async ({ api }) => {
  await declareSuper(api, 'o', { partitions: 3 });
  const publisher = clientOf(api).superStream('o').publisher();
  const delayed = { text: 'later', key: 'hello1', delay: '1h' };

  const results = await publishAll(publisher, [delayed, ...SIX]);
  expect(results.map(({ outcome, partition, offset }) => [outcome, partition, offset])).toEqual([
    ['held', 1, undefined],
    ['stored', 1, 0],
    ['stored', 0, 0],
    ['stored', 1, 1],
    ['stored', 2, 0],
    ['stored', 0, 1],
    ['stored', 2, 1],
  ]);
  expect(await partitionTexts(api)).toEqual(STORED);
});

test('LR60 D2: a named publisher stores each message once after a lost response, and continues after the highest id', async ({
  api,
}) => {
  await declareSuper(api, 'o', { partitions: 3 });
  let publishes = 0;
  const fetch: typeof globalThis.fetch = async (url, init) => {
    const response = await fetchOf(api)(url, init);
    if (init?.method === 'POST' && ++publishes === 1) throw new TypeError('connection reset');
    return response;
  };
  const open = () => clientOf(api, { fetch }).publisher({ superStream: 'o', name: 'p' });

  expect(await publishAll(open())).toMatchObject(SIX.map(() => ({ outcome: 'duplicate' })));
  expect(await partitionTexts(api)).toEqual(STORED);
  expect(await open().publish({ text: 'next', key: 'hello1' })).toMatchObject({
    outcome: 'stored',
    publishingId: 6,
  });
});

test('LR60: a second publisher of the same name fails instead of losing a message', async ({
  api,
}) => {
  await declareSuper(api, 'o', { partitions: 3 });
  const [first, second] = [1, 2].map(() => clientOf(api).superStream('o').publisher({ name: 'p' }));
  await publishAll(first, keyed('hello1'));
  await publishAll(second, keyed('hello1'));

  expect(await publishAll(first, keyed('hello1', 'hello2'))).toMatchObject([
    { code: 'name_in_use' },
    { outcome: 'stored' },
  ]);
});

test.for([
  [{ partitions: 1 }, 'key_required'],
  [{ binding_keys: ['eu'] }, 'no_route'],
] as const)(
  'LR60: with %o, messages without a partition fail together',
  async ([layout, code], { api }) => {
    await declareSuper(api, 'o', layout);
    let requests = 0;
    const fetch = interceptedFetch(api, () => void requests++);
    const publisher = clientOf(api, { fetch }).publisher({ superStream: 'o' });
    const good = { text: 'a', key: 'k', routingKey: 'eu' };

    const results = await publishAll(publisher, [{ text: 'x' }, good, { text: 'y' }]);
    expect(results).toMatchObject([{ code }, { outcome: 'stored' }, { code }]);
    expect(requests).toBe(2);
  },
);

test.for([
  [{ stream: 's' }, 'superStream'],
  [{ create: true }, 'create'],
  [{ fencingToken: 't' }, 'fencingToken'],
] as const)('LR60: a super stream with %o is refused', ([options, field], { api }) => {
  expect(() => clientOf(api).publisher({ superStream: 'o', ...options })).toThrow(
    expect.objectContaining({ details: { field } }),
  );
});

test.for([false, true])(
  'LR61 M20: a reused key repeats no message of another partition, with keepFirst %s',
  async (keepFirst, { api }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    const publisher = clientOf(api).publisher({ superStream: 'o', keepFirst });
    const first = { text: 'first', key: 'hello4', idempotencyKey: 'k' };
    await publisher.publish(first);
    const delayed = { text: 'later', key: 'hello1', delay: '1h' };

    expect(
      await publishAll(publisher, [{ ...first, text: 'other' }, delayed, ...SIX]),
    ).toMatchObject([
      keepFirst ? { outcome: 'duplicate' } : { code: 'idempotency_key_reused' },
      { outcome: 'held' },
      ...SIX.map(() => ({ outcome: 'stored' })),
    ]);
    expect(await partitionTexts(api)).toEqual(STORED.with(2, ['first', 'hello4', 'hello6']));
  },
);

describe('a failing partition', () => {
  const faultyTest = inProcess('faults in the store');

  /** The first commits to partition 2 fail, after they are stored if their effects are `possible`. */
  async function openFailing(sideEffects: 'none' | 'possible', count = 2) {
    let failures = 0;
    const api = createApiOn(
      (log) => ({
        ...log,
        async commit(appends) {
          if (appends[0]?.stream !== 'o-2' || ++failures > count) return await log.commit(appends);
          if (sideEffects === 'possible') await log.commit(appends);
          throw new StoreError('inside', { kind: 'timeout', sideEffects });
        },
      }),
      { store: 'aws' },
    );
    onTestFinished(() => api.close());
    await declareSuper(api, 'o', { partitions: 3 });
    return api;
  }

  faultyTest.for([
    ['none', undefined],
    ['none', 'p'],
    ['possible', 'p'],
  ] as const)(
    'LR61: with effects %s and the name %s, gets each message once and in order',
    async ([sideEffects, name]) => {
      const api = await openFailing(sideEffects);
      const publisher = clientOf(api).publisher({ superStream: 'o', name, maxBatch: 4 });

      const results = await publishAll(publisher);
      expect(results.map(({ offset }) => offset)).toEqual([0, 0, 1, 0, 1, 1]);
      expect(await partitionTexts(api)).toEqual(STORED);
    },
  );

  faultyTest('LR61 D2: takes its own stored ids for duplicates after one failure', async () => {
    const api = await openFailing('possible', 1);

    const results = await publishAll(clientOf(api).publisher({ superStream: 'o', name: 'p' }));
    expect(results.map(({ outcome, code }) => outcome ?? code)).toEqual([
      'stored',
      'stored',
      'stored',
      'duplicate',
      'stored',
      'duplicate',
    ]);
    expect(await partitionTexts(api)).toEqual(STORED);
  });

  faultyTest('LR61 P7: without a name, fails only the messages that it may have', async () => {
    const api = await openFailing('possible');
    const messages = SIX.with(5, { ...SIX[5], idempotencyKey: 'k' });

    const results = await publishAll(clientOf(api).publisher({ superStream: 'o' }), messages);
    expect(results.map(({ outcome, sideEffects }) => outcome ?? sideEffects)).toEqual([
      'stored',
      'stored',
      'stored',
      'possible',
      'stored',
      'duplicate',
    ]);
    expect(await partitionTexts(api)).toEqual(STORED);
  });
});
