/** Group settings and status, converted to and from the API's JSON (SPEC S1, S7-S10, S13, S14, S16). */
import { asFields } from '../../wire/fields.ts';
import type { FilterOptions } from '../read/filter.ts';
import type { Position } from '../read/position.ts';
import { badAnswer, invalid } from '../shared/client-error.ts';
import { type Duration, millisecondsOf } from '../shared/duration.ts';
import type { JsonMembers } from '../shared/message.ts';
import { type Warn, warnOnConsole, warnOnce } from '../shared/options.ts';
import { type Order, parseOrdering } from '../work/order.ts';
import { parseText } from './group-request.ts';

export type { Duration };

/** Omitted settings take their defaults. */
export interface GroupSettings extends FilterOptions {
  /** Where a new group starts: any read position, `first` by default, or `group:NAME` for that group's oldest unfinished message. */
  readonly start?: Position;
  /** Whether all members get messages (the default), or one at a time. */
  readonly mode?: 'shared' | 'single_active';
  /** With `key` a message waits until earlier ones with its key succeeded or are dead, and with `stream` for all earlier ones of its stream or partition. */
  readonly ordering?: 'none' | 'key' | 'stream';
  /** With `key`, the keys of waiting messages take turns, so one key's backlog delays no other. */
  readonly fairness?: 'none' | 'key';
  /** Unsettled messages that one key may have, over all members. Turns `fairness` on. */
  readonly maxInFlightPerKey?: number;
  /** Deliveries of one key in `per` (1 s by default), over all members. An idle key can get `burst` at once. Turns `fairness` on. */
  readonly ratePerKey?: {
    readonly messages: number;
    readonly per?: Duration;
    readonly burst?: number;
  };
  /** How long a member keeps messages without extending the lease; 30 s by default. */
  readonly lease?: Duration;
  /** Messages that one member may have at a time; 10,000 by default. */
  readonly maxInFlight?: number;
  /** A message is dead once a failure reaches this attempt count; 4 by default. */
  readonly maxAttempts?: number;
  /** A message delayed more often than this is dead. */
  readonly maxDelays?: number;
  /** The delay after a failure. By default it starts at 5 s and doubles up to 5 min. */
  readonly backoff?: {
    readonly base?: Duration;
    readonly factor?: number;
    readonly cap?: Duration;
    /** Shortens each delay by a random share of up to this much, from 0 to 1. */
    readonly jitter?: number;
  };
  /** Only messages whose routing key matches one of these; `*` is any run of characters. */
  readonly routingKeyGlobs?: readonly string[];
  /** After this long without a receive or a running lease, the group stops blocking retention. */
  readonly inactiveAfter?: Duration;
  /** Receives a copy of each dead message. Described as an empty `dead_letter_exchange` with this routing key. */
  readonly deadLetterQueue?: string;
  /** Receives a copy of each dead message. An empty string is the default exchange. */
  readonly deadLetterExchange?: string;
  readonly deadLetterRoutingKey?: string;
}

/** `null` restores a setting's default. */
export type GroupUpdate = {
  readonly [Name in Exclude<keyof GroupSettings, 'start'>]?: GroupSettings[Name] | null;
};

/** Apart from {@link GroupSettings}, so that one object can serve as those and as a worker's options. */
export interface FailureSetting {
  /** With `hold`, a dead message holds back its successors until a redrive succeeds or it is discarded. Needs an `ordering`. */
  readonly onFailure?: 'continue' | 'hold' | null;
}

/** Also fits an object that holds a handler's options, whose `onFailure` is a callback. */
export type WithFailureSetting<Settings> = Settings &
  (FailureSetting | { readonly onFailure?: (...failure: never[]) => void });

/** JSON leaves a function out, so the server cannot report it. */
export function warnOfCallback(settings: object, warn: Warn = warnOnConsole): void {
  if (typeof asFields(settings)['onFailure'] !== 'function') return;
  warnOnce(
    warn,
    "ignoring a function as a group's onFailure, which is 'continue' or 'hold'; pass the callback to work(), handler() or webhook()",
  );
}

export interface GroupEntry {
  readonly name: string;
  readonly created_at: number;
  readonly settings: JsonMembers;
}

/** The messages of one key, as far as receives have read ahead. */
export interface KeyLoad {
  /** Null for the messages without a key. */
  readonly key: string | null;
  readonly waiting: number;
  readonly inflight: number;
  /** Messages that wait for a retry in the key's own line. Omitted if there are none. */
  readonly retrying?: number;
  /** While its rate or a pause holds the key back: when it goes on, in epoch milliseconds. */
  readonly ready_at?: number;
}

export interface KeptCount {
  /** The keeping queue. */
  readonly queue: string;
  /** Its depth. The groups of a stream share it. */
  readonly messages: number;
}

