/** The request and response forms of a schedule. */

import * as z from 'zod';
import { DELAY_HEADER } from '../../../core/delayed/delay.ts';
import { checkHeaders } from '../../../core/log/header-warnings.ts';
import {
  SCHEDULE_DELAY,
  SCHEDULE_FIELDS,
  SCHEDULED_BYTES_MAX,
  scheduleFields,
} from '../../../core/schedules/parse-schedule.ts';
import {
  awaitsClock,
  comingTimes,
  type DamagedSchedule,
  OUTCOMES,
  type Schedule,
  type ScheduleDeclaration,
  type ScheduledMessage,
} from '../../../core/schedules/schedule.ts';
import type { Fields } from '../../../core/values/field-table.ts';
import { BatchBuilder } from '../../../services/publish/batch-builder.ts';
import { damagedSchedule } from '../../../services/schedules/run-schedules.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { parsePart } from '../../../services/shared/record-headers.ts';
import { asFields } from '../../../wire/fields.ts';
import { decodeRecord } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { pieceOf } from '../body/json-body.ts';
import { addMessageObject } from '../body/message-object.ts';
import { lazy, verbatim } from '../schemas/lazy.ts';
import { timeValue } from '../schemas/log-values.ts';
import { message, publishMessage } from '../schemas/message.ts';
import { INSTANT_FORMS } from '../schemas/position-forms.ts';
import { requestFields } from '../schemas/settings.ts';
import { type Warnings, warningList } from '../shared/warnings.ts';

/** Leaves room for the escapes of the largest message. */
export const DECLARATION_BYTES_MAX = 4 * SCHEDULED_BYTES_MAX;
const COMING_TIMES = 5;
const AWAITS_CLOCK =
  'the clock was set back, so the schedule skips the times that it has already run; pause and resume it to continue from now';

export const scheduleDeclaration = lazy(() =>
  z.strictObject({
    ...requestFields(SCHEDULE_FIELDS, {
      at: z.union([z.int(), z.string()]).meta(INSTANT_FORMS).nullish(),
      message: z.unknown(),
    }),
    ...requestFields({ delay: SCHEDULE_DELAY }),
    message: publishMessage(),
  }),
);

export const scheduleEntry = lazy(() =>
  z.object({
    name: z.string(),
    stream: z.string().optional(),
    queue: z.string().optional(),
    exchange: z.string().optional(),
    at: z.int().optional(),
    every: z.string().optional(),
    cron: z.string().optional(),
    timezone: z.string().optional(),
    paused: z.boolean(),
    state: z.enum(['active', 'paused', 'finished', 'destination_missing', 'failing']),
    error: z.string().optional().describe('Why it cannot publish, and what to do.'),
    next: z.array(timeValue('An occurrence')).describe('Up to five coming times.'),
    last: z
      .object({
        due: z.int().describe('The time of the occurrence.'),
        ran_at: timeValue('When it ran'),
        outcome: z.enum(OUTCOMES),
        missed: z.int().min(0).describe('The earlier occurrences that it stood for.'),
      })
      .nullable(),
    missed: z.int().min(0).describe('The total of missed occurrences.'),
  }),
);

export const scheduleDescription = lazy(() =>
  scheduleEntry()
    .extend({
      message: verbatim(message().omit({ offset: true, timestamp: true })).optional(),
      warnings: warningList(),
    })
    .meta({ id: 'Schedule', description: 'A named message that is published at set times.' }),
);

export function serializeSchedule(schedule: Schedule, isMissing: boolean, nowMs: number) {
  const { name, last, missed, destination, failure } = schedule;
  const error = isMissing
    ? `the ${destination.kind} was deleted; declare it again, or change or delete the schedule`
    : (failure?.reason ?? (awaitsClock(schedule, nowMs) ? AWAITS_CLOCK : undefined));
  return {
    name,
    ...scheduleFields(schedule),
    state: stateOf(schedule, isMissing),
    error,
    next: comingTimes(schedule, COMING_TIMES),
    last: last
      ? { due: last.dueMs, ran_at: last.ranMs, outcome: last.outcome, missed: last.missed }
      : null,
    missed,
  };
}

export function serializeDamaged({
  name,
}: DamagedSchedule): z.output<ReturnType<typeof scheduleEntry>> {
  const error = damagedSchedule().message;
  return { name, paused: false, state: 'failing', error, next: [], last: null, missed: 0 };
}

function stateOf(
  { dueMs, paused, failure }: Schedule,
  isMissing: boolean,
): z.output<ReturnType<typeof scheduleEntry>>['state'] {
  if (dueMs === undefined) return 'finished';
  if (paused) return 'paused';
  if (isMissing) return 'destination_missing';
  return failure ? 'failing' : 'active';
}

/** The same warnings as for a publish of the message. */
export function warnOfHeaders(
  warnings: Warnings,
  { record }: Pick<ScheduledMessage, 'record'>,
  fieldPath = 'message',
): void {
  const { headers } = decodeRecord(new VarintReader(record));
  if (headers) checkHeaders(parsePart(headers), fieldPath, warnings);
}

export function warnExpired(warnings: Warnings, field: string): void {
  warnings.add(
    'schedule_expired',
    field,
    `${field} is over a day ago, so nothing is published; set a later time`,
  );
}

export function warnOfTiming(
  warnings: Warnings,
  { warning }: ScheduleDeclaration,
  path = '',
): void {
  if (warning === undefined) return;
  const field = path + warning.field;
  warnings.add(warning.code, field, `${field} ${warning.reason}`);
}

/** Replaces `message` with its record, which is encoded from the source text so that numbers keep their digits. */
export function withEncodedMessage(
  fields: Fields,
  text: string | undefined,
  fieldPath = 'message',
): Fields {
  if (text === undefined) return fields;
  const [builder, source] = [new BatchBuilder(), Buffer.from(text)];
  addMessageObject(builder, { source, piece: pieceOf(source), fieldPath });
  const { batch, delayed, messageIds, keys } = builder.finish();
  const hasDelayHeader =
    fields['exchange'] && DELAY_HEADER in asFields(asFields(fields['message'])['headers']);
  const delay = hasDelayHeader ? `${fieldPath}.headers.${DELAY_HEADER}` : delayed[0]?.field;
  const key = keys && `${fieldPath}.idempotency_key`;
  const refused = messageIds.length > 0 ? `${fieldPath}.publishing_id` : (key ?? delay);
  if (refused)
    throw invalid(
      refused,
      `remove ${refused}: a schedule publishes each occurrence once, at its own time`,
    );
  if (batch.bytes > SCHEDULED_BYTES_MAX)
    throw new LogError(
      `${fieldPath} has ${batch.bytes} bytes, but that of a schedule may have ${SCHEDULED_BYTES_MAX}; send a reference to the data instead`,
      {
        code: 'message_too_large',
        details: { field: fieldPath, limit: SCHEDULED_BYTES_MAX, actual: batch.bytes },
      },
    );
  return { ...fields, message: { record: batch.records, jsonChecked: batch.jsonChecked } };
}
