/** Stream changes other than appends, each in one transaction. */

import type { DatabaseSync } from 'node:sqlite';
import type { Offset, StreamId, StreamName } from '../../../core/log/ids.ts';
import type { LastingHold } from '../../../core/log/retention.ts';
import { effectiveSettings, type StreamSettings } from '../../../core/log/settings.ts';
import {
  applyFencingToken,
  applyTrim,
  newStreamState,
  type StreamState,
} from '../../../core/log/stream-state.ts';
import { isQueueId } from '../../../core/queues/queue.ts';
import type { NewStreamEntry } from '../../../ports/catalog.ts';
import type { Retained, TrimOutcome } from '../../../ports/log-store.ts';
import { ConsumerRows } from '../consumers/consumer-table.ts';
import type { Erasure } from '../maintenance/erasure-table.ts';
import type { RemovalQueue } from '../maintenance/removal-queue.ts';
import {
  type RetentionMoment,
  RetentionTable,
  type SegmentRetention,
} from '../segments/segment-retention.ts';
import { transact } from '../sqlite/transaction.ts';
import { type StoredStream, StreamTable } from './stream-table.ts';

export interface SettingsChange {
  readonly settings: StreamSettings;
  readonly expected: number;
  readonly nowMs: number;
}

interface RetainedStream extends Retained {
  readonly lastingHold?: LastingHold;
}

export interface StreamWriterDependencies {
  readonly removals: RemovalQueue;
  readonly retention: SegmentRetention;
  /** Invalidates the commit writer's cached state. */
  changed(stream: StreamName): void;
  /** Called inside the transaction that deletes a stream. */
  removed(no: number): void;
  erase(erasure: Erasure): void;
}

export class StreamWriter {
  readonly #database: DatabaseSync;
  readonly #streams: StreamTable;
  readonly #due: RetentionTable;
  readonly #consumers: ConsumerRows;
  readonly #dependencies: StreamWriterDependencies;

  constructor(database: DatabaseSync, dependencies: StreamWriterDependencies) {
    this.#database = database;
    this.#streams = new StreamTable(database);
    this.#due = new RetentionTable(database);
    this.#consumers = new ConsumerRows(database);
    this.#dependencies = dependencies;
  }

  /** False when the name is taken. */
  create(entry: NewStreamEntry): boolean {
    return transact(this.#database, () => {
      if (this.#streams.byName(entry.name) !== undefined) return false;
      const state = newStreamState(entry.streamId, entry.settings);
      this.#streams.insert({ name: entry.name, createdMs: entry.createdMs, state });
      return true;
    });
  }

  /**
   * Returns false if the stream is gone or has another revision. Schedules retention immediately, in case the caller
   * crashes before applying it.
   */
  saveSettings(streamId: StreamId, { settings, expected, nowMs }: SettingsChange): boolean {
    return this.#change(streamId, ({ no, state }) => {
      if (state.revision !== expected) return undefined;
      if (hasSealed(state)) this.#due.set(no, nowMs);
      this.#streams.expiry.changed(no, settings, nowMs);
      const { consumer_limit: limit } = effectiveSettings(settings);
      const hasMore = this.#consumers.keepWithin(no, limit);
      this.#dependencies.removals.limitConsumers(no, hasMore ? limit : undefined);
      return { ...state, settings, revision: expected + 1 };
    });
  }

  /** False when the stream is gone. */
  setFencingToken(streamId: StreamId, token: string | undefined): boolean {
    return this.#change(streamId, ({ state }) => applyFencingToken(state, token));
  }

  trim(streamId: StreamId, before: Offset | 'next'): TrimOutcome | undefined {
    let outcome: TrimOutcome | undefined;
    this.#change(streamId, ({ no, state }) => {
      const target = before === 'next' ? state.next : before;
      if (target > state.next) {
        outcome = { kind: 'beyond', next: state.next };
        return undefined;
      }
      const trimmed = applyTrim(state, target);
      const { first } = trimmed;
      outcome = { kind: 'trimmed', first, dropped: first - state.first };
      if (first > state.first) this.#noteTrimmed(no, trimmed);
      return trimmed;
    });
    return outcome;
  }

  /** Applies the current retention settings. Returns undefined if the stream is gone. */
  retain(
    streamId: StreamId,
    when: Pick<RetentionMoment, 'nowMs' | 'isChange'>,
  ): RetainedStream | undefined {
    let outcome: RetainedStream | undefined;
    this.#change(streamId, ({ no, name: stream, state }) => {
      const { next, bytes } = state;
      const moment = { stream, next, bytes, ...when };
      const { state: kept, lastingHold } = this.#dependencies.retention.apply(no, state, moment);
      outcome = {
        first: kept.first,
        dropped: kept.first - state.first,
        ...(lastingHold && { lastingHold }),
      };
      return kept;
    });
    return outcome;
  }

  /** Makes retention due for the streams that otherwise get it only from the publish that opens a segment. */
  scheduleLengthLimits(nowMs: number): void {
    transact(this.#database, () => this.#due.addLengthLimited(nowMs));
  }

  /** False when that incarnation is gone already. */
  remove(stream: StreamName, streamId: StreamId): boolean {
    return transact(this.#database, () => this.removeIn({ name: stream, id: streamId }));
  }

  /** Like {@link remove}, inside the caller's transaction. */
  removeIn({ name, id }: { readonly name: StreamName; readonly id: StreamId }): boolean {
    const stored = this.#streams.byId(id);
    if (stored === undefined || stored.name !== name) return false;
    this.#dependencies.changed(name);
    this.#dependencies.removals.addWhole(stored.no);
    this.#due.set(stored.no, undefined);
    this.#dependencies.removed(stored.no);
    // Temporary queues end too often for a line in the log each.
    const logged = isQueueId(id) ? {} : { id };
    this.#dependencies.erase({ stream: stored.no, below: stored.state.next, ...logged });
    this.#streams.delete(stored.no);
    return true;
  }

  /** Reschedules retention: the new oldest segment may have a known age even if the previous one did not. */
  #noteTrimmed(no: number, state: StreamState): void {
    this.#dependencies.removals.addBelow(no, state.first);
    // A queue trims itself as its messages are settled.
    if (!isQueueId(state.streamId)) this.#dependencies.erase({ stream: no, below: state.first });
    if (hasSealed(state) && effectiveSettings(state.settings).max_age !== null)
      this.#due.add(no, state.timeMs);
  }

  /** Returns true if the stream exists and `next` returned a state to save. */
  #change(streamId: StreamId, next: (stored: StoredStream) => StreamState | undefined): boolean {
    return transact(this.#database, () => {
      const stored = this.#streams.byId(streamId);
      const state = stored && next(stored);
      if (stored === undefined || state === undefined) return false;
      this.#dependencies.changed(stored.name);
      if (state !== stored.state) this.#streams.save(stored.no, state);
      return true;
    });
  }
}

/** True when a sealed segment holds a retained message. */
function hasSealed({ first, segment }: StreamState): boolean {
  return segment !== undefined && first < segment.first;
}
