/** Protocol-independent metrics for commits, reads, delayed messages and groups. */

import { LRUCache } from 'lru-cache';
import type { LossReason } from '../../core/dead-letters/outbox.ts';
import type { DropReason } from '../../core/delayed/release-plan.ts';
import type { Rejection } from '../../core/groups/fail-delivery.ts';
import type { Drop } from '../../core/groups/group-change.ts';
import type { ReceiveStep } from '../../core/groups/plan-receive.ts';
import type { CommitOutcome } from '../../core/log/commit-batch.ts';
import type { CallResult } from '../../core/push/target.ts';
import type { Counter, Gauge, Histogram, Meter } from '../../ports/meter.ts';
import type { LogFields, Telemetry } from '../../ports/telemetry.ts';

type SourceKind = Extract<ReceiveStep, { readonly kind: 'take' }>['source']['kind'];
type RejectionCode = Extract<CommitOutcome, { kind: 'reject' }>['code'];
type DroppedAs =
  | DropReason
  | LossReason
  | Drop['reason']
  | 'queue_expired'
  | 'queue_full'
  | 'slow_subscriber'
  | 'packet_too_large'
  | 'access_revoked';

export interface LogMetrics {
  readonly publishedMessages: Counter;
  readonly publishedBytes: Counter;
  readonly duplicateMessages: Counter;
  readonly duplicateValues: Counter;
  readonly earlyEvictions: Counter;
  readonly outOfOrderMessages: Counter;
  readonly unkeyedMessages: Counter;
  readonly unsplitMessages: Counter;
  /** For a request in which no message had the field (SPEC IN75). */
  reportMissingKeyField(
    request: { readonly path: string; readonly key_field: string; readonly count: number },
    nowMs: number,
  ): void;
  readonly rejectedAppends: { readonly [Code in RejectionCode]: Counter };
  readonly commitAppends: Histogram;
  readonly commitBytes: Histogram;
  readonly commitSeconds: Histogram;
  readonly failedCommits: Counter;
  readonly waitingReaders: Gauge;
  readonly followers: Gauge;
  readonly storedOffsets: Counter;
  readonly heldMessages: Counter;
  readonly releasedMessages: Counter;
  readonly cancelledMessages: Counter;
  readonly expiredStreams: Counter;
  readonly occurrences: ReadonlyMap<string, Counter>;
  /** See SPEC L11. */
  readonly releaseLateSeconds: Histogram;
  /** By source. `again` counts claims replayed for a retried request (SPEC S2). */
  readonly claims: { readonly [Kind in Exclude<SourceKind, 'turns'> | 'again']: Counter };
  readonly groupMessages: Counter;
  readonly settledMessages: { readonly [Outcome in Rejection['kind'] | 'acknowledged']: Counter };
  readonly keyPauses: Counter;
  readonly deadMessages: Counter;
  readonly deadLetters: Counter;
  readonly redrivenMessages: Counter;
  readonly retriedMessages: Counter;
  readonly discardedDead: Counter;
  readonly pushRefusedMessages: Counter;
  readonly pushCalls: { readonly [Result in CallResult['kind']]: Counter };
  readonly pushCallSeconds: Histogram;
  readonly pushRunners: Gauge;
  readonly dropped: { readonly [Reason in DroppedAs]: Counter };
  /** Counts and logs a drop that no response reports. Behind functions, only the log outlives the instance. */
  reportDrop(drop: {
    readonly reason: DroppedAs;
    readonly count: number;
    readonly [detail: string]: unknown;
  }): void;
  /** Like {@link reportDrop} for dead messages without a copy, but logs each source and reason at most every 10 s. */
  reportLostDeadLetters(drop: Parameters<LogMetrics['reportDrop']>[0], nowMs: number): void;
  /** Logs the messages of a group or queue that failed for good (SPEC MO1). */
  reportDeaths(deaths: { readonly count: number }, nowMs: number): void;
  reportRemoval(removal: LogFields): void;
  /** Logs a seek. A seek to `previous` undoes it. */
  reportMove(move: {
    readonly stream: string;
    readonly group: string;
    readonly previous: number;
    readonly next: number;
  }): void;
  /** Counts messages that went to a keeping queue, and logs each source at most every 10 s. */
  reportKept(
    kept: { readonly count: number; readonly [detail: string]: unknown },
    nowMs: number,
  ): void;
  /** Counts and logs that a large message stays in a queue, because it cannot go where it was meant to (SPEC AM19). */
  reportOversized(details: {
    readonly reason: 'function' | 'push' | 'stream' | 'mqtt_members';
    readonly queue?: string;
    readonly [detail: string]: unknown;
  }): void;
  /** Logs that the scheduled check of a queue or group failed (SPEC S20). */
  reportFailedCheck(details: Parameters<Telemetry['error']>[1]): void;
  reportFailedRelease(details: Parameters<Telemetry['error']>[1]): void;
  reportFailedSchedule(details: Parameters<Telemetry['error']>[1]): void;
  /** Logs that a stream's timestamps are ahead of this instance's clock (SPEC O18). */
  reportTimestampAhead(details: { readonly stream: string; readonly ahead_ms: number }): void;
}

