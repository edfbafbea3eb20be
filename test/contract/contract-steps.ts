/** Helpers shared by the parts of the contract. */
import type { StreamId } from '../../lib/core/log/ids.ts';
import type { StreamSettings } from '../../lib/core/log/settings.ts';
import type { Append, Batch, StoredChunk } from '../../lib/ports/log-store.ts';
import { decodeRecord } from '../../lib/wire/record.ts';
import { VarintReader } from '../../lib/wire/varint.ts';
import { at, batchOf, idOf, streamName } from '../support/batches.ts';
import type { Ports, StoreUnderTest } from './store-under-test.ts';

/** Access to the current test's store. */
export interface Subject {
  ports(): StoreUnderTest;
  restart(): Promise<void>;
  /** Runs any maintenance that is due. */
  maintain(): Promise<void>;
}

export const STREAM = streamName('s');
export const STREAM_ID = idOf(1);

export async function createStream({ catalog }: Ports, settings: StreamSettings = {}) {
  const entry = { name: STREAM, streamId: STREAM_ID, settings, createdMs: 1_000 };
  return await catalog.create(entry);
}

/** An append to {@link STREAM} of one message for each body. */
export function append(
  bodies: readonly string[] | Batch,
  rest: Omit<Partial<Append>, 'batch'> = {},
): Append {
  const batch = 'records' in bodies ? bodies : batchOf(...bodies);
  return { stream: STREAM, timeMs: 1_000, batch, ...rest };
}

/** Commits each append separately, so that each becomes its own chunk. */
export async function publish({ log }: Ports, ...appends: readonly Append[]) {
  const outcomes = [];
  for (const one of appends) outcomes.push(...(await log.commit([one])));
  return outcomes;
}

/** Reads up to the largest possible offset, which no store has cached. */
export async function readAll({ log }: Ports, streamId: StreamId = STREAM_ID, from = 0) {
  const end = at(Number.MAX_SAFE_INTEGER);
  return await log.readChunks({ streamId, from: at(from), end, bytesMax: end });
}

/** Reads a range of {@link STREAM} after reading its tail, as readers do. */
export async function readRange(
  { log }: Ports,
  range: { readonly from: number; readonly end: number; readonly bytesMax: number },
) {
  await log.tail(STREAM);
  const { from, end, bytesMax } = range;
  return await log.readChunks({ streamId: STREAM_ID, from: at(from), end: at(end), bytesMax });
}

export function bodiesOf(chunks: readonly StoredChunk[]): string[] {
  return chunks.flatMap(({ records, count }) => {
    const reader = new VarintReader(records);
    return Array.from({ length: count }, () => Buffer.from(decodeRecord(reader).body).toString());
  });
}

/** A chunk's position and time, without its records. */
export function placeOf({ base, count, timeMs }: StoredChunk) {
  return { base, count, timeMs };
}
