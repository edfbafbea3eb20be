/**
 * Runs the server of any checkout, uses every feature it has, and saves what it stored along with
 * its responses to reads. Never overwrite the fixture of a released format.
 *
 *   node test/upgrade/write-fixture.ts CHECKOUT embedded|aws NAME [CLONE]
 *
 * With CLONE, the restored table and its bucket get that name, which fills more of the layout item.
 */

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { argv, execPath } from 'node:process';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { fixturePath, readFixture, writeFixture } from './fixture-file.ts';
import { serverEntryIn } from './released-build.ts';
import { FEATURES, writeEntities, writeExpressHistory, writeHistory } from './workload.ts';

const [checkout, store, name, clone] = argv.slice(2);
if (name === undefined)
  throw new Error('usage: write-fixture.ts CHECKOUT embedded|aws NAME [CLONE]');
const [schemaFile] = globSync('lib/**/embedded/**/schema.ts', { cwd: checkout });
const schema = await import(pathToFileURL(resolve(checkout, schemaFile)).href);
const format = schema.FORMAT_VERSION;
const nowMs = Date.UTC(2026, 11, 1);
using scratch = temporaryFolder();
const [folder, awsFile] = [join(scratch.path, 'data'), join(scratch.path, 'aws')];
const [claims, responses] = [{}, {}];
let place = 'fixture';

// Maintenance records the names of the original.
if (clone) await withServer(nowMs - 240_000, '100ms', () => setTimeout(2_000));
if (format >= 6) await withServer(nowMs - 180_000, '1h', writeExpressHistory);
await withServer(nowMs - 60_000, '1h', writeHistory);
if (format >= 15) {
  await withServer(nowMs - 45_000, '1h', writeEntities);
  place = clone ?? place;
  recordRestore(nowMs - 30_000);
}
if (format > 1) await withServer(nowMs, '100ms', waitUntilPacked);
// No more maintenance: tombstones and scheduled work are left for the build under test.
await withServer(nowMs, '1h', async (call) => {
  const paths = [];
  for (const write of FEATURES.slice(0, format)) paths.push(...(await write(call, claims)));
  for (const path of paths) responses[path] = await call(`GET ${path}`);
});
const stored = store === 'aws' ? readFixture(awsFile) : { files: readFolder() };
writeFixture(fixturePath(name), { store, format, nowMs, claims, responses, ...stored });

async function waitUntilPacked(call) {
  for (let attempt = 0; attempt < 100; attempt++) {
    const { segments } = await call('GET streams/history/segments');
    // No response shows drafts and key indexes, which follow the packing. The fixture's test requires them.
    if (segments.filter(({ state }) => state === 'packed').length === 2)
      return await setTimeout(format >= 15 ? 10_000 : 0);
    await setTimeout(100);
  }
  throw new Error('the server did not pack both sealed segments');
}

function readFolder() {
  const paths = readdirSync(folder, { recursive: true });
  const files = paths.filter((path) => statSync(join(folder, path)).isFile());
  return Object.fromEntries(files.map((path) => [path, readFileSync(join(folder, path))]));
}

function environmentAt(atMs) {
  return {
    FIXTURE_NOW_MS: String(atMs),
    FIXTURE_AWS: awsFile,
    VARVE_STORE: store,
    VARVE_DATA: folder,
    VARVE_BUCKET: place,
    VARVE_TABLE: place,
    AWS_REGION: 'us-east-1',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
}

function recordRestore(atMs) {
  const preload = import.meta.resolve('./server-preload.ts');
  execFileSync(
    execPath,
    ['--import', preload, resolve(checkout, 'lib/cli/varve.ts'), 'audit', '--repair'],
    {
      stdio: 'inherit',
      env: environmentAt(atMs),
    },
  );
}

async function withServer(atMs, maintainEvery, use) {
  const isLast = atMs === nowMs && maintainEvery === '1h';
  const hasMqtt = format >= 10 && isLast;
  const hasStreamPort = format >= 15 && isLast;
  const preload = import.meta.resolve('./server-preload.ts');
  const server = spawn(execPath, ['--import', preload, serverEntryIn(checkout)], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: {
      ...environmentAt(atMs),
      VARVE_PORT: '0',
      ...(hasMqtt && { VARVE_MQTT_PORT: '0' }),
      ...(hasStreamPort && { VARVE_STREAM_PORT: '0' }),
      VARVE_MAINTAIN_EVERY: maintainEvery,
    },
  });
  const exited = once(server, 'exit');
  try {
    let greeting = '';
    for await (const line of createInterface(server.stdout)) {
      greeting += `${line}\n`;
      const url = /listens on (\S+)/.exec(greeting)?.[1];
      const mqttUrl = /mqtt:\S+/.exec(greeting)?.[0];
      const streamUrl = /rabbitmq-stream:\S+/.exec(greeting)?.[0];
      if (!url || (hasMqtt && !mqttUrl) || (hasStreamPort && !streamUrl)) continue;
      const call = (request, body) => send(url, request, body);
      return await use(Object.assign(call, { mqttUrl, streamUrl }));
    }
    throw new Error('the server did not start');
  } finally {
    server.kill();
    await exited;
  }
}

async function send(url, request, body) {
  const [method, path] = request.split(' ');
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${url}/v1/${path}`, {
    method,
    headers,
    body: JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${request}: ${response.status} ${text}`);
  return text && JSON.parse(text);
}
