/** Histories on the AWS store in memory, whose segments are each large enough for a page of compressed blocks. */
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { type ApiOptions, createApi, type LocalApi, START_MS } from '../api.ts';
import { openStoreInMemory } from '../memory-store.ts';

const SEGMENT_MESSAGES = 10;
const MESSAGE_BYTES = 55_000;
/** Later than anything that a history's own clock reaches. */
const COPY_START_MS = START_MS + 1_800_000;

export function emptyStores() {
  return { table: createMemoryTable(), objects: createMemoryObjects() };
}

export type Stores = ReturnType<typeof emptyStores>;

export async function copyStores({ table, objects }: Stores): Promise<Stores> {
  const copy = emptyStores();
  for (const item of table.items()) await copy.table.put({ item }, 'repair');
  for (const name of objects.names()) await copy.objects.put(name, await objects.get(name));
  return copy;
}

/** An instance with empty caches. */
export function openApi(aws: Stores, pushInvocations?: number): LocalApi {
  const openStore: ApiOptions['openStore'] = (kind, parts) =>
    openStoreInMemory(kind, { ...parts, pushInvocations });
  return createApi({ store: 'aws', aws, openStore, startMs: COPY_START_MS });
}

/** Appends packed segments to the stream `s`. Each text starts with `label` and its number in this call. */
export async function addSegments(api: LocalApi, count: number, label = 'a'): Promise<void> {
  await api.call('PUT /v1/streams/s', { body: { segment_max_bytes: 500_000 } });
  for (let segment = 0; segment < count; segment++) {
    const messages = Array.from({ length: SEGMENT_MESSAGES }, (_, index) => ({
      text: `${label}${segment * SEGMENT_MESSAGES + index}`.padEnd(MESSAGE_BYTES),
    }));
    await api.call('POST /v1/streams/s/messages', { body: { messages } });
  }
  await pack(api);
}

export async function pack(api: LocalApi): Promise<void> {
  await api.clock.advance(60_000);
  await api.maintain();
}

/** `count` packed segments, and an active one of the same size. */
export async function packedStores(count: number): Promise<Stores> {
  const aws = emptyStores();
  const api = createApi({ store: 'aws', aws });
  await addSegments(api, count + 1);
  await api.close();
  return aws;
}
