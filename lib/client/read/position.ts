/** Converts positions and times to the API's form (SPEC O20). */
import { asFields } from '../../wire/fields.ts';
import type { DateLike } from '../publish/outgoing-delay.ts';
import { invalid } from '../shared/client-error.ts';
import { timeText } from '../shared/time-text.ts';

/** A cursor, an offset, -100 for the newest 100, `first`, `last`, `next`, an age such as `1h`, `ts:…`, a Date or a `Temporal` time. A number is never a time. */
export type Position = number | string | DateLike;

/** JSON would turn an invalid Date into null, which means the default position. */
export function writePosition(
  field: string,
  given: Position | undefined,
): number | string | undefined {
  const position = timeText(given);
  if (typeof position !== 'object' || position === null) return position;
  const ms = position.getTime?.();
  // The API refuses milliseconds before 1990, which could be seconds, but takes such a time as text.
  const dated: { toJSON?(): unknown } = asFields(position);
  const text = dated.toJSON?.() ?? ms;
  if (ms === undefined) return String(text ?? position);
  if (Number.isSafeInteger(ms)) return `ts:${text}`;
  throw invalid(field, `${field} is an invalid Date; pass a valid one, or RFC 3339 text`);
}
