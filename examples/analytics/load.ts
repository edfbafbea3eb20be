/** Loads the new events into events.duckdb, each id once. With a day such as 2027-01-09, loads that day again. */
import process from 'node:process';
import { DuckDBInstance } from '@duckdb/node-api';
import { connect, type Page } from 'varve/client';

const DAY_MS = 86_400_000;

const [day] = process.argv.slice(2);
const varve = connect({ token: process.env['VARVE_TOKEN'] });
const database = await (await DuckDBInstance.create('events.duckdb')).connect();
await database.run(`
  CREATE TABLE IF NOT EXISTS events (id TEXT PRIMARY KEY, user_id TEXT, name TEXT, stored TIMESTAMP, body TEXT);
  CREATE TABLE IF NOT EXISTS cursors (stream TEXT PRIMARY KEY, cursor TEXT);
  CREATE TEMP TABLE page (place TEXT, user_id TEXT, stored_ms BIGINT, body TEXT)`);

/** Only the first copy of an event writes its row, so a repeat never moves the event to another day. */
async function insert({ messages }: Page): Promise<void> {
  const rows = await database.createAppender('page');
  for (const message of messages) {
    rows.appendVarchar(`${message.sourceId}:${message.offset}`);
    rows.appendValue(message.key ?? null);
    rows.appendBigInt(BigInt(message.timestamp));
    rows.appendVarchar(message.text());
    rows.endRow();
  }
  rows.closeSync();
  await database.run(`
    INSERT INTO events
    SELECT DISTINCT ON (id)
      coalesce(try(body->>'messageId'), place) AS id, user_id, try(body->>'event'), epoch_ms(stored_ms), body
    FROM page ORDER BY id, stored_ms
    ON CONFLICT DO UPDATE
      SET user_id = excluded.user_id, name = excluded.name, stored = excluded.stored, body = excluded.body
      WHERE excluded.stored <= events.stored;
    DELETE FROM page`);
}

/** A page and its cursor are saved in one transaction, so a killed run continues where it stopped. */
async function loadNew(stream: string): Promise<void> {
  const saved = await database.runAndReadAll('SELECT cursor FROM cursors WHERE stream = ?', [
    stream,
  ]);
  const from = String(saved.getRows()[0]?.[0] ?? 'first');
  for await (const page of varve.pages({ stream, from })) {
    await database.run('BEGIN');
    await insert(page);
    await database.run('INSERT OR REPLACE INTO cursors VALUES (?, ?)', [stream, page.cursor]);
    await database.run('COMMIT');
  }
}

/** It deletes no row, so the events that retention has removed stay as they were loaded. */
async function loadAgain(stream: string, from: Date): Promise<void> {
  const until = new Date(from.getTime() + DAY_MS);
  for await (const page of varve.pages({ stream, from, until })) await insert(page);
}

const { partitions } = await varve.superStream('events').describe();
for (const { stream } of partitions)
  await (day ? loadAgain(stream, new Date(day)) : loadNew(stream));

const totals = await database.runAndReadAll('SELECT count(*), count(DISTINCT user_id) FROM events');
const [events, users] = totals.getRows()[0] ?? [];
console.log(`${events} events of ${users} users`);