/** The largest buckets match the commit limits of the append queue. */
const APPENDS_BOUNDS = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1_024];
const BYTES_BOUNDS = [256, 1_024, 4_096, 16_384, 65_536, 262_144, 1_048_576, 4_194_304, 8_388_608];
const SECONDS_BOUNDS = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5];

/** Call once per meter. */
export function createLogMetrics(meter: Meter, telemetry?: Telemetry): LogMetrics {
  const oversized = meter.counter({
    name: 'varve_oversized_messages_total',
    help: 'Times that a message over 1 MiB was kept from a function, a push target or a stream, or that a message was too large for the members of a shared MQTT subscription.',
  });
  return {
    reportRemoval: (removal) => telemetry?.info?.('removal', removal),
    reportOversized(details) {
      oversized.add(1);
      telemetry?.warn('message_oversized', details);
    },
    ...publishMetrics(meter),
    ...commitMetrics(meter),
    deadLetters: meter.counter({
      name: 'varve_dead_lettered_total',
      help: 'Dead messages copied to at least one destination.',
    }),
    redrivenMessages: meter.counter({
      name: 'varve_redriven_messages_total',
      help: 'Dead messages of groups, and dead letters in queues, that were redriven.',
    }),
    retriedMessages: meter.counter({
      name: 'varve_retried_messages_total',
      help: 'Waiting messages that a retry made due.',
    }),
    discardedDead: meter.counter({
      name: 'varve_dead_discarded_total',
      help: 'Dead messages of groups that were discarded on request.',
    }),
    waitingReaders: meter.gauge({
      name: 'varve_waiting_readers',
      help: 'Long-polling reads currently waiting for a message.',
    }),
    followers: meter.gauge({
      name: 'varve_followers',
      help: 'Open SSE and NDJSON responses that follow a stream.',
    }),
    storedOffsets: meter.counter({
      name: 'varve_stored_offsets_total',
      help: 'Consumer offset commits, including those that changed nothing.',
    }),
    ...timerMetrics(meter),
    ...groupMetrics(meter),
    ...pushMetrics(meter),
    ...dropMetrics(meter, telemetry),
    ...fieldMetrics(meter, telemetry),
    reportFailedCheck: (details) => telemetry?.error('leases_failed', details),
    reportFailedRelease: (details) => telemetry?.error('release_failed', details),
    reportFailedSchedule: (details) => telemetry?.error('schedule_failed', details),
    reportTimestampAhead: (details) => telemetry?.warn('timestamp_ahead', details),
  };
}

const LOG_EVERY_MS = 10_000;
const MISSING_FIELD_LOG_EVERY_MS = 60_000;
const DEATH_LINES_MAX = 100;

/** A TTL or a length limit asks for these removals, so they raise no alarm. */
export function isAskedFor(reason: string): boolean {
  return reason === 'expired' || reason === 'maxlen' || reason === 'maxlenbytes';
}

/** Logs each source at most `linesMax` times in `everyMs`. Its next line includes the counts left out. */
function throttledLog(telemetry: Telemetry | undefined, linesMax: number, everyMs = LOG_EVERY_MS) {
  const sources = new LRUCache<string, { sinceMs: number; lines: number; count: number }>({
    maxSize: 1_000,
    sizeCalculation: () => 1,
  });
  return (event: string, { count, ...source }: { readonly count: number }, nowMs: number): void => {
    const key = JSON.stringify(source);
    const seen = sources.get(key) ?? { sinceMs: nowMs, lines: 0, count: 0 };
    sources.set(key, seen);
    if (Math.abs(nowMs - seen.sinceMs) >= everyMs)
      Object.assign(seen, { sinceMs: nowMs, lines: 0 });
    seen.count += count;
    if (++seen.lines > linesMax) return;
    telemetry?.warn(event, { ...source, count: seen.count });
    seen.count = 0;
  };
}

function dropMetrics(
  meter: Meter,
  telemetry: Telemetry | undefined,
): Pick<
  LogMetrics,
  'dropped' | 'reportDrop' | 'reportKept' | 'reportDeaths' | 'reportMove' | 'reportLostDeadLetters'
