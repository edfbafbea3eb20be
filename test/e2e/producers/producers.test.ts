/** Runs the recipes of docs/reference/producers.md, and other third-party clients, against a server on loopback. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CloudEvent, emitterFor, httpTransport, Mode } from 'cloudevents';
import { EventSource } from 'eventsource';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../scripts/local/tools.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const folder = temporaryFolder();
const path = (name) => join(folder.path, name);
const server = await startServerProcess({ data: path('data') });
afterAll(async () => {
  await server.end();
  folder[Symbol.dispose]();
});

const url = (stream, query = 'create=true') =>
  `${server.url}/v1/streams/${stream}/messages?${query}`;
const read = async (stream) => (await (await fetch(url(stream, 'body=parsed'))).json()).messages;

function recipe(language) {
  const [, rest] = readFileSync('docs/reference/producers.md', 'utf8').split(`\`\`\`${language}\n`);
  return rest.split('```')[0].replaceAll('http://127.0.0.1:4600', server.url);
}

test('Python requests and the CloudEvents SDK', async () => {
  await run('python3', ['-m', 'venv', path('venv')]);
  await run(path('venv/bin/pip'), ['install', '--quiet', 'requests==2.34.2', 'cloudevents==2.2.0']);
  await run(path('venv/bin/python'), [
    '-c',
    `${recipe('python')}
from datetime import datetime, timedelta, timezone
later = datetime.now(timezone.utc) + timedelta(hours=1)
assert requests.post(url, params={"deliver_at": later, "raw": True}, data="x").json()["held"]
message = {"text": "x", "headers": None, "delay_ms": timedelta(hours=1).total_seconds() * 1000}
assert requests.post(url, json={"messages": [message]}).json()["held"]
events = requests.get(url, params={"as": "sse", "body": "parsed", "from": 3, "limit": 1}, stream=True)
requests.post(url, data="Åsa café".encode())
assert any("Åsa café" in line for line in events.iter_lines(decode_unicode=True))
# Without options or unusual headers, this takes the server's fast path.
assert requests.post(url, data='{"messages": []}').json()["field"] == "Content-Type"
`,
  ]);

  expect((await read('readings')).slice(0, 3).map(({ json }) => json.city)).toEqual([
    'Åre',
    'Umeå',
    'Luleå',
  ]);
});

test('the JavaScript CloudEvents SDK', async () => {
  const event = new CloudEvent({ type: 't', source: 'billing%20service', data: 'hello' });
  for (const mode of [Mode.BINARY, Mode.STRUCTURED])
    await emitterFor(httpTransport(url('events')), { mode })(event);

  const headers = { 'ce-source': event.source };
  expect(await read('events')).toMatchObject([
    { text: 'hello', headers },
    { json: 'hello', headers },
  ]);
});

test('EventSource stops instead of skipping messages of a recreated stream', async () => {
  const publish = (body) => fetch(url('live'), { method: 'POST', body });
  await publish('old\n');
  const source = new EventSource(url('live', 'body=parsed'));
  onTestFinished(() => source.close());
  const texts = [];
  source.addEventListener('batch', ({ data }) =>
    texts.push(...JSON.parse(data).messages.map(({ text }) => text)),
  );
  await once(source, 'batch');
  await fetch(`${server.url}/v1/streams/live`, { method: 'DELETE' });
  await publish('new 0');
  await publish('new 1');

  await expect.poll(() => source.readyState, { timeout: 20_000 }).toBe(EventSource.CLOSED);
  expect(texts).toEqual(['old\n']);
});

test('syslog-ng', async () => {
  const lines = ['started', 'café "quoted"', 'stopped'];
  writeFileSync(path('app.log'), `${lines.join('\n')}\n`);
  writeFileSync(
    path('conf'),
    `@version: 3.38\n${recipe('conf')}log { source { file("${path('app.log')}" flags(no-parse)); }; destination(varve); };`,
  );
  const shipper = spawn(
    '/usr/sbin/syslog-ng',
    [
      '-F',
      '--no-caps',
      '-f',
      path('conf'),
      '-R',
      path('persist'),
      '-p',
      path('pid'),
      '-c',
      path('control'),
    ],
    { stdio: 'inherit' },
  );
  onTestFinished(() => void shipper.kill('SIGKILL'));
  await once(shipper, 'spawn');

  await expect
    .poll(() => read('logs'), { timeout: 20_000 })
    .toMatchObject(
      lines.map((message) => ({ json: { message }, headers: { service: 'billing' } })),
    );
});
