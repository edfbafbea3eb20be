/** Parses a message's headers, so that validation, authorization, routing and filters see the same names (SPEC A21). */

import { isRawObject, parseRawJson, stringEnd } from '../filter/raw-json.ts';
import type { Fields } from '../values/field-table.ts';

/** The last of several fields with one name wins. Text that is not a JSON object has no fields. */
export function headerFields(text: string): Fields {
  return parseObject(text) ?? {};
}

/** The same with numbers as `RawNumber`. A value that is nested too deeply for that is undefined, and hides no other. */
export function rawHeaderFields(text: string): Fields {
  const parsed = parseRawJson(text)?.value;
  if (isRawObject(parsed)) return parsed;
  return parseObject(text) ? parseEach(text) : {};
}

function parseObject(text: string): Fields | undefined {
  try {
    const parsed: unknown = JSON.parse(text);
    return isRawObject(parsed) ? parsed : undefined;
  } catch {
    return undefined;
  }
}

/** Parses each value by itself. The text must be a valid JSON object. */
function parseEach(text: string): Fields {
  const fields: [name: string, value: unknown][] = [];
  let start = text.indexOf('{') + 1;
  while (text.includes('"', start)) {
    const colon = text.indexOf(':', stringEnd(text, text.indexOf('"', start)));
    const end = valueEnd(text, colon);
    const value = parseRawJson(text.slice(colon + 1, end))?.value;
    fields.push([JSON.parse(text.slice(start, colon)), value]);
    start = end + 1;
  }
  return Object.fromEntries(fields);
}

/** The index of the comma or brace that ends the field whose colon is at `colon`. */
function valueEnd(text: string, colon: number): number {
  let depth = 0;
  for (let at = colon; at < text.length; at++) {
    const character = text[at];
    if (depth === 0 && (character === ',' || character === '}')) return at;
    if (character === '"') at = stringEnd(text, at);
    if (character === '[' || character === '{') depth++;
    if (character === ']' || character === '}') depth--;
  }
  return text.length;
}
