/** What a trim and a purge leave in the bucket, and the manual's commands that remove it. */
import { afterEach, expect, test, vi } from 'vitest';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createApi } from '../../support/api.ts';
import { runCli } from '../../support/cli.ts';
import { guideBlock } from '../../support/guide-block.ts';
import { createFetchApp } from '../../support/http/fetch-app.ts';
import { ok } from '../../support/queues/queue-steps.ts';

const HOUR_MS = 3_600_000;
const STREAM = '/v1/streams/logs';
const BUNDLE = /\/c\/\w+-\d+$/;
const REMOVED = 40;

afterEach(() => vi.unstubAllGlobals());

test.each([
  { removal: 'purge', storage: 'standard', kept: [] },
  { removal: 'trim', storage: 'standard', kept: ['kept'] },
  { removal: 'trim', storage: 'express', kept: ['kept'] },
])(
  'T11 T13: a $removal leaves $storage messages in the bucket, until the stream is copied and deleted',
  async ({ removal, storage, kept }) => {
    const objects = createMemoryObjects();
    const api = createApi({ store: 'aws', aws: { table: createMemoryTable(), objects } });
    const app = createFetchApp(api.http);
    vi.stubGlobal('fetch', (url, init) => app.fetch(new Request(url, init)));
    async function maintainEvery(hours: number): Promise<void> {
      for (let run = 0; run < 4; run++) {
        await api.clock.advance(hours * HOUR_MS);
        await api.maintain();
      }
    }
    async function namesWithSecrets(): Promise<string[]> {
      const found: string[] = [];
      for (const name of objects.names())
        if (Buffer.from(await objects.get(name)).includes('secret')) found.push(name);
      return found;
    }

    await ok(api, `PUT ${STREAM}`, { storage_class: storage });
    for (const text of [...new Array(REMOVED).fill('secret'), 'kept'])
      await ok(api, `POST ${STREAM}/messages`, { messages: [{ text }] });
    await ok(
      api,
      `POST ${STREAM}/${removal}`,
      removal === 'trim' ? { before: REMOVED } : undefined,
    );
    await maintainEvery(15 * 24);
    const left = objects.names();
    expect(left).toContainEqual(expect.stringMatching(BUNDLE));
    expect(await namesWithSecrets()).not.toEqual([]);

    for (const command of guideBlock('docs/reference/retention.md', 'erase').split(' &&\n'))
      expect(
        await runCli(command.replace('varve ', ''), { env: { VARVE_URL: 'http://127.0.0.1:1' } }),
      ).toMatchObject({ code: 0 });
    await maintainEvery(1);
    expect(objects.names().filter((name) => left.includes(name))).toEqual([]);
    expect(await namesWithSecrets()).toEqual([]);
    const { messages } = await ok(api, `GET ${STREAM}-kept/messages?from=0`);
    expect(messages.map(({ text }) => text)).toEqual(kept);
  },
);