> {
  const counters = meter.counters({
    name: 'varve_dropped_total',
    help: 'Messages dropped by a routing, queue, dead-letter or retention rule, or lost by storage.',
    labels: ['reason'],
  });
  const dropped = {
    no_dead_letter_target: counters.with({ reason: 'no_dead_letter_target' }),
    cycle: counters.with({ reason: 'cycle' }),
    rejected: counters.with({ reason: 'rejected' }),
    expired: counters.with({ reason: 'expired' }),
    delivery_limit: counters.with({ reason: 'delivery_limit' }),
    maxlen: counters.with({ reason: 'maxlen' }),
    maxlenbytes: counters.with({ reason: 'maxlenbytes' }),
    unroutable: counters.with({ reason: 'unroutable' }),
    target_deleted: counters.with({ reason: 'target_deleted' }),
    retention: counters.with({ reason: 'retention' }),
    lost: counters.with({ reason: 'lost' }),
    queue_expired: counters.with({ reason: 'queue_expired' }),
    queue_full: counters.with({ reason: 'queue_full' }),
    slow_subscriber: counters.with({ reason: 'slow_subscriber' }),
    packet_too_large: counters.with({ reason: 'packet_too_large' }),
    access_revoked: counters.with({ reason: 'access_revoked' }),
  };
  const keptMessages = meter.counter({
    name: 'varve_kept_messages_total',
    help: 'Messages that no destination took, and that went to a keeping queue.',
  });
  const logLoss = throttledLog(telemetry, 1);
  const logDeath = throttledLog(telemetry, DEATH_LINES_MAX);
  return {
    dropped,
    reportDeaths: (deaths, nowMs) => logDeath('messages_dead', deaths, nowMs),
    reportMove: (move) => telemetry?.warn('group_moved', move),
    reportLostDeadLetters(drop, nowMs) {
      dropped[drop.reason].add(drop.count);
      logLoss(isAskedFor(drop.reason) ? 'messages_discarded' : 'messages_dropped', drop, nowMs);
    },
    reportKept(kept, nowMs) {
      if (kept.count === 0) return;
      keptMessages.add(kept.count);
      logLoss('messages_kept', kept, nowMs);
    },
    reportDrop(drop) {
      if (drop.count === 0) return;
      dropped[drop.reason].add(drop.count);
      telemetry?.warn('messages_dropped', drop);
    },
  };
}

function fieldMetrics(
  meter: Meter,
  telemetry: Telemetry | undefined,
): Pick<LogMetrics, 'unkeyedMessages' | 'unsplitMessages' | 'reportMissingKeyField'> {
  const log = throttledLog(telemetry, 1, MISSING_FIELD_LOG_EVERY_MS);
  return {
    unkeyedMessages: meter.counter({
      name: 'varve_unkeyed_messages_total',
      help: 'Messages in which key_field found no key.',
    }),
    unsplitMessages: meter.counter({
      name: 'varve_unsplit_messages_total',
      help: 'Bodies or lines in which messages_field found no array, and that became one message.',
    }),
    reportMissingKeyField: (request, nowMs) => log('key_field_missing', request, nowMs),
  };
}

function timerMetrics(meter: Meter) {
  const outcomes = ['published', 'unroutable', 'destination_missing', 'missed'];
  const occurrences = meter.counters({
    name: 'varve_schedule_occurrences_total',
    help: 'Occurrences of schedules, by outcome.',
    labels: ['outcome'],
  });
  return {
    heldMessages: meter.counter({
      name: 'varve_held_messages_total',
      help: 'Messages accepted for delayed delivery.',
    }),
    expiredStreams: meter.counter({
      name: 'varve_expired_streams_total',
      help: 'Streams that delete_after deleted.',
    }),
    cancelledMessages: meter.counter({
      name: 'varve_cancelled_messages_total',
      help: 'Delayed messages cancelled.',
    }),
    releasedMessages: meter.counter({
      name: 'varve_released_messages_total',
      help: 'Delayed messages released, including those dropped on release.',
    }),
    occurrences: new Map(outcomes.map((outcome) => [outcome, occurrences.with({ outcome })])),
    releaseLateSeconds: meter.histogram({
      name: 'varve_release_late_seconds',
      help: 'Time from the earliest due time in a release to the release.',
      bounds: SECONDS_BOUNDS,
    }),
  };
}

