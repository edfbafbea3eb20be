/** Decodes the records that both stores keep as JSON (SPEC FD6). */

import type { HandlerError } from '../core/groups/failure-reason.ts';
import { isFields } from '../core/log/field-table.ts';
import type { QueueDefinition } from '../core/log/settings.ts';
import type { PushStatus } from '../core/push/pace.ts';
import { cronPattern, isTimeZone } from '../core/schedules/cron.ts';
import {
  type DamagedSchedule,
  OUTCOMES,
  type Schedule,
  type ScheduledMessage,
} from '../core/schedules/schedule.ts';
import {
  arrayOf,
  decodeJson,
  isBoolean,
  isNumber,
  isText,
  oneOf,
  optional,
  shape,
} from '../core/stored-json.ts';
import { isRecord } from '../wire/record.ts';

/** Throws for an invalid cron expression, which `decodeJson` also takes for damage. */
function isTiming(timing: unknown): boolean {
  if (!isFields(timing)) return false;
  const { at, every, cron, timezone } = timing;
  if (at !== undefined) return isNumber(at);
  if (every !== undefined) return typeof every === 'number' && every > 0;
  return (
    typeof cron === 'string' &&
    typeof timezone === 'string' &&
    !!cronPattern(cron) &&
    isTimeZone(timezone)
  );
}

const isSchedule = shape<Schedule & { readonly tag: string }>({
  name: isText,
  tag: isText,
  destination: shape({ kind: oneOf(['stream', 'queue', 'exchange']), name: isText }),
  timing: isTiming,
  paused: isBoolean,
  dueMs: optional(isNumber),
  last: optional(
    shape({ dueMs: isNumber, missed: isNumber, outcome: oneOf(OUTCOMES), ranMs: isNumber }),
  ),
  missed: isNumber,
  failure: optional(shape({ reason: isText, retryMs: isNumber })),
});

/** The name and tag are also stored outside the JSON, so a damaged schedule can still be listed and replaced. */
export function decodeSchedule(
  stored: unknown,
  { name, tag }: Omit<DamagedSchedule, 'isDamaged'>,
): (Schedule & { readonly tag: string }) | DamagedSchedule {
  const schedule = decodeJson(stored, isSchedule);
  return schedule?.name === name && schedule.tag === tag
    ? schedule
    : { name, tag, isDamaged: true };
}

/** Undefined if the record is damaged. */
export function decodeScheduledMessage(
  record: unknown,
  jsonChecked: boolean,
): ScheduledMessage | undefined {
  return record instanceof Uint8Array && isRecord(record) ? { record, jsonChecked } : undefined;
}

const optionalNumber = optional(isNumber);
const optionalText = optional(isText);

const isHandlerError = shape<HandlerError>({
  type: optionalText,
  message: optionalText,
  requestId: optionalText,
  response: optionalText,
});

const isPushStatus = shape<PushStatus>({
  lastError: optional(shape({ atMs: isNumber, code: isText, error: optional(isHandlerError) })),
  outage: optional(
    shape({
      sinceMs: isNumber,
      rounds: isNumber,
      retryAtMs: isNumber,
      untriedAtMs: optionalNumber,
    }),
  ),
  streak: optional(
    shape({
      sinceMs: isNumber,
      failures: isNumber,
      refusals: isNumber,
      messages: isNumber,
      countedMs: optionalNumber,
    }),
  ),
  failing: optional(shape({ sinceMs: isNumber, calls: isNumber })),
  heldUntilMs: optionalNumber,
  gapMs: optionalNumber,
  limitedMs: optionalNumber,
  refusedMs: optionalNumber,
  successMs: optionalNumber,
  recoveredMs: optionalNumber,
  detour: optional(shape({ calls: isNumber, left: isNumber })),
  refused: optional(arrayOf(shape({ offset: isNumber, code: isText, retryAtMs: optionalNumber }))),
  lastCallMs: optionalNumber,
  isGone: optional(isBoolean),
});

/** Undefined if it is damaged. The target then continues with an empty status, which its next calls rebuild. */
export function decodePushStatus(stored: unknown): PushStatus | undefined {
  return decodeJson(stored, isPushStatus);
}

export const isQueueDefinition = shape<QueueDefinition>({
  declared: isFields,
  policy: optional(isFields),
  has_expirations: optional(isBoolean),
  is_deleted: optional(isBoolean),
  gateway: optional(isFields),
});
