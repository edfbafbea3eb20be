/** `varve archive` on a folder. test/aws/emulator/archive.test.ts has the bucket and DuckDB. */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { archiveHandler } from '../../lib/cli/archive/handler.ts';
import { manifestPath } from '../../lib/cli/archive/manifests.ts';
import { runArchive } from '../../lib/cli/archive/run-archive.ts';
import { DAY_MS, sha256, streamFolder } from '../../lib/cli/archive/stored-files.ts';
import { connect } from '../../lib/client/connect.ts';
import { Service } from '../../lib/client/resources/service.ts';
import { ClientError } from '../../lib/client/shared/client-error.ts';
import { copyStore } from '../../lib/stores/embedded/maintenance/copy-store.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import {
  archiveSteps,
  killBeforeFiles,
  pauseBeforeFiles,
  stepsFor,
} from '../support/archive-steps.ts';
import { runCli } from '../support/cli.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const PASSES = { code: 0, err: '' };
const fails = (text, code = 1) => ({ code, err: expect.stringContaining(text) });

afterEach(() => {
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
});

test('AR1: a run adds a file for each day with new messages, and otherwise writes nothing', async () => {
  const { api, client, fill, archive, paths, letters, store } = await archiveSteps();
  await fill('audit.a', 'ab');
  await fill('other', 'x');
  await api.clock.advance(DAY_MS);
  const { stream_id: id } = await fill('audit.a', 'c');
  expect(await archive('audit.*')).toEqual({
    ...PASSES,
    out: 'archived 3 messages of 1 stream in 2 new files',
  });
  await fill('audit.a', 'd');
  await archive('audit.*');
  expect(await paths()).toEqual([
    `data/stream=audit.a/day=2026-11-29/${id}-0000000000000000.jsonl.gz`,
    `data/stream=audit.a/day=2026-11-30/${id}-0000000000000002.jsonl.gz`,
    `data/stream=audit.a/day=2026-11-30/${id}-0000000000000003.jsonl.gz`,
  ]);
  expect(await letters()).toBe('abcd');

  const spies = ['create', 'read', 'versions', 'first'].map((name) => vi.spyOn(store, name));
  await runArchive({ client, store, pattern: 'audit.*', signal: new AbortController().signal });
  expect(spies.map(({ mock }) => mock.calls)).toEqual([
    [],
    [[manifestPath(4)], [manifestPath(3)]],
    [],
    [['manifests/', '9']],
  ]);
});

test('AR1: a file ends after 16 MiB of rows', { timeout: 120_000 }, async () => {
  const { client, archive, paths, rows } = await archiveSteps();
  const text = 'x'.repeat(1_000_000);
  for (let index = 0; index < 18; index++)
    await client.stream('s').publish([{ text }], { create: true });
  await archive();
  expect((await paths()).map((path) => Number(/-(\d+)\.jsonl/.exec(path)[1]))).toEqual([0, 17]);
  expect(await rows()).toHaveLength(18);
});

test('AR1: the name of a super stream selects its partitions, also for an erasure', async () => {
  const { client, archive, varve, rows, letters } = await archiveSteps();
  const clicks = client.superStream('clicks');
  await clicks.declare({ partitions: 2 });
  await clicks.publish([...'abcdef'].map((text) => ({ text, key: text })));
  expect(await archive('clicks')).toMatchObject(PASSES);
  expect(await archive('clicks-*')).toMatchObject(PASSES);
  expect(await letters()).toBe('abcdef');
  expect(new Set((await rows()).map((row) => row.stream_name))).toEqual(
    new Set(['clicks-0', 'clicks-1']),
  );
  await clicks.delete();
  expect(await varve('--erase', 'clicks', '--yes')).toMatchObject(PASSES);
  expect(await letters()).toBe('');
});

test('AR1: wrong input changes nothing', async () => {
  const { fill, archive, varve, paths, destination } = await archiveSteps();
  await fill('audit.a', 'a');
  expect(await archive('^audit')).toMatchObject(fails('the only wildcard is *'));
  expect(await varve()).toMatchObject(fails('add --streams', 2));
  expect(await varve('--verify')).toMatchObject(fails('nothing in manifests/'));
  expect(await runCli('archive gs://bucket --verify')).toMatchObject(fails('s3://BUCKET', 2));
  expect(await paths('')).toEqual([]);

  await archive();
  rmSync(join(destination, 'manifests'), { recursive: true });
  expect(await archive()).toMatchObject(fails('no manifest'));
});

