/** `varve push`, and the client methods behind it, against a server and a receiver. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Webhook } from 'standardwebhooks';
import { beforeAll, expect, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

let url: string;
beforeAll(async () => {
  const server = await startServer();
  url = server.url;
  return server.close;
});

const varve = (command: string) => runCli(command, { env: { VARVE_URL: url } });

test.for([
  ['s g', 's', (client) => client.group({ stream: 's', name: 'g' })],
  ['p g --super-stream', 'p-0', (client) => client.group({ superStream: 'p', name: 'g' })],
  ['--queue q', undefined, (client) => client.queue('q')],
] as const)('PU1 PU2: varve push manages the target of %s', async ([owner, stream, receiverOf]) => {
  await using hook = createServer().listen(0, '127.0.0.1');
  await once(hook, 'listening');
  const client = connect({ url });
  await client.stream('s').declare();
  await client.superStream('p').declare({ partitions: 1 });
  await receiverOf(client).declare();
  const to = `http://127.0.0.1:${hook.address().port}/hook`;

  const set = await varve(`push set ${owner} --to ${to}?token=hush --rate 600/m --paused`);
  const [, secret] = /is pushed to \S+\/hook\nsigning secret, shown only now: (\S+)$/.exec(set.out);
  await (stream ? client.stream(stream) : client.queue('q')).publish({ json: { id: 1 } });
  expect((await varve(`push show ${owner}`)).out).toMatch(
    /^state +paused.*rate.calls +600\nrate.per +1m/s,
  );
  await expect(receiverOf(client).work(() => {})).rejects.toMatchObject({ code: 'push_enabled' });

  const called = once(hook, 'request');
  await varve(`push resume ${owner}`);
  const [request, response] = await called;
  expect(new Webhook(secret).verify(await text(request), request.headers)).toEqual({ id: 1 });
  response.setHeader('connection', 'close').end();

  expect((await varve(`push update ${owner} --new-secret`)).out).toMatch(/only now: whsec_/);
  expect(JSON.parse((await varve(`push pause ${owner} --json`)).out)).toMatchObject({
    paused: true,
  });
  expect(await varve(`push delete ${owner}`)).toMatchObject({ code: 0 });
  expect(await varve(`push show ${owner}`)).toMatchObject({
    code: 3,
    err: expect.stringContaining('with "varve push set"'),
  });
});

test.each([
  ['push show s', 'name either a stream and its group, or a queue'],
  ['push show s g --queue q', 'name either a stream and its group, or a queue'],
  ['push set s g', '--to'],
  ['push set s g --to f --rate fast', 'Expected a rate'],
  ['push update s g --new-secret --secret a', 'use either'],
])('varve %s is a usage error', async (command, reason) => {
  expect(await varve(command)).toMatchObject({ code: 2, err: expect.stringContaining(reason) });
});

test('PU19: the commands show why a message died, and select it by error type', async () => {
  await using hook = createServer((_, response) =>
    response.writeHead(500, { connection: 'close' }).end('no such table'),
  ).listen(0, '127.0.0.1');
  await once(hook, 'listening');
  const client = connect({ url });
  await client.superStream('e').declare({ partitions: 2 });
  await varve('groups create e g --max-attempts 1');
  await varve(`push set e g --super-stream --to http://127.0.0.1:${hook.address().port}`);
  for (const partition of ['e-0', 'e-1']) await client.stream(partition).publish({ text: 'a' });

  await expect
    .poll(async () => (await varve('groups errors e g')).out, { timeout: 20_000 })
    .toMatch(/2 +http_500 +no such table/);
  expect((await varve('groups dead e g')).out).toContain('no such table');
  expect((await varve('push show e g --super-stream')).out).toContain('no such table');
  for (const command of ['redrive e g', 'discard e g --yes'])
    expect(await varve(`groups ${command} --error-type other`)).toMatchObject({
      code: 0,
      err: expect.stringContaining('the types are "http_500"'),
    });
  expect((await varve('groups discard e g --yes --error-type other')).out).toMatch(/discarded +0/);
  expect((await varve('groups discard e g --yes --error-type http_500')).out).toMatch(
    /discarded +2/,
  );
});

test.each([
  ['groups', 'slow g'],
  ['queues', 'slower'],
])('GS3: --backoff of %s keeps the other fields, and raises a lower cap', async (kind, name) => {
  await varve('streams create slow');
  await varve(`${kind} create ${name} --set backoff={"factor":3,"cap":"10m"}`);
  const update = async (flags) =>
    JSON.parse((await varve(`${kind} update ${name} ${flags} --json`)).out).settings.backoff;

  expect((await varve(`${kind} update ${name} --backoff 300ms`)).err).not.toMatch(/seconds/);
  expect(await update('--backoff 7m')).toEqual({ base: '7m', factor: 3, cap: '10m' });
  expect(await update('--backoff 1h')).toEqual({ base: '1h', factor: 3, cap: '1h' });
  expect(await update('--backoff-cap 1m')).toEqual({ base: '1h', factor: 3, cap: '1m' });
});

test.each([
  [{ code: 'stream_not_found', actual_kind: 'queue' }, 'read q', '"varve queues get q"'],
  [{ code: 'push_not_found' }, 'push show --queue q', '"varve push set"'],
])('advice follows the fields %j, whatever the message says', async (fields, command, advice) => {
  const problem = JSON.stringify({
    ...fields,
    side_effects: 'none',
    message: 'reworded; try HTTP',
    hint: 'try HTTP',
  });
  await using server = createServer((_, response) => response.writeHead(404).end(problem)).listen(
    0,
    '127.0.0.1',
  );
  await once(server, 'listening');
  const { err } = await varve(`${command} --url 127.0.0.1:${server.address().port}`);

  expect(err).toContain(advice);
  expect(err).not.toContain('HTTP');
});

test('varve push show says since when a target has been failing', async () => {
  await using hook = createServer((_, response) =>
    response.writeHead(500, { connection: 'close' }).end(),
  );
  await once(hook.listen(0, '127.0.0.1'), 'listening');
  const queue = connect({ url }).queue('failing');
  await queue.declare();
  await queue.publish([{ text: 'a' }, { text: 'b' }, { text: 'c' }]);
  await queue.push.set({ url: `http://127.0.0.1:${hook.address().port}` });
  await expect
    .poll(() => queue.push.describe(), { timeout: 30_000 })
    .toHaveProperty('status.failing_since');

  expect((await varve('push show --queue failing')).out).toMatch(/failing_since +20\d\d-/);
  await queue.push.delete();
});
