/**
 * The API function on the fleet model, for the real client: each concurrent request takes an instance of the Lambda
 * application, which starts with empty caches. Instances and clients each have a link of their own.
 */

import { type Client, connect } from '../../../lib/client/connect.ts';
import { createLambdaApp, type LambdaApp } from '../../../lib/protocols/http/lambda/lambda-app.ts';
import { createBodyBudget } from '../../../lib/protocols/http/shared/body-budget.ts';
import { createCrossOrigin } from '../../../lib/protocols/http/shared/cross-origin.ts';
import { createAllTurns } from '../../../lib/protocols/http/shared/turns.ts';
import { createUnsentResponses } from '../../../lib/protocols/http/shared/unsent-responses.ts';
import { createHttpMetrics } from '../../../lib/protocols/http/system/http-metrics.ts';
import { createHedgedGet, rangeSizeClass } from '../../../lib/stores/aws/sdk/hedged-get.ts';
import { timerOf } from '../../support/client/client-timers.ts';
import { BYTES_PER_MS, createQueue } from './instance-cpu.ts';

export const INVOKE_MS = 20;
const LIMITS = { waitMsMax: 5_000, followMsMax: 55_000 };
const INVOCATION = { awsRequestId: 'bench', getRemainingTimeInMillis: () => 60_000 };

/** `options` go to its store. */
export function openInstance(fleet, options = {}) {
  return fleet.open({ ...withTransfers(fleet, fleet.connect()), ...options });
}

/** Adds the S3 adapter's hedged GETs and a function's bandwidth. */
export function withTransfers(fleet, stores) {
  const { get, getRange, put } = stores.objects;
  const hedged = createHedgedGet({ clock: fleet.clock, hedged: { add() {} } });
  const transfer = createLink(fleet);
  const download = (sizeClass, send) =>
    hedged.run(sizeClass, new AbortController().signal, send).then(transfer);
  const objects = {
    ...stores.objects,
    put: async (name, bytes, signal) => put(name, await transfer(bytes), signal),
    get: (name) => download('whole', () => get(name)),
    getRange: (name, range) =>
      download(rangeSizeClass(range.end - range.start), () => getRange(name, range)),
  };
  return { ...stores, objects };
}

/** The result resolves to its argument once that has been transferred. */
function createLink(fleet) {
  const occupy = createQueue(fleet);
  return async (bytes?: Uint8Array) => {
    await occupy((bytes?.length ?? 0) / BYTES_PER_MS);
    return bytes;
  };
}

export function startApp({ components, meter, telemetry }): LambdaApp {
  const bodies = createBodyBudget();
  const http = {
    components,
    telemetry,
    bodies,
    metrics: createHttpMetrics(meter, bodies),
    about: { version: '0.0.0', store: 'aws', startedMs: 0 },
    insecure: true,
    crossOrigin: createCrossOrigin([]),
    closing: new AbortController().signal,
    unsent: createUnsentResponses(),
    turns: createAllTurns(),
  };
  return createLambdaApp(http, LIMITS);
}

export async function invokeApp(app: LambdaApp, url: URL, { method, headers, body }: RequestInit) {
  const event = {
    rawPath: url.pathname,
    rawQueryString: url.search.slice(1),
    headers,
    requestContext: { http: { method } },
    ...(body && { body: Buffer.from(body).toString('base64') }),
    isBase64Encoded: true,
  };
  const result = await app.buffer(event, INVOCATION);
  const bytes = Buffer.from(result.body, result.isBase64Encoded ? 'base64' : 'utf8');
  return { bytes, status: result.statusCode, headers: result.headers };
}

/** `invoke` returns the result of {@link invokeApp}. */
export function connectClient(fleet, invoke, options = {}): Client {
  const transfer = createLink(fleet);
  async function fetch(url: string, init: RequestInit): Promise<Response> {
    await fleet.sleep(INVOKE_MS);
    const { bytes, ...head } = await invoke(new URL(url), init);
    await transfer(bytes);
    return new Response(bytes.length > 0 ? bytes : null, head);
  }
  return connect({ url: 'http://127.0.0.1:4600', fetch, timer: timerOf(fleet.clock), ...options });
}

export function createApiFunction(fleet, options = {}) {
  const idle: LambdaApp[] = [];
  const usage = { instances: 0, requests: 0, sentBytes: 0 };

  async function invoke(url: URL, init: RequestInit) {
    if (idle.length === 0) usage.instances++;
    const app = idle.pop() ?? startApp(openInstance(fleet, options));
    const result = await invokeApp(app, url, init);
    idle.push(app);
    usage.requests++;
    usage.sentBytes += result.bytes.length;
    return result;
  }
  return { client: () => connectClient(fleet, invoke), usage };
}

/** Runs work of a client. It yields to the real event loop, during which the time would jump to a distant alarm. */
export async function runTicking<Value>(
  { clock, run },
  work: () => Promise<Value>,
  tickMs = 1,
): Promise<Value> {
  let cancel = () => {};
  const tick = () => {
    cancel = clock.alarm(tickMs, tick);
  };
  tick();
  try {
    return await run(work());
  } finally {
    cancel();
  }
}