function groupMetrics(meter: Meter) {
  const claims = meter.counters({
    name: 'varve_claims_total',
    help: 'Claims issued, by source: new messages (fresh), retries (rows), expired leases (expired) or replayed requests (again).',
    labels: ['kind'],
  });
  const settled = meter.counters({
    name: 'varve_settled_messages_total',
    help: 'Messages settled by group members, by outcome.',
    labels: ['outcome'],
  });
  return {
    claims: {
      fresh: claims.with({ kind: 'fresh' }),
      rows: claims.with({ kind: 'rows' }),
      expired: claims.with({ kind: 'expired' }),
      again: claims.with({ kind: 'again' }),
    },
    groupMessages: meter.counter({
      name: 'varve_group_messages_total',
      help: 'Messages delivered to group members, including redeliveries.',
    }),
    settledMessages: {
      acknowledged: settled.with({ outcome: 'acknowledged' }),
      failed: settled.with({ outcome: 'failed' }),
      delayed: settled.with({ outcome: 'delayed' }),
      terminal: settled.with({ outcome: 'terminal' }),
      released: settled.with({ outcome: 'released' }),
    },
    keyPauses: meter.counter({
      name: 'varve_key_pauses_total',
      help: 'Nacked messages that asked to pause their key.',
    }),
    deadMessages: meter.counter({
      name: 'varve_dead_messages_total',
      help: 'Messages marked dead. They are not delivered again unless redriven.',
    }),
  };
}

function publishMetrics(meter: Meter) {
  const rejected = meter.counters({
    name: 'varve_refused_appends_total',
    help: 'Publishes rejected by the log, by error code.',
    labels: ['code'],
  });
  return {
    publishedMessages: meter.counter({
      name: 'varve_published_messages_total',
      help: 'Messages stored.',
    }),
    publishedBytes: meter.counter({
      name: 'varve_published_bytes_total',
      help: 'Logical bytes stored: bodies, keys, headers and properties before compression.',
    }),
    duplicateMessages: meter.counter({
      name: 'varve_duplicate_messages_total',
      help: 'Messages acknowledged without being stored again.',
    }),
    duplicateValues: meter.counter({
      name: 'varve_deduplicated_messages_total',
      help: 'Duplicate messages detected by deduplication value or idempotency key.',
    }),
    earlyEvictions: meter.counter({
      name: 'varve_short_cached_publishes_total',
      help: 'Publishes that recorded a deduplication value in a cache that evicts values too soon.',
    }),
    outOfOrderMessages: meter.counter({
      name: 'varve_out_of_order_messages_total',
      help: "Messages skipped for a low publishing id that did not repeat the publisher's latest request.",
    }),
    rejectedAppends: {
      stream_not_found: rejected.with({ code: 'stream_not_found' }),
      name_taken: rejected.with({ code: 'name_taken' }),
      record_changed: rejected.with({ code: 'record_changed' }),
      fenced: rejected.with({ code: 'fenced' }),
      publisher_fenced: rejected.with({ code: 'publisher_fenced' }),
      offset_mismatch: rejected.with({ code: 'offset_mismatch' }),
      queue_full: rejected.with({ code: 'queue_full' }),
      idempotency_key_reused: rejected.with({ code: 'idempotency_key_reused' }),
      invalid_request: rejected.with({ code: 'invalid_request' }),
      too_many_messages: rejected.with({ code: 'too_many_messages' }),
    },
  };
}

function commitMetrics(meter: Meter) {
  return {
    commitAppends: meter.histogram({
      name: 'varve_commit_appends',
      help: 'Publishes per commit.',
      bounds: APPENDS_BOUNDS,
    }),
    commitBytes: meter.histogram({
      name: 'varve_commit_bytes',
      help: 'Logical bytes submitted per commit.',
      bounds: BYTES_BOUNDS,
    }),
    commitSeconds: meter.histogram({
      name: 'varve_commit_duration_seconds',
      help: 'Commit latency, including failed commits.',
      bounds: SECONDS_BOUNDS,
    }),
    failedCommits: meter.counter({
      name: 'varve_failed_commits_total',
      help: 'Commits that failed. Their messages are not counted as stored.',
    }),
  };
}

function pushMetrics(meter: Meter) {
  const calls = meter.counters({
    name: 'varve_push_calls_total',
    help: 'Calls to push targets, by result.',
    labels: ['result'],
  });
  const of = (result: CallResult['kind']) => calls.with({ result });
  return {
    pushRefusedMessages: meter.counter({
      name: 'varve_push_refused_messages_total',
      help: 'Times that a push target refused one message while it took others.',
    }),
    pushCalls: {
      done: of('done'),
      failed: of('failed'),
      unavailable: of('unavailable'),
      gone: of('gone'),
      too_large: of('too_large'),
    },
    pushCallSeconds: meter.histogram({
      name: 'varve_push_call_seconds',
      help: 'Duration of calls to push targets.',
      bounds: [0.005, 0.02, 0.1, 0.5, 2, 10, 30, 120, 300],
    }),
    pushRunners: meter.gauge({
      name: 'varve_push_runners',
      help: 'Streams and queues whose push runner is awake in this process.',
    }),
  };
}
