/**
 * Gives a handler the variables of `.env`. A loader replaces no variable that is set, so the handler's own loader finds
 * those unset that it may set differently. All other code sees them throughout (SPEC DV1).
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename } from 'node:path';
import process from 'node:process';
import { parse } from 'dotenv';
import type { LoaderCode } from './loader-code.ts';

/** Such as `.env`, `.env.local` or `test.env`, but no module or template. */
const ENV_FILE_NAME =
  /\.env$|^\.env[.-](?!(?:.*\.)?(?:[cm]?[jt]s|json|example|sample|template|dist|schema)$)/;

/** A trap of the proxy, and the method that it calls. */
const TRAP_FRAMES = 2;

function hasReference(value: string, env: object): boolean {
  const names = value.match(/(?<=\$)\w+/g) ?? [];
  return value.includes('${') || names.some((name) => name in env);
}

/** `.env` is also a usual name for the folder of a Python environment. */
function isFile(path: fs.PathLike): boolean {
  return fs.existsSync(path) && fs.statSync(path).isFile();
}

/** Taken before it is observed. */
const { readFileSync } = fs;

function valuesOf(path: fs.PathLike): Readonly<Record<string, string>> | undefined {
  if (!isFile(path)) return undefined;
  const bytes = readFileSync(path);
  // PowerShell redirects output as UTF-16. The decoder also removes a byte order mark.
  return parse(new TextDecoder(bytes[0] === 255 ? 'utf-16le' : 'utf-8').decode(bytes));
}

/** The handler's own read reports an unreadable file. */
function valuesIfReadable(path: fs.PathLike): Readonly<Record<string, string>> | undefined {
  try {
    return valuesOf(path);
  } catch {
    return undefined;
  }
}

export class EnvFile {
  readonly #path: string;
  readonly #values: Readonly<Record<string, string>> | undefined;
  readonly #code: LoaderCode;
  /** The real environment, which child processes and native code see. */
  readonly #env = process.env;
  /** The variables that still have their value from this class. */
  readonly #added = new Map<string, string>();
  /** Those of them that a loader finds unset, with the value of the latest file that has another. */
  readonly #contested = new Map<string, string | undefined>();
  /** The variables for which a file that the handler read has another value, or one to expand. */
  readonly #differing = new Set<string>();
  /** The variables that a lookup has found unset. */
  readonly #offered = new Set<string>();
  readonly #readByHandler = new Set<string>();
  /** The variable for which the handler is about to set a default. */
  #defaulted: string | undefined;

  constructor(path: string, code: LoaderCode) {
    this.#path = path;
    this.#values = valuesOf(path);
    this.#code = code;
  }

