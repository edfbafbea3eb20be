/** Binary pages that carry packed blocks as they are stored, on both stores. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { decodeFrames, MESSAGES_TYPE } from '../../../lib/wire/frame.ts';
import { createApi } from '../../support/api.ts';
import { all, clientOf } from '../../support/client/client-api.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';
import { createUrlApi } from '../../support/url-api.ts';
import { waitForSweep } from '../../support/wait-for-sweep.ts';

const BLOCKS = `${MESSAGES_TYPE}; blocks=zstd`;

async function openEmbedded() {
  const folder = temporaryFolder();
  const flags = ['--maintain-every', '100ms'];
  const server = await startServerProcess({ data: folder.path, flags });
  const api = createUrlApi({ url: server.url });
  async function close() {
    await api.close();
    await server.end();
    folder[Symbol.dispose]();
  }
  return { api, close, folder: folder.path, maintain: async () => {} };
}

async function openAws() {
  const api = createApi({ store: 'aws' });
  async function maintain() {
    await api.clock.advance(60_000);
    await api.maintain();
  }
  return { api, close: api.close, maintain };
}

/** Packs the blocks [0, 10), [10, 20) and [20, 30) of 700 kB each. Offset 30 stays in the active segment. */
async function prepare({ api, maintain }, stream, headersAt = {}) {
  const path = `/v1/streams/${stream}`;
  await api.call(`PUT ${path}`, { body: { segment_max_bytes: 2_000_000 } });
  for (const start of [0, 10, 20, 30]) {
    const messages = Array.from({ length: start < 30 ? 10 : 1 }, (_, index) => ({
      text: `${start + index} `.padEnd(70_000, 'x'),
      headers: headersAt[start + index],
    }));
    await api.call(`POST ${path}/messages`, { body: { messages } });
  }
  await vi.waitFor(async () => {
    await maintain();
    const { segments } = (await api.call(`GET ${path}/segments`)).json();
    expect(segments[0]).toMatchObject({ end: 30, state: 'packed' });
  }, 30_000);
}

function read({ api }, stream, query) {
  return api.call(`GET /v1/streams/${stream}/messages?${query}`, { headers: { accept: BLOCKS } });
}

function layout({ bytes }) {
  return decodeFrames(bytes, { allowsBlocks: true }).map(
    ({ isBlock, position: { base }, count }) =>
      `${isBlock ? 'block' : 'records'} ${base}-${base + count}`,
  );
}

describe.for([
  ['a folder', openEmbedded],
  ['S3', openAws],
])('history in %s', ([, open]) => {
  let store: Awaited<ReturnType<typeof open>>;
  beforeAll(async () => {
    store = await open();
    await prepare(store, 's');
  });
  afterAll(() => store.close());

  test('LR10: is sent compressed to a reader that accepts blocks', async () => {
    const response = await read(store, 's', 'from=0');

    expect(layout(response)).toEqual(['block 0-10', 'block 10-20', 'block 20-30']);
    expect(response.bytes.length).toBeLessThan(10_000);
    expect(Object.fromEntries(response.headers)).toMatchObject({
      'varve-next': '30',
      'varve-up-to-date': 'false',
      'cache-control': 'no-store',
    });
  });

  test.for([
    ['from=15', ['block 10-20', 'block 20-30']],
    ['from=5&limit=15', ['block 0-10', 'block 10-20']],
    ['from=5&limit=14', ['block 0-10']],
    ['from=0&max_bytes=1500000', ['block 0-10', 'block 10-20']],
    ['from=0&limit=9', ['records 0-9']],
    ['from=0&max_bytes=200000', ['records 0-2']],
    ['from=25&until=2100-01-01T00:00:00Z', ['records 25-30', 'records 30-31']],
    ['from=25&filter=none', []],
    ['from=30', ['records 30-31']],
  ])('LR10: %s returns %j', async ([query, frames]) => {
    expect(layout(await read(store, 's', query))).toEqual(frames);
  });

  test.for([MESSAGES_TYPE, `${MESSAGES_TYPE}; blocks=gzip`, `${BLOCKS}; q=0, */*`])(
    'LR10: is decoded for Accept: %s',
    async (accept) => {
      const response = await store.api.call('GET /v1/streams/s/messages?limit=10&as=binary', {
        headers: { accept },
      });
      expect(layout(response)).toEqual(['records 0-10']);
    },
  );

  test('LR10: reaches the client with the same messages as a JSON read', async () => {
    const { messages } = (await read(store, 's', 'from=13&as=json&max_bytes=4000000')).json();
    const pages = await all(clientOf(store.api).pages({ stream: 's', from: 13 }));

    expect(pages.map(({ start, count }) => [start, count])).toEqual([
      [13, 17],
      [30, 1],
    ]);
    const received = pages.flatMap((page) => [...page.messages]);
    expect(
      received.map((one) => ({ offset: one.offset, timestamp: one.timestamp, text: one.text() })),
    ).toEqual(messages);
  });

  test('LR10 X4: is decoded where a block has a BCC header or a trimmed message', async () => {
    await prepare(store, 'hidden', { 12: { BCC: ['secret'] } });
    expect(layout(await read(store, 'hidden', 'from=0'))).toEqual(['block 0-10']);
    const hidden = await read(store, 'hidden', 'from=10&limit=10');
    expect(layout(hidden)).toEqual(['records 10-20']);
    expect(hidden.text).not.toContain('secret');

    await store.api.call('POST /v1/streams/hidden/trim', { body: { before: 21 } });
    expect(layout(await read(store, 'hidden', 'from=21&limit=9'))).toEqual(['records 21-30']);
  });

  test('LR10: cannot be published again as blocks', async () => {
    const { bytes: body } = await read(store, 's', 'from=0');
    const headers = { 'content-type': MESSAGES_TYPE };
    const response = await store.api.call('POST /v1/streams/s/messages', { headers, body });

    expect(response.status).toBe(400);
    expect(response.text).toContain('unknown flags 5');
  });
});

test('LR10: a damaged block is a server error and is not sent', async ({ onTestFinished }) => {
  const store = await openEmbedded();
  onTestFinished(store.close);
  await prepare(store, 's');
  await waitForSweep(store.folder);
  const [name] = globSync('segments/*/*', { cwd: store.folder });
  const file = readFileSync(join(store.folder, name));
  file[40] ^= 1;
  writeFileSync(join(store.folder, name), file);

  expect((await read(store, 's', 'from=0')).status).toBe(500);
});

test('A18: a view of one key gets no block', async ({ onTestFinished }) => {
  const store = await openAws();
  onTestFinished(store.close);
  await prepare(store, 's');
  await requireTokens(store.api);
  const view = async (scope, query) =>
    store.api.call(`GET /v1/streams/s/messages?${query}`, {
      headers: { accept: BLOCKS, ...(await bearer(scope)) },
    });

  expect(layout(await view('view:*/s', 'from=0'))).toContain('block 0-10');
  expect((await view('view:*/s/k', 'from=0')).status).toBe(403);
  expect(layout(await view('view:*/s/k', 'from=0&key=k'))).toEqual([]);
});
