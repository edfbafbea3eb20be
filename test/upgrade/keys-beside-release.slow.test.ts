/** Idempotency keys between the last release and this build: on one table, and each client against the other service. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { createApi } from '../support/api.ts';
import { fileInProcess } from '../support/api-test.ts';
import { clientOf } from '../support/client/client-api.ts';
import { isUnavailable, LAST_RELEASE, unpackRelease } from './released-build.ts';

const PUBLISH = 'POST /v1/streams/s/messages?create=true';
/** More than a journal keeps. */
const KEYS = Array.from({ length: 60 }, (_, at) => `${at}`);

fileInProcess('a server of its own');

describe.skipIf(isUnavailable(LAST_RELEASE))('beside the last release', () => {
  let [folder, release] = [null, null];

  beforeAll(async () => {
    folder = unpackRelease(LAST_RELEASE, [
      'lib',
      'package.json',
      'test/support',
      'test/simulation',
    ]);
    const load = (path) => import(pathToFileURL(join(folder.path, path)).href);
    release = { ...(await load('test/support/api.ts')), ...(await load('lib/client/connect.ts')) };
  }, 120_000);

  afterAll(() => folder[Symbol.dispose]());

  function start() {
    const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
    const [older, newer] = [release.createApi, createApi].map((build) =>
      build({ store: 'aws', aws }),
    );
    onTestFinished(async () => {
      await Promise.all([older.close(), newer.close()]);
      expect([older.errors, newer.errors]).toEqual([[], []]);
    });
    return { older, newer };
  }

  test('LR62: a publisher of a super stream works against the last release', async () => {
    const { older } = start();
    await older.call('PUT /v1/super-streams/o', { body: { partitions: 3 } });
    const client = clientOf(older);
    const [first, second] = [1, 2].map(() => client.publisher({ superStream: 'o', name: 'p' }));
    const send = (publisher, extra = {}) =>
      Promise.all(
        ['hello1', 'hello2'].map((key) =>
          publisher.publish({ text: key, key, ...extra }).catch(({ code }) => ({ code })),
        ),
      );
    const both = (result) => [result, result];

    expect(await send(first)).toMatchObject(both({ outcome: 'stored', offset: undefined }));
    await send(second, { idempotencyKey: 'k' });
    expect(await send(second, { idempotencyKey: 'k' })).toMatchObject(
      both({ outcome: 'duplicate' }),
    );
    expect(await send(first)).toEqual(both({ code: 'name_in_use' }));
  });

  /** Its requests go to the services in turn. */
  function streamOn(connectTo, ...apis) {
    let turn = 0;
    const fetch = async (url, { method, headers, body }) => {
      const { pathname, search } = new URL(url);
      const api = apis[turn++ % apis.length];
      const reply = await api.call(`${method} ${pathname}${search}`, {
        headers: Object.fromEntries(new Headers(headers)),
        body,
      });
      return new Response(reply.bytes, reply);
    };
    return connectTo({ url: 'http://127.0.0.1', fetch }).stream('s');
  }

  const publish = async (api, key, text) =>
    (await api.call(PUBLISH, { body: { messages: [{ text, idempotency_key: key }] } })).json();

  test('U1 M16: a repeat is a duplicate whichever build stored or spilled its key', async () => {
    const { older, newer } = start();
    for (const key of KEYS) await publish(key % 3 ? newer : older, key, key);

    for (const api of [older, newer])
      for (const key of KEYS) expect(await publish(api, key, key)).toMatchObject({ duplicates: 1 });
  });

  test('U1 M16: only a key that this build recorded refuses another message', async () => {
    const { older, newer } = start();
    await publish(older, 'old', 'a');
    await publish(newer, 'new', 'a');

    expect([
      await publish(newer, 'old', 'b'),
      await publish(older, 'new', 'b'),
      await publish(newer, 'new', 'b'),
    ]).toMatchObject([{ duplicates: 1 }, { duplicates: 1 }, { code: 'idempotency_key_reused' }]);
  });

  test('U1 M5: a digest in the journal does not count as deduplication values', async () => {
    const { older, newer } = start();
    await older.call('PUT /v1/streams/s', {
      body: { deduplication: { header: 'id', cache_size: 2 } },
    });
    const body = { messages: [{ text: '', headers: { id: 1 } }] };
    await older.call(PUBLISH, { body });
    await publish(newer, 'k', 'a');

    for (const api of [older, newer])
      expect((await api.call(PUBLISH, { body })).json()).toMatchObject({ duplicates: 1 });
  });

  test("U1 M18: each build finds the other's key of a webhook", async () => {
    const { older, newer } = start();
    for (const [key, apis] of Object.entries({ a: [older, newer], b: [newer, older] })) {
      const request = { body: 'event', headers: { 'Idempotency-Key': key } };
      const results = [];
      for (const api of apis) results.push((await api.call(`${PUBLISH}&raw=true`, request)).json());

      expect(results).toMatchObject([{ stored: 1 }, { duplicates: 1 }]);
    }
  });

  test('U1 M17: keepFirst works against either service, and against both in turn', async () => {
    const { older, newer } = start();
    await publish(newer, 'k', 'first');

    for (const apis of [[older], [newer], [newer, older, older]]) {
      const message = { text: 'second', idempotencyKey: 'k' };
      expect(await streamOn(connect, ...apis).publish(message, { keepFirst: true })).toMatchObject({
        duplicates: 1,
      });
    }
  });

  test('U1 M20: the older client loses no other message to a reused key', async () => {
    const { newer } = start();
    const stream = streamOn(release.connect, newer);
    for (const [name, target] of Object.entries({ calls: stream, batch: stream.publisher() })) {
      await publish(newer, `${name} 1`, 'first');
      const results = await Promise.allSettled(
        [0, 1, 2].map((at) => target.publish({ text: 'later', idempotencyKey: `${name} ${at}` })),
      );

      expect(results).toMatchObject([
        { status: 'fulfilled' },
        { reason: { code: 'idempotency_key_reused' } },
        { status: 'fulfilled' },
      ]);
    }
  });
});
