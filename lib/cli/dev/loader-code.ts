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
const FRAMES_MAX = 12;

/** `default` is code that names the variable and sets it if it is missing, to a value that may come from a file. */
export type LookupKind = 'loader' | 'default' | 'use';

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
    if (new RegExp(`\\b${variable}\\b`).test(statement))
      return kindOfStatement(statement, variable);
    const packages = callingPackages();
    if (packages.length > 0) {
      const isLoader = packages.some(
        (name) => LOADER_PACKAGE.test(name) || this.#readers.has(name),
      );
      return isLoader ? 'loader' : 'use';
    }
    const first = Math.max(site.lineNumber - 1 - NEARBY_LINES, 0);
    const nearby = lines.slice(first, site.lineNumber + NEARBY_LINES).join('\n');
    return this.#hasRead && setsVariables(nearby, statement) ? 'loader' : 'use';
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

/** As in `process.env[name] ??= value`, or `Object.assign(process.env, values)`. */
function setsVariables(code: string, lookup: string): boolean {
  // Beside `process.env`, an `env` is another object.
  const env = lookup.includes('process.env') ? String.raw`process\.env` : String.raw`[\w.]*env`;
  const assignment = String.raw`${env}\[[^\]]+\]\s*(?:\?\?|\|\|)?=(?!=)`;
  return new RegExp(String.raw`${assignment}|Object\.assign\(\s*${env}\b`, 'i').test(code);
}

/** Empty for Node's own scripts and for evaluated code. */
function textOf(script: string): string {
  try {
    return readFileSync(script.startsWith('file:') ? fileURLToPath(script) : script, 'utf8');
  } catch {
    return '';
  }
}
