/** Verifies the checksum of every retained message in a folder of any format, even while a server uses it. */
import { readFileSync } from 'node:fs';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { SCOPE_PREFIX } from '../../../core/delayed/delayed-message.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import {
  type AuditFinding,
  type AuditKind,
  type AuditWatcher,
  unknownStream,
} from '../../../ports/audit.ts';
import { type Damage, describeDamage, findDamage } from '../../format/segments/segment-damage.ts';
import { isUnreadable } from '../read/chunk-reader.ts';
import { MissingPiece, readPiece } from '../segments/piece-reader.ts';
import { PieceTable, type StoredPiece } from '../segments/piece-table.ts';
import type { SegmentFiles } from '../segments/segment-files.ts';
import { SkippedTable } from '../segments/skipped-table.ts';
import { blobOf, CorruptRow, integerOf, isNull, type Row, textOf } from '../sqlite/row-values.ts';
import { isDamage } from '../sqlite/sqlite-error.ts';
import { placedRefs, readChunk } from '../streams/run-table.ts';

/** Bytes to read between yields. */
const PAGE_BYTES = 4 * 1024 * 1024;

export interface DamageWatcher extends Pick<AuditWatcher, 'progress'> {
  /** Not called for damage that was skipped. */
  damaged(finding: AuditFinding, stream: number, damage: Damage): void;
}

/** Checks the structure of the database, not the contents of its rows. */
export function checkDatabase(database: DatabaseSync, found: AuditWatcher['found']): void {
  const report = (text: string) => found({ kind: 'corrupt', what: `the database: ${text}` });
  try {
    for (const row of database.prepare('PRAGMA quick_check(10)').iterate()) {
      const text = textOf(row, 'quick_check');
      if (text !== 'ok') report(text.split('\n', 2).join(' '));
    }
  } catch (error) {
    if (!(error instanceof Error && isDamage(error))) throw error;
    report(error.message);
  }
}

interface WalkedStream {
  readonly no: number;
  readonly name: string;
  readonly next: number;
}

interface Step {
  readonly end: number;
  readonly objects: number;
  readonly bytes: number;
  readonly damage: readonly (Damage & { readonly kind: AuditKind })[];
}

export class MessageVerifier {
  readonly #files: SegmentFiles;
  readonly #pieces: PieceTable;
  readonly #skipped: SkippedTable;
  readonly #nextStream: StatementSync;
  readonly #namedStream: StatementSync;
  readonly #first: StatementSync;
  readonly #run: StatementSync;
  readonly #following: StatementSync;
  #unyieldedBytes = 0;

