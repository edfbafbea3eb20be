/** Why the server refuses something, as the reason codes of MQTT 5 and the return codes of MQTT 3 (SPEC MT23). */
import { type FilterRefusal, SUBSCRIPTIONS_MAX } from '../../core/mqtt/client-record.ts';
import {
  GROUPS_PER_FILTER_MAX,
  SHARED_SUBSCRIPTIONS_MAX,
} from '../../core/mqtt/shared-subscription.ts';
import { TAKEN_OVER } from '../../services/mqtt/owned-sessions.ts';
import { LogError } from '../../services/shared/log-error.ts';
import { ERROR_CODES } from '../../wire/error-codes.ts';

export const REASON = {
  noSubscription: 0x11,
  unspecified: 0x80,
  malformed: 0x81,
  protocol: 0x82,
  refused: 0x83,
  version: 0x84,
  identifier: 0x85,
  credentials: 0x86,
  forbidden: 0x87,
  busy: 0x89,
  shutdown: 0x8b,
  method: 0x8c,
  silence: 0x8d,
  takenOver: 0x8e,
  filter: 0x8f,
  topic: 0x90,
  alias: 0x94,
  tooLarge: 0x95,
  quota: 0x97,
  shared: 0x9e,
};

export const FILTER_REFUSALS: Record<FilterRefusal, readonly [code: number, reason: string]> = {
  denied: [REASON.forbidden, 'the client lacks a read scope for it'],
  invalid: [
    REASON.filter,
    'it must have 1 to 255 bytes, wildcards only as whole levels, and # only last',
  ],
  share_crowded: [
    REASON.quota,
    `${GROUPS_PER_FILTER_MAX} groups get these topics already; join one, or subscribe without $share`,
  ],
  share_invalid: [
    REASON.filter,
    'a shared subscription must be $share/GROUP/FILTER, with no wildcard in GROUP',
  ],
  share_limit: [
    REASON.quota,
    `a session can have ${SHARED_SUBSCRIPTIONS_MAX} shared subscriptions`,
  ],
  share_name: [
    REASON.refused,
    "another resource has the name of the group's queue; delete it, or rename the group",
  ],
  limit: [REASON.quota, `a session can have ${SUBSCRIPTIONS_MAX} filters`],
  queue_name: [
    REASON.refused,
    "another resource has the name of the session's queue; delete it, or change the client id",
  ],
};

/** The client broke the protocol or a limit. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError';
  readonly code: number;

  constructor(message: string, code = REASON.protocol) {
    super(message);
    this.code = code;
  }
}

/** A publish that can never succeed, in a packet that leaves the connection usable. */
export class InvalidPublish extends ProtocolError {}

/** False for a denial, a full queue and a failure of the store, which can all pass (SPEC MT26). */
export function canNeverSucceed(error: unknown): boolean {
  if (error instanceof LogError)
    return error.code === 'invalid_request' || error.code === 'message_too_large';
  return error instanceof InvalidPublish;
}

export interface Reason {
  readonly code: number;
  readonly text: string;
  /** The HTTP status, if access was denied. */
  readonly denial?: number;
}

/** The details of the server's own failures are only for its log. */
export const FAILURE: Reason = { code: REASON.busy, text: 'the server has failed; try again' };

/** `error` is a text if a session has dropped its connection. */
export function reasonOf(error: unknown): Reason {
  if (error instanceof ProtocolError) return { code: error.code, text: error.message };
  if (typeof error === 'string')
    return { code: error === TAKEN_OVER ? REASON.takenOver : REASON.quota, text: error };
  if (!(error instanceof LogError)) return FAILURE;
  const [{ status }, text] = [ERROR_CODES[error.code], error.message];
  if (error.code === 'queue_full') return { code: REASON.quota, text };
  if (status === 401) return { code: REASON.credentials, text, denial: status };
  if (status === 403 || status === 429) return { code: REASON.forbidden, text, denial: status };
  return status < 500 ? { code: REASON.refused, text } : FAILURE;
}

/** The codes of a CONNACK in MQTT 3, which has none for a broken packet. */
export const RETURN_CODES: ReadonlyMap<number, number> = new Map([
  [REASON.version, 1],
  [REASON.identifier, 2],
  [REASON.busy, 3],
  [REASON.refused, 3],
  [REASON.quota, 3],
  [REASON.credentials, 4],
  [REASON.forbidden, 5],
]);
