/**
 * A store has 50 messages when it is copied, and nothing marks the copy. Readers get 100 from the original, and then
 * resume on the copy, which has 80 new ones.
 */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { createApi, START_MS } from '../support/api.ts';
import { all, bodies, clientOf, fetchOf, take } from '../support/client/client-api.ts';
import { storedOf } from '../support/consumers/consumer-steps.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { range } from '../support/read/read-steps.ts';
import { folders } from '../support/restored-stores.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const STREAM = '/v1/streams/s';
const COPY_STARTS_MS = START_MS + 60_000;
const texts = (prefix, start, end) => range(start, end).map((offset) => `${prefix}${offset}`);
const NEW = texts('new', 50, 130);
const RESTORED = { code: 'stream_restored', message: expect.stringContaining('back to 50') };
const WARNING = expect.stringContaining('offset 100 was taken back to 50');

/** In several publishes, each with a later timestamp. */
async function publish(api, some, key = 'ada') {
  for (let at = 0; at < some.length; at += 10) {
    await api.clock.advance(1);
    const messages = some.slice(at, at + 10).map((text) => ({ text, key }));
    await ok(api, `POST ${STREAM}/messages?create=true`, { messages });
  }
}

function folder(root) {
  const { open } = folders(root);
  return {
    open: () => open(createManualClock(START_MS)),
    copy() {
      cpSync(join(root, 'original'), join(root, 'copy'), { recursive: true });
      return open(createManualClock(COPY_STARTS_MS), join(root, 'copy'));
    },
  };
}

function table() {
  const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
  return {
    open: async () => ({ store: 'aws', aws }),
    async copy() {
      const copy = { ...aws, table: createMemoryTable() };
      for (const item of aws.table.items()) await copy.table.put({ item }, 'repair');
      return { store: 'aws', aws: copy };
    },
  };
}

async function setUp(create, added = NEW) {
  const root = temporaryFolder();
  const store = create(root.path);
  const original = createApi(await store.open());
  await publish(original, texts('old', 0, 50));
  await ok(original, `PUT ${STREAM}/consumers/c`, { next: 20 });
  const copy = createApi({ ...(await store.copy()), startMs: COPY_STARTS_MS });
  await publish(original, texts('old', 50, 100));
  await publish(copy, added);
  onTestFinished(async () => {
    await Promise.all([original.close(), copy.close()]);
    root[Symbol.dispose]();
  });

  let api = original;
  const stop = new AbortController();
  const warnings = [];
  async function fetch(input, init) {
    if (api === copy) return await fetchOf(copy)(input, init);
    const signal = AbortSignal.any([init.signal, stop.signal]);
    const response = await fetchOf(original)(input, { ...init, signal });
    return new Response(response.body?.pipeThrough(new TransformStream(), { signal }), response);
  }
  return {
    original,
    copy,
    warnings,
    client: (options) =>
      clientOf(api, { fetch, onWarning: (one) => warnings.push(one), ...options }),
    switchToCopy() {
      api = copy;
      stop.abort();
    },
  };
}

const read = async (api, query) => (await api.call(`GET ${STREAM}/messages?${query}`)).json();
const textsIn = ({ messages }) => messages.map(({ text }) => text);

