/** Turns `Temporal` values into text that the API takes, without needing `Temporal` in the runtime (SPEC LR66). */

/** A `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export interface TemporalTime {
  readonly epochMilliseconds: number;
}

export interface TemporalDuration {
  readonly [Symbol.toStringTag]: 'Temporal.Duration';
}

/** The RFC 9557 suffix after a time's offset, such as `[Europe/Berlin]`. 0.12.0 refuses it. */
const ZONE_SUFFIX = /(?<=\d(?:Z|[+-]\d\d:\d\d))(?:\[[^[\]]+\])+$/i;

/** Leaves any other value as it is. */
export function timeText<Value>(
  value: Value,
): Exclude<Value, TemporalTime | TemporalDuration> | string {
  if (typeof value === 'string' || isTemporal(value)) return String(value).replace(ZONE_SUFFIX, '');
  return value as Exclude<Value, TemporalTime | TemporalDuration>;
}

function isTemporal(value: unknown): boolean {
  return (
    typeof value === 'object' &&
    Object.prototype.toString.call(value).startsWith('[object Temporal.')
  );
}