test('AR2: every row has the same columns, and bodies keep their bytes', async () => {
  const { api, client, archive, rows } = await archiveSteps();
  await api.call('POST /v1/streams/s/messages?create=true', {
    headers: { 'content-type': 'application/json' },
    body: '{"messages":[{"json":{"id": 9007199254740993, "n":1.50}},{"base64":"/wA=","content_type":"image/png","key":"","routing_key":"r","headers":{"n":9007199254740993},"properties":{"type":"t"}},{"text":"\\ufeff\\u0000\\n"}]}',
  });
  await archive();
  const [{ sourceId, timestamp }] = await Array.fromAsync(client.stream('s').read());
  const plain = {
    stream_name: 's',
    source_id: sourceId,
    timestamp,
    key: null,
    routing_key: null,
    headers: '{}',
    properties: '{}',
    body_encoding: 'utf8',
  };
  expect(await rows()).toEqual([
    {
      ...plain,
      offset: 0,
      content_type: 'application/json',
      body: '{"id": 9007199254740993, "n":1.50}',
    },
    {
      ...plain,
      offset: 1,
      key: '',
      routing_key: 'r',
      content_type: 'image/png',
      headers: '{"n":9007199254740993}',
      properties: '{"type":"t"}',
      body_encoding: 'base64',
      body: '/wA=',
    },
    { ...plain, offset: 2, content_type: 'text/plain; charset=utf-8', body: '\ufeff\0\n' },
  ]);
});

test('AR3: any name gets a folder of its own, even where case is ignored', async () => {
  const { fill, archive, varve, rows, destination } = await archiveSteps();
  const long = 'é'.repeat(127);
  const names = ['../../up', 'a/day=1', 'a', 'A', '%41', 'a.', "'*?\\ 😀", `${long}a`, `${long}b`];
  for (const name of names) await fill(name, 'x');
  expect(await archive()).toMatchObject(PASSES);
  expect((await rows()).map((row) => row.stream_name).sort()).toEqual(names.toSorted());
  const folders = readdirSync(join(destination, 'data'));
  expect(new Set(folders.map((name) => name.toLowerCase())).size).toBe(names.length);
  for (const name of folders) expect(name).toMatch(/^stream=[\w.%~-]*[^.]$/);
  expect(await varve('--verify')).toMatchObject(PASSES);
});

test.each([0, 1, 2, 3, 4])(
  'AR4: a run continues one that was killed after %i writes',
  async (writes) => {
    const { api, fill, runWith, archive, varve, letters } = await archiveSteps();
    await fill('s', 'ab');
    await fill('t', 'c');
    await api.clock.advance(DAY_MS);
    await fill('s', 'd');
    const started = [];
    const killed = runWith((_, create) => {
      if (started.length === writes) return Promise.reject(new Error('killed'));
      started.push(create());
      return started.at(-1);
    });
    await expect(killed).rejects.toThrow('killed');
    await Promise.all(started);
    if (writes > 0) expect(await varve('--verify')).toMatchObject({ code: 0 });
    await fill('s', 'e');
    expect(await archive()).toMatchObject(PASSES);
    expect(await letters()).toBe('abcde');
    expect(await varve('--verify')).toMatchObject({
      ...PASSES,
      out: expect.stringContaining('5 messages'),
    });
  },
);

test('AR4: concurrent runs store each message once', async () => {
  const { fill, archive, varve, letters } = await archiveSteps();
  for (const round of ['abcdef', 'ghijkl']) {
    for (const [index, letter] of [...round].entries()) await fill(`s${index}`, letter);
    expect(await Promise.all([archive(), archive(), archive('s1')])).toMatchObject([
      PASSES,
      PASSES,
      PASSES,
    ]);
  }
  expect(await letters()).toBe('abcdefghijkl');
  expect(await varve('--verify')).toMatchObject(PASSES);
});

test('AR4: a slow run repeats nothing, although a trim gave the other run a later start', async () => {
  const { client, fill, runWith, archive, varve, letters } = await archiveSteps();
  await fill('s', 'abc');
  const pause = pauseBeforeFiles();
  const slow = runWith(pause.around);
  await pause.reached;
  await client.stream('s').trim(1);
  await fill('s', 'd');
  expect(await archive()).toMatchObject(fails('1 of the offsets 0 to 2'));
  pause.resume();
  expect(await slow).toMatchObject({ files: 0, problems: [] });
  expect(await letters()).toBe('bcd');
  expect(await varve('--verify')).toMatchObject(fails('lacks messages in 1 place'));
});

