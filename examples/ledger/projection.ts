/** A read model in SQLite. Each row has a state, and the offset and source of the last event in it. */
import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { Nack, type StreamInfo, type SuperStreamInfo } from 'varve/client';
import { accounts, varve } from './ledger.ts';

/** Where an event or a page comes from. An older server states no `sourceId`, which counts as no change. */
interface Origin {
  readonly sourceId?: string | undefined;
  readonly partition?: number | undefined;
}

interface Projection<State> extends Disposable {
  readonly streamId: string;
  /** Call before `apply`. Rejects if the model's offsets are from another stream, or from before a restore. */
  checkSource(origin: Origin): Promise<void>;
  /** The same for every stream or partition in the model, without an event. */
  checkAllSources(): Promise<void>;
  /** Ignores an event that the row has already, and rejects one whose offset an earlier event had. */
  apply(
    key: string,
    event: Origin & { readonly offset: number; readonly timestamp: number },
    fold: (state?: State) => State,
  ): void;
  /** Where a rebuild continues. */
  next(): number;
  /** Stores the changes of `applyPage` together with the offset after that page. */
  commit(next: number, applyPage: () => void): void;
  rows(): Record<string, State>;
}

/** Also works after a move to partitions. */
async function idOfAccounts(): Promise<string> {
  const info = (await accounts.describe()) as StreamInfo | SuperStreamInfo;
  return 'stream_id' in info ? info.stream_id : info.super_stream_id;
}

/** A recreated stream starts again at offset 0, so it needs a new file. */
function fileOf(name: string, streamId: string): string {
  return `${name}-${streamId}.db`;
}

/** No retry can help, so the group holds the event at once. */
function needsRebuild(name: string, cause: string): Nack {
  return new Nack(`${cause}; rebuild ${name} under a new name`, { terminal: true });
}

export async function hasProjection(name: string): Promise<boolean> {
  return existsSync(fileOf(name, await idOfAccounts()));
}

const opened = new Map<string, Promise<Projection<unknown>>>();

/** A group knows the progress of exactly one model, so the two have the same name. Each process checks the group once. */
export function projectionOfGroup<State>(name: string): Promise<Projection<State>> {
  const projection = opened.get(name) ?? checkGroup(name).then(() => openProjection(name));
  opened.set(name, projection);
  projection.catch(() => opened.delete(name));
  return projection as Promise<Projection<State>>;
}

/** Rejects if the group would leave events out of its model. */
async function checkGroup(name: string): Promise<void> {
  const group = await accounts.group(name).info();
  const { settings, partitions = [group], ready, inflight, deferred, dead } = group;
  if (settings?.['on_failure'] !== 'hold')
    throw new Error(
      `group ${name} needs an ordering and on_failure: hold; rebuild under a new name`,
    );
  const taken = partitions.reduce((sum, { claimed = 0 }) => sum + claimed, 0);
  const hasFinishedEvents = taken > ready + inflight + deferred + dead;
  if (hasFinishedEvents && !(await hasProjection(name)))
    throw needsRebuild(name, `the model of group ${name} is not in this folder`);
}

export async function openProjection<State>(name: string): Promise<Projection<State>> {
  const streamId = await idOfAccounts();
  const file = fileOf(name, streamId);
  const database = new DatabaseSync(file, { timeout: 5_000 });
  database.exec(`PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS model (key TEXT PRIMARY KEY, state TEXT, applied INTEGER, source TEXT);
    CREATE TABLE IF NOT EXISTS seen (source TEXT, applied INTEGER, time INTEGER, PRIMARY KEY (source, applied));
    CREATE TABLE IF NOT EXISTS sources (stream TEXT PRIMARY KEY, source TEXT);
    CREATE TABLE IF NOT EXISTS progress (id INTEGER PRIMARY KEY, next INTEGER);
    INSERT OR IGNORE INTO progress VALUES (1, 0)`);

  const loadSource = database.prepare('SELECT source FROM sources WHERE stream = ?');
  const load = database.prepare('SELECT state, source FROM model WHERE key = ?');
  const markSeen = database.prepare('INSERT OR IGNORE INTO seen VALUES (:source, :offset, :time)');
  // An offset keeps its timestamp, and timestamps never decrease. A seen event that contradicts that has been lost.
  const findLost = database.prepare(`SELECT 1 FROM
    (SELECT * FROM seen WHERE source = :source AND applied >= :offset ORDER BY applied LIMIT 1)
    WHERE time < :time OR (applied = :offset AND time <> :time)`);
  // One write stores the state with its offset, and ignores an event that is delivered again.
  const save = database.prepare(`INSERT INTO model VALUES (:key, :state, :offset, :source)
    ON CONFLICT DO UPDATE SET state = :state, applied = :offset, source = coalesce(:source, source)
    WHERE applied < :offset`);
  const stateOf = (row: Record<string, unknown>): State => JSON.parse(String(row['state']));

  function requireSame(stored: unknown, { sourceId }: Origin): void {
    if (stored && sourceId && stored !== sourceId)
      throw needsRebuild(name, 'the stream was restored, recreated or moved to partitions');
  }
  async function checkAllSources(): Promise<void> {
    for (const { stream, source } of database.prepare('SELECT * FROM sources').all())
      for await (const page of varve.stream(String(stream)).pages({ from: 'next' }))
        requireSame(source, page);
  }
  return {
    streamId,
    checkAllSources,
    // A row alone would not do, because the first event after a restore can have a new key.
    async checkSource({ sourceId, partition }) {
      if (!existsSync(file))
        throw needsRebuild(name, `the model of group ${name} is not in this folder`);
      if (sourceId === undefined) return;
      const stream = partition === undefined ? accounts.name : `${accounts.name}-${partition}`;
      if (loadSource.get(stream) === undefined) {
        // It can even be the first of its partition.
        await checkAllSources();
        database.prepare('INSERT OR IGNORE INTO sources VALUES (?, ?)').run(stream, sourceId);
      }
      requireSame(loadSource.get(stream)?.['source'], { sourceId });
    },
    apply(key, event, fold) {
      const row = load.get(key);
      requireSame(row?.['source'], event);
      const place = { source: event.sourceId ?? null, offset: event.offset, time: event.timestamp };
      if (findLost.get(place))
        throw needsRebuild(name, 'the server was started on an earlier copy of its folder');
      const state = JSON.stringify(fold(row && stateOf(row)));
      markSeen.run(place);
      save.run({ key, state, offset: place.offset, source: place.source });
    },
    next: () => Number(database.prepare('SELECT next FROM progress').get()?.['next']),
    commit(next, applyPage) {
      database.exec('BEGIN IMMEDIATE');
      try {
        applyPage();
        database.prepare('UPDATE progress SET next = ?').run(next);
        database.exec('COMMIT');
      } finally {
        if (database.isTransaction) database.exec('ROLLBACK');
      }
    },
    rows() {
      const rows = database.prepare('SELECT key, state FROM model ORDER BY key').all();
      return Object.fromEntries(rows.map((row) => [row['key'], stateOf(row)]));
    },
    [Symbol.dispose]: () => database.close(),
  };
}
