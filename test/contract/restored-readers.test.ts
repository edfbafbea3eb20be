/** Readers get ten messages, of which a backup has five. They then resume on the restored store, which has eight new ones. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { copyStore } from '../../lib/stores/embedded/maintenance/copy-store.ts';
import { createApi, START_MS } from '../support/api.ts';
import { all, bodies, clientOf, fetchOf, take } from '../support/client/client-api.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { range } from '../support/read/read-steps.ts';
import { folders, tables } from '../support/restored-stores.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { bearer, requireTokens } from '../support/tokens.ts';

const STREAM = '/v1/streams/s';
const RESTORED_MS = START_MS + 1_000;
const texts = (prefix, start, end) => range(start, end).map((offset) => `${prefix}${offset}`);
const NEW = texts('new', 5, 13);
const publish = (api, some) =>
  ok(api, `POST ${STREAM}/messages?create=true`, {
    messages: some.map((text) => ({ text, key: 'ada' })),
  });

async function setUp(create, { beforeBackup = () => {}, added = NEW } = {}) {
  const root = temporaryFolder();
  const store = create(root.path);
  const original = createApi(await store.open(createManualClock(START_MS)));
  await publish(original, texts('old', 0, 5));
  await beforeBackup(original);
  const backup = await store.restore(createManualClock(RESTORED_MS));
  const restored = createApi({ ...backup, startMs: RESTORED_MS });
  await publish(original, texts('old', 5, 10));
  await publish(restored, added);
  onTestFinished(async () => {
    await Promise.all([original.close(), restored.close()]);
    root[Symbol.dispose]();
  });

  let api = original;
  const stop = new AbortController();
  const warnings = [];
  const fetch = (input, init) =>
    fetchOf(api)(input, {
      ...init,
      signal: api === original ? AbortSignal.any([init.signal, stop.signal]) : init.signal,
    });
  return {
    original,
    restored,
    warnings,
    client: (options) =>
      clientOf(api, { fetch, onWarning: (one) => warnings.push(one), ...options }),
    restore() {
      api = restored;
      stop.abort();
    },
  };
}

async function events(api, query, { id, scope } = {}) {
  const headers = { ...(id && { 'last-event-id': id }), ...(scope && (await bearer(scope))) };
  const answer = await api.call(`GET ${STREAM}/messages?as=sse&${query}`, { headers });
  return {
    ...answer,
    id: [...answer.text.matchAll(/^id: (.+)$/gm)].at(-1)?.[1],
    texts: Array.from(answer.text.matchAll(/"text":"(\w+)"/g), ([, text]) => text),
  };
}

const stored = async (api) => (await ok(api, `GET ${STREAM}/consumers/c`)).next;
const WARNING = expect.stringMatching(/restored from a backup.* offset 10 was taken back to 5/);

describe.for([
  { name: 'a table', create: () => tables() },
  { name: 'a folder', create: (root) => folders(root, copyStore) },
])('$name', ({ create }) => {
  test.for([
    { way: 'pages', added: NEW },
    { way: 'an event stream', added: NEW },
    { way: 'an event stream', added: NEW.slice(0, 2) },
    { way: 'polling', added: NEW },
  ])(
    'O23: follow() by $way goes back to the point, with $added.length new',
    async ({ way, added }) => {
      const rig = await setUp(create, { added });
      const client = rig.client({ polling: { mode: way === 'polling' ? 'short' : 'long' } });
      const reader = client.stream('s').follow({ pageBytes: way === 'pages' ? 1 : undefined });
      const before = await take(reader, way === 'pages' ? 9 : 10);
      rig.restore();
      // A page that was read ahead still arrives.
      if (way === 'pages') before.push(...(await take(reader, 1)));
      const after = await take(reader, added.length);
      await publish(rig.restored, ['live']);
      after.push(...(await take(reader, 1)));
      await reader.return();

      expect(bodies([...before, ...after])).toEqual([...texts('old', 0, 10), ...added, 'live']);
      expect(rig.warnings).toEqual([WARNING]);
      const sources = (messages) => [...new Set(messages.map(({ sourceId }) => sourceId))];
      expect([sources(before).length, sources(after).length]).toEqual([1, 1]);
      expect(after[0].sourceId).not.toBe(before[0].sourceId);
    },
  );

  test('O23: a trimmed restore point is reported as a gap and as a restore', async () => {
    const { original, restored } = await setUp(create);
    const { cursor } = await ok(original, `GET ${STREAM}/messages`);
    await ok(restored, `POST ${STREAM}/trim`, { before: 7 });
    const warnings = [{ code: 'stream_restored' }];

    const read = async (query) => (await restored.call(`GET ${STREAM}/messages?${query}`)).json();
    expect(await read(`from=${cursor}`)).toMatchObject({
      code: 'offset_trimmed',
      missing: 2,
      warnings,
    });
    expect(await read(`from=${cursor}&on_gap=continue`)).toMatchObject({
      gap: { missing: 2 },
      warnings,
    });
  });

  test('O23: with onFuture error, a reader fails instead', async () => {
    const rig = await setUp(create);
    const reader = rig.client().stream('s').follow({ onFuture: 'error' });
    await take(reader, 10);
    rig.restore();

    await expect(reader.next()).rejects.toMatchObject({
      code: 'stream_restored',
      details: { requested: 10, next: 5 },
    });
  });

  test('O23: a saved position moves only with its source, and only if it is past the point', async () => {
    const rig = await setUp(create);
    const stream = rig.client().stream('s');
    const [{ sourceId }] = await all(stream.read());
    rig.restore();
    const start = async (options) => (await all(stream.read(options)))[0].offset;
    const [{ sourceId: current }] = await all(stream.read());

    expect([
      await start({ from: 4, sourceId, onFuture: 'error' }),
      await start({ from: 5, sourceId, onFuture: 'error' }),
      await start({ from: -3, sourceId }),
      await start({ from: 10 }),
      await start({ from: 10, sourceId: current }),
    ]).toEqual([4, 5, 10, 10, 10]);
    expect(rig.warnings).toEqual([]);
    expect(await start({ from: 10, sourceId })).toBe(5);
    expect(rig.warnings).toEqual([WARNING]);
    await expect(start({ sourceId: '0'.repeat(32) })).rejects.toMatchObject({
      code: 'stream_recreated',
    });
    await expect(start({ sourceId: 'mine' })).rejects.toThrow('Varve-Source-Id must be');
  });

  test.for([undefined, 2, 5])(
    'C12: consume() continues at the point, if the backup has the stored offset %s',
    async (next) => {
      const rig = await setUp(create, {
        beforeBackup: (api) => next && ok(api, `PUT ${STREAM}/consumers/c`, { next }),
      });
      await ok(rig.original, `PUT ${STREAM}/consumers/c`, { next: 8 });
      const reader = rig.client().stream('s').consume({ name: 'c' });
      await take(reader, 1);
      rig.restore();
      const [page] = await take(reader, 1);
      await reader.return();

      expect(bodies([...page.messages])).toEqual(NEW);
      expect(await stored(rig.restored)).toBe(5);
      expect(rig.warnings).toEqual([WARNING]);
    },
  );

  test('C12: a consumer that was set back after the restore stays there', async () => {
    const rig = await setUp(create);
    await ok(rig.original, `PUT ${STREAM}/consumers/c`, { next: 8 });
    const reader = rig.client().stream('s').consume({ name: 'c' });
    await take(reader, 1);
    await ok(rig.restored, `PUT ${STREAM}/consumers/c`, { next: 1 });
    rig.restore();
    const [page] = await take(reader, 1);
    await reader.return();

    expect(page.start).toBe(1);
  });

  test('C12 C14: an ack is capped by its source, and refused without one', async () => {
    const rig = await setUp(create);
    const client = rig.client();
    const consumer = client.consumer({ stream: 's', name: 'c' });
    const [{ sourceId }] = await all(client.read({ stream: 's', consumer: 'c' }));
    rig.restore();

    expect(await consumer.ack(9)).toBe(5);
    await all(client.read({ stream: 's', consumer: 'c' }));
    expect(await consumer.ack(9, { sourceId })).toBe(5);
    expect(rig.warnings).toEqual([WARNING, WARNING]);
    expect(await consumer.ack(6)).toBe(7);
    const refusals = [
      await rig.restored.call(`GET ${STREAM}/messages?consumer=c&commit=10`),
      await rig.restored.call(`POST ${STREAM}/consumers/c/ack`, { body: { through: 9 } }),
    ];
    for (const refusal of refusals)
      expect(refusal.json()).toMatchObject({ status: 409, code: 'cursor_required' });
    expect(await stored(rig.restored)).toBe(7);
    await ok(rig.restored, `PUT ${STREAM}/consumers/c`, { next: 10 });
    expect(await stored(rig.restored)).toBe(10);
  });

  test('C12: the acks of a follower go on after it went back', async () => {
    const rig = await setUp(create, {
      beforeBackup: (api) => ok(api, `PUT ${STREAM}/consumers/c`, { next: 2 }),
    });
    const client = rig.client();
    const consumer = client.consumer({ stream: 's', name: 'c' });
    const reader = client.stream('s').follow({ consumer: 'c' });
    await take(reader, 8);
    await consumer.ack(9);
    rig.restore();
    const [{ offset }] = await take(reader, 1);

    expect(await consumer.ack(offset)).toBe(6);
    await consumer.set(1);
    await expect(consumer.ack(offset)).rejects.toMatchObject({ code: 'consumer_rewound' });
    await reader.return();
  });

  test('C12: an ack is not capped for an ended reader, once the client has read the restored stream', async () => {
    const rig = await setUp(create);
    const client = rig.client();
    await all(client.read({ stream: 's', consumer: 'c', from: 0 }));
    rig.restore();
    await all(client.read({ stream: 's' }));

    expect(await client.consumer({ stream: 's', name: 'c' }).ack(9)).toBe(10);
  });

  test('O23: consume() takes onFuture', async () => {
    const rig = await setUp(create);
    const reader = rig.client().stream('s').consume({ name: 'c', onFuture: 'error' });
    await take(reader, 1);
    rig.restore();

    await expect(reader.next()).rejects.toMatchObject({ code: 'stream_restored' });
    expect(rig.warnings).toEqual([]);
  });

  test('O23 A18: an event stream resumes at the point, also under a view token', async () => {
    const { original, restored } = await setUp(create);
    const [early, late] = [await events(original, 'limit=3'), await events(original, 'limit=10')];
    await requireTokens(restored);
    const scope = 'view:*/s/ada';

    const moved = await events(restored, 'key=ada&limit=16', { id: late.id, scope });
    expect(moved.texts).toEqual(NEW.slice(0, 6));
    expect(moved.text).toMatch(/^id: 4,.*\nevent: restored\ndata: {"next":5,"message":"stream/);
    const again = await events(restored, 'key=ada&limit=18', { id: moved.id, scope });
    const kept = await events(restored, 'key=ada&limit=6', { id: early.id, scope });
    expect([again.texts, kept.texts]).toEqual([NEW.slice(6), ['old3', 'old4', 'new5']]);
    expect(again.text + kept.text).not.toContain('restored');
    const refused = await events(restored, 'key=ada&on_future=error', { id: late.id, scope });
    expect(refused.json()).toMatchObject({ code: 'stream_restored', next: 5 });
  });
});

