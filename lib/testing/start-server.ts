/** `varve/server`: runs a real server in a child process, for an application's own tests. */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

export interface ServerOptions {
  /** A free port by default. */
  readonly port?: number;
  /** By default a temporary folder, which `close` removes. */
  readonly data?: string;
  /** More flags of `varve serve`. */
  readonly args?: readonly string[];
  /** `VARVE_*` settings. They are not inherited, so a test cannot open a real store by accident. */
  readonly env?: { readonly [name: string]: string };
  /** Receives each line of the server's log, which goes to standard error by default. */
  readonly onLog?: (line: string) => void;
}

export interface Server extends AsyncDisposable {
  readonly url: string;
  readonly data: string;
  close(): Promise<void>;
}

/** Resolves once the server accepts requests. It stops when this process exits, at the latest. */
export async function startServer(options: ServerOptions = {}): Promise<Server> {
  const { port = 0, args = [], data = mkdtempSync(join(tmpdir(), 'varve-')) } = options;
  const entry = fileURLToPath(new URL('../server/server.ts', import.meta.url));
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(?:VARVE_|NODE_OPTIONS$)/.test(name),
  );
  const child = spawn(process.execPath, [entry, `--port=${port}`, `--data=${data}`, ...args], {
    env: { ...Object.fromEntries(inherited), ...options.env, VARVE_SUPERVISED: '1' },
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  let errors = '';
  const collect = (output: unknown) => {
    errors += output;
  };
  child.on('error', collect).stderr?.on('data', collect);
  const closed = new Promise<void>((resolve) => child.once('close', () => resolve()));
  const close = async () => {
    child.kill('SIGTERM');
    await closed;
    if (options.data === undefined) rmSync(data, { recursive: true, force: true });
  };
  const url = await Promise.race([
    new Promise((resolve) => child.once('message', resolve)),
    closed,
  ]);
  if (typeof url !== 'string') {
    await close();
    throw new Error(`the server did not start: ${errors.trim()}`);
  }
  const { onLog = (line: string) => process.stderr.write(`${line}\n`) } = options;
  if (child.stderr) createInterface(child.stderr.off('data', collect)).on('line', onLog);
  return { url, data, close, [Symbol.asyncDispose]: close };
}
