/**
 * The HTTP API in process, on an in-memory store with a manual clock. `Api` is also implemented over a socket
 * (url-api.ts); `LocalApi` adds what is only possible in process.
 */

import process from 'node:process';
import { TestRunner } from 'vitest';
import type { Consumers } from '../../lib/ports/consumers.ts';
import type { Exchanges } from '../../lib/ports/exchanges.ts';
import type { LogStore } from '../../lib/ports/log-store.ts';
import type { PushCaller } from '../../lib/ports/push-caller.ts';
import type { Random } from '../../lib/ports/random.ts';
import type { Telemetry } from '../../lib/ports/telemetry.ts';
import type { ReleaseReport } from '../../lib/ports/timers.ts';
import { createBodyBudget } from '../../lib/protocols/http/shared/body-budget.ts';
import { createCrossOrigin } from '../../lib/protocols/http/shared/cross-origin.ts';
import type { HttpOptions } from '../../lib/protocols/http/shared/request.ts';
import { createAllTurns } from '../../lib/protocols/http/shared/turns.ts';
import { createUnsentResponses } from '../../lib/protocols/http/shared/unsent-responses.ts';
import { createHttpMetrics } from '../../lib/protocols/http/system/http-metrics.ts';
import type { Components } from '../../lib/services/components.ts';
import { createComponents } from '../../lib/services/create-components.ts';
import { withOrphanRemoval } from '../../lib/services/delayed/drop-orphans.ts';
import { releaseDue } from '../../lib/services/delayed/release-due.ts';
import { expireLeases, type LeaseReport } from '../../lib/services/groups/expire-leases.ts';
import { createLogMetrics } from '../../lib/services/shared/log-metrics.ts';
import type { Objects } from '../../lib/stores/aws/shared/objects.ts';
import type { Table } from '../../lib/stores/aws/shared/table.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../lib/system/system-random.ts';
import { createFetchApp } from './http/fetch-app.ts';
import { createManualClock, type ManualClock } from './manual-clock.ts';
import { openStoreInMemory, type StoreKind } from './memory-store.ts';

/** Sunday, 2026-11-29T10:00:00Z */
export const START_MS = 1_795_946_400_000;

export interface CallOptions {
  readonly headers?: { readonly [name: string]: string };
  /** An object is sent as JSON. Text and bytes are sent unchanged. */
  readonly body?: object | string | Uint8Array;
  readonly signal?: AbortSignal;
}

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  readonly bytes: Uint8Array;
  json(): Record<string, unknown>;
}

export interface Api {
  /** `call('PUT /v1/streams/s')`. It accepts a loss, because a test that lowers a limit means to; `open` does not. */
  call(line: string, options?: CallOptions): Promise<Answer>;
  /** Returns the unread response, for streaming bodies. */
  open(line: string, options?: CallOptions): Promise<Response>;
  /** Matches the current service time: exactly with a manual clock, approximately otherwise. */
  timeNow(): unknown;
  close(): Promise<void>;
}

export interface LocalApi extends Api {
  readonly clock: ManualClock;
  readonly components: Components;
  /** Pass these to `listen` to serve the API on a socket. */
  readonly http: HttpOptions;
  readonly errors: readonly Record<string, unknown>[];
  readonly warnings: readonly Record<string, unknown>[];
  readonly notices: readonly Record<string, unknown>[];
  /** Runs one maintenance pass. */
  maintain(): Promise<void>;
  /** Releases the delayed messages that are due. */
  release(): Promise<ReleaseReport>;
  /** Expires the leases that have ended. Throws if a check fails. */
  expire(): Promise<LeaseReport>;
}

export interface ApiOptions {
  /** Wraps the store, for example to inject faults. */
  readonly wrapLog?: (log: LogStore) => LogStore;
  readonly wrapConsumers?: (consumers: Consumers) => Consumers;
  readonly wrapExchanges?: (exchanges: Exchanges) => Exchanges;
  readonly pushCaller?: PushCaller;
  readonly random?: Random;
  readonly insecure?: boolean;
  /** Uses the store's own `rootSize`. */
  readonly keepsRootSize?: boolean;
  readonly maintainEveryMs?: number;
  /** For the AWS store: a table and a bucket that other instances share. */
  readonly aws?: {
    readonly table?: Table;
    readonly objects?: Objects;
    readonly undeleteDays?: number;
    wakeDeliverer?(): Promise<boolean>;
  };
  readonly startMs?: number;
  /** Defaults to VARVE_TEST_STORE, or else to the embedded store. */
  readonly store?: StoreKind;
  /** Replaces the empty in-memory store. */
  readonly openStore?: typeof openStoreInMemory;
  /** The values of `--cors-origin`. */
  readonly corsOrigins?: readonly string[];
}

/** Accepts every target. No runner is started, unless the test hosts them. */
const NO_CALLS: PushCaller = {
  refusal: async () => undefined,
  call: async () => ({ kind: 'unavailable', code: 'connection_refused' }),
};

export function storeKindOf(options: ApiOptions): StoreKind {
  return options.store ?? (process.env['VARVE_TEST_STORE'] === 'aws' ? 'aws' : 'embedded');
}

