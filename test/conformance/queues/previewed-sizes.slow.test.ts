/** The preview of a queue's limits agrees with the change, whatever the sizes and states of the messages. */
import { describe, expect } from 'vitest';
import type { Api, LocalApi } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { elapse, newQueue, ok } from '../../support/queues/queue-steps.ts';
import { seededRandom } from '../../support/seeded-random.ts';

interface Removals {
  readonly resources: readonly { readonly messages: number }[];
  readonly later: readonly object[];
  readonly complete: boolean;
}

interface Dice {
  below(end: number): number;
  /** The fields in one case of three, and otherwise none. */
  sometimes(fields: object): object;
}

const test = inProcess('its hand on the clock');
const Q = '/v1/queues/q';
const MINUTE_MS = 60_000;
const SEEDS = Array.from({ length: IS_FULL ? 400 : 40 }, (_, at) => at + 1);

function sized(count: number, bytes: number): readonly object[] {
  return Array.from({ length: count }, () => ({ text: 'x'.repeat(bytes) }));
}

async function removalsOf(api: Api, line: string, body: object): Promise<Removals> {
  return (await ok<{ removals: Removals }>(api, line, body)).removals;
}

function previewOf(api: Api, change: object): Promise<Removals> {
  return removalsOf(api, `POST ${Q}/preview`, change);
}

async function depthOf(api: Api): Promise<number> {
  return (await ok<{ depth: number }>(api, `GET ${Q}`)).depth;
}

/** Calls `onRead` with the bytes of each read of messages. */
function watchReads(api: LocalApi, onRead: (bytes: number) => unknown): void {
  const { log } = api.components;
  const readChunks = log.readChunks.bind(log);
  log.readChunks = async (range) => {
    const chunks = await readChunks(range);
    await onRead(chunks.reduce((sum, { bytes }) => sum + bytes, 0));
    return chunks;
  };
}

function diceOf(seed: number): Dice {
  const random = seededRandom(seed * 1_000_003);
  const below = (end: number): number => Math.floor(random() * end);
  return { below, sometimes: (fields) => (below(3) === 0 ? fields : {}) };
}

/** Publishes messages of uneven sizes. Then acknowledges, requeues or postpones some, or leaves them leased. */
async function useAtRandom(
  queue: Awaited<ReturnType<typeof newQueue>>,
  { below, sometimes }: Dice,
): Promise<void> {
  const messages = Array.from({ length: 1 + below(60) }, () => ({
    text: 'x'.repeat(below(10) === 0 ? below(5_000) : below(50)),
    key: `k${below(4)}`,
    properties: { priority: below(4) },
    ...sometimes({ headers: { note: 'y'.repeat(below(200)) } }),
  }));
  await queue.publish(...messages);
  for (let claims = below(4); claims > 0; claims--) {
    const { claim } = await queue.receive({ max: 1 + below(8) });
    const outcome = claim ? below(4) : undefined;
    if (outcome === 0) await queue.post('ack', { claim });
    if (outcome === 1) await queue.post('nack', { claim, requeue: true });
    if (outcome === 2) await queue.post('nack', { claim, delay: '1h' });
  }
}