test('O23: a response without a source id does not make a reader forget its own', async () => {
  const rig = await setUp(() => tables());
  let [api, isOlder] = [rig.original, false];
  const fetch = async (input, init) => {
    const response = await fetchOf(api)(input, init);
    if (isOlder) response.headers.delete('varve-source-id');
    return response;
  };
  const stream = rig.client({ fetch }).stream('s');
  const reader = stream.consume({ name: 'c', pageMessages: 5 });
  await take(reader, 1);
  isOlder = true;
  const [older] = await take(reader, 1);
  [api, isOlder] = [rig.restored, false];
  const [page] = await take(reader, 1);
  await reader.return();

  expect([...older.messages][0].sourceId).toBeUndefined();
  expect(page.start).toBe(5);
});

test.for(['deleted', 'read'])(
  'C12: an ack applies to a recreated stream that its client has %s',
  async (step) => {
    const api = createApi();
    onTestFinished(() => api.close());
    const client = clientOf(api);
    const stream = client.stream('s');
    await publish(api, ['old']);
    await all(stream.consume({ name: 'c', stopWhenIdle: true }));
    await (step === 'deleted' ? stream : clientOf(api).stream('s')).delete();
    await publish(api, NEW);
    if (step === 'read') await all(stream.read());

    expect(await client.consumer({ stream: 's', name: 'c' }).ack(2)).toBe(3);
  },
);