test('AR4 AR6: a run whose responses are lost still reports its gap', async () => {
  const { client, fill, runWith, archive, letters } = await archiveSteps();
  await fill('s', 'a');
  await archive();
  await fill('s', 'bc');
  await client.stream('s').trim(2);
  const { problems } = await runWith((_, create) => create().then(create));
  expect(problems).toEqual([expect.stringContaining('has a gap')]);
  expect(await letters()).toBe('ac');
});

test('AR5: a recreated stream adds rows', async () => {
  const { client, fill, archive, rows, letters } = await archiveSteps();
  await fill('s', 'ab');
  await archive();
  await client.stream('s').delete();
  await fill('s', 'cd');
  expect(await archive()).toMatchObject(fails('"s" has vanished'));
  expect(await letters()).toBe('abcd');
  expect(new Set((await rows()).map((row) => `${row.source_id} ${row.offset}`)).size).toBe(4);
});

test('AR5: a restored stream continues at its restore point', { timeout: 120_000 }, async () => {
  using folder = temporaryFolder();
  let server = await startServer({ data: join(folder.path, 'data') });
  onTestFinished(() => server.close());
  const steps = await stepsFor(server.url, join(folder.path, 'archive'));
  const { fill, archive, runWith, varve, rows, letters } = steps;
  await fill('passed', 'a');
  await fill('behind', 'b');
  await archive();
  await fill('behind', 'c');
  await fill('reserved', 'd');
  const backup = join(folder.path, 'backup');
  await copyStore(server.data, backup, { signal: new AbortController().signal });
  await fill('passed', 'e');
  await archive('passed');
  await fill('reserved', 'X');
  await expect(runWith(killBeforeFiles)).rejects.toThrow('killed');
  await server.close();
  server = await startServer({ data: backup, port: Number(new URL(server.url).port) });
  await fill('passed', 'f');
  await fill('behind', 'g');
  await fill('reserved', 'hi');
  expect(await varve('--adopt')).toMatchObject(PASSES);

  const { err } = await archive();
  expect(err).toMatch(/warning: "passed" was restored .* at offset 1 /);
  expect(err).toContain('"reserved" has a gap: 1 of the offsets 0 to 1');
  expect(err).not.toContain('"behind"');
  expect(await archive()).toMatchObject(PASSES);
  expect(await letters()).toBe('abcdefghi');
  const places = (await rows()).map((row) => `${row.source_id} ${row.offset}`);
  expect(new Set(places).size).toBe(places.length);
  expect(await varve('--verify')).toMatchObject(fails('lacks messages in 1 place'));
});

test('AR6: a gap or a vanished stream is recorded, and fails one run after the other streams', async () => {
  const { api, client, fill, archive, runWith, letters, store } = await archiveSteps();
  await fill('gap', 'Xa');
  await client.stream('gap').trim(1);
  await fill('gone', 'b');
  expect(await archive()).toMatchObject(PASSES);
  await api.clock.advance(1_000);
  await fill('gap', 'XXc');
  await client.stream('gap').trim(4);
  await client.stream('gone').delete();
  await fill('new', 'Xd');
  await client.stream('new').trim(1);
  await fill('whole', 'e');
  await expect(runWith(killBeforeFiles)).rejects.toThrow('killed');

  const { code, err } = await archive();
  expect(code).toBe(1);
  expect(err).toContain('"gap" has a gap: 2 of the offsets 2 to 3');
  expect(err).toContain('"new" has a gap: 1 of the offsets 0 to 0');
  expect(err).toContain('"gone" has vanished');
  expect(await letters()).toBe('abcde');
  const { events } = JSON.parse(String(await store.read(manifestPath(3))).split('\n')[0]);
  expect(events.map(({ kind }) => kind).sort()).toEqual(['gap', 'gap', 'vanished']);
  expect(await archive()).toMatchObject(PASSES);
});

test('AR6: a stream that cannot be read fails each run, and spares the others', async () => {
  const { url, fill, store, letters } = await archiveSteps();
  await fill('a', 'X');
  await fill('b', 'b');
  const refusal = () => Response.json({ code: 'forbidden' }, { status: 403 });
  const client = connect({
    url,
    fetch: async (input, init) => (String(input).includes('/a/') ? refusal() : fetch(input, init)),
  });
  for (const files of [1, 0])
    expect(
      await runArchive({ client, store, pattern: '*', signal: new AbortController().signal }),
    ).toMatchObject({ files, problems: [expect.stringContaining('"a" was not archived')] });
  expect(await letters()).toBe('b');
});

