/**
 * An append-only record of an incarnation's commits, written when each takes effect. All stored data and responses
 * must agree with it.
 */
import type { KeyRecord } from '../../../lib/core/log/idempotency.ts';
import type { PublisherName } from '../../../lib/core/log/ids.ts';
import type { TailRef } from '../../../lib/stores/format/tail-ref.ts';
import type { MessageId } from './message-body.ts';

export interface LoggedMessage extends MessageId {
  readonly offset: number;
  /** The first offset of its chunk. */
  readonly chunk: number;
  readonly timeMs: number;
}

export interface LoggedCommit extends TailRef {
  /** [base, end) */
  readonly base: number;
  readonly end: number;
  readonly timeBelowMs: number;
  /** Timestamp of its last message. */
  readonly lastTimeMs: number;
  /** Offset of its last request. */
  readonly lastChunk: number;
}

export interface LoggedPublisher {
  highestId: number;
  epoch: number | undefined;
  /** The offset of each publishing id. */
  readonly offsets: Map<number, number>;
}

export interface LoggedValue {
  readonly value: string;
  /** The oracle's moment when it was recorded. */
  readonly moment: number;
  /** The value once exceeded the cache's size, so the store may or may not remember it (SPEC M5). */
  wasPushedOut: boolean;
}

export class TrueLog {
  readonly commits: LoggedCommit[] = [];
  /** Indexed by offset. */
  readonly messages: LoggedMessage[] = [];
  readonly publishers = new Map<PublisherName, LoggedPublisher>();
  /** The deduplication values, oldest first. */
  readonly values: LoggedValue[] = [];
  /** Every record of each idempotency key, oldest first. */
  readonly keys = new Map<string, KeyRecord[]>();

  get next(): number {
    return this.messages.length;
  }

  get timeMs(): number {
    return this.messages.at(-1)?.timeMs ?? 0;
  }

  get bytes(): number {
    return this.commits.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The index in `commits` of the commit that starts at this offset, or -1. */
  commitAt(base: number): number {
    return this.commits.findIndex((commit) => commit.base === base);
  }

  /** The commits of the segment that a commit would belong to now. */
  activeSegment(): readonly LoggedCommit[] {
    const opening = this.commits.findLastIndex(({ opensSegment }) => opensSegment);
    return opening < 0 ? [] : this.commits.slice(opening);
  }

  publisher(name: PublisherName): LoggedPublisher {
    const known = this.publishers.get(name);
    if (known !== undefined) return known;
    const created = { highestId: -1, epoch: undefined, offsets: new Map<number, number>() };
    this.publishers.set(name, created);
    return created;
  }
}
