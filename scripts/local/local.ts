/** `varve local`: deploys the functions to an emulator and serves them on loopback until Ctrl-C. */
import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import process from 'node:process';
import { describeError, interruptSignal } from '../../lib/cli/shared/interruption.ts';
import { printableLines } from '../../lib/core/quote.ts';
import { buildInClone, IS_CLONE } from '../../lib/deploy/stack.ts';
import { findStack, osls, REGION, removeStage, STACK, stackOutput } from './deploy.ts';
import { freePort, startEmulator } from './emulator.ts';
import { createFunctionUrl, reject } from './function-url.ts';

/** LocalStack's port, which AWS tools and their guides assume. */
const EMULATOR_PORT = 4566;

interface Account extends AsyncDisposable {
  readonly endpoint: string;
  readonly keepsData: boolean;
  /** Set if this process started the emulator. */
  readonly exited?: Promise<unknown>;
}

export interface LocalOptions {
  readonly port: number;
  readonly emulatorPort?: number;
}

/** Returns the exit code. */
export async function runLocal(options: LocalOptions): Promise<number> {
  const signal = interruptSignal();
  try {
    await serveStack(options, signal);
    return 0;
  } catch (error) {
    if (signal.aborted && error === signal.reason) return 0;
    console.error(printableLines(`local: ${describeError(error)}`));
    return 1;
  }
}

async function serveStack(options: LocalOptions, signal: AbortSignal): Promise<void> {
  const interrupted = once(signal, 'abort');
  const external = process.env['AWS_ENDPOINT_URL'];
  // The user's profile, session token and Varve settings must not reach the emulator or the bundle.
  for (const name of Object.keys(process.env)) {
    if (/^(?:AWS_|VARVE_(?!CACHE$))/.test(name)) delete process.env[name];
  }

  // Listen first, so that a port conflict is reported before the slow steps.
  let serve: RequestListener = (_, response) => reject(response, 503, 'the stack is starting');
  const server = createServer((request, response) => serve(request, response));
  const url = await listen(server, options.port);

  await using account = external
    ? await externalAccount(external)
    : await ownAccount(await emulatorPort(options), signal);
  const { endpoint } = account;
  if (IS_CLONE) progress('building the functions');
  buildInClone();
  // A stage that the user has deployed keeps its settings.
  if (stackOutput(await findStack(endpoint), 'TableName') === undefined) {
    progress(`deploying ${STACK}`);
    // The HTTP API is not needed, and not every emulator has API Gateway v2.
    await osls(['deploy'], endpoint, { param: { http_api: 'disabled' }, signal });
  }
  serve = await createFunctionUrl(endpoint);
  progress('calling the API');
  const response = await fetch(`${url}/v1/streams`, { signal });
  if (!response.ok)
    throw new Error(`the API returned ${response.status}: ${await response.text()}`);
  await announce(url, account);

  await Promise.race([interrupted, account.exited ?? interrupted]);
  server.close().closeAllConnections();
  if (!signal.aborted) throw new Error('the emulator exited unexpectedly');
}

/** Without the flag, a second stack or a running LocalStack does not prevent the start. */
async function emulatorPort({ emulatorPort: flag, port: apiPort }: LocalOptions): Promise<number> {
  if (flag === undefined && apiPort === 0) return 0;
  const port = flag ?? EMULATOR_PORT;
  return await freePort(port).catch((cause: unknown) => {
    if (flag !== undefined)
      throw new Error(`cannot use port ${port} (choose another with --emulator-port N)`, { cause });
    progress(`port ${port} is in use, so the emulator takes a free one`);
    return 0;
  });
}

async function listen(server: Server, port: number): Promise<string> {
  try {
    await once(server.listen(port, '127.0.0.1'), 'listening');
  } catch (cause) {
    throw new Error(`cannot use port ${port} (choose another with --port N)`, { cause });
  }
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function ownAccount(port: number, signal: AbortSignal): Promise<Account> {
  progress('starting the emulator');
  const onLog = (lines: string) => process.stdout.write(printableLines(lines));
  const { url, exited, stop } = await startEmulator({ auth: true, port, signal, onLog });
  return {
    endpoint: url,
    keepsData: false,
    exited,
    async [Symbol.asyncDispose]() {
      progress('stopping the emulator');
      await stop();
    },
  };
}

/** Removes the stack on exit only if this run created it. */
async function externalAccount(address: string): Promise<Account> {
  const url = URL.parse(address.includes('://') ? address : `http://${address}`);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new Error(`AWS_ENDPOINT_URL must be a URL such as http://127.0.0.1:4566, not ${address}`);
  }
  const endpoint = url.href.replace(/\/+$/, '');
  progress(`using the emulator at ${endpoint}`);
  const existing = await findStack(endpoint).catch((cause: unknown) => {
    throw new Error(`no emulator responds at ${endpoint} (start it, or unset AWS_ENDPOINT_URL)`, {
      cause,
    });
  });
  return {
    endpoint,
    keepsData: existing !== undefined,
    async [Symbol.asyncDispose]() {
      if (existing !== undefined) return;
      progress(`removing ${STACK}`);
      await removeStage(endpoint);
    },
  };
}

async function announce(url: string, { endpoint, keepsData }: Account): Promise<void> {
  const stack = await findStack(endpoint);
  console.log(`
Varve listens on ${url}

  emulator  ${endpoint} (access key and secret: test)
  bucket    ${stackOutput(stack, 'BucketName')}
  table     ${stackOutput(stack, 'TableName')}

  curl '${url}/v1/streams/hello/messages?create=true' -d 'a first message'
  curl '${url}/v1/streams/hello/messages'
  ${IS_CLONE ? `npm run smoke -- ${url}\n  npm run demo -- --url ${url}` : `npx varve smoke --url ${url}`}

To deploy your own functions beside it:

  export AWS_ENDPOINT_URL=${endpoint} AWS_REGION=${REGION} AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test

Ctrl-C stops it and ${keepsData ? 'keeps the existing stack' : 'deletes all data'}.`);
}

function progress(step: string): void {
  console.log(`[${process.uptime().toFixed(0).padStart(3)} s] ${step}`);
}
