/** The words for units of time, which the service and the client both read (SPEC IN25). */

const SYMBOLS: readonly (readonly [word: RegExp, symbol: string])[] = [
  [/^(?:millisecond|milli|msec)s?$/i, 'ms'],
  [/^(?:second|sec)s?$/i, 's'],
  [/^(?:minute|min)s?$/i, 'm'],
  [/^(?:hour|hr)s?$/i, 'h'],
  [/^days?$/i, 'D'],
  [/^(?:week|wk)s?$/i, 'w'],
  [/^months?$/i, 'M'],
  [/^(?:year|yr)s?$/i, 'Y'],
];

/** A unit, with the space before it and the separator of a following part. */
const UNIT = /(?<=[0-9]) ?([A-Za-z]+)(?:,? (?=[0-9]))?/g;

/** Rewrites `1 hour 30 min` to `1h30m`, and `0` to `0ms`. A duration with only symbols stays as it is. */
export function withUnitSymbols(text: string): string {
  if (/^0+$/.test(text)) return '0ms';
  return text.replace(
    UNIT,
    (_, unit: string) => SYMBOLS.find(([word]) => word.test(unit))?.[1] ?? unit,
  );
}
