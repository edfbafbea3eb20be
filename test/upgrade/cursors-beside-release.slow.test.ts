/** Readers of the last release and of this build, against both builds on one in-memory table. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { createApi } from '../support/api.ts';
import { all, clientOf, fetchOf, take } from '../support/client/client-api.ts';
import { store, storedOf } from '../support/consumers/consumer-steps.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { isUnavailable, LAST_RELEASE, unpackRelease } from './released-build.ts';

const STREAM = '/v1/streams/s';
const C = { stream: 's', name: 'c' };
const offsetsOf = (messages) => Array.from(messages, ({ offset }) => offset);

describe.skipIf(isUnavailable(LAST_RELEASE))('beside the last release', () => {
  let folder: ReturnType<typeof unpackRelease>;
  let released: { createApi: typeof createApi; clientOf: typeof clientOf };

  beforeAll(async () => {
    folder = unpackRelease(LAST_RELEASE, [
      'lib',
      'package.json',
      'test/support',
      'test/simulation',
    ]);
    const load = (path) => import(pathToFileURL(join(folder.path, 'test/support', path)).href);
    released = { ...(await load('api.ts')), ...(await load('client/client-api.ts')) };
  }, 120_000);

  afterAll(() => folder[Symbol.dispose]());

  /** Each publish has the keys a, b, a, b. */
  async function setUp() {
    const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
    const [older, newer] = [released.createApi, createApi].map((one) => one({ store: 'aws', aws }));
    onTestFinished(async () => {
      expect([...older.errors, ...newer.errors]).toEqual([]);
      await Promise.all([older.close(), newer.close()]);
    });
    async function publish(through = older) {
      await Promise.all([older, newer].map((api) => api.clock.advance(1)));
      const messages = [...'abab'].map((key) => ({ key, text: key }));
      await ok(through, `POST ${STREAM}/messages?create=true`, { messages });
    }
    await publish();
    return { older, newer, publish };
  }

  test.for([
    { client: 'older', builds: ['newer'] },
    { client: 'newer', builds: ['older'] },
    { client: 'older', builds: ['newer', 'older'] },
    { client: 'newer', builds: ['newer', 'older'] },
    { client: 'newer', builds: ['newer', 'older', 'older'] },
  ])('U1 O27 C15: the $client client reads, commits and acks through $builds', async (given) => {
    const rig = await setUp();
    const [warnings, statuses] = [[], []];
    const client = (given.client === 'older' ? released.clientOf : clientOf)(rig.newer, {
      onWarning: (warning) => warnings.push(warning),
      async fetch(input, init) {
        const build = given.builds[statuses.push(0) % given.builds.length];
        const response = await fetchOf(rig[build])(input, init);
        statuses[statuses.lastIndexOf(0)] = response.status;
        return response;
      },
    });
    async function consume(pageMessages) {
      const pages = await all(client.consume({ ...C, key: 'a', stopWhenIdle: true, pageMessages }));
      return pages.flatMap((page) => offsetsOf(page.messages));
    }

    expect(await consume(100)).toEqual([0, 2]);
    await rig.publish();
    expect(await consume(1)).toEqual([4, 6]);
    await rig.publish();
    expect(await consume(100)).toEqual([8, 10]);
    expect(await storedOf(rig.newer, 'c')).toBe(12);

    await store(rig.older, 'c', 5);
    const read = await all(client.read({ stream: 's', consumer: 'c', key: 'a', pageBytes: 1 }));
    expect(offsetsOf(read)).toEqual([6, 8, 10]);
    expect(await client.consumer(C).ack(10)).toBe(11);

    const follower = client.follow({ stream: 's', from: 11 });
    await take(follower, 1);
    const live = take(follower, 4);
    // Each build wakes only its own readers.
    for (const build of [rig.newer, rig.older]) await rig.publish(build);
    expect(offsetsOf(await live)).toEqual([12, 13, 14, 15]);
    await follower.return();
    expect(warnings).toEqual([]);
    // Only a cursor that one build gave and the other got costs a second request.
    if (given.builds.length === 1) expect(statuses).not.toContain(400);
  });

  test('U1 O27: a saved cursor continues on the last release', async () => {
    const { older, newer } = await setUp();
    const [{ cursor }] = await all(clientOf(newer).pages({ stream: 's', limit: 3 }));

    expect(offsetsOf(await all(clientOf(older).read({ stream: 's', from: cursor })))).toEqual([3]);
  });

  test('U1 C15: the last release keeps a selection when it commits, and ends it with a seek', async () => {
    const { older, newer } = await setUp();
    const status = async (key) =>
      (await newer.call(`GET ${STREAM}/messages?consumer=c&key=${key}&commit=4`)).status;
    await ok(newer, `GET ${STREAM}/messages?consumer=c&key=a&commit=1`);
    await ok(older, `GET ${STREAM}/messages?consumer=c&key=a&commit=2`);
    expect(await status('b')).toBe(409);

    await store(older, 'c', 2);
    expect([await status('b'), await status('a')]).toEqual([200, 409]);
    await older.maintain();
    expect(await storedOf(older, 'c')).toBe(4);
  });

  test('U1 O29: each build resumes the event streams of the other', async () => {
    const { older, newer } = await setUp();
    const events = (api, limit, headers) =>
      api.call(`GET ${STREAM}/messages?as=sse&limit=${limit}`, { headers });

    for (const [one, other] of [
      [older, newer],
      [newer, older],
    ]) {
      const [, id] = /^id: (.+)$/m.exec((await events(one, 1)).text);
      expect((await events(other, 2, { 'last-event-id': id })).text).toContain('"offset":1');
    }
  });
});
