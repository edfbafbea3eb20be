/** Workers of the last release and of this build, against both builds on one in-memory table. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { createApi } from '../support/api.ts';
import { bodies, clientOf, fetchOf } from '../support/client/client-api.ts';
import { work } from '../support/client/client-group-steps.ts';
import { isUnavailable, LAST_RELEASE, unpackRelease } from './released-build.ts';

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

  test.for([
    { client: 'older', builds: ['newer'] },
    { client: 'newer', builds: ['older'] },
    { client: 'newer', builds: ['newer', 'older'] },
  ])('U1 S55: the $client client works through $builds', async (given) => {
    const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
    const [older, newer] = [released.createApi, createApi].map((one) => one({ store: 'aws', aws }));
    onTestFinished(() => Promise.all([older.close(), newer.close()]));
    let requests = 0;
    const client = (given.client === 'older' ? released.clientOf : clientOf)(newer, {
      fetch(input, init) {
        const build = given.builds[requests++ % given.builds.length];
        return fetchOf({ older, newer }[build])(input, init);
      },
    });
    const stream = client.stream('s');
    await stream.declare({});
    await stream.group('g').declare({});
    await stream.publish([...'abcdef'].map((text) => ({ text })));

    expect(bodies(await work(stream.group('g'), { count: 6, max: 2 })).join('')).toBe('abcdef');
    expect(await stream.group('g').describe()).toMatchObject({ inflight: 0, lag: { messages: 0 } });
    expect([...older.errors, ...newer.errors]).toEqual([]);
  });
});
