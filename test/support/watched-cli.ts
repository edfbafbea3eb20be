/** Runs the `varve` command against the AWS store in memory, and records its requests and the calls to the table. */
import { onTestFinished, vi } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import type { Table } from '../../lib/stores/aws/shared/table.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { type ApiOptions, createApi } from './api.ts';
import { runCli } from './cli.ts';
import { createFetchApp } from './http/fetch-app.ts';

const url = 'http://127.0.0.1:4600';
const READS = ['get', 'getMany', 'transactGet', 'query'];
const WRITES = ['update', 'put', 'delete', 'transact', 'deleteMany'];

/** Stands between the command and the service. */
export type Relay = (
  request: Request,
  send: (request: Request) => Promise<Response>,
) => Promise<Response>;

export function watchedCli(options: Pick<ApiOptions, 'wrapLog'> = {}) {
  let usage = { requests: 0, reads: 0, writes: 0 };
  const table = createMemoryTable();
  const counting = (methods: readonly string[], field: 'reads' | 'writes') =>
    methods.map((method) => [
      method,
      (...given: unknown[]) => {
        usage[field]++;
        return table[method](...given);
      },
    ]);
  const counters = Object.fromEntries([...counting(READS, 'reads'), ...counting(WRITES, 'writes')]);
  const api = createApi({
    ...options,
    store: 'aws',
    aws: { table: { ...table, ...counters } as Table },
  });
  const app = createFetchApp(api.http);
  const send = async (request: Request) => await app.fetch(request);
  onTestFinished(async () => {
    vi.unstubAllGlobals();
    await api.close();
  });
  return {
    api,
    client: connect({
      url,
      fetch: (input, init) => send(new Request(input, init)),
      onWarning() {},
    }),
    async varve(command: string, relay: Relay = send) {
      usage = { requests: 0, reads: 0, writes: 0 };
      vi.stubGlobal('fetch', (input, init) => {
        usage.requests++;
        return relay(new Request(input, init), send);
      });
      return { ...(await runCli(command, { env: { VARVE_URL: url } })), ...usage };
    },
  };
}

/** Responds as 0.12.0 does, which has neither counts in lists, a group's `depth` nor dead letters by queue. */
export const asLastRelease: Relay = async (request, send) => {
  const response = await send(new Request(request.url.replace('counts=', 'unknown='), request));
  const isChanged = /\/groups\/[^/]+$|\/errors/.test(new URL(request.url).pathname);
  if (!response.ok || !isChanged) return response;
  const { depth: _, queues: __, ...rest } = await response.json();
  return Response.json(rest, { headers: response.headers });
};