test('AR7: --verify names a changed, a missing and an added file or manifest', async () => {
  const { fill, archive, varve, paths, destination } = await archiveSteps();
  for (const letter of 'abc') {
    await fill('s', letter);
    await archive();
  }
  const [changed, missing, kept] = await paths();
  const at = (path) => join(destination, path);
  const flip = (path, index) => {
    const bytes = readFileSync(at(path));
    bytes[index] ^= 1;
    writeFileSync(at(path), bytes);
  };
  // The time in a gzip header, which no reader checks.
  flip(changed, 4);
  rmSync(at(missing));
  cpSync(at(kept), at(`${kept}.copy`));
  writeFileSync(at('data/stray'), '');
  writeFileSync(at('manifests/stray'), '');
  flip(manifestPath(1), 40);
  rmSync(at(manifestPath(3)));
  const { code, out } = await varve('--verify');
  expect(code).toBe(1);
  expect(out.split('\n').sort()).toEqual([
    'added: data/stray',
    `added: ${kept}.copy`,
    'added: manifests/stray',
    `changed: ${changed}`,
    `changed: ${manifestPath(1)}`,
    `missing: ${missing}`,
    `missing: ${manifestPath(3)}`,
  ]);
  flip(manifestPath(6), 40);
  expect((await varve('--verify')).out).toContain(`changed: ${manifestPath(6)}`);
  expect(await archive()).toMatchObject(fails(`${manifestPath(6)} was changed`));
});

test('AR7: --verify names an earlier manifest that was rewritten to agree with a changed file', async () => {
  const { fill, archive, varve, paths, destination } = await archiveSteps();
  for (const letter of 'ab') {
    await fill('s', letter);
    await archive();
  }
  const [file, manifest] = [(await paths())[0], manifestPath(2)].map((path) =>
    join(destination, path),
  );
  const [original] = readFileSync(manifest, 'utf8').split('\n');
  const line = original.replace(sha256(readFileSync(file)), sha256('forged'));
  writeFileSync(file, 'forged');
  writeFileSync(manifest, `${line}\n{"sha256":"${sha256(line)}"}\n`);

  expect(await varve('--verify')).toMatchObject({ code: 1, out: `changed: ${manifestPath(2)}` });
});

test('AR8: --erase removes every stream that had a name, once that is deleted', async () => {
  const { url, client, fill, archive, varve, paths, letters, destination } = await archiveSteps();
  await fill('s', 'X');
  await fill('s2', 'a');
  await archive();
  await client.stream('s').delete();
  await fill('s', 'Y');
  await archive();
  expect(await varve('--erase', 's', '--yes')).toMatchObject(fails('exists; delete it first'));
  await client.stream('s').delete();
  expect(await varve('--erase', 'S', '--yes')).toMatchObject(fails('has no stream "S"'));
  expect(await varve('--erase', 's')).toMatchObject(fails('add --yes', 2));
  const terminal = { env: { VARVE_URL: url }, isTTY: true, isInputTTY: true, input: ['n\n'] };
  expect(await runCli(['archive', destination, '--erase', 's'], terminal)).toMatchObject(
    fails('Erase its 2 files'),
  );
  expect(await letters()).toBe('XYa');

  writeFileSync(join(destination, 'partial', `${sha256(streamFolder('s'))}-killed`), 'X');
  expect(await varve('--erase', 's', '--yes')).toEqual({ ...PASSES, out: 'erased 2 files of s' });
  expect(readdirSync(join(destination, 'data'))).toEqual(['stream=s2']);
  expect(await paths('partial/')).toEqual([]);
  await fill('s', 'b');
  expect(await archive()).toMatchObject(PASSES);
  expect(await letters()).toBe('ab');
  expect(await varve('--verify')).toMatchObject(PASSES);
});

test('AR8: a run that is under way cannot bring an erased message back', async () => {
  const { client, fill, runWith, varve, letters } = await archiveSteps();
  await fill('s', 'X');
  const pause = pauseBeforeFiles();
  const slow = runWith(pause.around);
  await pause.reached;
  await client.stream('s').delete();
  for (const _ of [1, 2]) expect(await varve('--erase', 's', '--yes')).toMatchObject(PASSES);
  pause.resume();
  expect(await slow).toMatchObject({ problems: [] });
  expect(await letters()).toBe('');
  expect(await varve('--verify')).toMatchObject(PASSES);
});

