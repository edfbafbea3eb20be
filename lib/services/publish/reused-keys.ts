/** The refusal of idempotency keys that name other messages (SPEC M16, M19). */

import type { ReusedKey } from '../../core/log/idempotency.ts';
import { quote } from '../../core/quote.ts';
import { type ErrorDetails, LogError } from '../shared/log-error.ts';

const CODE = 'idempotency_key_reused';

const FOR_MESSAGES = {
  fix: 'send it again with a key of its own for each different message',
  hint: 'if a retry can differ from its first attempt, add ?keep_first=true',
};
/** The two requests can share messages, so a new key would repeat those, and keeping the first would drop the others. */
const FOR_REQUEST = {
  fix: 'send only what the first one lacked, with a new key; if a retry can have other messages, give each message its own key instead',
  hint: 'to drop everything in this request as a duplicate, add ?keep_first=true',
};

interface Routing {
  /** Names a destination that refused. */
  readonly refuser?: string;
  /** Other destinations may have the messages. */
  readonly isPartial?: boolean;
  readonly details?: ErrorDetails;
}

/** `reused` is sorted by index. */
export function keysReused(
  reused: readonly ReusedKey[],
  { refuser, isPartial = false, details }: Routing = {},
): LogError {
  const place = refuser === undefined ? '' : `${refuser}: `;
  const advice = reused[0]?.index === undefined ? FOR_REQUEST : FOR_MESSAGES;
  const fix = isPartial
    ? 'other destinations have stored their share, so publish only what is missing, directly to the one that refused it'
    : `nothing of this request was stored, so ${advice.fix}`;
  return new LogError(`${place}${problemOf(reused)}; ${fix}`, {
    code: CODE,
    details: { ...details, field: fieldOf(reused), reused: serializeReused(reused) },
    sideEffects: isPartial ? 'possible' : 'none',
    hint: advice.hint,
  });
}

/** For one of several destinations. It has no fix, because that depends on the others. */
export function keysReusedInPart(reused: readonly ReusedKey[]): LogError {
  return new LogError(problemOf(reused), { code: CODE });
}

function serializeReused(reused: readonly ReusedKey[]): readonly object[] {
  return reused.map(({ index, key }) => ({ index, idempotency_key: key }));
}

function problemOf([first, ...others]: readonly ReusedKey[]): string {
  const { key = '', index, isInRequest } = first ?? {};
  const subject = index === undefined ? 'request' : 'message';
  const owner = isInRequest
    ? 'is on two different messages of this request'
    : `already names a different ${subject}, which is stored`;
  const more = others.length === 0 ? '' : ` (${others.length + 1} messages reuse a key)`;
  return `the idempotency key ${quote(key)} ${owner}${more}`;
}

function fieldOf([first]: readonly ReusedKey[]): string {
  return first?.index === undefined
    ? 'idempotency_key'
    : `messages[${first.index}].idempotency_key`;
}
