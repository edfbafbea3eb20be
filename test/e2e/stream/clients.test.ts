/** The JavaScript and Python clients, unmodified. */
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Offset } from 'rabbitmq-stream-js-client';
import { expect, onTestFinished, test } from 'vitest';
import { startServer } from '../../../lib/testing/start-server.ts';
import { until } from '../../amqp/broker.ts';
import { freePort } from '../../bench/contenders/peer-process.ts';
import { cheapHash, temporaryPath, usersText } from '../../support/users.ts';
import { readAll, startBalanced } from './balanced.ts';
import { connectStream } from './js-client.ts';

const run = promisify(execFile);
const here = (name) => join(import.meta.dirname, name);
const GZIP = 1;

async function start() {
  const { port, servers } = await startBalanced([{ data: temporaryPath('data') }]);
  return { port, server: servers[0] };
}

test('RS5 RS7 RS13 RS15: the JavaScript client shares streams and super streams with HTTP', async () => {
  const { port, server } = await start();
  const client = await connectStream(port, { addressResolver: { enabled: true } });
  onTestFinished(() => client.close());
  await client.createStream({ stream: 's', arguments: { 'max-age': '1D' } });
  const publisher = await client.declarePublisher({ stream: 's' });
  const confirmed = [];
  publisher.on('publish_confirm', (code, ids) => confirmed.push(...ids.map(() => code)));
  const metadata = {
    messageProperties: { contentType: 'application/json' },
    applicationProperties: { region: 'eu', count: 2 },
  };
  await publisher.send(Buffer.from('[1]'), metadata);
  await publisher.flush();
  await publisher.sendSubEntries(
    [{ content: Buffer.from('a') }, { content: Buffer.from('b') }],
    GZIP,
  );
  await until(() => expect(confirmed).toEqual([null, null]));
  const post = (path, body, headers) =>
    fetch(`${server.url}/v1/${path}`, { method: 'POST', body, headers });
  await post('streams/s/messages', '{"json":[2],"headers":{"region":"us","count":3}}', {
    'content-type': 'application/vnd.varve.messages+ndjson',
  });
  const received = [];
  await client.declareConsumer({ stream: 's', offset: Offset.first() }, (one) =>
    received.push(one),
  );
  await until(() =>
    expect(received.map(({ content }) => String(content))).toEqual(['[1]', 'a', 'b', '[2]']),
  );
  expect(received[0]).toMatchObject(metadata);
  expect(received[3]).toMatchObject({
    ...metadata,
    applicationProperties: { region: 'us', count: 3 },
  });
  expect((await readAll(server, 's'))[0]).toMatchObject({
    json: [1],
    headers: { region: 'eu', count: 2 },
  });

  await client.createSuperStream({ streamName: 'x' }, undefined, 3);
  const keys = [...'abcdefgh'];
  const routed = await client.declareSuperStreamPublisher(
    { superStream: 'x' },
    (content) => content,
  );
  for (const key of keys) {
    await routed.send(Buffer.from(key), {});
    await post(`super-streams/x/messages?key=${key}`, key);
  }
  const seen = [];
  await client.declareSuperStreamConsumer({ superStream: 'x' }, ({ content }, { streamName }) =>
    seen.push(`${content} in ${streamName}`),
  );
  await until(() => expect(seen).toHaveLength(2 * keys.length));
  // Both protocols choose the same partition for a key.
  expect(new Set(seen).size).toBe(keys.length);
  expect(server.errors()).toBe('');
});

test('RS7: the JavaScript client reads a copy', async () => {
  const { port, server } = await start();
  const client = await connectStream(port, { addressResolver: { enabled: true } });
  onTestFinished(() => client.close());
  await client.createStream({ stream: 's' });
  const publisher = await client.declarePublisher({ stream: 's' });
  await publisher.send(Buffer.from('a'), { applicationProperties: { count: 2 } });
  await publisher.flush();
  await until(async () => expect(await readAll(server, 's')).toHaveLength(1));
  const copy = ['copy', 's', 'copy', '--create', '--url', server.url];
  await run(process.execPath, [here('../../../bin/varve.js'), ...copy]);
  const [{ timestamp }] = await readAll(server, 's');
  const received = [];
  await client.declareConsumer({ stream: 'copy', offset: Offset.first() }, (one) =>
    received.push(one),
  );
  await until(() => expect(received).toHaveLength(1));
  expect(received[0]).toMatchObject({
    applicationProperties: { count: 2 },
    messageAnnotations: { 'x-copy-offset': 0n, 'x-copy-timestamp': BigInt(timestamp) },
  });
});

test('RS4: a shutdown reaches the listener with which the JavaScript client reconnects', async () => {
  const port = await freePort();
  const server = await startServer({ args: [`--stream-port=${port}`], onLog: () => {} });
  const closed = Promise.withResolvers();
  await connectStream(port, { listeners: { connection_closed: closed.resolve } });
  // A Close frame would be an uncaught exception in the client.
  await server.close();
  expect(await closed.promise).toBe(false);
});

test('RS1 RS2: varve/server serves TLS and users, and advertises the name that the client asked for', async () => {
  const [cert, key, users] = ['cert.pem', 'key.pem', 'users.json'].map(temporaryPath);
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost';
  await run('openssl', [...request.split(' '), '-keyout', key, '-out', cert]);
  writeFileSync(users, usersText({ ann: 'configure:*/*' }, await cheapHash('secret')));
  const port = await freePort();
  const args = [
    `--stream-port=${port}`,
    `--tls-cert=${cert}`,
    `--tls-key=${key}`,
    `--users=${users}`,
  ];
  const server = await startServer({ args, onLog: () => {} });
  onTestFinished(() => server.close());
  const client = await connectStream(port, {
    username: 'ann',
    password: 'secret',
    ssl: { ca: readFileSync(cert), servername: 'localhost' },
  });
  onTestFinished(() => client.close());
  await client.createStream({ stream: 's' });
  const [{ leader }] = await client.queryMetadata({ streams: ['s'] });
  expect(leader).toMatchObject({ host: 'localhost', port });
});

test('RS8 RS9 RS11 RS12: rstream deduplicates, compresses, filters and stores offsets', async () => {
  const venv = temporaryPath('venv');
  const install = async () => {
    await run('python3', ['-m', 'venv', venv]);
    await run(`${venv}/bin/pip`, ['install', '--no-deps', '-r', here('requirements.txt')]);
  };
  const [{ port, server }] = await Promise.all([start(), install()]);
  const { stdout } = await run(`${venv}/bin/python`, [here('roundtrip.py'), String(port)]);
  expect(JSON.parse(stdout)).toEqual({
    plain: ['one', 'two', 'three', 'four'],
    filtered: 'eu',
    stored: 2,
  });
  expect(await readAll(server, 'regions')).toMatchObject(
    ['us', 'eu'].map((region) => ({ json: [1], headers: { region } })),
  );
  expect(server.errors()).toBe('');
});
