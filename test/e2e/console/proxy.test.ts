/** A producer, a page and a monitor with the least scopes, through the guide's nginx with TLS. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { sign, TOKEN_SETTINGS } from '../../support/tokens.ts';
import { readSource } from '../../tidy/source-files.ts';
import { launchChromium } from './browser.ts';
import { freePorts, Nginx } from './nginx.ts';

const MONITOR_SCOPE = /give that monitor the scope `(.+?)`/.exec(
  readSource('docs/server.md').text,
)?.[1];
const BATCH_MESSAGES = 30;

/** Each run publishes one batch of 3 MB under the same name. */
const PRODUCER = `
  import { connect } from './lib/client/connect.ts';
  const varve = connect({ url: process.env.VARVE_URL, token: process.env.VARVE_TOKEN });
  const publisher = varve.publisher({ stream: 'bills', name: 'till-7', lingerMs: 600_000 });
  const results = Array.from({ length: ${BATCH_MESSAGES} }, () =>
    publisher.publish({ key: process.argv[1], text: 'x'.repeat(100_000) }),
  );
  await publisher.close();
  console.log((await Promise.all(results)).at(-1).offset);`;

/** Prints the status of a publish over HTTP, and of one with unusual header names over HTTPS. */
const PLAIN_PRODUCER = `
  const { status } = await fetch(process.argv[1] + '/v1/streams/eu%2Forders/messages', {
    method: 'POST',
    redirect: 'manual',
  });
  const response = await fetch(process.env.VARVE_URL + '/v1/streams/eu%2Forders/messages', {
    method: 'POST',
    headers: {
      authorization: 'Bearer ' + process.env.VARVE_TOKEN,
      'varve-header-tenant_id': '7',
      'varve-header-app.name': 'shop',
    },
    body: 'a',
  });
  console.log(status, response.status);`;

const PAGE = `
  import { connect } from './lib/client/connect.ts';
  const { url, token, from = 0 } = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  const bills = connect({ url, token }).stream('bills');
  const state = (window.state = { keys: [], errors: [], earlier: [], live: '' });
  window.followLines = async () => {
    const response = await fetch(url + '/v1/streams/bills/messages?from=next&as=text&follow=true', {
      headers: { authorization: 'Bearer ' + token },
    });
    const lines = response.body.pipeThrough(new TextDecoderStream()).getReader();
    lines.read().then(({ value }) => { state.live = value; lines.cancel(); });
  };
  for (;;) {
    try {
      for await (const { key } of bills.follow({ from: Number(from) })) state.keys.push(key);
    } catch (error) {
      state.errors.push(error.code);
      if (error.code !== 'stream_recreated' || state.errors.length > 1) break;
      state.earlier = state.keys.splice(0);
    }
  }`;

async function startInstallation() {
  const folder = temporaryFolder();
  const ports = await freePorts();
  const nginx = await Nginx.create(folder.path, ports);
  const startServer = () =>
    startServerProcess({
      data: join(folder.path, 'data'),
      port: ports.varve,
      flags: ['--cors-origin', '*'],
      environment: TOKEN_SETTINGS,
    });
  let server = await startServer();
  onTestFinished(async () => {
    await Promise.all([nginx.stop(), server.end()]);
    folder[Symbol.dispose]();
  });
  await nginx.start();
  const url = `https://127.0.0.1:${ports.https}`;
  return {
    nginx,
    url,
    plainUrl: `http://127.0.0.1:${ports.http}`,
    /** Bypasses nginx. */
    owner: connect({
      url: server.url,
      token: await sign({ scope: 'configure:*/* write:*/* read:*/*' }),
    }),
    stopServer: () => server.end('SIGTERM'),
    async startServer() {
      server = await startServer();
    },
    async runNode(scope: string, args: readonly string[]) {
      const env = {
        NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
        NODE_EXTRA_CA_CERTS: nginx.certificate,
        VARVE_URL: url,
        VARVE_TOKEN: await sign({ scope }),
      };
      return await new Promise((resolve) =>
        execFile(process.execPath, args, { env }, (error, out, err) =>
          resolve({ code: error ? error.code : 0, out: out.trim(), err: err.trim() }),
        ),
      );
    },
  };
}