/** Skips the calling test if VARVE_TEST_URL names a deployment, because a pass would say nothing about it. */
export function createApi(options: ApiOptions = {}): LocalApi {
  if (process.env['VARVE_TEST_URL']) {
    TestRunner.getCurrentTest()?.context.skip('in process only: it needs a server of its own');
    throw new Error('VARVE_TEST_URL names another API: call createApi inside a test');
  }
  const kind = storeKindOf(options);
  const clock = createManualClock(options.startMs ?? START_MS);
  const errors: Record<string, unknown>[] = [];
  const warnings: Record<string, unknown>[] = [];
  const notices: Record<string, unknown>[] = [];
  const telemetry: Telemetry = {
    info: (event, details) => notices.push({ event, ...details }),
    error: (event, details) => errors.push({ event, ...details }),
    warn: (event, details) => warnings.push({ event, ...details }),
  };
  const closing = new AbortController();
  const meter = createPrometheusMeter();
  const random = options.random ?? createSystemRandom();
  const store = (options.openStore ?? openStoreInMemory)(kind, {
    clock,
    random,
    meter,
    telemetry,
    maintainEveryMs: options.maintainEveryMs,
    ...options.aws,
  });
  const bodies = createBodyBudget();
  const metrics = createLogMetrics(meter, telemetry);
  const { log, consumers, exchanges, waker, lanes } = store;
  const wrapped = {
    ...store,
    // With the default size, a few workers suffice to test lanes on every store.
    groups: options.keepsRootSize ? store.groups : { ...store.groups, rootSize: undefined },
    log: options.wrapLog?.(log) ?? log,
    consumers: options.wrapConsumers?.(consumers) ?? consumers,
    exchanges: options.wrapExchanges?.(exchanges) ?? exchanges,
  };
  const queue = { defer: setImmediate, lanes, pushCaller: options.pushCaller ?? NO_CALLS };
  const components = createComponents({ store: wrapped, clock, random, metrics, ...queue });
  const http: HttpOptions = {
    components,
    telemetry,
    bodies,
    metrics: createHttpMetrics(meter, bodies),
    about: { version: '1.2.3', store: kind, startedMs: START_MS },
    insecure: options.insecure ?? false,
    crossOrigin: createCrossOrigin(options.corsOrigins ?? []),
    closing: closing.signal,
    unsent: createUnsentResponses(),
    turns: createAllTurns(),
  };
  const app = createFetchApp(http);
  const open = async (line: string, call: CallOptions = {}) => await app.fetch(request(line, call));
  return {
    clock,
    components,
    http,
    errors,
    warnings,
    notices,
    open,
    timeNow: () => clock.nowMs(),
    async maintain() {
      const { trimmed } = await withOrphanRemoval(store.maintenance, components).run(
        closing.signal,
      );
      for (const streamId of trimmed) waker.wake(streamId);
    },
    release: () => releaseDue(components, closing.signal),
    async expire() {
      const report = await expireLeases(components, clock.nowMs() + 1, closing.signal);
      if (report.failed) throw errors.at(-1)?.['error'];
      return report;
    },
    call: acceptingLoss(open),
    async close() {
      closing.abort();
      await store.close();
    },
  };
}

/** Repeats a refused change with consent, as the client does for `acceptLoss`. */
export function acceptingLoss(open: Api['open']): Api['call'] {
  return async (line, options) => {
    const answer = await readAnswer(await open(line, options));
    if (answer.status !== 409 || !answer.text.includes('"would_remove"')) return answer;
    const accepted = `${line}${line.includes('?') ? '&' : '?'}accept_loss=true`;
    return await readAnswer(await open(accepted, options));
  };
}

function request(line: string, call: CallOptions): Request {
  const { method, path, headers, body } = sentOf(line, call);
  return new Request(`http://127.0.0.1:4600${path}`, {
    method,
    headers,
    ...(body && { body }),
    ...(call.signal && { signal: call.signal }),
  });
}

/** Omits the headers that differ in every response. */
export function steadyHeaders({ headers }: Answer): readonly (readonly [string, string])[] {
  return [...headers].filter(([name]) => name !== 'server-timing' && name !== 'x-request-id');
}

export interface Sent {
  readonly method: string;
  /** Includes the query, and is not normalised. */
  readonly path: string;
  readonly headers: { readonly [name: string]: string };
  /** Always bytes, because `Request` adds a content type to a string body. */
  readonly body?: Uint8Array<ArrayBuffer>;
}

export function sentOf(line: string, { headers = {}, body }: CallOptions): Sent {
  const [method = 'GET', path = '/'] = line.split(' ', 2);
  if (body === undefined) return { method, path, headers };

  const isJson = typeof body === 'object' && !(body instanceof Uint8Array);
  const text = isJson ? JSON.stringify(body) : body;
  return {
    method,
    path,
    headers: { ...(isJson && { 'content-type': 'application/json' }), ...headers },
    body: typeof text === 'string' ? new TextEncoder().encode(text) : new Uint8Array(text),
  };
}

export async function readAnswer(response: Response): Promise<Answer> {
  const bytes = new Uint8Array(await response.arrayBuffer());
  const text = Buffer.from(bytes).toString('utf8');
  const { status, headers } = response;
  return { status, headers, bytes, text, json: () => JSON.parse(text) };
}
