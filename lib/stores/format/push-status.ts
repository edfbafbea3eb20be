/**
 * The status of a push target, as both stores keep it (SPEC FD6). An old status has only one wait, in `outage`,
 * so that field decides whether the target is unavailable.
 */

import type { HandlerError } from '../../core/groups/failure-reason.ts';
import {
  CAUSES,
  type Failing,
  type FailingKey,
  type LastError,
  type Outage,
  outageOf,
  type Probes,
  type PushStatus,
  type Streak,
} from '../../core/push/push-status.ts';
import {
  arrayOf,
  decodeJson,
  isBoolean,
  isNumber,
  isText,
  oneOf,
  optional,
  shape,
} from '../../core/stored-json.ts';

interface StoredStatus extends PushStatus {
  readonly outage?: Outage & { readonly rounds: number };
  /** Of 0.11.0. Ignored. */
  readonly keyStreaks?: unknown;
}

const optionalNumber = optional(isNumber);
const optionalText = optional(isText);
const WAIT = { rounds: isNumber, untilMs: isNumber };

const isHandlerError = shape<HandlerError>({
  type: optionalText,
  message: optionalText,
  requestId: optionalText,
  response: optionalText,
});

const isLastError = shape<LastError>({
  atMs: isNumber,
  code: isText,
  error: optional(isHandlerError),
});

const isStreak = shape<Streak>({
  sinceMs: isNumber,
  failures: isNumber,
  refusals: isNumber,
  probes: optional(shape<Probes>({ cause: oneOf(CAUSES), fresh: shape(WAIT), retry: shape(WAIT) })),
});

const isStoredStatus = shape<StoredStatus>({
  lastError: optional(isLastError),
  outage: optional(shape({ sinceMs: isNumber, rounds: isNumber, retryAtMs: isNumber })),
  streak: optional(isStreak),
  retryStreak: optional(isStreak),
  keyStreaks: (_value): _value is unknown => true,
  failing: optional(
    shape<Failing>({ sinceMs: isNumber, calls: isNumber, offsets: optional(arrayOf(isNumber)) }),
  ),
  heldUntilMs: optionalNumber,
  gapMs: optionalNumber,
  limitedMs: optionalNumber,
  clearedMs: optionalNumber,
  refusedMs: optionalNumber,
  successMs: optionalNumber,
  freshSuccessMs: optionalNumber,
  resumedMs: optionalNumber,
  keys: optional(
    arrayOf(shape<FailingKey>({ ...WAIT, hash: isNumber, sinceMs: isNumber, failedMs: isNumber })),
  ),
  refused: optional(arrayOf(shape({ offset: isNumber, code: isText, retryAtMs: optionalNumber }))),
  lastCallMs: optionalNumber,
  isGone: optional(isBoolean),
});

export function encodePushStatus(status: PushStatus): string {
  const { streak } = status;
  const outage = outageOf(status);
  return JSON.stringify({
    ...status,
    outage: outage && { ...outage, rounds: streak?.probes?.retry.rounds },
  });
}

/** Undefined if it is damaged. The target then continues with an empty status, which its next calls rebuild. */
export function decodePushStatus(text: unknown): PushStatus | undefined {
  const stored = decodeJson(text, isStoredStatus);
  if (stored === undefined) return undefined;
  const { outage: _outage, keyStreaks: _keyStreaks, ...status } = stored;
  const { sinceMs, failures = 0, refusals = 0 } = { ...stored.outage, ...stored.streak };
  if (sinceMs === undefined) return status;
  return { ...status, streak: { sinceMs, failures, refusals, probes: probesOf(stored) } };
}

function probesOf(stored: StoredStatus): Probes | undefined {
  const { outage, streak } = stored;
  if (outage === undefined) return streak?.probes && { ...streak.probes, cause: 'failure' };
  if (outage.retryAtMs === outageOf(stored)?.retryAtMs) return streak?.probes;
  const wait = { rounds: outage.rounds, untilMs: outage.retryAtMs };
  return { cause: streak?.refusals ? 'refusal' : 'down', fresh: wait, retry: wait };
}