async function openPage(nginx: Nginx, url: string) {
  const { outputFiles } = await build({
    stdin: { contents: PAGE, resolveDir: '.' },
    bundle: true,
    format: 'esm',
    write: false,
  });
  const site = createServer((_, response) =>
    response
      .setHeader('content-type', 'text/html; charset=utf-8')
      .end(`<script type="module">${outputFiles[0].text}</script>`),
  );
  await once(site.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void site.close());
  // If it merely ignored certificate errors, Chromium would cache nothing.
  const browser = await launchChromium([`--ignore-certificate-errors-spki-list=${nginx.keyHash}`]);
  onTestFinished(() => browser.close());
  const page = await (await browser.newContext()).newPage();
  const login = new URLSearchParams({ url, token: await sign({ scope: 'view:*/bills' }) });
  await page.goto(`http://127.0.0.1:${site.address().port}/#${login}`, { waitUntil: 'commit' });
  return page;
}

const script = (code: string, argument: string) => ['--input-type=module', '-e', code, argument];
const batchOf = (key: string) => Array.from({ length: BATCH_MESSAGES }, () => key);

/** The timeouts only catch hangs. */
const eventually = (read: () => unknown) => expect.poll(read, { timeout: 120_000, interval: 200 });

test('A19 A20 LR26 LR27: a producer, a page and a monitor work through nginx', {
  timeout: 600_000,
}, async () => {
  const { nginx, url, plainUrl, owner, runNode, ...server } = await startInstallation();
  const bills = owner.stream('bills');
  // Sealed segments make the page's first read cacheable.
  await bills.declare({ segmentMaxBytes: 1 });

  for (const [key, last] of [
    ['first', '29'],
    ['restarted', '59'],
  ])
    expect(await runNode('write:*/bills', script(PRODUCER, key))).toEqual({
      code: 0,
      out: last,
      err: '',
    });
  await eventually(() => nginx.requests().filter(({ bytes }) => bytes > 3_000_000)).toMatchObject([
    { method: 'POST', status: 200 },
    { method: 'POST', status: 200 },
  ]);

  const orders = owner.stream('eu/orders');
  await orders.declare();
  expect(await runNode('write:*/eu%2Forders', script(PLAIN_PRODUCER, plainUrl))).toMatchObject({
    out: '308 200',
  });
  const [order] = await Array.fromAsync(orders.read());
  expect(order.headers).toEqual({ tenant_id: '7', 'app.name': 'shop' });

  const page = await openPage(nginx, url);
  const state = () => eventually(() => page.evaluate('window.state'));
  const keys = [...batchOf('first'), ...batchOf('restarted')];
  await state().toMatchObject({ keys });
  await page.evaluate('followLines()');
  await bills.publish({ key: 'live', text: 'at once' });
  keys.push('live');
  await state().toMatchObject({ keys, live: 'at once\n' });

  // Over HTTP/1.1, the tabs would share six connections.
  const tabs = [];
  while (tabs.length < 6) {
    const tab = await page.context().newPage();
    tabs.push(tab);
    await tab.goto(page.url().replace('#', '#from=-1&'), { waitUntil: 'commit' });
    await eventually(() => tab.evaluate('window.state?.keys')).toEqual(['live']);
  }
  await bills.publish({ key: 'to all', text: 'a' });
  keys.push('to all');
  for (const tab of [page, ...tabs])
    await eventually(() => tab.evaluate('state.keys.at(-1)')).toBe('to all');
  for (const tab of tabs) await tab.close();

  await server.stopServer();
  await eventually(() => nginx.requests().some(({ status }) => status === 502)).toBe(true);
  await server.startServer();
  await bills.publish({ key: 'resumed', text: 'a' });
  keys.push('resumed');
  await state().toMatchObject({ keys, errors: [] });

  // Otherwise the page could ask while no stream exists.
  await nginx.stop();
  await bills.delete();
  await bills.declare();
  await bills.publish({ key: 'new', text: 'a' });
  await nginx.start();
  await eventually(() =>
    page.evaluate('state.keys.includes("new") || state.errors.length > 1'),
  ).toBe(true);
  expect(await page.evaluate('state')).toMatchObject({
    errors: ['stream_recreated'],
    earlier: keys,
    keys: ['new'],
  });

  const check = ['lib/cli/varve.ts', 'status', '--check'];
  const group = bills.group('ledger');
  await group.declare({ ordering: 'key', onFailure: 'hold', start: 'first' });
  const claim = await group.receive({ member: 'm' });
  await claim.nack(claim.messages, { terminal: true });
  expect(await runNode(MONITOR_SCOPE, check)).toMatchObject({
    code: 1,
    err: 'varve: held: bills/ledger',
  });
  await group.discard();
  expect(await runNode(MONITOR_SCOPE, check)).toMatchObject({ code: 0, err: '' });
});
