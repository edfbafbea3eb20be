/** `varve dev` and `varve/testing`, against a server. */
import { EventEmitter } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { run } from '../../lib/cli/program.ts';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { pushEvent } from '../../lib/testing/testing.ts';
import { freePort } from '../../scripts/local/emulator.ts';
import { runCli } from '../support/cli.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

// biome-ignore lint/complexity/useMaxParams: few tests set variables.
function dev(url, command, files, env = {}) {
  const folder = temporaryFolder();
  const save = (name, text) => {
    mkdirSync(dirname(join(folder.path, name)), { recursive: true });
    if (text instanceof URL) symlinkSync(text, join(folder.path, name));
    else writeFileSync(join(folder.path, name), text);
  };
  for (const [name, text] of Object.entries(files)) save(name, text);
  const args = command
    .split(' ')
    .map((word) => (/\.c?[jt]s/.test(word) ? join(folder.path, word) : word));
  const stdout = { text: '', write: (text) => (stdout.text += text) };
  const host = Object.assign(new EventEmitter(), {
    stdout,
    stderr: stdout,
    env: { VARVE_URL: url, SHELL_SET: 'shell', ...env },
    cwd: () => folder.path,
  });
  const ended = run(['dev', ...args], host);
  const stop = () => {
    host.emit('SIGINT');
    return ended;
  };
  onTestFinished(() => stop().finally(() => folder[Symbol.dispose]()));
  const prints = (text) => expect.poll(() => stdout.text, { timeout: 30_000 }).toMatch(text);
  return { save, ended, stop, prints, stdout };
}

