/**
 * Gives a handler the variables of `.env`. A loader replaces no variable that is set, so those that the
 * handler's own loader may set differently are withdrawn, and fill the gaps afterwards (SPEC DV1).
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename } from 'node:path';
import process from 'node:process';
import { parse } from 'dotenv';

/** Such as `.env`, `.env.local` or `test.env`, but no module or template. */
const ENV_FILE_NAME =
  /\.env$|^\.env[.-](?!(?:.*\.)?(?:[cm]?[jt]s|json|example|sample|template|dist|schema)$)/;

function hasReference(value: string, values: object = {}): boolean {
  const names = value.match(/(?<=\$)\w+/g) ?? [];
  return value.includes('${') || names.some((name) => name in values || name in process.env);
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
  readonly #added = new Map<string, string>();
  readonly #readByHandler = new Set<string>();
  #isFilled = false;

  constructor(path: string) {
    this.#path = path;
    this.#values = valuesOf(path);
  }

  fillGaps(): void {
    if (this.#isFilled) return;
    this.#isFilled = true;
    for (const [name, parsed] of Object.entries(this.#values ?? {})) {
      if (process.env[name] !== undefined) continue;
      // dotenv finds a carriage return in a path such as "C:\repo", which Node's parser keeps whole.
      const value = parsed.replace(/\r(?!\n)/g, '\\r');
      process.env[name] = value;
      this.#added.set(name, value);
    }
  }

  /** Withdraws what a loader may override or expand, because some look at the variables before they read a file. */
  withdrawContested(): void {
    const mode = process.env['NODE_ENV'] ?? 'development';
    const overrides = ['local', mode, `${mode}.local`].map((suffix) =>
      valuesIfReadable(`${this.#path}.${suffix}`),
    );
    for (const [name, value] of this.#added) {
      const isOverridden = overrides.some((values) => (values?.[name] ?? value) !== value);
      if (isOverridden || hasReference(value, this.#values)) this.#withdraw(name);
    }
  }

  /** Notices a loader wherever it is: in a framework, in the handler's own code, or in a later call. */
  watchLoaders(): void {
    const onRead = (path: unknown): void => {
      const isPath = typeof path === 'string' || path instanceof URL;
      if (isPath && ENV_FILE_NAME.test(basename(String(path)))) this.#yieldTo(path);
    };
    fs.readFileSync = observed(fs.readFileSync, onRead);
    fs.readFile = observed(fs.readFile, onRead);
    fs.promises.readFile = observed(fs.promises.readFile, onRead);
    process.loadEnvFile = observed(process.loadEnvFile, (path = '.env') =>
      this.#yieldTo(path as fs.PathLike),
    );
    syncBuiltinESMExports();
  }

  /** Lines that say which files were read. */
  *report(): Generator<string> {
    if (this.#readByHandler.size > 0)
      yield `the handler read ${[...this.#readByHandler].join(', ')}`;
    if (this.#values) yield 'read .env for the variables that were not set';
    if (isFile(`${this.#path}.local`) && !this.#readByHandler.has('.env.local'))
      yield '.env.local was not read; to use it, load it in the handler, such as with dotenv';
  }

  #yieldTo(path: fs.PathLike): void {
    const values = valuesIfReadable(path);
    if (!values) return;
    const file = basename(String(path));
    this.#readByHandler.add(file);
    if (file === basename(this.#path)) this.withdrawContested();
    for (const [name, value] of Object.entries(values)) {
      // An equal value stays, and now counts as the loader's.
      if (this.#added.get(name) === value) this.#added.delete(name);
      else this.#withdraw(name);
    }
  }

  #withdraw(name: string): void {
    if (process.env[name] === this.#added.get(name)) delete process.env[name];
    this.#added.delete(name);
    this.#isFilled = false;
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