test('AR10 FD53: another service changes nothing, even if it has streams of the same names', async () => {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  // The in-memory stores of other tests are copies of one database.
  async function serve(name: string) {
    const server = await startServer({ data: join(folder.path, name) });
    onTestFinished(() => server.close());
    return await stepsFor(server.url, join(folder.path, 'archive'));
  }
  const [own, other] = [await serve('own'), await serve('other')];
  await own.fill('s', 'a');
  await own.fill('s2', 'b');
  await own.archive();
  const manifests = await own.paths('manifests/');
  await other.fill('s2', 'X');

  const refusal = fails('belongs to another service, so it was not changed; check --url');
  expect(await other.archive()).toMatchObject(refusal);
  expect(await other.varve('--erase', 's', '--yes')).toMatchObject(refusal);
  expect(await other.varve('--adopt')).toMatchObject(refusal);
  expect(await own.letters()).toBe('ab');
  expect(await own.paths('manifests/')).toEqual(manifests);
  expect(await own.archive()).toMatchObject(PASSES);
});

test('AR23 AR24: a served backup changes nothing until it is adopted', {
  timeout: 120_000,
}, async () => {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  const at = (name: string) => join(folder.path, name);
  async function serve(name: string) {
    const server = await startServer({ data: at(name) });
    onTestFinished(() => server.close());
    return { server, ...(await stepsFor(server.url, at('archive'))) };
  }
  const refusal = fails('another copy');
  const own = await serve('own');
  await copyStore(at('own'), at('backup'));
  await own.fill('live', 'a');
  await own.archive();
  const backup = await serve('backup');
  await backup.fill('test', 'b');
  expect(await backup.archive()).toMatchObject(refusal);
  expect(await backup.varve('--erase', 'live', '--yes')).toMatchObject(refusal);
  expect(await own.letters()).toBe('a');

  expect(await backup.varve('--adopt')).toMatchObject(PASSES);
  expect(await own.archive()).toMatchObject(refusal);
  await backup.server.close();
  expect(await (await serve('backup')).archive('test')).toMatchObject(PASSES);
  await copyStore(at('backup'), at('second'));
  expect(await (await serve('second')).archive()).toMatchObject(refusal);
});

test('AR24: a response without a copy_id is accepted', async () => {
  const { client, fill, archive } = await archiveSteps();
  await fill('s', 'a');
  await archive();
  const { id } = await client.service.store();
  const identify = vi.spyOn(Service.prototype, 'store').mockResolvedValue({ id });
  onTestFinished(() => identify.mockRestore());
  expect(await archive()).toMatchObject(PASSES);
});

test('AR10: a service without an id is refused, with the cause', async () => {
  const { client, fill, store, paths } = await archiveSteps();
  await fill('s', 'a');
  const identify = vi.spyOn(Service.prototype, 'store');
  onTestFinished(() => identify.mockRestore());
  const run = () =>
    runArchive({ client, store, pattern: '*', signal: new AbortController().signal });

  identify.mockRejectedValueOnce(new ClientError('no such route', { code: 'not_found' }));
  await expect(run()).rejects.toThrow('needs a service of 0.12.0 or later');
  identify.mockResolvedValueOnce({ id: '' });
  await expect(run()).rejects.toThrow('until its maintenance has run');
  expect([await paths(), await paths('manifests/')]).toEqual([[], []]);
});

test('AR9: a function stops before its deadline, and next begins with the streams that it left', {
  timeout: 120_000,
}, async () => {
  const { url, client, fill, letters, destination } = await archiveSteps();
  for (const letter of 'abcdef') await fill(letter, letter);
  vi.stubEnv('VARVE_URL', url);
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const realFetch = fetch;
  // The first four streams never respond.
  vi.stubGlobal('fetch', (input, init) => {
    const [, name] = /streams\/(\w)\/messages/.exec(input) ?? [];
    if (!'abcd'.includes(name)) return realFetch(input, init);
    return new Promise((_, reject) => {
      init.signal.addEventListener('abort', () => reject(init.signal.reason));
    });
  });
  const handler = archiveHandler({ streams: '*', destination });
  const invoke = (ms) => handler({}, { getRemainingTimeInMillis: () => ms });
  // A loaded machine may need several calls to reach the streams.
  await expect
    .poll(async () => (await invoke(600)).complete || letters(), { timeout: 60_000 })
    .toBe('ef');
  vi.unstubAllGlobals();
  expect(await invoke(100_000)).toMatchObject({ complete: true, messages: 4 });
  await client.stream('a').delete();
  await expect(invoke(100_000)).rejects.toThrow('"a" has vanished');
  expect(() => archiveHandler({ streams: '*' })).toThrow('destination is required');
});
