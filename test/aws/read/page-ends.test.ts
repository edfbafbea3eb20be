import { randomBytes } from 'node:crypto';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { MESSAGES_TYPE } from '../../../lib/wire/frame.ts';
import { createApi, type LocalApi } from '../../support/api.ts';
import {
  emptyStores,
  openApi,
  pack,
  packedStores,
  type Stores,
} from '../../support/read/packed-history.ts';

const BLOCKS = `${MESSAGES_TYPE}; blocks=zstd`;
const MIB = 1024 * 1024;

let twelve: Stores;
beforeAll(async () => {
  twelve = await packedStores(12);
});

function open(stores: Stores, pushInvocations?: number): LocalApi {
  const api = openApi(stores, pushInvocations);
  onTestFinished(api.close);
  return api;
}

async function read(api: LocalApi, query: string, accept = BLOCKS) {
  const { status, headers, bytes } = await api.call(`GET /v1/streams/s/messages?${query}`, {
    headers: { accept },
  });
  const ends = headers.get('varve-ahead')?.split(',').map(Number);
  return { status, next: Number(headers.get('varve-next')), ends, bytes: bytes.length };
}

/** Each inner list is a segment, and each of its bodies a message. */
async function storesOf(segments: readonly (readonly Uint8Array[])[]): Promise<Stores> {
  const aws = emptyStores();
  const api = createApi({ store: 'aws', aws });
  onTestFinished(api.close);
  await api.call('PUT /v1/streams/s', { body: { segment_max_age: '1m' } });
  for (const bodies of [...segments, [Buffer.from('active')]]) {
    for (const body of bodies) await api.call('POST /v1/streams/s/messages', { body });
    await api.clock.advance(61_000);
  }
  await pack(api);
  return aws;
}

test.for([
  ['from=0', undefined, [20, 30, 40, 50, 60, 70, 80, 90]],
  ['from=15', 2, [30, 40]],
  ['from=90', undefined, [110, 120]],
  ['from=110', undefined, undefined],
])('LR23: %s with push_invocations %s offers %j', async ([query, pushInvocations, ends]) => {
  expect(await read(open(twelve, pushInvocations), query)).toMatchObject({ status: 200, ends });
});

test.for([
  ['from=0&limit=5', BLOCKS],
  ['from=0&key=k', BLOCKS],
  ['from=0', MESSAGES_TYPE],
])('LR23: %s as %s has no blocks, and offers nothing', async ([query, accept]) => {
  const page = await read(open(twelve), query, accept);
  expect(page).toMatchObject({ status: 200, ends: undefined });
});

test('LR23: within large pieces, the offer names the ends that a sequential reader gets', async () => {
  const large = Array(20).fill(Buffer.alloc(700_000));
  const api = open(await storesOf([large, large]));
  const first = await read(api, 'from=0');
  const ends: number[] = [];
  for (let { next } = first; next < 40; ends.push(next))
    ({ next } = await read(api, `from=${next}`));

  expect(first.ends?.length).toBeGreaterThan(5);
  expect(first.ends).toEqual(ends.slice(0, 8));
});

test('LR23: the offered pages take at most 16 MiB if their messages do not compress', async () => {
  const segment = Array.from({ length: 4 }, () => randomBytes(900_000));
  const api = open(await storesOf(Array(7).fill(segment)));
  const { ends, bytes } = await read(api, 'from=0');

  expect(ends).toHaveLength(Math.floor((16 * MIB) / bytes));
  expect(ends).toEqual([8, 12, 16, 20]);
});

test('LR23: the offer includes a single small piece, and ends at a run of them', async () => {
  const large = [Buffer.alloc(600_000)];
  const small = [Buffer.alloc(10)];
  const api = open(await storesOf([large, small, large, small, small, small, large]));

  expect((await read(api, 'from=0')).ends).toEqual([2, 3, 4]);
});

test('LR23: a failure to plan the offer does not fail the page', async () => {
  let queries = 0;
  const query: Stores['table']['query'] = (request) => {
    if (!request.k.startsWith('G') || ++queries === 1) return twelve.table.query(request);
    throw new StoreError('throttled', { kind: 'unavailable', sideEffects: 'none' });
  };
  const api = open({ ...twelve, table: { ...twelve.table, query } });

  expect(await read(api, 'from=0')).toMatchObject({ status: 200, next: 10, ends: undefined });
  expect(queries).toBe(2);
});
