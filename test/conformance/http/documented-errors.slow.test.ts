/** The errors that any operation can return are documented for each operation. */
import { describe, expect } from 'vitest';
import { StoreError, type StoreErrorKind } from '../../../lib/ports/store-error.ts';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { inProcess } from '../../support/api-test.ts';
import { createApiOn, createBrokenApi, storeFor } from '../../support/faulty-api.ts';
import { EXAMPLE_CLAIM } from '../../support/groups/group-steps.ts';
import { describeAnswer, namedPath, operationAt } from '../../support/http/described-answer.ts';
import { listen } from '../../support/http/listen.ts';
import { exchange, requestText } from '../../support/http/raw-exchange.ts';
import { createStream } from '../../support/publish/publish-steps.ts';

const test = inProcess('faults in the store');

const CLAIMED = { claim: EXAMPLE_CLAIM };
const BODIES = [
  ['/trim', { before: 3 }],
  ['/fencing-token', { fencing_token: 'a' }],
  ['/:group/ack', CLAIMED],
  ['/:group/nack', CLAIMED],
  ['/:group/release', CLAIMED],
  ['/:group/extend', CLAIMED],
  ['/cancel', { stream: 's', all: true }],
  ['/seek', { from: 'first' }],
  ['/ack', { through: 0 }],
  [':consumer', { next: 0 }],
  [':super_stream', { partitions: 2 }],
  [':stream', {}],
  [':policy', { pattern: '', definition: {} }],
  [':policy/preview', { pattern: '', definition: {} }],
  ['PATCH /v1/schedules/:schedule', { paused: true }],
  [':schedule', { stream: 's', every: '1h', message: { text: 'a' } }],
  ['/definitions', {}],
  [':exchange', { type: 'topic' }],
  ['/bindings', { destination_type: 'stream', destination: 's' }],
  ['/:super_stream/messages', { messages: [{ text: 'a', key: 'a' }] }],
  ['/:exchange/messages', { messages: [{ text: 'a' }] }],
] as const;

const FAULTS = [
  ['an unavailable store', 'unavailable', 503],
  ['a store timeout', 'timeout', 503],
  ['corrupt data', 'corrupt', 500],
] as const;

/** Every route, with its path parameters filled in and a valid body. */
const LINES = ROUTES.map(({ method, path }) => ({
  line: `${method} ${namedPath(path)}`,
  body: BODIES.find(([end]) => `${method} ${path}`.endsWith(end) && method !== 'GET')?.[1],
}));

describe.each(LINES)('$line', ({ line, body }) => {
  const call = async (target = line, headers = {}) => {
    const api = createApiOn((log) => log);
    const response = await api.call(target, { headers, ...(body && { body }) });
    return [response.status, ...describeAnswer(target, response).faults];
  };

  test('rejects a foreign origin as documented', async () => {
    expect(await call(line, { origin: 'http://evil.example' })).toEqual([403]);
  });

  test('rejects an overlong URL as documented', async () => {
    expect(await call(`${line}?${'x'.repeat(20_000)}`)).toEqual([414]);
  });

  test('rejects an unsupported method as documented', async () => {
    expect(await call(line.replace(/^\w+/, 'PROPFIND'))).toEqual([405]);
  });

  test('rejects a dot segment as documented', async () => {
    const api = createApiOn((log) => log);
    await createStream(api);
    await api.call('PUT /v1/exchanges/e', { body: { type: 'topic' } });
    await api.call('PUT /v1/super-streams/o', { body: { partitions: 2 } });
    for (const parent of ['streams/s', 'super-streams/o']) {
      await api.call(`PUT /v1/${parent}/groups/g`);
    }
    await using server = await listen(api);
    const response = await exchange(server.port, requestText(line.replace(' /', ' /./')));
    const problem = JSON.parse(response.body);

    expect([response.status, problem.code]).toEqual([400, 'invalid_name']);
    expect(codesOf(line, '400')).toContain('invalid_name');
  });
});

async function callOn(kind: StoreErrorKind, { line, body }: (typeof LINES)[number]) {
  const response = await brokenApi(kind, line).call(line, body && { body });
  return [response.status, ...describeAnswer(line, response).faults];
}

const usesStore = ({ line }: (typeof LINES)[number]) => codesOf(line, '503').length > 0;

describe.each(LINES.filter(usesStore))('$line', (request) => {
  test.each(FAULTS)('reports %s as documented', async (_, kind, status) => {
    expect(await callOn(kind, request)).toEqual([status]);
  });
});

test.each(LINES.filter((request) => !usesStore(request)))(
  '$line does not depend on the store',
  async (request) => {
    expect(await callOn('unavailable', request)).toEqual([200]);
  },
);

function codesOf(line: string, status: string): unknown[] {
  const response = operationAt(line).operation.responses[status];
  if (response === undefined || '$ref' in response) return [];
  const code = response.content?.['application/problem+json']?.schema.properties?.['code'];
  return typeof code === 'object' ? (code.enum ?? []) : [];
}

function brokenApi(kind: StoreErrorKind, line: string) {
  const error = new StoreError('inside', { kind, sideEffects: 'none' });
  const api = createBrokenApi(error, ['commit', 'tail'], storeFor(line));
  const fail = () => Promise.reject(error);
  Object.assign(api.components.catalog, { load: fail, list: fail, storeId: fail });
  Object.assign(api.components.exchanges, { load: fail, list: fail, routes: fail });
  Object.assign(api.components.policies, { load: fail });
  Object.assign(api.components.schedules, { load: fail, list: fail });
  const { superStreams } = api.components;
  Object.assign(superStreams, { load: fail, recall: fail, list: fail, remove: fail });
  Object.assign(api.components.timers, { load: fail, list: fail, scan: fail, cancel: fail });
  return api;
}