  constructor(database: DatabaseSync, files: SegmentFiles) {
    this.#files = files;
    this.#pieces = new PieceTable(database);
    this.#skipped = new SkippedTable(database);
    this.#nextStream = database.prepare(
      `SELECT no, name, first, next FROM stream WHERE no > ? AND name NOT GLOB '${SCOPE_PREFIX}*'
       ORDER BY no LIMIT 1`,
    );
    this.#namedStream = database.prepare('SELECT no, name, first, next FROM stream WHERE name = ?');
    this.#first = database.prepare('SELECT first FROM stream WHERE no = ?');
    this.#run = database.prepare(
      `SELECT base, "end", refs, chunks FROM run WHERE stream = :no AND "end" > :at
       AND base = (SELECT max(base) FROM run WHERE stream = :no AND base <= :at)`,
    );
    this.#following = database.prepare(
      `SELECT min(at) AS at FROM (SELECT min(base) AS at FROM run WHERE stream = :no AND base > :at
       UNION ALL SELECT min(first) FROM piece WHERE stream = :no AND first > :at)`,
    );
  }

  async verify(watcher: DamageWatcher, signal?: AbortSignal): Promise<void> {
    for (let row = this.#nextStream.get(0); row; row = this.#nextStream.get(integerOf(row, 'no'))) {
      await this.#walk(row, watcher, signal);
      if (signal?.aborted) return;
    }
  }

  async verifyStream(name: StreamName, watcher: DamageWatcher, signal: AbortSignal): Promise<void> {
    const row = this.#namedStream.get(name);
    if (row === undefined) throw unknownStream(name);
    await this.#walk(row, watcher, signal);
  }

  async #walk(row: Row, watcher: DamageWatcher, signal?: AbortSignal): Promise<void> {
    const [no, next] = [integerOf(row, 'no'), integerOf(row, 'next')];
    const stream = { no, next, name: textOf(row, 'name') };
    watcher.progress({ streams: 1 });
    for (let at = integerOf(row, 'first'); at < next;) {
      if (signal?.aborted) return;
      const step = this.#step(stream, at);
      const end = Math.min(step.end, next);
      this.#report(stream, step, watcher);
      watcher.progress({ messages: end - at, objects: step.objects, bytes: step.bytes });
      at = end;
      this.#unyieldedBytes += step.bytes;
      if (this.#unyieldedBytes < PAGE_BYTES) continue;
      this.#unyieldedBytes = 0;
      await new Promise(setImmediate);
    }
  }

  /** Messages that were dropped, before or during the walk, are not needed. */
  #report({ no, name }: WalkedStream, step: Step, watcher: DamageWatcher): void {
    for (const damage of step.damage) {
      const now = this.#first.get(no);
      const end = damage.first === damage.end ? step.end : damage.end;
      if (now === undefined || integerOf(now, 'first') >= end) continue;
      if (this.#skipped.covers(no, damage)) continue;
      const what = `stream ${JSON.stringify(name)}: ${describeDamage(damage)}`;
      watcher.damaged({ kind: damage.kind, what }, no, damage);
    }
  }

  /** A piece takes precedence over the runs that it replaces, which may be removed between two queries. */
  #step(stream: WalkedStream, at: number): Step {
    const { no } = stream;
    return (
      this.#piece(no, at) ??
      this.#chunks(stream, at) ??
      this.#piece(no, at) ??
      this.#hole(stream, at)
    );
  }

  #piece(no: number, at: number): Step | undefined {
    const piece = this.#pieces.before(no, at);
    if (piece === undefined || piece.end <= at) return undefined;
    return { end: piece.end, objects: 1, bytes: piece.bytes, damage: this.#damageOf(piece) };
  }

  #damageOf(piece: StoredPiece): Step['damage'] {
    const name = this.#files.nameOf(piece);
    try {
      const damage = findDamage(readPiece(this.#files, piece, readFileSync), piece, name);
      return damage.map((one) => ({ ...one, kind: 'corrupt' }));
    } catch (error) {
      if (!(error instanceof MissingPiece)) throw error;
      return [{ kind: 'dangling', first: piece.first, end: piece.end, problem: error.message }];
    }
  }

  #chunks(stream: WalkedStream, at: number): Step | undefined {
    try {
      const row = this.#run.get({ no: stream.no, at });
      if (row === undefined) return undefined;
      const [label, stored] = [`run at ${row['base']}`, blobOf(row, 'chunks')];
      const refs = placedRefs(row, label);
      const damage = refs.flatMap((ref) => {
        try {
          readChunk(stored, ref, label);
          return [];
        } catch (error) {
          return corrupt(error, ref.base, ref.end);
        }
      });
      return { end: integerOf(row, 'end'), objects: refs.length, bytes: stored.length, damage };
    } catch (error) {
      const end = this.#resumption(stream, at);
      return { end, objects: 0, bytes: 0, damage: [corrupt(error, at, end)] };
    }
  }

  #hole(stream: WalkedStream, at: number): Step {
    const now = this.#first.get(stream.no);
    const first = now === undefined ? stream.next : integerOf(now, 'first');
    if (first > at) return { end: first, objects: 0, bytes: 0, damage: [] };
    const end = this.#resumption(stream, at);
    const problem = `messages [${at}, ${end}) are missing`;
    return { end, objects: 0, bytes: 0, damage: [{ kind: 'hole', first: at, end, problem }] };
  }

  /** Where the next run or piece begins. */
  #resumption({ no, next }: WalkedStream, at: number): number {
    const row = this.#following.get({ no, at });
    return row === undefined || isNull(row, 'at') ? next : integerOf(row, 'at');
  }
}

/** Rethrows errors that do not indicate corruption. */
function corrupt(error: unknown, first: number, end: number): Step['damage'][number] {
  if (!(isUnreadable(error) || error instanceof CorruptRow)) throw error;
  return { kind: 'corrupt', first, end, problem: error.message };
}