  /** Call before the handler's import. */
  apply(): void {
    for (const [name, parsed] of Object.entries(this.#values ?? {})) {
      if (this.#env[name] !== undefined) continue;
      // dotenv finds a carriage return in a path such as "C:\repo", which Node's parser keeps whole.
      const value = parsed.replace(/\r(?!\n)/g, '\\r');
      this.#env[name] = value;
      this.#added.set(name, value);
    }
    this.#contestOverridden();
    this.#watchReads();
    if (this.#added.size > 0) this.#watchLookups();
    syncBuiltinESMExports();
  }

  /** Call after the import and before each call, when no loader is running. */
  endLoading(): void {
    this.#contested.clear();
  }

  /** Lines that say which files were read, and where a loader may have gone unnoticed. */
  *report(): Generator<string> {
    if (this.#readByHandler.size > 0)
      yield `the handler read ${[...this.#readByHandler].join(', ')}`;
    if (this.#values) yield 'read .env for the variables that were not set';
    if (isFile(`${this.#path}.local`) && !this.#readByHandler.has('.env.local'))
      yield '.env.local was not read; to use it, load it in the handler, such as with dotenv';
    const kept = [...this.#contested].flatMap(([name, other]) =>
      other === undefined || other === this.#added.get(name) || this.#offered.has(name) ? [] : name,
    );
    if (kept.length > 0)
      yield `.env has set ${kept.join(', ')}, although a file that the handler read has another value; to use that one, load it with process.loadEnvFile()`;
  }

  /** Contests what a loader may override or expand, because some look at the variables before they read a file. */
  #contestOverridden(): void {
    const mode = this.#env['NODE_ENV'] ?? 'development';
    const overrides = ['local', mode, `${mode}.local`].map((suffix) =>
      valuesIfReadable(`${this.#path}.${suffix}`),
    );
    for (const [name, value] of this.#added) {
      const isOverridden = overrides.some((values) => (values?.[name] ?? value) !== value);
      if (isOverridden || hasReference(value, this.#env))
        this.#contested.set(name, this.#contested.get(name));
    }
  }

  /** Notices a loader wherever it is: in a framework, in the handler's own code, or in a later call. */
  #watchReads(): void {
    const onRead = (path: unknown): void => {
      const isPath = typeof path === 'string' || path instanceof URL;
      if (isPath && ENV_FILE_NAME.test(basename(String(path)))) this.#contestBy(path);
    };
    fs.readFileSync = observed(fs.readFileSync, onRead);
    fs.readFile = observed(fs.readFile, onRead);
    fs.promises.readFile = observed(fs.promises.readFile, onRead);
    const { loadEnvFile } = process;
    process.loadEnvFile = (path) => {
      this.#contestBy(path ?? '.env');
      this.#withoutContested(() => loadEnvFile(path));
    };
  }

  #contestBy(path: fs.PathLike): void {
    const values = valuesIfReadable(path);
    if (!values) return;
    const file = basename(String(path));
    this.#readByHandler.add(file);
    this.#code.noteRead();
    if (file === basename(this.#path)) this.#contestOverridden();
    // An equal value is contested too: once the loader has set it, its later files leave it alone.
    for (const [name, value] of Object.entries(values)) {
      if (!this.#added.has(name)) continue;
      this.#contested.set(name, value);
      if (value !== this.#added.get(name) || hasReference(value, this.#env))
        this.#differing.add(name);
    }
  }

  /** For Node's own loader, which looks at the real environment. */
  #withoutContested(load: () => void): void {
    const names = [...this.#contested.keys()];
    for (const name of names) delete this.#env[name];
    try {
      load();
    } finally {
      for (const name of names) {
        if (this.#env[name] === undefined) this.#env[name] = this.#added.get(name);
        else this.#release(name);
      }
    }
  }

  #watchLookups(): void {
    const env = this.#env;
    process.env = new Proxy(env, {
      get: (_, name) => (this.#isHidden(name) ? undefined : Reflect.get(env, name)),
      has: (_, name) => !this.#isHidden(name) && Reflect.has(env, name),
      getOwnPropertyDescriptor: (_, name) =>
        this.#isHidden(name) ? undefined : Reflect.getOwnPropertyDescriptor(env, name),
      set: (_, name, value: unknown) => {
        const variable = String(name);
        const isOwnDefault = this.#defaulted === name && this.#contested.get(variable) !== value;
        this.#defaulted = undefined;
        if (isOwnDefault) return true;
        this.#release(variable);
        return Reflect.set(env, name, value);
      },
      deleteProperty: (_, name) => {
        this.#release(String(name));
        return Reflect.deleteProperty(env, name);
      },
    });
    // A proxy cannot be cloned.
    const clone = structuredClone;
    globalThis.structuredClone = (value, options) =>
      clone(value === process.env ? (env as typeof value) : value, options);
  }

  /** Must be called directly by a trap. */
  #isHidden(name: string | symbol): boolean {
    if (typeof name !== 'string' || !this.#contested.has(name)) return false;
    const kind = this.#code.kindOfLookup(name, TRAP_FRAMES);
    // If no file has another value, a fallback could only find the handler's default.
    const isUse = kind === 'use' || (kind === 'fallback' && !this.#differing.has(name));
    const mayBeLoaded = !isUse && this.#contested.get(name) !== undefined;
    this.#defaulted = mayBeLoaded && kind === 'default' ? name : undefined;
    const isHidden = kind === 'loader' || mayBeLoaded;
    if (isHidden) this.#offered.add(name);
    return isHidden;
  }

  /** The variable is the handler's from now on. */
  #release(name: string): void {
    this.#added.delete(name);
    this.#contested.delete(name);
  }
}

function observed<Read extends (...args: never[]) => unknown>(
  read: Read,
  onRead: (path: unknown) => void,
): Read {
  return new Proxy(read, {
    apply(target, self, args) {
      onRead(args[0]);
      return Reflect.apply(target, self, args);
    },
  });
}
