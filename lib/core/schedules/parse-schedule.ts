/** Parses and formats the declaration of a schedule (SPEC SC1). */

import { isFields } from '../../wire/fields.ts';
import { DELAY_MS_MAX, parseDeliverAt } from '../delayed/delay.ts';
import type { DestinationName } from '../exchanges/binding.ts';
import { DEFAULT_EXCHANGE, parseExchangeName } from '../exchanges/exchange.ts';
import { parseQueueName, parseStreamName } from '../log/ids.ts';
import { quote } from '../quote.ts';
import { formatDuration, parseDuration } from '../values/duration.ts';
import {
  customType,
  durationType,
  type Field,
  type Fields,
  type FieldTable,
  flagType,
  invalidSetting,
  parseDeclared,
  pickFields,
  textType,
} from '../values/field-table.ts';
import { isTimeZone } from './cron.ts';
import { CRON_CHARS_MAX, parseCron } from './parse-cron.ts';
import type {
  ScheduleDeclaration,
  ScheduledMessage,
  ScheduleSettings,
  Timing,
} from './schedule.ts';
import { cronWarning, intervalWarning } from './timing-warning.ts';

/** Fits in one table item. */
export const SCHEDULED_BYTES_MAX = 256 * 1024;

const text = textType({ min: 1, max: 255 });

export const SCHEDULE_FIELDS = {
  stream: { type: text, description: 'The stream to publish to.' },
  queue: { type: text, description: 'The queue to publish to.' },
  exchange: { type: text, description: 'The exchange that routes each occurrence.' },
  at: {
    type: customType((input, path) => {
      const parsed = parseDeliverAt(input);
      if (parsed.kind !== 'reject') return parsed.delay.ms;
      const isDuration =
        typeof input === 'string' && /[a-z]$/i.test(input) && parseDuration(input).kind === 'ok';
      throw invalidSetting(
        path,
        isDuration ? 'is a time; for a duration from now, set delay instead' : parsed.reason,
      );
    }),
    description: 'Publishes once, at this time: ms since 1970 or RFC 3339, up to 10 years ahead.',
  },
  every: {
    type: durationType({ min: 1_000, max: DELAY_MS_MAX }),
    description: 'Publishes at this interval, starting one interval from now.',
  },
  cron: {
    type: textType({ min: 1, max: CRON_CHARS_MAX }),
    description:
      'Minute, hour, day, month and weekday, optionally after the second. Sunday is 0 or 7. Also `@daily` and the like.',
  },
  timezone: { type: text, description: 'The IANA time zone of `cron`, UTC by default.' },
  paused: { type: flagType, description: 'Skips all occurrences. If omitted, a pause stays.' },
  message: {
    type: customType((input) => input),
    description: 'A message as in a publish, of at most 256 KiB, without a delay or publishing id.',
  },
} satisfies FieldTable;

/** Only a request can have it, because definitions would move the time whenever they are applied. */
export const SCHEDULE_DELAY = {
  type: durationType({ min: 0, max: DELAY_MS_MAX }),
  description: 'Publishes once, after this long. Stored and returned as `at`. Not in definitions.',
} satisfies Field;

/** Replaces `delay` by the time at which it ends. Throws FieldError. */
export function withDelayResolved({ delay, ...fields }: Fields, nowMs: number): Fields {
  if (delay === undefined || delay === null) return fields;
  const other = ['at', 'every', 'cron'].find((name) => (fields[name] ?? null) !== null);
  if (other) throw invalidSetting('delay', `cannot be combined with ${other}; remove one of them`);
  return { ...fields, at: nowMs + SCHEDULE_DELAY.type.parse(delay, 'delay') };
}

const NAME_PARSERS = {
  stream: parseStreamName,
  queue: parseQueueName,
  exchange: parseExchangeName,
};

/** The caller has encoded `message` from its source text. Throws FieldError. */
export function parseSchedule(input: Fields): ScheduleDeclaration {
  const fields = parseDeclared(SCHEDULE_FIELDS, input);
  const kind = onlyOne(fields, ['stream', 'queue', 'exchange']);
  if (fields.exchange === DEFAULT_EXCHANGE)
    throw invalidSetting(
      kind,
      'the default exchange takes no schedules; set stream or queue instead',
    );
  const parsed = NAME_PARSERS[kind](fields[kind] ?? '');
  if (parsed.kind === 'reject') throw invalidSetting(kind, parsed.reason);
  const { every, cron, timezone, paused, message } = fields;
  const timing = pickFields(fields, [onlyOne(fields, ['at', 'every', 'cron'])]) as Timing;
  if (timezone !== undefined && cron === undefined)
    throw invalidSetting('timezone', 'applies only to cron; remove it');
  if (!isFields(message))
    throw invalidSetting('message', 'is required, such as {"json": {"job": "report"}}');
  return {
    destination: { kind, name: parsed.name } as DestinationName,
    ...(cron === undefined ? { timing } : cronTiming(cron, timezone)),
    ...(every !== undefined && { warning: intervalWarning(input['every'], every) }),
    paused,
    message: message as Fields & ScheduledMessage,
  };
}

function onlyOne<Name extends string>(fields: Fields, names: readonly [Name, Name, Name]): Name {
  const [first, second] = names.filter((name) => name in fields);
  if (first !== undefined && second === undefined) return first;
  throw invalidSetting(
    second ?? names[0],
    `set exactly one of ${names[0]}, ${names[1]} and ${names[2]}`,
  );
}

function cronTiming(
  written: string,
  timezone = 'UTC',
): Pick<ScheduleDeclaration, 'timing' | 'warning'> {
  const spaced = written.trim().replace(/\s+/g, ' ');
  const cron = parseCron(spaced);
  if (isTimeZone(timezone)) return { timing: { cron, timezone }, warning: cronWarning(spaced) };
  throw invalidSetting(
    'timezone',
    `must be an IANA name such as "Europe/Berlin", not ${quote(timezone)}`,
  );
}

export function scheduleFields({ destination, timing, paused }: ScheduleSettings) {
  return {
    [destination.kind]: destination.name,
    ...('every' in timing ? { every: formatDuration(timing.every) } : timing),
    paused,
  };
}
