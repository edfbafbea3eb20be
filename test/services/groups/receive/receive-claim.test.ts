import { describe, expect, test } from 'vitest';
import { ANYONE } from '../../../../lib/core/access/permission.ts';
import { parseGroupName, parseMemberName } from '../../../../lib/core/groups/group.ts';
import { parseGroup } from '../../../../lib/core/groups/parse-group.ts';
import type { Components } from '../../../../lib/services/components.ts';
import { declareGroup } from '../../../../lib/services/groups/declare-group.ts';
import { receiveClaim } from '../../../../lib/services/groups/receive/receive-claim.ts';
import type {
  Received,
  ReceiveRequest,
} from '../../../../lib/services/groups/receive/receive-request.ts';
import { settleClaim } from '../../../../lib/services/groups/settle-claim.ts';
import { createApi } from '../../../support/api.ts';
import { streamName } from '../../../support/batches.ts';

const STREAM = streamName('orders');
const GROUP = groupName('billing');
const reference = { stream: STREAM, group: GROUP };
const never = new AbortController().signal;

function groupName(text: string) {
  const parsed = parseGroupName(text);
  if (parsed.kind === 'reject') throw new Error(parsed.reason);
  return parsed.name;
}

function memberName(text: string) {
  const parsed = parseMemberName(text);
  if (parsed.kind === 'reject') throw new Error(parsed.reason);
  return parsed.name;
}

async function open(fields: Readonly<Record<string, unknown>> = {}) {
  const api = createApi();
  const publish = async (...messages: readonly object[]) => {
    const body = JSON.stringify({ messages });
    const response = await api.open('POST /v1/streams/orders/messages?create=true', {
      body,
      headers: { 'content-type': 'application/json' },
    });
    expect(response.status).toBe(200);
  };
  await publish({ json: 0, key: 'a' });
  const parsed = parseGroup(fields, undefined);
  if (parsed.kind === 'reject') throw new Error(parsed.reason);
  const { settings } = parsed;
  const start = { position: { kind: 'first' } } as const;
  const declared = await declareGroup(api.components, reference, {
    principal: ANYONE,
    settings,
    start,
  });
  expect(declared.created).toBe(true);
  return { ...api, publish };
}

function receive(components: Components, member: string, overrides: Partial<ReceiveRequest> = {}) {
  const request = {
    ...reference,
    member: memberName(member),
    max: 10,
    bytesMax: 4 * 1024 * 1024,
    waitMs: 0,
    takeTurn: async () => {},
    ...overrides,
  };
  return receiveClaim(components, request, never);
}

function offsetsOf({ delivered }: Received): number[] {
  return (delivered?.chunks ?? []).flatMap(({ base, count }) =>
    Array.from({ length: count }, (_, index) => base + index),
  );
}

describe('a receive', () => {
  test('S2: stops waiting at the next publish', async () => {
    const { components, publish } = await open();
    const first = await receive(components, 'm');
    expect(offsetsOf(first)).toEqual([0]);
    const waiting = receive(components, 'm', { waitMs: 20_000 });
    await publish({ json: 1 }, { json: 2 });
    expect(offsetsOf(await waiting)).toEqual([1, 2]);
  });

  test('S2 S7: stops waiting when another member nacks a message', async () => {
    const { components } = await open({ backoff: { base: 0 } });
    const first = await receive(components, 'm');
    const waiting = receive(components, 'n', { waitMs: 20_000 });
    const settled = await settleClaim(components, reference, {
      claim: first.delivered?.token ?? '',
      selection: { kind: 'all' },
      rejection: { kind: 'failed', reason: 'not today' },
    });
    expect(settled).toEqual({ settled: 1, committed: 1, already: false });
    const second = await waiting;
    expect(offsetsOf(second)).toEqual([0]);
    expect([...(second.delivered?.again ?? [])]).toEqual([[0, { attempt: 2, delays: 0 }]]);
  });
});
