/** Bundles a handler whenever one of its files is saved, and runs it in a child process, one call at a time. */
import { type ChildProcess, spawn } from 'node:child_process';
import { dirname, resolve as resolvePath } from 'node:path';
import process from 'node:process';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { loadEsbuild } from '../../system/tools.ts';
import { type Compiler, ownLocations } from './own-locations.ts';
import type { Call, Load, Reply } from './runtime.ts';

interface HandlerOptions extends Omit<Load, 'source' | 'imports'> {
  readonly external: readonly string[];
  readonly timeoutMs: number;
  readonly env: NodeJS.ProcessEnv;
  onOutput(text: string): void;
  /** After each build. */
  onLoad(error: string | undefined): void;
}

interface Input {
  readonly format?: string;
  readonly imports: readonly { readonly path: string; readonly original?: string }[];
}

interface Build {
  readonly errors: readonly object[];
  readonly metafile?: { readonly inputs: Readonly<Record<string, Input>> };
  readonly outputFiles?: readonly { readonly text: string }[];
}

/** The part that is used here. The package's own types are missing where it is not installed. */
interface Esbuild extends Compiler {
  context(options: object): Promise<{ watch(): Promise<void>; dispose(): Promise<void> }>;
  formatMessages(errors: Build['errors'], options: object): Promise<string[]>;
}

const LOAD_MS_MAX = 30_000;

function ownInputs({ metafile }: Build): readonly (readonly [path: string, input: Input])[] {
  return Object.entries(metafile?.inputs ?? {}).filter(([path]) => !path.includes('node_modules/'));
}

/** Such a handler runs unbundled, which keeps its sloppy mode and each file's `__dirname`. */
function isCommonJs(build: Build): boolean {
  return (
    build.errors.length === 0 &&
    ownInputs(build).every(
      ([path, { format }]) => format !== 'esm' && /\.(?:c?js|json)$/.test(path),
    )
  );
}

/** A plugin that also rebuilds when one of these files changes. */
function watching(files: readonly string[]): object {
  return {
    name: 'watch',
    setup: (build: {
      onResolve(options: object, run: (request: { kind: string }) => unknown): void;
    }) =>
      build.onResolve({ filter: /^(?:\/|\w:)/ }, ({ kind }) =>
        kind === 'entry-point' ? { watchFiles: files } : undefined,
      ),
  };
}

function importsOf({ metafile }: Build): Load['imports'] {
  const files = Object.entries(metafile?.inputs ?? {}).map(([file, { imports }]) => [
    resolvePath(file),
    Object.fromEntries(
      imports.flatMap(({ original, path }) => (original ? [[original, resolvePath(path)]] : [])),
    ),
  ]);
  return Object.fromEntries(files);
}

/** A package that loads files by computed names, or native code, cannot be bundled. */
function withBundlingHint(error: string): string {
  if (/Cannot find module .* imported from (?!.*node_modules)/.test(error))
    return `${error}\na computed import(name) starts at the handler's file; to start at the importing file, write import(import.meta.resolve(name))`;
  const mayBeBundling = /Cannot find module|(?:ENOENT|ERROR).*node_modules/s.test(error);
  return mayBeBundling
    ? `${error}\nif a package misses its own files in the bundle, add --external with its name`
    : error;
}

export class WatchedHandler {
  readonly #options: HandlerOptions;
  /** Undefined while the handler cannot be loaded. */
  #source: string | undefined;
  #imports: Load['imports'] = {};
  #child: ChildProcess | undefined;
  #watcher: { dispose(): Promise<void> } | undefined;
  #queue: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(options: HandlerOptions) {
    this.#options = options;
  }

  async watch(): Promise<void> {
    const { file, envFiles, external, onLoad } = this.#options;
    const esbuild = (await loadEsbuild()) as Esbuild;
    const reload = (build: Build) =>
      this.#inTurn(async () => {
        this.#kill();
        this.#source = isCommonJs(build) ? '' : build.outputFiles?.[0]?.text;
        this.#imports = this.#source === '' ? importsOf(build) : {};
        const problems = await esbuild.formatMessages(build.errors, { kind: 'error' });
        const error = withBundlingHint(problems.join('').trim()) || (await this.#start());
        if (!this.#isClosed) onLoad(error);
      });
    const watcher = await esbuild.context({
      entryPoints: [file],
      outdir: dirname(file),
      write: false,
      metafile: true,
      bundle: true,
      external,
      platform: 'node',
      format: 'esm',
      target: 'node26',
      sourcemap: 'inline',
      sourcesContent: false,
      logLevel: 'silent',
      plugins: [
        ownLocations(esbuild),
        watching(envFiles),
        {
          name: 'reload',
          setup: (build: { onEnd(run: typeof reload): void }) => build.onEnd(reload),
        },
      ],
    });
    this.#watcher = watcher;
    await watcher.watch();
  }

  /** Undefined if the handler could not run. */
  call(event: unknown, onStart: () => void): Promise<Reply | undefined> {
    const { timeoutMs, onLoad } = this.#options;
    return this.#inTurn(async () => {
      const error = this.#child?.connected ? undefined : await this.#start();
      if (error) onLoad(error);
      if (this.#child === undefined) return undefined;
      onStart();
      const reply = await this.#ask(this.#child, { event, timeoutMs }, timeoutMs);
      return this.#isClosed ? undefined : reply;
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#kill();
    // Ctrl-C also ends esbuild's own process, which then never answers.
    this.#watcher?.dispose().catch(() => {});
    await this.#queue;
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => {});
    return result;
  }

  /** Returns the error, if any. */
  async #start(): Promise<string | undefined> {
    const { file, handler, envFiles, env, onOutput } = this.#options;
    if (this.#source === undefined || this.#isClosed) return undefined;
    const runtime = fileURLToPath(new URL('./runtime.ts', import.meta.url));
    const flags = ['--enable-source-maps', '--experimental-import-meta-resolve'];
    const child = spawn(process.execPath, [...flags, runtime], {
      env,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    this.#child = child.on('error', ({ message }) => onOutput(`${message}\n`));
    for (const stream of [child.stdout, child.stderr])
      stream?.setEncoding('utf8').on('data', onOutput);
    const load = {
      file,
      handler,
      envFiles,
      source: this.#source,
      imports: this.#imports,
    };
    const reply = await this.#ask(child, load, LOAD_MS_MAX);
    if ('result' in reply) return undefined;
    this.#kill();
    this.#source = undefined;
    return reply.error;
  }

  async #ask(child: ChildProcess, message: Load | Call, timeoutMs: number): Promise<Reply> {
    let timer: NodeJS.Timeout | undefined;
    const reply = await new Promise<Reply>((resolve) => {
      const end = (error: string) => {
        this.#kill();
        resolve({ error });
      };
      timer = setTimeout(end, timeoutMs, `timed out after ${timeoutMs} ms`);
      child.on('exit', (code, signal) =>
        end(`the handler's process exited with ${code ?? signal}`),
      );
      child.on('message', resolve).send(message);
    });
    clearTimeout(timer);
    child.removeAllListeners('exit').removeAllListeners('message');
    // Lets the call's output arrive before its result.
    await nextTurn();
    return 'error' in reply && this.#source
      ? { ...reply, error: withBundlingHint(reply.error) }
      : reply;
  }

  #kill(): void {
    this.#child?.kill('SIGKILL');
    this.#child = undefined;
  }
}
