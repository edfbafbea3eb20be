/** Counts each user's sessions and events in sessions.db. Run as many of these as you like; they share the users. */
import process from 'node:process';
import { DatabaseSync } from 'node:sqlite';
import { connect, type Message } from 'varve/client';

/** A longer pause starts a new session. */
const PAUSE_MS = 30 * 60_000;

const database = new DatabaseSync('sessions.db', { timeout: 60_000 });
database.exec(`
  CREATE TABLE IF NOT EXISTS seen (id TEXT PRIMARY KEY);
  CREATE TABLE IF NOT EXISTS users (id TEXT PRIMARY KEY, sessions INT, events INT, last_ms INT);
`);
const see = database.prepare('INSERT OR IGNORE INTO seen VALUES (?)');
const count = database.prepare(`
  INSERT INTO users VALUES (:user, 1, 1, :ms) ON CONFLICT DO UPDATE
  SET sessions = sessions + (:ms - last_ms > ${PAUSE_MS}), events = events + 1, last_ms = :ms`);

function apply(event: Message<{ messageId?: unknown }>): void {
  if (event.key === undefined) return;
  const id = event.json().messageId ?? `${event.sourceId}:${event.offset}`;
  // A producer can repeat an event, and so can Varve after a crash.
  if (see.run(String(id)).changes > 0) count.run({ user: event.key, ms: event.timestamp });
}

const varve = connect({ token: process.env['VARVE_TOKEN'] });
const group = varve.superStream<{ messageId?: unknown }>('events').group('sessions');
// Asking for the next claim acknowledges this one, so the state is saved first.
for await (const claim of group.claims({ max: 1_000 })) {
  database.exec('BEGIN IMMEDIATE');
  for (const event of claim.messages) apply(event);
  database.exec('COMMIT');
}
