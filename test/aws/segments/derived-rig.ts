/** A stream on the AWS store in memory, with access to its drafts and key indexes. */

import { corruptError } from '../../../lib/ports/store-error.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { saveSkipped } from '../../../lib/stores/aws/read/skipped-ranges.ts';
import { loadDrafts } from '../../../lib/stores/aws/segments/draft-list.ts';
import { loadKeyIndexes } from '../../../lib/stores/aws/segments/key-index-list.ts';
import { keyIndexListKey } from '../../../lib/stores/aws/shared/table-key.ts';
import {
  keyIndexName,
  parseChunkObjectName,
  parseKeyIndexName,
  parseSegmentObjectName,
} from '../../../lib/stores/format/object-key.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createApi } from '../../support/api.ts';
import { all, clientOf } from '../../support/client/client-api.ts';
import { range } from '../../support/read/read-steps.ts';

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;

/** Like the S3 adapter, it takes an object that ends before a range for corrupt. */
function createObjects() {
  const objects = createMemoryObjects();
  const getRange = (name, bytes) =>
    objects.getRange(name, bytes).catch((error) => Promise.reject(corruptError(error.message)));
  return { ...objects, getRange };
}

export async function openStream(settings = {}, options = {}) {
  const aws = { table: createMemoryTable(), objects: createObjects() };
  const api = createApi({ store: 'aws', aws, ...options });
  const stream = clientOf(api).stream('s');
  const { stream_id: streamId } = await stream.declare(settings);
  const sent = [];
  /** On an instance with empty caches. */
  const coldClient = () =>
    clientOf(createApi({ store: 'aws', aws, startMs: api.clock.nowMs(), ...options }));
  const cold = () => coldClient().stream('s');
  const context = () =>
    createAwsContext({
      ...aws,
      clock: api.clock,
      random: createSystemRandom(),
      meter: createPrometheusMeter(),
      telemetry: api.http.telemetry,
    });
  async function publish(count, keysOf = (at) => [`k${at % 50}`]) {
    for (const at of range(0, count)) {
      const messages = keysOf(at).map((key, index) => ({ key, text: `${sent.length + index}` }));
      await stream.publish(messages);
      sent.push(...messages);
    }
  }
  return {
    ...aws,
    api,
    stream,
    streamId,
    sent,
    cold,
    coldClient,
    context,
    audit: () => createAwsAudit(context()),
    publish,
    /** Each publish opens a segment. The last one stays active. */
    async addSegments(count, keysOf = (at) => [`k${at}`, 'all']) {
      for (const at of range(0, count)) {
        await api.clock.advance(25 * HOUR_MS);
        await publish(1, () => keysOf(at));
      }
    },
    async pass(ms) {
      await api.clock.advance(ms);
      await api.maintain();
    },
    async costOfRead(selection = {}) {
      const before = aws.objects.calls.get;
      const texts = (await all(cold().read(selection))).map((one) => one.text());
      return { texts, gets: aws.objects.calls.get - before };
    },
    drafts: async () => (await loadDrafts(aws.table, streamId)).drafts,
    indexes: async () => (await loadKeyIndexes(aws.table, streamId)).indexes,
    indexObjects: () => aws.objects.names().filter(parseKeyIndexName),
    /** Drafts and pieces. */
    large: () => aws.objects.names().filter(parseSegmentObjectName),
  };
}

export const textsOf = (messages) => messages.map(({ text }) => text);

export const isBundle = (name) => parseChunkObjectName(name)?.bundled !== undefined;
export const bundlesIn = ({ objects }) => objects.names().filter(isBundle);

export async function rewrite(objects, name, change) {
  const stored = await objects.get(name);
  if (stored === undefined) return;
  await objects.deleteMany([name]);
  await objects.put(name, change(Uint8Array.from(stored)));
}

/** Flips the byte at this share of the object. */
export async function corrupt({ objects }, name, share) {
  await rewrite(objects, name, (bytes) => {
    bytes[Math.floor(share * (bytes.length - 1))] ^= 0xff;
    return bytes;
  });
}

export async function damageList(table, key) {
  const item = await table.get(key);
  if (item) await table.put({ item: { ...item, o: { L: [{ B: Uint8Array.of(1) }] } } }, 'hint');
}

export const INDEX_DAMAGE = {
  'a missing key index': (rig) => rig.objects.deleteMany(rig.indexObjects()),
  'a damaged head': (rig) => Promise.all(rig.indexObjects().map((name) => corrupt(rig, name, 1))),
  async 'damaged buckets'({ objects, indexes, streamId }) {
    for (const { ulid, indexStart } of await indexes()) {
      const name = keyIndexName(streamId, ulid);
      await rewrite(objects, name, (bytes) => bytes.fill(0xff, 0, indexStart));
    }
  },
  async 'a truncated key index'({ objects, indexObjects }) {
    for (const name of indexObjects()) await rewrite(objects, name, (bytes) => bytes.slice(0, 100));
  },
  'a missing list': ({ table, streamId }) =>
    table.delete({ key: keyIndexListKey(streamId) }, 'hint'),
  'a damaged list': ({ table, streamId }) => damageList(table, keyIndexListKey(streamId)),
};

/** As `varve audit --skip-damaged` does for the offsets in [first, end). */
export function acceptLoss({ objects, streamId }, first: number, end: number): Promise<void> {
  return saveSkipped(objects, streamId, { first, end, problem: 'missing' });
}
