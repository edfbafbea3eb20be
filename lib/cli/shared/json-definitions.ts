/** Reads JSON definitions without the YAML parser, whose syntax tree takes over a hundred times the size of a file. */
import { randomUUID } from 'node:crypto';
import { type IsOmitted, PROBLEMS_MAX, variableProblem } from './misread-yaml.ts';

/** A string, with its colon if it is a name; a number; a bracket; or a line break. */
const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*"?)(\s*:)?|-?\d[\d.eE+-]*|[{}[\]\n]/g;

/** The YAML reader turns such a key into text. */
const UNQUOTED_KEY = /(?:routing.key|pattern)"\s*:\s*[-\dtf]/;

/** Tolerates invalid JSON, which the service reports. */
export function jsonProblems(text: string, isOmitted?: IsOmitted): readonly string[] {
  if (!text.includes('${')) return [];
  const found: string[] = [];
  for (const { quoted, line, path } of stringsIn(text)) {
    if (!quoted.includes('${')) continue;
    const fields = path.filter((name) => name !== undefined);
    if (isOmitted?.(fields)) continue;
    const problem = variableProblem(quoted, fields);
    if (problem) found.push(`line ${line}: ${fields.at(-1)} ${problem}`);
    if (found.length === PROBLEMS_MAX) break;
  }
  return found;
}

interface PlacedString {
  readonly quoted: string;
  readonly line: number;
  /** The current field of each enclosing object, and undefined for an array. The next string changes it. */
  readonly path: readonly (string | undefined)[];
}

function* stringsIn(text: string): Generator<PlacedString> {
  const path: (string | undefined)[] = [];
  let line = 1;
  for (const [token, quoted, colon] of text.matchAll(TOKEN)) {
    if (token === '{' || token === '[') path.push(undefined);
    if (token === '}' || token === ']') path.pop();
    if (quoted && colon) path.splice(-1, 1, quoted.slice(1, -1));
    if (quoted) yield { quoted, line, path };
    line += token.split('\n').length - 1;
  }
}

/** Keeps the digits of large integers. Undefined if the YAML reader must take the text. */
export function editedJson(text: string, edit: (document: unknown) => unknown): string | undefined {
  if (UNQUOTED_KEY.test(text)) return undefined;
  // That reader reads 1.0 as 1, and reports it. Other digits would change a filter that it has applied.
  for (const [token] of text.matchAll(TOKEN))
    if (isRespelled(token) && !/^-?[1-9]\d*$/.test(token)) return undefined;
  // Marked numbers pass through `edit` as strings.
  const mark = randomUUID();
  const marked = text.replace(TOKEN, (token) => (isRespelled(token) ? `"${mark}${token}"` : token));
  let document: unknown;
  try {
    document = JSON.parse(marked);
  } catch {
    return undefined;
  }
  return JSON.stringify(edit(document)).replace(new RegExp(`"${mark}([^"]+)"`, 'g'), '$1');
}

/** Whether the token is a JSON number that JavaScript would write differently. */
function isRespelled(token: string): boolean {
  return /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]?\d+)?$/i.test(token) && `${Number(token)}` !== token;
}