export interface GroupDescription {
  readonly settings: JsonMembers;
  /** The backlog: messages that are neither finished nor dead. A service before 0.13.0 omits it. */
  readonly depth?: number;
  /** The messages from the committed offset on, which can include finished ones, and the age of the first. */
  readonly lag: { readonly messages: number; readonly ms: number };
  /** Messages awaiting redelivery: failed, delayed, released or with an expired lease. */
  readonly ready: number;
  /** Messages leased to members. */
  readonly inflight: number;
  /** Messages that wait for earlier ones with their key. */
  readonly deferred: number;
  /** Messages that need a redrive to be delivered again. */
  readonly dead: number;
  /** Messages that were removed or lost before the group had finished them. */
  readonly dropped: number;
  /** Set if the group has sent dead letters, and its stream or a partition has kept messages. */
  readonly kept?: readonly KeptCount[];
  /** With `fairness: key`, the keys with the most messages waiting and in flight. */
  readonly top_keys?: readonly KeyLoad[];
  /** Present members in registration order. */
  readonly members: readonly {
    readonly member: string | null;
    readonly active: boolean;
    readonly inflight: number;
  }[];
}

export function parseDescription(bytes: Uint8Array): GroupDescription {
  const {
    settings,
    depth,
    lag,
    ready,
    inflight,
    deferred,
    dead,
    dropped,
    members,
    kept,
    top_keys,
  }: GroupDescription = parseText(bytes);
  return {
    settings,
    ...(depth !== undefined && { depth }),
    lag,
    ready,
    inflight,
    deferred,
    dead,
    dropped,
    members,
    ...(kept && { kept }),
    ...(top_keys && { top_keys }),
  };
}

/** The settings that a member needs. */
export interface Terms extends Order {
  readonly leaseMs: number;
  /** Set if a key's messages in flight are limited. */
  readonly limitsKeys?: boolean;
  /** Set under a rate per key. */
  readonly hasKeyRate?: true;
  /** Set for super streams. */
  readonly partitions?: number;
  /** Set for a queue whose backoff is unset or 0. */
  readonly requeuesInPlace?: boolean;
  /** Set for a queue in which one crash leaves a message at most one attempt. */
  readonly hasFewAttempts?: boolean;
}

/** The terms with a member's own lease. The server checks its range. */
export function withLease(terms: Terms, lease: Duration | null | undefined): Terms {
  if (lease === undefined || lease === null) return terms;
  const leaseMs = millisecondsOf(lease);
  if (typeof leaseMs === 'number' && leaseMs > 0) return { ...terms, leaseMs };
  throw invalid('lease', "lease must be milliseconds or a duration such as '90s', '5m' or '1h30m'");
}

interface Effective {
  readonly lease?: { readonly value: Duration | null };
  readonly backoff?: { readonly value: { readonly base: Duration } | null };
  readonly max_in_flight_per_key?: { readonly value: number | null };
  readonly delivery_limit?: { readonly value: number | null };
}

function queueTerms({
  lease,
  backoff,
  max_in_flight_per_key: limit,
  delivery_limit,
}: Effective = {}): Terms {
  const leaseMs = millisecondsOf(lease?.value ?? 30_000);
  return {
    leaseMs,
    isOrdered: false,
    requeuesInPlace: millisecondsOf(backoff?.value?.base ?? 0) === 0,
    limitsKeys: Boolean(limit?.value),
    hasFewAttempts: (delivery_limit?.value ?? Number.POSITIVE_INFINITY) <= 1,
  };
}

export function parseTerms(bytes: Uint8Array): Terms {
  const {
    settings,
    queue_id,
    effective_settings,
    partitions,
  }: {
    queue_id?: string;
    effective_settings?: Effective;
    partitions?: readonly unknown[];
    settings?: {
      readonly lease: string;
      readonly ordering: string;
      readonly mode?: string;
      readonly single_active_consumer?: boolean;
      readonly max_in_flight_per_key?: number | null;
      readonly rate_per_key?: object | null;
    };
  } = parseText(bytes);
  const keyRate = settings?.rate_per_key && ({ hasKeyRate: true } as const);
  if (queue_id !== undefined)
    return {
      ...queueTerms(effective_settings),
      ...keyRate,
      isSingleActive: settings?.single_active_consumer === true,
    };
  const leaseMs = millisecondsOf(settings?.lease ?? '');
  if (!(leaseMs > 0)) throw badAnswer('settings.lease is missing or invalid');
  return {
    leaseMs,
    ...parseOrdering(settings?.ordering),
    isSingleActive: settings?.mode === 'single_active',
    limitsKeys: Boolean(settings?.max_in_flight_per_key),
    ...keyRate,
    ...(partitions && { partitions: partitions.length }),
  };
}
