/** Follows docs/analytics.md in the project `tarball`, which has the package. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { DatabaseSync } from 'node:sqlite';
import { chromium } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { IS_FULL } from '../../support/full-run.ts';

const PROJECT = 'tarball/analytics';
const PURCHASES = IS_FULL ? 300_000 : 3_000;
/** One each from curl and syslog-ng, and three from the page. */
const OTHERS = 5;
/** Varve would refuse a batch with one of these, or with a part of the long one. None has a user. */
const ODD_LINES = [
  'Error: no "cart"',
  '{"messageId": "cut", "us',
  '[1, 2]',
  JSON.stringify({ messageId: 'long', text: 'x'.repeat(100_000) }),
];
const DIGEST_OF_ROWS = 'SELECT sum(hash(events)) FROM events';
const PATIENT = { timeout: IS_FULL ? 600_000 : 90_000, interval: 250 };

/** The first block is the set-up. */
function blocksOf(at): string[] {
  const guide = readFileSync(at('tarball/node_modules/varve/docs/analytics.md'), 'utf8');
  return guide
    .matchAll(/^```(?:sh)?\n(.*?)^```$/gms)
    .map(([, block]) => block.replace('track.ts 3000', `track.ts ${PURCHASES}`))
    .toArray();
}

/** Runs a block that does not end by itself, in a process group of its own. */
function startIn(cwd: string, env, block: string) {
  const child = spawn('bash', ['-ec', block], { cwd, env, detached: true });
  const closed = once(child, 'close');
  const started = { output: '', kill };
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (data) => (started.output += data));

  async function kill() {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, 'SIGKILL');
    await closed;
  }
  onTestFinished(kill);
  return started;
}

async function servePage(path: string): Promise<string> {
  const site = createServer((_, response) =>
    response.writeHead(200, { 'Content-Type': 'text/html' }).end(readFileSync(path)),
  ).listen(0, '127.0.0.1');
  onTestFinished(() => void site.close());
  await once(site, 'listening');
  return `http://127.0.0.1:${site.address().port}`;
}

async function visit(address: string, executablePath: string, isStored: () => Promise<boolean>) {
  await using browser = await chromium.launch({
    executablePath,
    args: ['--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
  });
  const page = await browser.newPage();
  await page.goto(address);
  await page.getByRole('button').click();
  await page.goto('about:blank');
  await expect.poll(isStored, PATIENT).toBe(true);
}

/** Each stored event that has a user, by partition and then by offset. */
async function storedEvents(varve) {
  const events = [];
  for (const { stream } of (await varve.superStream('events').describe()).partitions)
    for await (const { messages } of varve.pages({ stream, from: 'first' }))
      for (const message of messages)
        if (message.key) events.push({ stream, user: message.key, id: message.json().messageId });
  return events;
}

function queryCommand(sql: string): string {
  return `node --input-type=module -e "
    import { DuckDBInstance } from '@duckdb/node-api';
    const database = await (await DuckDBInstance.create('events.duckdb')).connect();
    console.log((await database.runAndReadAll('${sql}')).getRows());"`;
}

function idsByUser(ids: Iterable<string>, userOf: Map<string, string>) {
  return Object.groupBy(ids, (id) => userOf.get(id));
}

export async function followAnalyticsGuide({ at, sh, env }) {
  const [setUp, declare, check, track, ship, show, consume, load, reprocess] = blocksOf(at);
  const origin = await servePage(at(PROJECT, 'page.html'));
  const anyPort = setUp.replace('http://127.0.0.1:8000', `${origin} --port 0`);
  const server = startIn(at('tarball'), env, anyPort);
  await expect.poll(() => server.output, PATIENT).toContain('listens on');
  const [, url] = /listens on (\S+)/.exec(server.output);

  const declared = await sh(PROJECT, `${declare.replace('http://127.0.0.1:4600', url)} env`);
  const variables = Object.fromEntries(
    declared.matchAll(/^(VARVE_URL|\w+_TOKEN)=(.*)$/gm).map(([, ...entry]) => entry),
  );
  const run = (block: string) => sh(PROJECT, block, variables);
  const start = (block: string) =>
    startIn(at(PROJECT), { ...env, ...variables, PATH: `${env.PATH}:/usr/sbin` }, block);
  const varve = connect({ url, token: variables.VARVE_TOKEN });
  const has = (count: number) => async () => (await storedEvents(varve)).length === count;

  expect(JSON.parse(await run(check))).toMatchObject({ stored: 1, unkeyed: 0, unsplit: 0 });
  writeFileSync(at(PROJECT, 'app.jsonl'), `${ODD_LINES.join('\n')}\n`);
  const shipper = start(ship);
  await expect.poll(has(2), PATIENT).toBe(true);
  await shipper.kill();
  const address = await run(show.replace(/^python3 .*/m, ''));
  const browser = process.env.CHROMIUM ?? (await sh('.', 'command -v chromium'));
  await visit(address.replace('http://127.0.0.1:8000', origin), browser, has(OTHERS));

  const sessions = varve.superStream('events').group('sessions');
  const described = () => expect.poll(() => sessions.describe(), PATIENT);
  const first = start(consume);
  await described().toMatchObject({ lag: { messages: 0 } });
  // While the database is locked, that worker holds a claim and cannot finish it.
  using database = new DatabaseSync(at(PROJECT, 'sessions.db'), { timeout: 60_000 });
  database.exec('BEGIN IMMEDIATE');
  const tracked = run(track);
  await described().toSatisfy(({ inflight }) => inflight > 0);
  await first.kill();
  database.exec('ROLLBACK');
  start(consume);
  start(consume);
  await tracked;

  const total = `${PURCHASES + OTHERS + ODD_LINES.length} events of 2000 users`;
  expect(await run(load)).toBe(total);
  const loaded = await run(queryCommand(DIGEST_OF_ROWS));
  await run(queryCommand('UPDATE events SET name = NULL'));
  expect(await run(reprocess)).toBe(total);
  expect(await run(queryCommand(DIGEST_OF_ROWS))).toBe(loaded);
  await described().toMatchObject({ lag: { messages: 0 } });

  const stored = await storedEvents(varve);
  expect(stored).toHaveLength(2 * PURCHASES + OTHERS);
  expect(new Set(stored.map(({ user, stream }) => `${user} ${stream}`)).size).toBe(2_000);
  const userOf = new Map(stored.map(({ id, user }) => [id, user]));
  const applied = database.prepare('SELECT id FROM seen ORDER BY rowid').all();
  const appliedIds = applied.map(({ id }) => id);
  expect(idsByUser(appliedIds, userOf)).toEqual(idsByUser(userOf.keys(), userOf));
  expect(database.prepare('SELECT sum(events) AS events FROM users').get().events).toBe(
    PURCHASES + OTHERS,
  );
}
