/** Push calls, a caller, and a loopback endpoint that records what it receives. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import type { PushTarget } from '../../../lib/core/push/target.ts';
import type { PushCall } from '../../../lib/ports/push-caller.ts';
import { createPushCaller, type PushConfig } from '../../../lib/server/config/push-config.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { encodeRecords } from '../../../lib/wire/record.ts';

export const SECRET = `whsec_${Buffer.alloc(32, 7).toString('base64')}`;
export const NEVER = new AbortController().signal;

export interface Sent {
  readonly body: string | Uint8Array;
  readonly contentType?: string;
  readonly key?: string;
  readonly routingKey?: string;
  /** JSON text. */
  readonly headers?: string;
  readonly properties?: string;
}

/** The messages have the ids `g-0-40`, `g-0-41` and so on. */
export function callOf(target: Partial<PushTarget> & { url?: string }, sent: Sent[]): PushCall {
  const records = sent.map(({ body, contentType = 'application/json', ...parts }) => ({
    body: Buffer.from(body),
    contentType,
    ...Object.fromEntries(Object.entries(parts).map(([name, text]) => [name, Buffer.from(text)])),
  }));
  const chunk = { base: 40, timeMs: 1_000, count: sent.length, records: encodeRecords(records) };
  return {
    target: {
      destination: { kind: 'url', url: target.url ?? '' },
      format: 'batch',
      batchSize: 10,
      batchWindowMs: 0,
      concurrency: 1,
      timeoutMs: 30_000,
      secrets: [SECRET],
      paused: false,
      ...target,
    },
    stream: 'orders',
    group: 'billing',
    sourceId: 'source-1',
    ordering: 'none',
    idPrefix: 'g-0-',
    chunks: [chunk as never],
    again: new Map(),
  };
}

export function callerOf(
  config: Partial<PushConfig> = {},
  parts: Partial<Parameters<typeof createPushCaller>[1]> = {},
) {
  return createPushCaller(
    { runsOn: 'server', functions: [], allow: ['127.0.0.1'], hosts: [], ...config },
    { clock: createSystemClock(), ...parts },
  );
}

export interface Received {
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export async function endpoint(
  respond: (response: ServerResponse, request: Received) => unknown = (response) => response.end(),
) {
  const received: Received[] = [];
  const server = createServer(async (request, response) => {
    const seen = { url: request.url ?? '', headers: request.headers, body: await buffer(request) };
    received.push(seen);
    await respond(response, seen);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}`, port, received, server };
}

export function sendJson(response: ServerResponse, value: unknown): void {
  response.setHeader('content-type', 'application/json').end(JSON.stringify(value));
}