describe('varve dev', { timeout: 90_000 }, () => {
  let [url, varve] = ['', undefined];
  beforeAll(async () => {
    const server = await startServer();
    url = server.url;
    varve = connect({ url });
    return server.close;
  }, 60_000);

  test('DV1: shows an error at its TypeScript line, waits out a syntax error, and reloads an import', async () => {
    const { prints, save, stop, stdout } = dev(url, 'h.ts orders billing', {
      'h.ts': `import { charge } from './charge';
        export const handler = async ({ Records }: any) => charge(Records[0].body);`,
      'charge.ts': `enum Card { Bad }\nexport function charge() { throw new RangeError('no ' + Card[0]); }`,
    });
    await prints('Ctrl-C');
    const group = varve.group({ stream: 'orders', name: 'billing' });
    await group.update({ maxAttempts: 1 });
    await varve.stream('orders').publish({ text: 'a' });
    await prints(/failed: RangeError: no Bad\n.*charge\.ts:2/);
    await expect
      .poll(() => group.errors(), { timeout: 30_000 })
      .toMatchObject({ items: [{ error_type: 'RangeError', error: { message: 'no Bad' } }] });

    save('charge.ts', 'export function (');
    await prints('messages wait');
    await varve.stream('orders').publish({ text: 'b' });
    await expect
      .poll(() => group.push.describe(), { timeout: 30_000 })
      .toMatchObject({ status: { last_error: { code: 'http_503' } } });
    save(
      'charge.ts',
      String.raw`export const charge = (body) => console.log('\x1b[2J charged', body);`,
    );
    await prints(/offset 1 \(attempt 1\)\n.* charged b\nreturned null/);
    await prints('charged a');

    expect(stdout.text).not.toContain('\x1b');
    expect(await stop()).toBe(0);
    await expect(group.push.describe()).rejects.toMatchObject({ code: 'push_not_found' });
  });

  test('DV1: outlasts an exit and an endless loop, and leaves a target that replaced its own', async () => {
    const queue = varve.queue('jobs');
    await queue.declare({ deliveryLimit: 0 });
    await queue.publish(['exit', 'loop', 'fine'].map((text) => ({ text })));
    const files = {
      'h.cjs': `exports.work = ({ Records: [{ body }] }, _, done) => {
        if (body === 'exit') require('node:process').exit(3);
        while (body === 'loop');
        setImmediate(done, null, body);
      };`,
    };
    const { prints, stop } = dev(url, 'h.cjs jobs --handler work --timeout 1s', files);
    await prints(/exited with 3.*timed out.*returned "fine"/s);
    await prints('backlog of 3 messages');
    await queue.push.set({ url: `${url}/other`, paused: true });
    await stop();

    const second = dev(url, 'h.cjs --queue jobs --handler work', files);
    expect(await second.ended).toBe(1);
    await second.prints('"varve push delete --queue jobs"');
    expect((await queue.push.describe()).url).toBe(`${url}/other`);
  });

  test('DV1: runs CommonJS as Node does, and warns of an unknown id', async () => {
    await varve.stream('sloppy').publish({ text: 'a' }, { create: true });
    const { prints } = dev(url, 'h.js sloppy g', {
      'h.js': `exports.handler = async () => { id = require('./id'); return { batchItemFailures: [{ itemIdentifier: id }] }; };`,
      'id.js': 'module.exports = __filename;',
    });

    await prints(/returned .*id\.js/);
    await prints('an unknown id fails the whole batch');
  });

  test("DV1: shows a failure with the handler's frames and plain lines", async () => {
    const own = `http://127.0.0.1:${await freePort(0)}`;
    const { prints, stdout } = dev(own, 'h.ts s g', {
      client: new URL('../../lib/client', import.meta.url),
      'h.ts': `import { connect, Nack } from './client/connect.ts';
        export const handler = connect().stream('s').handler(({ offset }) => {
          if (offset === 0) throw Object.assign(new RangeError('no card'), { code: 7 });
          if (offset === 1) throw new Nack('closed', { delay: '1s' });
          if (offset === 2) throw new Nack('empty', { terminal: true });
        });`,
    });
    await prints('Ctrl-C');
    await connect({ url: own })
      .stream('s')
      .publish([...'abcd'].map((text) => ({ text })));

    await prints(/RangeError: no card\n +at .*h\.ts:3:\d+\)? \{\n +code: 7/);
    await prints('offset 0 failed: RangeError: no card\n');
    await prints(/offset 1 is postponed by 1000 ms.*closed\n/);
    await prints(/offset 2 failed, and will not be retried.*empty\n/);
    await prints('offset 3 succeeded\n');
    await prints('1 message died in s/g\n');
    expect(stdout.text).not.toMatch(/node:|lib.client|batchItemFailures|push_call_failed/);
  });

  test('DV1 DV2: starts a server, whose event equals the built one', async () => {
    const own = `http://127.0.0.1:${await freePort(0)}`;
    const { prints, stop, stdout } = dev(own, 'h.js s g', {
      'h.js': 'await 0; export const handler = (event) => event;',
    });
    await prints('Ctrl-C');
    const messages = [
      { json: { id: 1 }, key: 'k', headers: { n: 2 }, properties: { type: 't' } },
      { body: Uint8Array.of(0, 255) },
    ];
    await connect({ url: own }).stream('s').publish(messages);
    await prints('returned');
    await stop();

    const masked = (text) => text.replace(/"source_id":"[^"]+"|\w{32}[-"]|\d{13}(?=")/g, '');
    expect(masked(/returned (.*)/.exec(stdout.text)[1])).toBe(
      masked(JSON.stringify(pushEvent(messages, { stream: 's', group: 'g', timeoutMs: 300_000 }))),
    );
    await expect(fetch(own)).rejects.toThrow();
  });

  test('DV1: runs several handlers with varve.yaml and an env file, but without its targets', async () => {
    const own = `http://127.0.0.1:${await freePort(0)}`;
    const { prints, save } = dev(
      own,
      'h.js=eu/orders/billing h.js#mail=eu/mail h.js=eu/orders/audit --env-file .env',
      {
        'h.js': `const { FILE_SET, SHELL_SET, VARVE_URL } = process.env;
        export const handler = () => [FILE_SET, SHELL_SET, VARVE_URL].join();
        export const mail = () => 'mailed';`,
        '.env': '\ufeffFILE_SET="a b"\r\nSHELL_SET=file\r\nVARVE_URL=http://127.0.0.1:1\r\n',
        'varve.yaml': `
        streams: [{ name: eu/orders }]
        queues: [{ name: eu/mail }, { name: idle, push: { url: '${own}/deployed' } }]
        groups: [{ stream: eu/orders, name: billing, max_attempts: 7, push: { function: f } }]`,
      },
    );
    await prints(/(?:Ctrl-C.*){3}/s);
    const client = connect({ url: own });
    await client.stream('eu/orders').publish({ text: 'a' });
    await client.queue('eu/mail').publish({ text: 'a' });

    await prints(`[eu/orders/billing] returned "a b,shell,${own}"`);
    await prints('[eu/orders/audit] returned');
    await prints('[eu/mail] returned "mailed"');
    save('.env', 'FILE_SET=c');
    await prints('[eu/mail] reloaded');
    const { settings } = await client.stream('eu/orders').group('billing').describe();
    expect(settings.max_attempts).toBe(7);
    await expect(client.queue('idle').push.describe()).rejects.toMatchObject({ status: 404 });
  });

  test.each([
    ['', /add --env-file \.env .* or --no-env-file/],
    [' --env-file .env --env-file missing', /--env-file missing: there is no such file/],
  ])('DV1: beside a .env, refuses to start with the flags "%s"', async (flags, problem) => {
    const files = { 'h.js': 'export function handler() {}', '.env': 'DB=shared' };
    const { ended, stdout } = dev(url, `h.js=refused${flags}`, files);

    expect(await ended).toBe(2);
    expect(stdout.text).toMatch(problem);
    await expect(varve.queue('refused').describe()).rejects.toMatchObject({ status: 404 });
  });

  test('DV1: refuses an env file that is not UTF-8, without a stack trace', async () => {
    const latin1 = Buffer.from('CITY=Orléans', 'latin1');
    const files = { 'h.js': 'export function handler() {}', '.env': latin1 };
    const { ended, stdout } = dev(url, 'h.js=latin1 --env-file .env', files);

    expect(await ended).toBe(1);
    expect(stdout.text).toBe('varve: --env-file .env: not valid UTF-8; save it as UTF-8\n');
  });

  test('DV1: with --no-env-file, only the loader of a handler sets variables', async () => {
    await varve.stream('env').publish({ text: 'a' }, { create: true });
    const handler = 'export const handler = () => [process.env.DB, process.env.KEY].join();';
    const { prints } = dev(url, 'a.js=env/own b.js=env/none --no-env-file', {
      'a.js': `for (const name of ['.env.local', '.env']) process.loadEnvFile(__dirname + '/' + name); ${handler}`,
      'b.js': handler,
      '.env': 'DB=shared\nKEY=k',
      '.env.local': 'DB=mine',
    });

    await prints('[env/own] returned "mine,k"');
    await prints('[env/none] returned ","');
  });

  test('DV1: a folder named .env needs no flag', async () => {
    const files = { 'h.js': 'export function handler() {}', '.env/pyvenv.cfg': '' };

    await dev(url, 'h.js=python', files).prints('Ctrl-C');
  });

  test('DV1 A6: its server allows the origins of --cors-origin, and it warns of another server', async () => {
    const origin = 'http://localhost:5173';
    const files = { 'h.js': 'export function handler() {}' };
    const flagged = `http://127.0.0.1:${await freePort(0)}`;
    await dev(flagged, `h.js=pages/a --cors-origin ${origin}`, files).prints('Ctrl-C');
    const set = `http://127.0.0.1:${await freePort(0)}`;
    await dev(set, 'h.js=pages/a', files, { VARVE_CORS_ORIGINS: origin }).prints('Ctrl-C');
    for (const own of [flagged, set]) {
      const statusFor = async (from) =>
        (await fetch(`${own}/v1/streams/pages`, { headers: { origin: from } })).status;
      expect([await statusFor(origin), await statusFor('http://localhost:1')]).toEqual([200, 403]);
    }

    const second = dev(set, `h.js=pages/b --cors-origin ${origin},http://localhost:1`, files);
    await second.prints('Ctrl-C');
    expect(second.stdout.text.match(/does not allow \S+/g)).toEqual([
      'does not allow http://localhost:1;',
    ]);
    await second.stop();
    expect(await dev(set, 'h.js=pages/c --cors-origin *', files).ended).toBe(2);
  });

  test('DV1: it ignores an invalid VARVE_CORS_ORIGINS with a warning', async () => {
    const files = { 'h.js': 'export function handler() {}' };
    const own = `http://127.0.0.1:${await freePort(0)}`;
    const { prints } = dev(own, 'h.js=pages/a', files, { VARVE_CORS_ORIGINS: 'localhost:5173' });
    await prints(/VARVE_CORS_ORIGINS is ignored, because .localhost:5173. is not an origin/);
    await prints('Ctrl-C');
  });

  test('SS12: --super-stream makes dev and trace choose the super stream of a shared name', async () => {
    const client = connect({ url, onWarning() {} });
    await client.stream('both').publish({ text: 'in stream', key: 'k' }, { create: true });
    await client.superStream('both').declare({ partitions: 2 });
    await client.superStream('both').publish({ text: 'in partition', key: 'k' });
    await client.stream('plain').publish({ text: 'in plain' }, { create: true });
    const files = { 'h.js': 'export const handler = ({ Records }) => Records[0].body;' };

    await dev(url, 'h.js both a', files).prints('returned "in stream"');
    await dev(url, 'h.js both b --super-stream', files).prints('returned "in partition"');
    const { prints } = dev(url, 'h.js=both/c h.js=plain/c h.js=both-jobs --super-stream', files);
    await prints('[both/c] returned "in partition"');
    await prints('[plain/c] returned "in plain"');
    await prints('queue both-jobs is pushed');
    const trace = async (flags) => (await runCli(`trace both --key k --url ${url}${flags}`)).out;
    expect(await trace('')).toContain('in stream');
    expect(await trace(' --super-stream')).toContain('in partition');
  });

  test('DV1: creates or leaves out what varve.yaml takes from another application', async () => {
    const own = `http://127.0.0.1:${await freePort(0)}`;
    const { prints, stdout } = dev(own, 'h.js orders billing', {
      'h.js': 'export function handler() {}',
      'varve.yaml': `
        groups:
          - { super_stream: clicks, name: count }
          - { stream: orders, name: billing, max_attempts: 3, start: 'group:old' }
        schedules: [{ name: tick, queue: jobs, every: 1h, message: { text: a } }]
        bindings:
          - { source: theirs, destination_type: queue, destination: jobs }
          - { source: amq.topic, destination_type: stream, destination: audit }`,
    });
    await prints(/Ctrl-C|varve.yaml: /);

    for (const text of [
      'applied',
      'created queue jobs',
      'created stream audit',
      '"clicks"',
      '"theirs"',
    ])
      expect(stdout.text).toContain(text);
    const group = connect({ url: own }).stream('orders').group('billing');
    expect((await group.describe()).settings.max_attempts).toBe(3);
  });

  test('DV1: applies a saved varve.yaml, outlasts an invalid one, and keeps its own target', async () => {
    const own = `http://127.0.0.1:${await freePort(0)}`;
    const { prints, save } = dev(own, 'h.js=orders/billing', {
      'h.js': `export const handler = () => 'billed';`,
    });
    await prints('Ctrl-C');
    const saveGroup = (fields) =>
      save('varve.yaml', `groups: [{ stream: orders, name: billing, ${fields} }]`);

    saveGroup('max_attemps: 7');
    await prints(/varve.yaml: .*max_attemps/);
    saveGroup('max_attempts: 7, push: { function: deployed }');
    await prints('applied varve.yaml');

    const orders = connect({ url: own }).stream('orders');
    expect((await orders.group('billing').describe()).settings.max_attempts).toBe(7);
    await orders.publish({ text: 'a' });
    await prints('returned "billed"');
  });

  test('DV1 T61: applies a saved limit that removes messages', async () => {
    const own = `http://127.0.0.1:${await freePort(0)}`;
    const { prints, save } = dev(own, 'h.js=orders/billing', {
      'h.js': `export const handler = () => 'billed';`,
    });
    await prints('Ctrl-C');
    const jobs = connect({ url: own }).queue('jobs');
    await jobs.declare();
    await jobs.publish([{ text: 'a' }, { text: 'b' }]);

    save('varve.yaml', 'queues: [{ name: jobs, max_length: 1 }]');
    await prints('applied varve.yaml');

    expect(await jobs.describe()).toMatchObject({ depth: 1 });
  });

  test('DV1: a saved varve.yaml is not applied to a running server', async () => {
    const { prints, save, stop } = dev(url, 'h.js=unwatched', {
      'h.js': 'export function handler() {}',
    });
    await prints('Ctrl-C');

    save('varve.yaml', 'queues: [{ name: saved }]');
    // A watcher would poll several times meanwhile.
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    await stop();

    await expect(varve.queue('saved').describe()).rejects.toMatchObject({ status: 404 });
  });

  test('DV1: a running server gets no definitions, and no target if one handler fails to load', async () => {
    const { ended, stdout } = dev(url, 'good.js=first bad.js=second', {
      'good.js': 'export function handler() {}',
      'bad.js': `import 'plugins'; export function handler() {}`,
      'node_modules/plugins/index.js': `require(['.', 'missing'].join('/'));`,
      'varve.yaml': 'queues: [{ name: declared }]',
    });

    expect(await ended).toBe(1);
    expect(stdout.text).toMatch(/varve.yaml is not applied.*add --external/s);
    for (const missing of [varve.queue('declared'), varve.queue('first').push])
      await expect(missing.describe()).rejects.toMatchObject({ status: 404 });
  });

  test('DV1: files keep their locations, and aliases, require.main, process.send and pino work', async () => {
    await varve.stream('ordinary').publish({ text: 'a' }, { create: true });
    const { prints } = dev(url, 'h.ts=ordinary/ts h.js=ordinary/js', {
      'h.ts': `import pino from 'pino';
        import { texts } from './mail/read.ts';
        process.send?.('ready');
        const log = pino(pino.transport({ target: 'pino/file' }));
        export const handler = () => { process.send?.('busy'); log.info('logged'); return texts; };`,
      'mail/read.ts': `import { readFileSync } from 'node:fs';
        if (require.main === module) process.exit(1);
        const paths = [import.meta.dirname + '/t.txt', new URL('t.txt', import.meta.url), require.resolve('./t.txt')];
        export const texts: string = paths.map((path) => readFileSync(path)).join();`,
      'mail/t.txt': 'hi',
      'node_modules/pino': new URL('../../node_modules/pino', import.meta.url),
      'h.js': `exports.handler = () => require('@/u');`,
      'src/u.js': `module.exports = 'aliased';`,
      'jsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./src/*"] } } }',
    });

    await prints('returned "hi,hi,hi"');
    await prints('"msg":"logged"');
    await prints('returned "aliased"');
  });

  test('DV1: a file that uses its location can re-export a type, and has its own import.meta', async () => {
    await varve.stream('located').publish({ text: 'a' }, { create: true });
    const { prints } = dev(url, 'h.ts located g', {
      'h.ts': `import { ONE, here } from './sub/index';
        import { texts } from './sub/read.mjs';
        export const handler = async () => [ONE, here.slice(-3), ...texts, (await import(import.meta.resolve('./sub/de.mjs'))).default].join();`,
      'sub/index.ts': `export { Order, ONE } from './types'; export const here = __dirname;`,
      'sub/types.ts': 'export interface Order {} export const ONE = 1;',
      'sub/read.mjs': `import { readFileSync } from 'node:fs';
        const { dirname, resolve } = import.meta;
        const paths = [dirname + '/t.txt', new URL(resolve('./t.txt')), new URL(import.meta.resolve('./t.txt'))];
        export const texts = paths.map((path) => readFileSync(path));`,
      'sub/t.txt': 'hi',
      'sub/de.mjs': `export default 'de';`,
    });

    await prints(/returned|ERROR|Error/);
    await prints('returned "1,sub,hi,hi,hi,de"');
  });

  test('DV1: a computed import that finds no file gets its own hint', async () => {
    const { ended, stdout } = dev(url, 'h.js computed g', {
      'h.js': `import { load } from './sub/load.mjs'; await load('./de.mjs');`,
      'sub/load.mjs': 'export const load = (name) => import(name);',
      'sub/de.mjs': '',
    });

    expect(await ended).toBe(1);
    expect(stdout.text).not.toContain('--external');
    expect(stdout.text).toContain('import(import.meta.resolve(name))');
  });

  test.each([
    ['h.js=new/g h.js=new/g', 2, 'only one handler'],
    ['h.js=new/g other', 2, 'must be written as FILE=STREAM/GROUP'],
    ['h.js new g', 1, '--handler with one of: billing'],
    ['none.js new g', 2, 'is not a file'],
    ['h.js', 2, 'name either a stream'],
    ['h.js new g --timeout 1h', 2, '--timeout must be'],
  ])('%s fails and creates nothing', async (command, code, text) => {
    const { ended, stdout } = dev(url, command, { 'h.js': 'export function billing() {}' });

    expect([await ended, stdout.text]).toEqual([code, expect.stringContaining(text)]);
    await expect(varve.stream('new').describe()).rejects.toMatchObject({ status: 404 });
  });
});

test('DV2: an event can have a queue, an offset and an attempt, and names a wrong field', () => {
  const [record] = pushEvent({ text: 'a', offset: 7, attempt: 3 }, { queue: 'q' }).Records;

  expect(record).toMatchObject({
    attributes: { ApproximateReceiveCount: '3' },
    varve: { stream: 'q', offset: 7 },
  });
  expect(record.varve).not.toHaveProperty('group');
  expect(() => pushEvent({ id: 1 })).toThrow('unknown message option "id"');
  expect(() => pushEvent({ text: '', attempt: 0 })).toThrow('attempt must be');
});
