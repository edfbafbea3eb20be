/**
 * A stage whose instances also pay CPU time for the items that they read and the bytes that they pack. Each ref of a busy
 * stream costs the time, the money and the room in a page or a piece of `weight` publishes.
 */

import { elapsedMs } from '../../../lib/cli/cost/function-cpu.ts';
import { AWS_PRICES } from '../../../lib/cli/cost/prices.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { DRAFT_OBJECTS_MIN } from '../../../lib/stores/aws/segments/draft-schedule.ts';
import { PACKING_LIMITS } from '../../../lib/stores/aws/segments/pack-segment.ts';
import { encodeChunkObject } from '../../../lib/stores/format/chunk-object.ts';
import { parseSegmentObjectName } from '../../../lib/stores/format/object-key.ts';
import { createQueue } from './instance-cpu.ts';
import { createStage } from './stage.ts';

/** The first two were measured through the SDK, and the others are assumed. */
const CPU_MS = { ref: 0.02, packedMib: 28, item: 0.03, builtEvent: 0.01 };
const MIB = 1024 * 1024;
const UPLOADED_BYTES_PER_MS = 75_000;
const S3_DELETES_PER_MS = 3.5;
const NAMES_PER_PAGE = 1_000;
const INDEX_ITEMS_PER_PAGE = 2_100;
const REFS_PER_READ_UNIT = 130;
const DELETES_PER_CALL = 25;

const EVENT = { body: Buffer.from('event'), key: Buffer.from('key'), contentType: 'text/plain' };
const CHUNK = encodeChunkObject([{ ...encodeBatch([EVENT], true), timeMs: 1_800_000_000_000 }]);

/** `bytes` is the size of one publish to a busy stream. */
export function createScaledStage(seed: number, { weight = 1, bytes = 275, ...options } = {}) {
  const busyStreams = new Map();
  /** The requests and units that the scaled calls stand for, beyond their own. */
  const extra = { gets: 0, readUnits: 0, writeUnits: 0 };
  const { pieceObjectsMax, pieceBytes } = PACKING_LIMITS;
  const scaledMax = Math.ceil(Math.min(pieceObjectsMax, pieceBytes / bytes) / weight);
  // The limit applies to ordinary streams too, which would otherwise get no drafts.
  const perPiece = Math.max(scaledMax, DRAFT_OBJECTS_MIN);
  function withCpu(time, stores, { callMs, memoryMb }) {
    const cpu = createQueue(time);
    const compute = (ms: number) => cpu(elapsedMs(ms, memoryMb));
    const model = { ...time, compute, callMs, weight, bytes, busyStreams, extra };
    return {
      ...stores,
      packing: { ...PACKING_LIMITS, pieceObjectsMax: perPiece },
      table: scaledTable(stores.table, model),
      objects: scaledObjects(stores.objects, model),
    };
  }
  const stage = createStage(seed, { ...options, withCpu });
  /** For requests and the compute of all functions but the API. */
  function dollars() {
    const { get, put, list } = stage.objects.calls;
    return (
      stage.gibSeconds() * AWS_PRICES.lambdaGibSecond +
      stage.account.invocations.assist * AWS_PRICES.lambdaRequest +
      (get + extra.gets) * AWS_PRICES.s3Get +
      (put + list) * AWS_PRICES.s3Put +
      (stage.totals.write + extra.writeUnits) * AWS_PRICES.writeUnit +
      (stage.totals.read + extra.readUnits) * AWS_PRICES.readUnit
    );
  }
  return { ...stage, scale: { weight, bytes }, busyStreams, dollars };
}

function charged(port, { compute, callMs }) {
  const calls = Object.keys(port).map((name) => [
    name,
    (...given) => compute(callMs).then(() => port[name](...given)),
  ]);
  return Object.fromEntries(calls);
}

function scaledTable(plain, model) {
  const { compute, sleep, callMs, busyStreams, extra } = model;
  const table = charged(plain, model);
  const weightOf = (k: string) => (k[0] === 'I' && busyStreams.has(k.slice(1)) ? model.weight : 1);
  return {
    ...table,
    async query(request) {
      const { k, limit = INDEX_ITEMS_PER_PAGE } = request;
      const weight = limit === 1 ? 1 : weightOf(k);
      const page = await table.query(
        weight > 1 ? { ...request, limit: Math.ceil(limit / weight) } : request,
      );
      const refs = k[0] === 'I' ? page.items.reduce((sum, { r }) => sum + r.L.length, 0) : 0;
      extra.readUnits += (refs * (weight - 1)) / REFS_PER_READ_UNIT;
      if (refs > 0) await compute(refs * weight * CPU_MS.ref);
      else if (page.items.length > 2) await compute(page.items.length * CPU_MS.item);
      return page;
    },
    async deleteMany(keys) {
      for (let at = 0; at < keys.length; at += DELETES_PER_CALL)
        await table.deleteMany(keys.slice(at, at + DELETES_PER_CALL));
      const further = keys.reduce((sum, { k }) => sum + weightOf(k) - 1, 0);
      extra.writeUnits += further;
      // A partition takes one write a millisecond.
      if (further > 0)
        await Promise.all([sleep(further), compute((callMs * further) / DELETES_PER_CALL)]);
    },
  };
}

function scaledObjects(plain, model) {
  const { compute, sleep, callMs, weight, bytes, busyStreams, extra } = model;
  const objects = charged(plain, model);
  const streamOf = (name: string) => busyStreams.get(/[0-9a-f]{32}/.exec(name)?.[0]);
  const ownerOfChunk = (name: string) => name.includes('/c/') && streamOf(name);
  /** Scaled GETs take the CPU one at a time, so that another call waits about as long as behind a window of real ones. */
  let lastGet = Promise.resolve();
  return {
    ...objects,
    async get(name) {
      const stream = ownerOfChunk(name);
      if (!stream) return await objects.get(name);
      extra.gets += weight - 1;
      lastGet = lastGet.then(() => compute(weight * (callMs + (CPU_MS.packedMib * bytes) / MIB)));
      await lastGet;
      await plain.get(name);
      return stream.deleted.has(stream.offsetOf(name)) ? undefined : CHUNK;
    },
    async put(name, body) {
      const piece = streamOf(name) && parseSegmentObjectName(name);
      if (piece) {
        const events = (piece.end - piece.first) * weight;
        await compute(events * CPU_MS.builtEvent);
        await sleep((events * bytes) / UPLOADED_BYTES_PER_MS);
      }
      await objects.put(name, body);
    },
    async list(query) {
      const found = await objects.list(query);
      const stream = ownerOfChunk(query.prefix);
      if (!stream) return found;
      const length = Math.floor(NAMES_PER_PAGE / weight);
      const names = stream.namesAfter(query.page).take(length).toArray();
      await compute(names.length * weight * CPU_MS.item);
      return { names, ...(names.length === length && { next: names.at(-1) }) };
    },
    async deleteMany(names) {
      const stream = ownerOfChunk(names[0] ?? '');
      if (!stream) return await objects.deleteMany(names);
      await compute(callMs);
      await sleep((names.length * weight) / S3_DELETES_PER_MS);
      for (const name of names) stream.deleted.add(stream.offsetOf(name));
    },
  };
}
