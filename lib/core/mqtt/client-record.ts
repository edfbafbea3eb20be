/** The stored record of one MQTT client id (SPEC MT6). */
import { hasScopeOn, type Principal, permits } from '../access/permission.ts';
import type { StreamId } from '../log/ids.ts';
import { MQTT_EXCHANGE, permitsTopic } from './topics.ts';

/** Subscriptions are granted at most QoS 1. */
export type Qos = 0 | 1;

const SUBSCRIPTIONS_MAX = 100;

export interface Subscription {
  readonly filter: string;
  readonly qos: Qos;
  /** The first offset of the log that it covers. */
  readonly from: number;
}

export interface Will {
  readonly topic: string;
  readonly base64: string;
  readonly qos: Qos;
  readonly retain: boolean;
}

/** Stored as JSON under these field names. */
export interface ClientRecord {
  /** The server run that matches messages for the session. */
  readonly owner: string;
  /** The user or token subject that may use the client id. */
  readonly subject?: string | undefined;
  readonly will?: Will | undefined;
  readonly is_persistent: boolean;
  /** Those of a clean session stay in memory. */
  readonly subscriptions: readonly Subscription[];
  /** Counts the changes of `subscriptions`. */
  readonly generation: number;
  /** Below this offset of the log, every QoS 1 message for the session is acknowledged or in its queue. */
  readonly position: number;
  /** Set by the first subscription. If the queue is gone, the session has ended. */
  readonly queue?: StreamId | undefined;
  /** Below this offset of the queue, messages may have been sent. */
  readonly sent_below?: number;
  /** The filters whose retained messages may not have arrived. */
  readonly owed?: readonly string[];
  /** Absent while a client is connected. */
  readonly offline_ms?: number | undefined;
  /** Set before the queue of an expired session is deleted, so that no server resumes it meanwhile. */
  readonly is_expired?: true;
}

export function newRecord(isClean: boolean): ClientRecord {
  return { owner: '', is_persistent: !isClean, subscriptions: [], generation: 0, position: 0 };
}

/** Returns the same record if nothing changes. */
export function withSubscriptions(
  record: ClientRecord,
  subscriptions: readonly Subscription[],
): ClientRecord {
  if (JSON.stringify(subscriptions) === JSON.stringify(record.subscriptions)) return record;
  return { ...record, subscriptions, generation: record.generation + 1 };
}

/** A client id belongs to the subject that uses it. An administrator can end its session, but not resume it (SPEC MT14). */
export function permitsClient(
  principal: Principal,
  record: ClientRecord | undefined,
  isClean: boolean,
): boolean {
  if (isClean && permits(principal, 'administrator')) return true;
  return principal.kind !== 'token' || (record?.subject ?? principal.subject) === principal.subject;
}

/** Drops the subscriptions that the new login does not allow (SPEC MT15). */
export function connectedRecord(
  record: ClientRecord,
  {
    owner,
    will,
    principal,
  }: Pick<ClientRecord, 'owner' | 'will'> & { readonly principal: Principal },
): ClientRecord {
  const allowed = record.subscriptions.filter(({ filter }) =>
    permitsTopic(principal, 'read', filter),
  );
  const isHeld = hasScopeOn(principal, MQTT_EXCHANGE) || record.subject !== undefined;
  const subject = principal.kind === 'token' && isHeld ? principal.subject : undefined;
  return { ...withSubscriptions(record, allowed), owner, subject, will, offline_ms: undefined };
}

/** A repeated filter keeps its start. Filters beyond the limit are left out. */
export function addSubscriptions(
  record: ClientRecord,
  added: readonly Subscription[],
): ClientRecord {
  const all = new Map(record.subscriptions.map((one) => [one.filter, one]));
  for (const { filter, qos, from } of added)
    if (all.has(filter) || all.size < SUBSCRIPTIONS_MAX)
      all.set(filter, { filter, qos, from: all.get(filter)?.from ?? from });
  return withSubscriptions(record, [...all.values()]);
}

/** Overlapping filters deliver one copy, at the highest of their QoS (SPEC MT5). */
export function forEachSubscriber<Key>(
  matches: readonly ReadonlyMap<Key, Subscription>[],
  at: number,
  deliver: (key: Key, qos: Qos) => void,
): void {
  const highest = matches.length > 1 ? new Map<Key, Qos>() : undefined;
  for (const subscriptions of matches) {
    for (const [key, { qos, from }] of subscriptions) {
      if (at < from) continue;
      if (highest) highest.set(key, highest.get(key) || qos);
      else deliver(key, qos);
    }
  }
  for (const [key, qos] of highest ?? []) deliver(key, qos);
}
