/** Finds message headers that cannot have their intended effect (SPEC IN20). */
import { DELAY_HEADER } from '../delayed/delay.ts';
import { unusableCoordinates } from '../filter/filter-headers.ts';
import { describeValue, quote } from '../quote.ts';
import type { Fields } from '../values/field-table.ts';
import type { Misreading } from '../warnings/warning.ts';
import { TTL_HEADER } from './deduplication.ts';

export const DEDUPLICATION_HEADER = 'x-deduplication-header';
const FILTER_VALUE = 'x-stream-filter-value';
/** The headers that Varve acts on. */
export const RESERVED_HEADERS: ReadonlySet<string> = new Set([
  DELAY_HEADER,
  DEDUPLICATION_HEADER,
  TTL_HEADER,
  FILTER_VALUE,
  'x-geo-lat',
  'x-geo-lon',
]);

export const DEDUPLICATION_IGNORED = 'deduplication_ignored';

/** Explains the first header that differs only in case from one that Varve acts on. */
function miscasedHeader(headers: Fields, fieldPath: string): Misreading | undefined {
  const name = Object.keys(headers).find(
    (one) => !RESERVED_HEADERS.has(one) && RESERVED_HEADERS.has(one.toLowerCase()),
  );
  if (name === undefined) return undefined;
  return {
    field: `${fieldPath}.headers.${name}`,
    message: `${fieldPath}: header ${name} has no effect, because names in JSON are case-sensitive; write ${name.toLowerCase()}`,
  };
}

export function hasSpacedValue(values: string): boolean {
  return /(?:^|,)\s|\s(?:,|$)/.test(values);
}

/** Explains a filter value with spaces around it, which no filter matches (SPEC IN3). */
function spacedFilterValue(headers: Fields, fieldPath: string): Misreading | undefined {
  const values = headers[FILTER_VALUE];
  if (typeof values !== 'string' || !hasSpacedValue(values)) return undefined;
  return {
    field: `${fieldPath}.headers.${FILTER_VALUE}`,
    message: `${fieldPath}: header ${FILTER_VALUE} is ${quote(values)}, but no filter matches a value with spaces around it; write a list as north,south`,
  };
}

/** Explains the first header that cannot do what it says (SPEC IN31). */
export function misreadHeader(headers: Fields, fieldPath: string): Misreading | undefined {
  return miscasedHeader(headers, fieldPath) ?? spacedFilterValue(headers, fieldPath);
}

export interface WarningList {
  add(code: string, field: string, message: string): void;
}

export function checkHeaders(headers: Fields, fieldPath: string, warnings: WarningList): void {
  const warn = (code: string, name: string, problem: string) =>
    warnings.add(code, name, `${fieldPath}: header ${name} ${problem}`);
  for (const name of unusableCoordinates(headers)) {
    const value = headers[name] === undefined ? 'missing' : describeValue(headers[name]);
    warn(
      'invalid_coordinate',
      name,
      `is ${value}, so no geo filter matches; use degrees within ±90 (latitude) and ±180 (longitude), such as 51.48`,
    );
  }
  if (headers[DEDUPLICATION_HEADER] === '')
    warn(
      DEDUPLICATION_IGNORED,
      DEDUPLICATION_HEADER,
      'is empty, so the message is not deduplicated; send a unique value',
    );
}
