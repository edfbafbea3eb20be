/** Sizes that the user has not set, between the last release and this build on one table. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { createApi } from '../support/api.ts';
import { fileInProcess } from '../support/api-test.ts';
import { declareGroup, GROUP, receive, shown } from '../support/groups/group-steps.ts';
import { createStream, numbered, publish } from '../support/publish/publish-steps.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { isUnavailable, LAST_RELEASE, unpackRelease } from './released-build.ts';

const SETTINGS = { lease: '5s' };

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
    release = await import(pathToFileURL(join(folder.path, 'test/support/api.ts')).href);
  }, 120_000);

  afterAll(() => folder[Symbol.dispose]());

  async function start() {
    const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
    const [older, newer] = [release.createApi, createApi].map((build) =>
      build({ store: 'aws', aws, pushCaller: { refusal: async () => undefined } }),
    );
    onTestFinished(async () => {
      await Promise.all([older.close(), newer.close()]);
      expect([older.errors, newer.errors]).toEqual([[], []]);
    });
    await createStream(older);
    for (let n = 0; n < 3; n++) await publish(older, numbered(1_000));
    return { older, newer };
  }

  const received = async (api, member) => (await receive(api, { member, max: 2_000 })).messages;

  test('U1 S51: the declaration of a group of the last release still matches it', async () => {
    const { older, newer } = await start();
    await declareGroup(older, SETTINGS);

    expect((await newer.call(`PUT ${GROUP}`, { body: SETTINGS })).status).toBe(200);
    expect(await received(newer, 'new')).toHaveLength(1_000);
  });

  test('U1 S50: the last release takes an unset max_in_flight for its own default', async () => {
    const { older, newer } = await start();
    await declareGroup(newer, SETTINGS);

    expect((await older.call(`PUT ${GROUP}`, { body: SETTINGS })).status).toBe(200);
    expect(await shown(older)).toMatchObject({ settings: { max_in_flight: 1_000 } });
    expect(await received(newer, 'new')).toHaveLength(2_000);
    expect(await received(older, 'new')).toHaveLength(0);
    expect(await received(older, 'old')).toHaveLength(1_000);
  });

  test('U1 PU64: an unset batch_size is 10 to the last release, and its 10 counts as set', async () => {
    const { older, newer } = await start();
    await declareGroup(older, SETTINGS);
    const sizesAfterPut = async (api) => {
      await ok(api, `PUT ${GROUP}/push`, { function: 'f', paused: true });
      const targets = await Promise.all([older, newer].map((one) => ok(one, `GET ${GROUP}/push`)));
      return targets.map(({ batch_size }) => batch_size);
    };

    expect(await sizesAfterPut(older)).toEqual([10, 10]);
    expect(await sizesAfterPut(newer)).toEqual([10, null]);
  });
});