describe.for(['embedded', 'aws'] as const)('on the %s store', (store) => {
  test.override({ apiOptions: { store } });

  test('T50: large messages behind short ones count, also for a policy and an import', async ({
    api,
  }) => {
    const queue = await newQueue(api, 'q');
    await queue.publish(...sized(40, 10));
    for (let batch = 0; batch < 6; batch++) await queue.publish(...sized(10, 20_480));
    const limit = { max_length_bytes: '200kB' };
    const expected = { resources: [{ name: 'q', messages: 91 }], later: [], complete: true };

    expect(await previewOf(api, limit)).toMatchObject(expected);
    expect(
      await removalsOf(api, 'POST /v1/policies/p/preview', { pattern: '^q', definition: limit }),
    ).toMatchObject(expected);
    expect(
      await removalsOf(api, 'POST /v1/definitions?dry_run=true', {
        queues: [{ name: 'q', ...limit }],
      }),
    ).toMatchObject(expected);
    expect(await queue.change(limit)).toMatchObject({ depth: 9 });
  });

  test('T50: a few large messages among many short ones count', async ({ api }) => {
    const queue = await newQueue(api, 'q');
    for (let batch = 0; batch < 20; batch++)
      await queue.publish(...sized(49, 300), ...sized(1, 100_000));
    const limit = { max_length_bytes: '1MB' };
    const { resources } = await previewOf(api, limit);
    await queue.change(limit);

    expect(resources).toMatchObject([{ messages: 1_000 - (await depthOf(api)) }]);
  });

  test('T50: a queue whose storage fits the limit loses nothing, and is not read', async ({
    api,
  }) => {
    const queue = await newQueue(api, 'q');
    await queue.publish(...sized(40, 20_000));
    await queue.publish(...sized(1_000, 10));
    let reads = 0;
    watchReads(api, () => reads++);
    const limit = { max_length_bytes: '900kB' };

    expect(await previewOf(api, limit)).toMatchObject({ resources: [], complete: true });
    expect(reads).toBe(0);
    expect(await queue.change(limit)).toMatchObject({ depth: 1_040 });
  });

  test('T50: nor is a queue read whose own count of its bytes fits the limit', async ({ api }) => {
    const queue = await newQueue(api, 'q', { max_length_bytes: '1MB' });
    await queue.publish('held', ...sized(10, 20_000), 'waiting');
    await queue.receive({ max: 1 });
    await queue.post('ack', { claim: (await queue.receive({ max: 10 })).claim });
    let reads = 0;
    watchReads(api, () => reads++);

    expect(await previewOf(api, { max_length_bytes: '1kB' })).toMatchObject({ resources: [] });
    expect(reads).toBe(0);
  });

  test('T50: a count that runs out of time is incomplete, and never a certain zero', async ({
    api,
  }) => {
    const queue = await newQueue(api, 'q');
    for (let batch = 0; batch < 10; batch++) await queue.publish(...sized(100, 100));
    watchReads(api, () => api.clock.advance(5_000));
    const limit = { max_length_bytes: '90kB' };

    expect(await previewOf(api, limit)).toEqual({ resources: [], later: [], complete: false });
    expect(await previewOf(api, { ...limit, max_length: 990 })).toMatchObject({
      resources: [{ messages: 10 }],
      complete: false,
    });
  });

  test('T50: so is a count of retries that runs out of time, which max_length does not need', async ({
    api,
  }) => {
    const queue = await newQueue(api, 'q', { backoff: { base: '1h', cap: '1h' } });
    await queue.publish('a', 'b', 'c');
    await queue.nack(true, 2);
    const { groups } = api.components;
    const rows = groups.rows.bind(groups);
    groups.rows = async (group, query) => {
      if (query.kind === 'parked') await api.clock.advance(10_000);
      return await rows(group, query);
    };

    expect(await previewOf(api, { delivery_limit: 5 })).toMatchObject({
      later: [],
      complete: false,
    });
    expect(await previewOf(api, { max_length: 1 })).toMatchObject({
      resources: [{ messages: 2 }],
      complete: true,
    });
  });

  test('T50: a small limit reads only a small part of a long queue', async ({ api }) => {
    const queue = await newQueue(api, 'q');
    for (let batch = 0; batch < 100; batch++) await queue.publish(...sized(10, 1_000));
    let bytes = 0;
    watchReads(api, (more) => {
      bytes += more;
    });

    expect(await previewOf(api, { max_length_bytes: '5500B' })).toMatchObject({
      resources: [{ messages: 995 }],
    });
    expect(bytes).toBeLessThan(1_000_000 / 4);
  });

  test('T50: messages whose lease has ended wait again, and so can go', async ({ api }) => {
    const queue = await newQueue(api, 'q', { lease: '1s' });
    await queue.publish(...sized(3, 100));
    await queue.receive({ max: 3 });
    await api.clock.advance(MINUTE_MS);
    const limit = { max_length_bytes: 150 };

    expect(await previewOf(api, limit)).toMatchObject({ resources: [{ messages: 2 }] });
    expect(await queue.change(limit)).toMatchObject({ depth: 1 });
  });

  test('T51: a TTL that no message has reached is named as a later loss', async ({ api }) => {
    const queue = await newQueue(api, 'q');
    await queue.publish(...sized(100, 10));

    expect(await previewOf(api, { message_ttl: '10s' })).toEqual({
      resources: [],
      later: [{ kind: 'queue', name: 'q', settings: ['message_ttl'] }],
      complete: true,
    });
    expect(await queue.change({ message_ttl: '10s' })).toMatchObject({ depth: 100 });
    await elapse(api, 10_000);
    expect(await depthOf(api)).toBe(0);
  });

  test('T51: so is a length that delayed messages will exceed', async ({ api }) => {
    const queue = await newQueue(api, 'q');
    const messages = sized(100, 10).map((message) => ({ ...message, delay_ms: MINUTE_MS }));
    await queue.publish(...messages);

    expect(await previewOf(api, { max_length: 10 })).toEqual({
      resources: [],
      later: [{ kind: 'queue', name: 'q', settings: ['max_length'] }],
      complete: true,
    });
    expect(await queue.change({ max_length: 10 })).toMatchObject({ depth: 0 });
    await api.clock.advance(MINUTE_MS);
    await api.release();
    expect(await depthOf(api)).toBe(10);
  });

  test.for(SEEDS)('T50: the preview of random queue %i is exact', async (seed, { api }) => {
    const dice = diceOf(seed);
    const { below, sometimes } = dice;
    const queue = await newQueue(api, 'q', {
      lease: '12h',
      ...[{}, { max_priority: 3 }, { fairness: 'key' }][below(3)],
      ...sometimes({ limits_apply_to: 'waiting' }),
      ...sometimes({ max_length_bytes: '10MB' }),
    });
    const minutes = 1 + below(6);
    for (let minute = 0; minute < minutes; minute++) {
      await useAtRandom(queue, dice);
      await elapse(api, MINUTE_MS);
    }
    const change = {
      max_length_bytes: below(8_000 * minutes),
      ...sometimes({ max_length: below(40 * minutes) }),
      ...sometimes({ message_ttl: `${1 + below(6)}min` }),
      ...sometimes({ limits_apply_to: below(2) === 0 ? 'all' : 'waiting' }),
    };
    const depth = await depthOf(api);
    const { resources, later, complete } = await previewOf(api, change);
    await queue.change(change);
    const removed = depth - (await depthOf(api));

    expect({ counts: resources.map(({ messages }) => messages), complete }).toEqual({
      counts: removed > 0 ? [removed] : [],
      complete: true,
    });
    expect(later).toHaveLength(removed > 0 ? 0 : 1);
  });
});
