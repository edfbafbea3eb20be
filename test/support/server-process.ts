/** Starts a Varve server in a child process, as `npm start` does. */
import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/** `.ci/run` sets the variable to a bundle, which starts faster. */
export const SERVER_ENTRY =
  process.env['VARVE_TEST_SERVER'] ??
  fileURLToPath(new URL('../../lib/server/server.ts', import.meta.url));
const START_MS_MAX = 50_000;

const REMOVAL_LINES = /^.*"event":"(?:removal|stream_erased)".*\n/gm;

export interface ServerProcess {
  /** `http://127.0.0.1:PORT` */
  readonly url: string;
  readonly port: number;
  /** Set with `--amqp-port`. */
  readonly amqpUrl: string | undefined;
  /** Set with `--mqtt-port`. */
  readonly mqttUrl: string | undefined;
  /** Set with `--stream-port`. */
  readonly streamPort: number | undefined;
  readonly pid: number;
  /** Its standard error so far, without the record of removals. */
  errors(): string;
  /** Resolves when the process exits, for any reason. */
  ended(): Promise<void>;
  /** Sends the signal, by default SIGKILL, and waits for the exit. */
  end(signal?: NodeJS.Signals): Promise<void>;
}

export interface ServerProcessOptions {
  readonly data: string;
  /** Defaults to a free port. Pass the previous port to restart at the same address. */
  readonly port?: number;
  readonly flags?: readonly string[];
  /** Another program that prints its URL as the server does. */
  readonly entry?: string | readonly string[];
  /** Added to this process's environment. */
  readonly environment?: { readonly [name: string]: string };
  /** Runs the server under another command, such as strace. */
  readonly under?: readonly string[];
}

export async function startServerProcess(options: ServerProcessOptions): Promise<ServerProcess> {
  const flags = ['--port', String(options.port ?? 0), '--data', options.data];
  const [command = process.execPath, ...rest] = [
    ...(options.under ?? []),
    process.execPath,
    ...[options.entry ?? SERVER_ENTRY].flat(),
    ...flags,
    ...(options.flags ?? []),
  ];
  const child = spawn(command, rest, {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, ...options.environment },
  });
  let errors = '';
  child.stderr.on('data', (data) => {
    errors += data;
  });
  const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
  let amqpUrl: string | undefined;
  let mqttUrl: string | undefined;
  let streamUrl: string | undefined;
  child.stdout.on('data', (data) => {
    streamUrl ??= /rabbitmq-stream\S*:\/\/\S+/.exec(data)?.[0];
    amqpUrl ??= /amqps?:\/\/\S+/.exec(data)?.[0];
    mqttUrl ??= /mqtts?:\/\/\S+/.exec(data)?.[0];
  });
  const url = await announcedUrl(child, () => errors);
  return {
    url,
    port: Number(new URL(url).port),
    amqpUrl,
    mqttUrl,
    streamPort: streamUrl === undefined ? undefined : Number(new URL(streamUrl).port),
    pid: child.pid ?? 0,
    errors: () => errors.replace(REMOVAL_LINES, ''),
    ended: () => gone,
    async end(signal = 'SIGKILL') {
      child.kill(signal);
      await gone;
    },
  };
}

async function announcedUrl(child: ChildProcess, errors: () => string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  let output = '';
  child.stdout?.on('data', (data) => {
    output += data;
    const url = /listens on (https?:\S+)/.exec(output)?.[1];
    if (url !== undefined) resolve(url);
  });
  child.once('error', reject);
  child.once('exit', (code) => reject(new Error(`the server ended with ${code}: ${errors()}`)));
  const late = setTimeout(() => reject(new Error(`no server in time: ${errors()}`)), START_MS_MAX);
  try {
    return await promise;
  } finally {
    clearTimeout(late);
  }
}