describe.for([
  { name: 'a table', create: table },
  { name: 'a folder', create: folder },
])('$name', ({ create }) => {
  test.for([
    { page: 'a page', query: '', added: NEW },
    { page: 'an empty page', query: 'from=next', added: NEW },
    { page: 'a filtered page', query: 'key=nobody', added: NEW },
    { page: 'a page past the end', query: '', added: NEW.slice(0, 10) },
    { page: 'a page past the last publish', query: '', added: [] },
  ])('O28: the cursor of $page goes back on the copy only', async ({ query, added }) => {
    const { original, copy } = await setUp(create, added);
    const { cursor } = await read(original, query);
    await publish(original, ['later']);

    const [moved, kept] = [
      await read(copy, `from=${cursor}`),
      await read(original, `from=${cursor}`),
    ];
    expect([textsIn(moved), moved.warnings]).toMatchObject([added, [RESTORED]]);
    expect([textsIn(kept), kept.warnings]).toEqual([['later'], undefined]);
    expect((await read(copy, `from=${moved.cursor}`)).warnings).toBeUndefined();
  });

  test('O28: a cursor that the copy covers keeps its place', async () => {
    const { original, copy } = await setUp(create);
    const { cursor } = await read(original, 'limit=50');

    const page = await read(copy, `from=${cursor}&on_future=error`);
    expect([textsIn(page), page.warnings]).toEqual([NEW, undefined]);
  });

  test('O28: if the point may be trimmed, the cursor meets a gap', async () => {
    const { original, copy } = await setUp(create);
    const { cursor } = await read(original, '');
    await ok(copy, `POST ${STREAM}/trim`, { before: 70 });
    const warnings = [{ code: 'stream_restored' }];

    for (const start of [`from=${cursor}`, `consumer=c&commit=${cursor}`]) {
      expect(await read(copy, start)).toMatchObject({ code: 'offset_trimmed', warnings });
      const page = await read(copy, `${start}&on_gap=continue`);
      expect([textsIn(page), page.gap.first_available]).toEqual([NEW.slice(20), 70]);
    }
  });

  test.for([
    { shown: 'its last publish', count: 55, before: 100 },
    { shown: 'its last publish, after a purge', count: 20, before: 70 },
    { shown: 'its active segment', count: 80, before: 100, isLate: true },
  ])('O28: a copy that is trimmed up to the cursor shows in $shown', async (one) => {
    const { original, copy } = await setUp(create, []);
    const { cursor } = await read(original, '');
    if (one.isLate) await copy.clock.advance(7 * 86_400_000);
    const messages = NEW.slice(0, one.count).map((text) => ({ text }));
    if (one.isLate) await publish(copy, NEW);
    else await ok(copy, `POST ${STREAM}/messages`, { messages });
    await ok(copy, `POST ${STREAM}/trim`, { before: one.before });

    expect(await read(copy, `from=${cursor}`)).toMatchObject({
      code: 'offset_trimmed',
      missing: one.before - 50,
      warnings: [RESTORED],
    });
  });

  test.for([60, 99, 100])('O28: a trim to %i moves no reader of the original', async (before) => {
    const { original } = await setUp(create);
    const { cursor } = await read(original, '');
    await publish(original, ['later']);
    await ok(original, `POST ${STREAM}/trim`, { before });

    const page = await read(original, `from=${cursor}&on_future=error`);
    expect([textsIn(page), page.warnings]).toEqual([['later'], undefined]);
  });

  test('O27 O28: the page of a cursor that went back can be committed', async () => {
    const { original, copy } = await setUp(create);
    await ok(original, `PUT ${STREAM}/consumers/c`, { next: 80 });
    const { cursor } = await read(original, 'consumer=c');
    const page = await read(copy, `from=${cursor}`);

    const body = { through: page.cursor };
    expect(await ok(copy, `POST ${STREAM}/consumers/c/ack`, body)).toMatchObject({ next: 130 });
  });

  test('O28: consume() handles every new message once', async () => {
    const rig = await setUp(create);
    const reader = rig.client().stream('s').consume({ name: 'c' });
    await take(reader, 1);
    rig.switchToCopy();
    const [page] = await take(reader, 1);
    await reader.return();

    expect(bodies([...page.messages])).toEqual(NEW);
    expect([await storedOf(rig.copy, 'c'), rig.warnings]).toEqual([50, [WARNING]]);
  });

  test('O28: an ack, and the cursor of a message, go back too', async () => {
    const rig = await setUp(create);
    const client = rig.client();
    const { offset, cursor } = (await all(client.read({ stream: 's', consumer: 'c' }))).at(-1);
    rig.switchToCopy();

    expect(await client.consumer({ stream: 's', name: 'c' }).ack(offset)).toBe(50);
    expect(bodies(await all(client.read({ stream: 's', from: cursor })))).toEqual(NEW);
    expect(rig.warnings).toEqual([WARNING, WARNING]);
  });
});

test.for(['short', 'long'])(
  'O28 O29: follow() with %s polling gets every new message',
  async (mode) => {
    const rig = await setUp(folder);
    const reader = rig.client({ polling: { mode } }).stream('s').follow({ key: 'ada' });
    await take(reader, 100);
    const live = take(reader, 1);
    await publish(rig.original, ['skipped'], 'bob');
    await publish(rig.original, ['live']);
    await live;
    rig.switchToCopy();

    expect(bodies(await take(reader, NEW.length))).toEqual(NEW);
    await reader.return();
    expect(rig.warnings).toEqual([expect.stringContaining('offset 102 was taken back to 50')]);
  },
);

test('O29: an event stream resumes at the first new message of a copied folder', async () => {
  const { original, copy } = await setUp(folder);
  const events = (api, limit, headers = {}) =>
    api.call(`GET ${STREAM}/messages?as=sse&limit=${limit}`, { headers });
  const id = [...(await events(original, 100)).text.matchAll(/^id: (.+)$/gm)].at(-1)[1];
  await publish(original, ['later']);

  const { text } = await events(copy, 180, { 'last-event-id': id });
  expect(Array.from(text.matchAll(/"text":"(\w+)"/g), ([, body]) => body)).toEqual(NEW);
  expect(text).toContain('event: restored');
  expect((await events(original, 101, { 'last-event-id': id })).text).not.toContain('restored');
});
