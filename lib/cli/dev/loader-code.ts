/**
 * Tells a loader's lookup of a variable from the handler's use of it. A loader asks only to learn whether it may set
 * the variable, and the lookup itself is the same, so the calling code decides (SPEC DV1).
 */
import { readFileSync as liveReadFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type CallSiteObject, getCallSites } from 'node:util';

/** Taken before it is observed. */
const readFileSync = liveReadFileSync;

/** Some look at the variables before they read a file, or leave the reading to others. */
const LOADER_PACKAGE =
  /^(?:dotenv(?:-expand|-flow|-safe|-defaults|-extended)?|@dotenvx\/dotenvx|@next\/env)$/;
const PACKAGE_FOLDER = /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/;

/** As in `dotenv.config()` or `require('dotenv').config()`, also as esbuild rewrites them. */
const LOADER_CALL =
  /(?:await )?(?:\(0, )?(?:\w*dotenv[\w.]*\)?\(|(?:require|import)\(['"]dotenv|require_\w+\(\)\.config\()/;
/** A loader's check is this close to its assignment. */
const NEARBY_LINES = 4;
/** Or it is in the same block, and this far before it. */
const BLOCK_LINES_MAX = 40;
const FRAMES_MAX = 12;

/** As in `to[name]`, `name in to`, or `Object.hasOwn(to, name)`. */
const COMPUTED_LOOKUP =
  /([\w.]+)\[\w+\]|(?<!(?:const|let|var) )\b\w+ in ([\w.]+)|hasOwn\(([\w.]+),/g;

/**
 * `default` is code that names the variable and sets it if it is missing, to a value that may come from a file.
 * `assignment` does the same with a computed name. `fallback` is other code that seems to take such a value.
 */
export type LookupKind = 'loader' | 'default' | 'assignment' | 'fallback' | 'use';

export class LoaderCode {
  /** By the script's name. */
  readonly #lines = new Map<string, readonly string[]>();
  /** The packages that have read a file of variables. */
  readonly #readers = new Set<string>();
  #hasRead = false;

  /** The bundle is not on disk. */
  constructor(url: string, bundle: string) {
    if (bundle !== '') this.#lines.set(url, bundle.split('\n'));
  }

  /** Call while a file of variables is being read. */
  noteRead(): void {
    this.#hasRead = true;
    for (const name of callingPackages()) this.#readers.add(name);
  }

  /** `depth` counts the frames between this method and the code that looks the variable up. */
  kindOfLookup(variable: string, depth: number): LookupKind {
    const site = getCallSites(depth + 2, { sourceMap: false })[depth + 1];
    if (site === undefined) return 'use';
    const lines = this.#linesOf(site.scriptName);
    const statement = statementAt(lines, site);
    const packages = callingPackages();
    const hasFallback = packages.length === 0 && fallsBack(statement);
    if (new RegExp(`\\b${variable}\\b`).test(statement)) {
      const kind = kindOfStatement(statement, variable);
      return kind === 'use' && hasFallback ? 'fallback' : kind;
    }
    if (packages.length > 0) {
      const isLoader = packages.some(
        (name) => LOADER_PACKAGE.test(name) || this.#readers.has(name),
      );
      return isLoader ? 'loader' : 'use';
    }
    const first = Math.max(site.lineNumber - 1 - NEARBY_LINES, 0);
    const nearby = lines.slice(first, site.lineNumber + NEARBY_LINES).join('\n');
    if (this.#hasRead && setsVariables(nearby, statement)) return 'loader';
    const block = restOfBlock(lines, site.lineNumber - 1);
    if (setsLookedUp(block, statement)) return 'assignment';
    return hasFallback ? 'fallback' : 'use';
  }

  #linesOf(script: string): readonly string[] {
    const lines = this.#lines.get(script) ?? textOf(script).split('\n');
    this.#lines.set(script, lines);
    return lines;
  }
}

/** A column is not always that of the lookup, but lies in its statement. That may open a block. */
function statementAt(
  lines: readonly string[],
  { lineNumber, columnNumber }: CallSiteObject,
): string {
  const [line = '', next = ''] = lines.slice(lineNumber - 1, lineNumber + 1);
  const start = line.lastIndexOf(';', columnNumber - 1) + 1;
  const text = /\{\s*$/.test(line) ? line + next : line;
  return text.slice(start).split(';', 1)[0] ?? '';
}

/** The packages at the top of the stack. One further down has only called the handler's code. */
function callingPackages(): readonly string[] {
  const scripts = getCallSites(FRAMES_MAX, { sourceMap: true }).map((site) => site.scriptName);
  const ownFolder = dirname(scripts[0] ?? '');
  const packages: string[] = [];
  for (const script of scripts.filter((one) => dirname(one) !== ownFolder)) {
    const name = PACKAGE_FOLDER.exec(script.replaceAll('\\', '/'))?.[1];
    if (name === undefined) break;
    packages.push(name);
  }
  return packages;
}

/** For a statement that names the variable. Names have no character that needs an escape. */
function kindOfStatement(statement: string, variable: string): LookupKind {
  const field = String.raw`[\w.]+\.${variable}`;
  const ifUnset = String.raw`if\s*\((?:!${field}|${field}\s*===?\s*(?:undefined|void 0|null))\)[\s{]*`;
  if (new RegExp(ifUnset + LOADER_CALL.source).test(statement)) return 'loader';
  const fallback = String.raw`\s*(?:\?\?|\|\|)`;
  const defaults = [
    `${field}${fallback}=`,
    String.raw`${ifUnset}${field}\s*=(?!=)`,
    String.raw`${field}\s*=\s*${field}${fallback}`,
  ];
  return new RegExp(defaults.join('|')).test(statement) ? 'default' : 'use';
}

/** Beside `process.env`, an `env` is another object. */
function envPattern(lookup: string): string {
  return lookup.includes('process.env') ? String.raw`process\.env` : String.raw`[\w.]*env`;
}

/** As in `{ ...values, ...process.env }`, the same with `Object.assign`, or `process.env.DB ?? values.DB`. */
function fallsBack(lookup: string): boolean {
  const env = envPattern(lookup);
  const forms = [
    String.raw`\.\.\..+,\s*\.\.\.${env}\s*[,}]`,
    String.raw`Object\.assign\([^,]+,.+,\s*${env}\s*[,)]`,
    String.raw`${env}(\.\w+|\[\w+\])\s*(?:\?\?|\|\|)\s*[\w.]+\1(?!\w)`,
  ];
  return new RegExp(forms.join('|')).test(lookup);
}

/** As in `process.env[name] ??= value`, or `Object.assign(process.env, values)`. */
function setsVariables(code: string, lookup: string): boolean {
  const env = envPattern(lookup);
  const assignment = String.raw`${env}\[[^\]]+\]\s*(?:\?\?|\|\|)?=(?!=)`;
  return new RegExp(String.raw`${assignment}|Object\.assign\(\s*${env}\b`, 'i').test(code);
}

/** A line, and those after it that are indented as far. A line that is not indented is in no block. */
function restOfBlock(lines: readonly string[], index: number): string {
  const [line = '', ...later] = lines.slice(index, index + BLOCK_LINES_MAX);
  const indent = /^\s+/.exec(line)?.[0] ?? ' ';
  const end = later.findIndex((one) => one !== '' && !one.startsWith(indent));
  return [line, ...(end < 0 ? later : later.slice(0, end))].join('\n');
}

/** Whether the code assigns to the object of a lookup, which may have any name. */
function setsLookedUp(code: string, lookup: string): boolean {
  const objects = [...lookup.matchAll(COMPUTED_LOOKUP)].map(([, a, b, c]) => a ?? b ?? c ?? '');
  const env = new RegExp(`^${envPattern(lookup)}$`);
  const object = objects.find((name) => env.test(name)) ?? objects[0];
  const assigned = code.matchAll(/([\w.]+)\[\w+\]\s*(?:\?\?|\|\|)?=(?!=)/g);
  return assigned.some(([, name]) => name === object);
}

/** Empty for Node's own scripts and for evaluated code. */
function textOf(script: string): string {
  try {
    return readFileSync(script.startsWith('file:') ? fileURLToPath(script) : script, 'utf8');
  } catch {
    return '';
  }
}
