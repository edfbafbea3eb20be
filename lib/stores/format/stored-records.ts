/** Decodes the records that both stores keep as JSON (SPEC FD6). */

import type { QueueDefinition } from '../../core/log/settings.ts';
import { cronPattern, isTimeZone } from '../../core/schedules/cron.ts';
import {
  type DamagedSchedule,
  OUTCOMES,
  type Schedule,
  type ScheduledMessage,
} from '../../core/schedules/schedule.ts';
import {
  decodeJson,
  isBoolean,
  isNumber,
  isText,
  oneOf,
  optional,
  shape,
} from '../../core/stored-json.ts';
import { isFields } from '../../wire/fields.ts';
import { isRecord } from '../../wire/record.ts';
import { successorZone } from './retired-zones.ts';

/** Throws for an invalid cron expression or time zone, which `decodeJson` also takes for damage. */
function isTiming(timing: unknown): boolean {
  if (!isFields(timing)) return false;
  const { at, every, cron, timezone } = timing;
  if (at !== undefined) return isNumber(at);
  if (every !== undefined) return typeof every === 'number' && every > 0;
  return (
    typeof cron === 'string' &&
    typeof timezone === 'string' &&
    !!cronPattern(cron) &&
    isTimeZone(currentZone(timezone))
  );
}

function currentZone(stored: string): string {
  return isTimeZone(stored) ? stored : successorZone(stored);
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
  if (schedule?.name !== name || schedule.tag !== tag) return { name, tag, isDamaged: true };
  const { timing } = schedule;
  if (!('cron' in timing)) return schedule;
  return { ...schedule, timing: { ...timing, timezone: currentZone(timing.timezone) } };
}

/** Undefined if the record is damaged. */
export function decodeScheduledMessage(
  record: unknown,
  jsonChecked: boolean,
): ScheduledMessage | undefined {
  return record instanceof Uint8Array && isRecord(record) ? { record, jsonChecked } : undefined;
}

export const isQueueDefinition = shape<QueueDefinition>({
  declared: isFields,
  policy: optional(isFields),
  has_expirations: optional(isBoolean),
  is_deleted: optional(isBoolean),
  gateway: optional(isFields),
  keeps: optional(shape({ source: isText, bound: optional(isNumber) })),
});
