/** Converts between values and the text that the console shows and accepts. */

import type { Filter } from '../../client/connect.ts';
import { asFields } from '../../wire/fields.ts';

/** Keeps the output of deeply nested JSON linear in size. */
const INDENT_MAX = 16;

/** Local time, in a form that {@link position} accepts. */
export function time(ms: number | null | undefined): string {
  if (ms === undefined || ms === null) return '–';
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return local.toISOString().slice(0, 19).replace('T', ' ');
}

const NOTICE_TIME = /(?<=\b(?:at|since|until) )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/g;

/** Splits a notice at the `keys` that it quotes, which get the odd indexes. The times between them become local. */
export function noticeParts(
  text: string,
  keys: readonly (string | null | undefined)[] = [],
): string[] {
  const patterns = keys.flatMap((key) =>
    key ? JSON.stringify(key).replace(/[$()*+.?[\\\]^{|}]/g, '\\$&') : [],
  );
  const parts = patterns.length > 0 ? text.split(new RegExp(`(${patterns.join('|')})`)) : [text];
  return parts.map((part, at) => (at % 2 === 1 ? part : part.replace(NOTICE_TIME, localOrSame)));
}

function localOrSame(utc: string): string {
  const ms = Date.parse(utc);
  return Number.isNaN(ms) ? utc : time(ms);
}

export function valueText(value: unknown): string {
  if (value === undefined || value === null) return '–';
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

/** `type=Opened, version=2`. Works on the text, because parsing would round large numbers. */
export function headerPairs(headersText: string): string {
  return headersText.slice(1, -1).replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[,:]|\s+/g, (token) => {
    if (token.startsWith('"')) return JSON.parse(token);
    if (token === ',') return ', ';
    return token === ':' ? '=' : '';
  });
}

const LOCAL_TIME = /^\s*(\d{4}-\d\d-\d\d)(?:[ T](\d\d?)(:\d\d(?::[\d.]+)?))?\s*$/;

/** A read position. A time without a zone is local. */
export function position(input: string): number | string {
  const text = input.trim();
  if (/^-?(?:\d{1,15}|\d{1,3}(?:,\d{3})+)$/.test(text)) return Number(text.replaceAll(',', ''));
  const [day] = /^\d{4}-\d\d-\d\d/.exec(text) ?? [];
  if (day === undefined) return text;
  // Only the service knows a zone in brackets.
  if (text.endsWith(']')) return `ts:${text}`;
  const instant: string | null = new Date(withZone(text).replace(' ', 'T')).toJSON();
  // `Date` moves a day that the month lacks into the next month.
  if (instant && new Date(day).toJSON()?.startsWith(day)) return `ts:${instant}`;
  throw new Error(`${JSON.stringify(text)} is not a valid time. Write it like 2026-01-31 09:00.`);
}

/** Adds this browser's offset to a time without a zone, so that a link means the same everywhere. */
export function withZone(text: string): string {
  const local = LOCAL_TIME.exec(text);
  const [, day, hour = '0', rest = ':00'] = local ?? [];
  const clock = hour.padStart(2, '0') + rest;
  const minutes = -new Date(`${day}T${clock}`).getTimezoneOffset();
  if (local === null || Number.isNaN(minutes)) return text;
  const offset = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
  return `${day} ${clock}${minutes < 0 ? '-' : '+'}${offset}`;
}

/** The filter for one key. A key that a text input would alter is written as a JSON string. */
export function keyFilter(key: string): string {
  return `key=${/^[\s"]|\s$|[,\p{Cc}]/u.test(key) ? JSON.stringify(key) : key}`;
}

/** A value is a JSON string, or reaches up to the next `, name=`. */
const CONDITION = /([^=,]+)=\s*("(?:[^"\\]|\\.)*"|.*?)\s*(?:,(?=[^=,]+=)|$)/gsy;

/** A header that is named `key` takes the JSON form. */
export function parseFilter(text: string): { filter?: Filter | undefined; key?: string } {
  if (/^\s*[[{]/.test(text)) return { filter: parseJson('The filter', text) };
  if (!text.includes('=')) return { filter: text.trim() || undefined };
  const conditions = Array.from(text.matchAll(CONDITION), ([, name = '', value = '']) => [
    name.trim(),
    /^".*"$/s.test(value) ? parseJson<string>(`The value of ${name.trim()}`, value) : value,
  ]);
  const { key, ...headers } = Object.fromEntries(conditions);
  if (conditions.length === 0 || new Set(conditions.map(([name]) => name)).size < conditions.length)
    throw new Error('Write the filter as name=value, name=value, with each name once, or as JSON.');
  return {
    ...(Object.keys(headers).length > 0 && { filter: headers }),
    ...(key !== undefined && { key }),
  };
}

declare global {
  interface JSON {
    rawJSON(text: string): unknown;
  }
}

/** A number that would be rounded is sent as it was typed. */
function keepDigits(_name: string, value: unknown, context?: { source?: string }): unknown {
  const source = context?.source;
  const isAltered = typeof value === 'number' && source !== undefined && source !== `${value}`;
  return isAltered ? JSON.rawJSON(source) : value;
}

export function parseJson<Value>(field: string, text: string): Value {
  try {
    return JSON.parse(text, keepDigits);
  } catch (cause) {
    throw new Error(`${field} is not valid JSON: ${asFields(cause)['message']}`, { cause });
  }
}

/** Works on the text, because parsing would round large numbers. Other text is returned unchanged. */
export function indentJson(text: string): string {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const line = (level: number) => `\n${'  '.repeat(Math.min(level, INDENT_MAX))}`;
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g, (token) => {
    if (token === '{' || token === '[') return token + line(++depth);
    if (token === '}' || token === ']') return line(--depth) + token;
    if (token === ',') return token + line(depth);
    return token === ':' ? ': ' : token.trim();
  });
}

/** Decodes JSON's escapes, such as `\u00fc` and `\/`, wherever they are in the text. */
export function withoutJsonEscapes(text: string): string {
  return text.replace(/\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g, (one) => JSON.parse(`"${one}"`));
}
