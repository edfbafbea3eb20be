/** Builds histories of events with keys on the fleet model, without latency, and reads them as the client does. */

import { createCipheriv } from 'node:crypto';
import type { MessageFilter } from '../../../lib/core/filter/filter.ts';
import type { Components } from '../../../lib/services/components.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { readMessages } from '../../../lib/services/read/read-messages.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { PACKING_LIMITS } from '../../../lib/stores/aws/segments/pack-segment.ts';
import { DIGEST } from '../../support/batches.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { createFleet } from './fleet.ts';

const MIB = 1024 * 1024;
const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const KEYS = 100_000;
const BATCH = 256;
const { signal } = new AbortController();

const ANY: MessageFilter = { match: 'all', parts: [], matchUnfiltered: false };
export const FILTERS = {
  all: undefined,
  key: { ...ANY, key: 'k77' },
  '1%': { ...ANY, parts: [{ kind: 'value', value: 'v7' }] },
  /** Matches everything, so it searches every block even if that holds one event. */
  'no skips': ANY,
};

/** `noise` is the share of each body that does not compress. */
export function createHistory({
  seed,
  fleet = createFleet(seed),
  bytes = 256,
  noise = 0.3,
  streams = ['s'],
}) {
  const { table, objects } = fleet;
  const random = seededRandom(seed);
  const below = (end: number) => Math.floor(random() * end);
  const cipher = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
  const pool = cipher.update(Buffer.alloc(16 * MIB));
  const headers = Array.from({ length: 100 }, (_, value) =>
    Buffer.from(`{"x-stream-filter-value":"v${value}"}`),
  );
  /** The events that match each filter, in all streams. */
  const matches = { all: 0, key: 0, '1%': 0 };

  function event(key: string, counts = matches) {
    const body = Buffer.allocUnsafe(bytes).fill(32);
    const start = below(pool.length - bytes);
    pool.copy(body, 0, start, start + Math.floor(bytes * noise));
    const value = below(headers.length);
    counts.all++;
    if (key === FILTERS.key.key) counts.key++;
    if (value === 7) counts['1%']++;
    const contentType = 'application/octet-stream';
    return { body, contentType, key: Buffer.from(key), headers: headers[value] };
  }

  async function publish(api: Components, more = {}) {
    for (const stream of streams) {
      const batch = encodeBatch([event(`k${below(KEYS)}`)], true);
      await publishMessages(api, { stream, batch, ...more });
    }
  }

  /** Together they have each key once. Publishing them at random is much faster than encoding every event. */
  function encodeBatches() {
    return Array.from({ length: Math.ceil(KEYS / BATCH) }, (_, number) => {
      const counts = { all: 0, key: 0, '1%': 0 };
      const keys = Array.from({ length: BATCH }, (_key, at) => `k${number * BATCH + at}`);
      const events = keys.map((key) => event(key, counts));
      return { batch: encodeBatch(events, true), counts };
    });
  }

  async function declare() {
    for (const stream of streams) await declareStream(fleet.setUp, stream, {});
  }

  /** Makes everything so far due for packing. */
  async function seal() {
    await fleet.sleep(DAY_MS + 1);
    await publish(fleet.setUp);
    await fleet.sleep(MINUTE_MS);
  }

  /** Publishes 200 a second. An idempotency key on every 64th gives the index items of a key on each. */
  async function publishUnflushed(count: number, autoExpress: true | 'all') {
    const { components } = fleet.open({ table, objects, autoExpress });
    await declare();
    for (let at = 0; at < count; at++) {
      const idempotency = {
        kind: 'messages',
        keys: [{ index: 0, key: `event/${at}`, digest: DIGEST }],
      };
      await publish(components, at % 64 === 0 ? { idempotency } : {});
      if (at % 16 === 0) await fleet.sleep(80);
    }
    await fleet.sleep(3 * MINUTE_MS);
  }

  /** Also writes drafts. */
  async function flush() {
    await fleet.open({ table, objects }).store.maintenance.run(signal);
  }

  return {
    fleet,
    matches,
    seal,
    publishUnflushed,
    flush,
    async publishSingles(count: number, autoExpress: true | 'all') {
      await publishUnflushed(count, autoExpress);
      await flush();
    },
    /** Publishes batches, and packs them into pieces of the size that single events give. */
    async publishPacked(count: number) {
      const pieceObjectsMax = PACKING_LIMITS.pieceObjectsMax / BATCH;
      const packing = { ...PACKING_LIMITS, pieceObjectsMax };
      const { maintenance } = fleet.open({ table, objects, packing }).store;
      await declare();
      const batches = encodeBatches();
      for (let at = BATCH; at < count + BATCH; at += BATCH) {
        const { batch, counts } = batches[below(batches.length)];
        for (const name of Object.keys(counts)) matches[name] += counts[name];
        await publishMessages(fleet.setUp, { stream: streams[0], batch });
        if (at % (1_024 * BATCH) !== 0) continue;
        // Frees the memory of packed chunks.
        await fleet.sleep(120 * MINUTE_MS);
        await maintenance.run(signal);
      }
      await seal();
      await maintenance.run(signal);
    },
  };
}

/** Returns the number of events found. `respond` gets the bytes of each page. */
export async function readHistory(
  api: Components,
  { stream = 's', filter, respond = async (_bytes: number) => {} },
): Promise<number> {
  const filtering = filter && { filter, takeTurn: async () => {} };
  const read = { stream, limit: 10_000, bytesMax: MIB, waitMs: 0, filtering };
  let found = 0;
  for (let page = { next: 0 }; !page.upToDate;) {
    const position = { kind: 'offset', offset: page.next };
    page = await readMessages(api, { ...read, position }, signal);
    found += page.chunks.reduce((sum, { count }) => sum + count, 0);
    await respond(page.chunks.reduce((sum, { records }) => sum + records.length, 0));
  }
  return found;
}

export function requirePacked(items): void {
  const segments = items.filter(({ k }) => k.S.startsWith('G'));
  if (segments.length === 0 || segments.some(({ p }) => !p))
    throw new Error('a segment was not packed');
}
