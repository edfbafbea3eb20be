/**
 * Gives a handler the variables of `.env`. A loader replaces no variable that is set, so they are withdrawn when the
 * handler reads such a file itself, and fill the gaps afterwards (SPEC DV1).
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename } from 'node:path';
import process from 'node:process';
import { parse } from 'dotenv';

/** Such as `.env`, `.env.local` or `test.env`, but no module or template. */
const ENV_FILE_NAME = /\.env$|^\.env[.-](?!(?:.*\.)?(?:[cm]?[jt]s|json|example)$)/;

/** `.env` is also a usual name for the folder of a Python environment. */
function isFile(path: fs.PathLike): boolean {
  return fs.existsSync(path) && fs.statSync(path).isFile();
}

export class EnvFile {
  readonly #path: string;
  readonly #values: Readonly<Record<string, string>> | undefined;
  readonly #added = new Map<string, string>();
  readonly #readByHandler = new Set<string>();
  #isFilled = false;

  constructor(path: string) {
    this.#path = path;
    if (!isFile(path)) return;
    const bytes = fs.readFileSync(path);
    // PowerShell redirects output as UTF-16. The decoder also removes a byte order mark.
    this.#values = parse(new TextDecoder(bytes[0] === 255 ? 'utf-16le' : 'utf-8').decode(bytes));
  }

  fillGaps(): void {
    if (this.#isFilled) return;
    this.#isFilled = true;
    for (const [name, value] of Object.entries(this.#values ?? {})) {
      if (process.env[name] !== undefined) continue;
      process.env[name] = value;
      this.#added.set(name, value);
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
    if (!isFile(path)) return;
    this.#readByHandler.add(basename(String(path)));
    for (const [name, value] of this.#added)
      if (process.env[name] === value) delete process.env[name];
    this.#added.clear();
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
