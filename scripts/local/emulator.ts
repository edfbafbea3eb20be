/**
 * Starts ministack, an AWS emulator in one Python process that keeps its data in memory, on a loopback port.
 * It gets a clean environment, because its Lambda workers would inherit the caller's credentials.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import { shellWord } from '../../lib/core/quote.ts';
import { pythonTool } from './tools.ts';

const VERSION = '1.6.4';
/** For SAM templates. It asks for pydantic 2.13, which has no wheel for Python 3.15. */
const BARE = ['aws-sam-translator==1.118.0'];
/** What the translator imports. boto3 matches the emulator's botocore, or pip would try each newer release first. */
const EXTRAS = ['boto3==1.44.19', 'jsonschema==4.26.0', 'pydantic==2.14.4'];
/**
 * osls and CDK give their buckets a policy that denies requests without TLS. On AWS every request has it, so the
 * emulator's plain HTTP must count as TLS too.
 */
const MAIN = `from ministack import app
pin = app.pin_request_origin
app.pin_request_origin = lambda address, is_secure: pin(address, True)
app.main()`;
/** It starts in about a second; a busy machine may take ten times as long. */
const START_MS_MAX = 30_000;
const STOP_MS_MAX = 8_000;
const POLL_MS = 50;
const PROMPT_LOG = new URL('prompt-log.mjs', import.meta.url).href;
const FORWARD_LOG = new URL('forward-log.mjs', import.meta.url).href;
/** Lambda starts Node with these, so a CommonJS handler cannot `require` an ES module. */
const LAMBDA_FLAGS = '--no-experimental-require-module --no-experimental-detect-module';
const ROUTINE_LINE = /^\[\S+\] \{"level":"info","event":[^\n]*\n/gm;

export interface EmulatorOptions {
  /** Receives the new lines of `logFile`, without the routine ones of Varve's functions. */
  readonly onLog?: (lines: string) => void;
  /** Enforces IAM policies. The access key `test` is the account's root user. */
  readonly auth?: boolean;
  /** A free one by default. */
  readonly port?: number;
  /** The path of a Python script that runs in place of its program. */
  readonly launcher?: string;
  /** Cancels the installation. */
  readonly signal?: AbortSignal;
}

export interface Emulator {
  /** `http://127.0.0.1:PORT`, for all services. */
  readonly url: string;
  readonly pid: number;
  /**
   * The output and the errors of Node functions, as lines that start with the function's name. An invocation's lines
   * are written before it returns.
   */
  readonly logFile: string;
  /** Resolves when the process exits, for any reason. */
  readonly exited: Promise<unknown>;
  stop(): Promise<void>;
}

/** Returns the path of its program. */
export function installEmulator(signal?: AbortSignal): Promise<string> {
  const venv = process.env['MINISTACK_VENV'];
  const packages = { extras: EXTRAS, bare: BARE };
  return pythonTool({ name: 'ministack', version: VERSION, ...packages, venv, signal });
}

export async function startEmulator({
  auth = false,
  port: wanted = 0,
  launcher,
  signal,
  onLog,
}: EmulatorOptions = {}): Promise<Emulator> {
  const program = await installEmulator(signal);
  const python = join(dirname(program), 'python');
  const port = await freePort(wanted);
  const folder = mkdtempSync(join(tmpdir(), 'varve-emulator-'));
  const logFile = join(folder, 'functions.log');
  writeFileSync(logFile, '');
  const log = onLog && followLog(logFile, onLog);
  const forwardLog = `${FORWARD_LOG}?${new URLSearchParams({ file: logFile })}`;
  // The emulator's own worker calls url.parse, which would warn at every cold start.
  const nodeOptions = `${LAMBDA_FLAGS} --disable-warning=DEP0169 --import=${PROMPT_LOG} --import=${forwardLog}`;
  const wrapperFolder = writeNodeWrapper(folder, nodeOptions);
  const child = spawn(python, launcher ? [launcher] : ['-P', '-c', MAIN], {
    stdio: ['ignore', 'ignore', 'inherit'],
    env: {
      // Functions run on the first `node` in PATH.
      PATH: [wrapperFolder, dirname(process.execPath), '/usr/local/bin', '/usr/bin', '/bin'].join(
        delimiter,
      ),
      HOME: folder,
      TMPDIR: folder,
      LANG: 'C.UTF-8',
      // The default is all interfaces.
      BIND_HOST: '127.0.0.1',
      GATEWAY_PORT: String(port),
      LAMBDA_EXECUTOR: 'local',
      // Each concurrent invocation is a process.
      LAMBDA_ACCOUNT_CONCURRENCY: '32',
      PERSIST_STATE: '0',
      S3_PERSIST: '0',
      LOG_LEVEL: 'ERROR',
      // For a temporary folder in which the wrapper cannot be executed.
      NODE_OPTIONS: nodeOptions,
      ...(auth && { AUTH: 'true', AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: 'test' }),
    },
  });
  const gone = once(child, 'exit');
  const url = `http://127.0.0.1:${port}`;
  const stop = async () => {
    await end(child, gone);
    log?.close();
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    await healthy(url, child);
  } catch (error) {
    await stop();
    signal?.throwIfAborted();
    throw error;
  }
  return { url, pid: child.pid ?? 0, logFile, exited: gone, stop };
}

/** A function's own NODE_OPTIONS replace the emulator's, so this `node` combines them. Returns its folder. */
function writeNodeWrapper(parent: string, nodeOptions: string): string {
  const folder = join(parent, 'bin');
  const script = `#!/bin/sh
export NODE_OPTIONS=${shellWord(nodeOptions)}" $NODE_OPTIONS"
exec ${shellWord(process.execPath)} "$@"
`;
  mkdirSync(folder);
  writeFileSync(join(folder, 'node'), script, { mode: 0o700 });
  return folder;
}

function followLog(file: string, onLog: (lines: string) => void) {
  const descriptor = openSync(file, 'r');
  const timer = setInterval(() => {
    // Continues at the descriptor's position.
    const lines = readFileSync(descriptor, 'utf8').replace(ROUTINE_LINE, '');
    if (lines) onLog(lines);
  }, POLL_MS);
  return {
    close() {
      clearInterval(timer);
      closeSync(descriptor);
    },
  };
}

/** Throws if the wanted port is in use. */
export async function freePort(wanted: number): Promise<number> {
  const server = createServer().listen(wanted, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  const port = typeof address === 'object' ? address?.port : undefined;
  await once(server.close(), 'close');
  if (port === undefined) throw new Error('no free port');
  return port;
}

async function healthy(url: string, child: ChildProcess): Promise<void> {
  const late = performance.now() + START_MS_MAX;
  while (child.exitCode === null && child.signalCode === null && performance.now() < late) {
    const response = await fetch(`${url}/_ministack/health`).catch(() => undefined);
    if (response?.ok) return;
    await pause(POLL_MS);
  }
  const end = child.exitCode === null ? 'does not respond' : `ended with ${child.exitCode}`;
  throw new Error(`ministack ${end}`);
}

async function end(child: ChildProcess, gone: Promise<unknown>): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill('SIGTERM');
  const kill = setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX);
  await gone;
  clearTimeout(kill);
}
