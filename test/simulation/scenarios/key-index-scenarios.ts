/** Key indexes (PROTOCOL R40) are written, merged, lost and collected while keys are read and segments are dropped. */

import { offset } from '../../../lib/core/log/ids.ts';
import type { ChunkRange, ScannedChunks } from '../../../lib/ports/log-store.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { indexKeys } from '../../../lib/stores/aws/segments/index-keys.ts';
import { loadKeyIndexes, saveKeyIndexes } from '../../../lib/stores/aws/segments/key-index-list.ts';
import { keyIndexListKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { keyIndexName, parseSegmentObjectName } from '../../../lib/stores/format/object-key.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { decodeRecord } from '../../../lib/wire/record.ts';
import { VarintReader } from '../../../lib/wire/varint.ts';
import { STORM } from '../faults.ts';
import { publish } from '../oracle/check-outcomes.ts';
import { BODY_BYTES } from '../oracle/message-body.ts';
import { demand } from '../oracle/violation.ts';
import { watchedLog } from '../oracle/watched-log.ts';
import { deleteStream, trim } from './change-streams.ts';
import {
  collect,
  maintain,
  onStream,
  packAndCollect,
  packAnyway,
  seal,
  spill,
} from './maintain.ts';
import { collectNow, removeAllDropped } from './removal-steps.ts';
import type { Scenario } from './scenario.ts';
import type { Stage } from './stage.ts';

/** The first two have the same CRC-32. */
const KEYS = ['plumless', 'buckeroo', 'a', 'b', 'c', 'd'];
const NO_PARTS = { match: 'all', parts: [], matchUnfiltered: false } as const;
const WRITES = 6;
const STALE_MS_END = 1_500;
const PAGES_MAX = 6;
const PAGE_BYTES_END = 300;

const someKey = ({ chance }: Stage) => KEYS[chance.below(KEYS.length)];

async function write(stage: Stage): Promise<void> {
  const { chance, oracle } = stage;
  for (let writes = 0; writes < WRITES; writes++) {
    const keys = Array.from({ length: 1 + chance.below(2) }, () =>
      chance.percent(80) ? someKey(stage) : undefined,
    );
    const request = { stream: stage.stream(), count: keys.length, keys, timeMs: stage.nowMs() };
    await stage.call(({ log }) => publish(oracle, log, [request]));
  }
}

/** Segments are sometimes packed out of order, so that an unpacked one lies between pieces. */
async function grow(stage: Stage): Promise<void> {
  const steps = stage.chance.percent(30)
    ? [write, write, spill, seal, packAnyway, packAnyway]
    : [write, spill, seal, packAndCollect, packAndCollect];
  await inTurn(...steps)(stage);
}

/** Sometimes with a stale tail, or while the bucket takes the pieces for missing. */
async function index(stage: Stage): Promise<void> {
  const waitMs = stage.chance.percent(30) ? stage.chance.below(STALE_MS_END) : 0;
  const isBlind = stage.chance.percent(15);
  await onStream(stage, async ({ context }, stream) => {
    await context.clock.wait(waitMs, new AbortController().signal);
    const objects = isBlind
      ? { ...context.objects, getRange: async () => undefined }
      : context.objects;
    await indexKeys({ ...context, objects }, stream);
  });
}

async function loseIndexes(stage: Stage): Promise<void> {
  const at = stage.chance.below(3);
  await onStream(stage, async ({ context: { table, objects } }, { tail: { streamId } }) => {
    const lost = (await loadKeyIndexes(table, streamId)).indexes[at];
    if (lost !== undefined) await objects.deleteMany([keyIndexName(streamId, lost.ulid)]);
    else if (at === 2) await table.delete({ key: keyIndexListKey(streamId) }, 'hint');
  });
}

/** Keeps to one service, whose tail and list then lag behind. */
async function readKey(stage: Stage): Promise<void> {
  const { chance } = stage;
  const filter = { ...NO_PARTS, key: someKey(stage) };
  await stage.call(async ({ log, context }) => {
    const state = await log.tail(stage.stream());
    if (state === undefined) return;
    const { streamId, first, next: end } = state;
    let from = chance.percent(50) ? first : offset(first + chance.below(end - first + 1));
    for (let pages = 0; from < end && pages < PAGES_MAX; pages++) {
      const bytesMax = 1 + chance.below(PAGE_BYTES_END);
      const expectedBytes = chance.percent(50) ? undefined : 4 * bytesMax;
      const range = { streamId, from, end, bytesMax, expectedBytes };
      const scanned = await log.scanChunks(range, filter);
      checkMatches(stage, { ...range, key: filter.key }, scanned);
      from = scanned.end;
      await context.clock.wait(chance.below(500), new AbortController().signal);
    }
  });
}

/** A server, which merges none here, builds the indexes again. A key is read just after the second has left the list. */
async function readOverGap(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context }, stream) => {
    const { tail } = stream;
    await context.table.delete({ key: keyIndexListKey(tail.streamId) }, 'hint');
    for (let step = 0; step < 3; step++)
      await indexKeys({ ...context, maintainEveryMs: 1_000 }, stream);
    const list = await loadKeyIndexes(context.table, tail.streamId);
    if (list.indexes.length < 3) return;
    await saveKeyIndexes(context, list, list.indexes.toSpliced(1, 1));
    await readCold(stage, context, tail);
  });
}

/** The history is dropped and collected between the lookup in the index and the request for a block. */
async function readDuringDrop(stage: Stage): Promise<void> {
  await onStream(stage, async ({ log, context }, { tail }) => {
    async function dropAll() {
      await log.trim(tail.streamId, tail.next);
      const stream = await context.streams.loadById(tail.streamId);
      await removeAllDropped(context, stream);
      await collectNow(context, stream);
    }
    let dropping: Promise<void> | undefined;
    async function getRange(name, bytes) {
      if (parseSegmentObjectName(name)) dropping ??= dropAll();
      await dropping;
      return await context.objects.getRange(name, bytes);
    }
    await readCold(stage, { ...context, objects: { ...context.objects, getRange } }, tail);
    await dropping;
  });
}

async function readCold(stage: Stage, context, { streamId, first, next }): Promise<void> {
  const { log } = createAwsStore({ ...context, meter: createPrometheusMeter() });
  const key = someKey(stage);
  const range = { streamId, from: first, end: next, bytesMax: 1e3, expectedBytes: 1e6 };
  const scanned = await watchedLog(log, stage.oracle).scanChunks(range, { ...NO_PARTS, key });
  checkMatches(stage, { ...range, key }, scanned);
}

/** Even a dropped match must not be passed over, because the reader would not learn of the gap. */
function checkMatches(
  { oracle }: Stage,
  { streamId, from, key }: ChunkRange & { readonly key: string },
  { chunks, end }: ScannedChunks,
): void {
  const { messages } = oracle.stored.incarnation(streamId).log;
  for (const { call, append, index: at, offset: position } of messages.slice(from, end)) {
    const { records, count } = oracle.calls[call].appends[append].append.batch;
    const reader = new VarintReader(records);
    const stored = Array.from({ length: count }, () => decodeRecord(reader).key)[at];
    const isMatch = stored !== undefined && Buffer.from(stored).toString() === key;
    const isReturned = chunks.some(
      (one) => one.base <= position && position < one.base + one.count,
    );
    demand(isReturned || !isMatch, 'READER_SKIPPED_LIVE', () => `${position} from ${from}`);
  }
}

function inTurn(...steps: readonly ((stage: Stage) => Promise<void>)[]) {
  return async (stage: Stage) => {
    for (const step of steps) await step(stage);
  };
}

function sometimes(percent: number, step: (stage: Stage) => Promise<void>) {
  return async (stage: Stage) => {
    if (stage.chance.percent(percent)) await step(stage);
  };
}

const SETTINGS = {
  streams: 1,
  services: 3,
  faults: { ...STORM, stall: 1, unavailable: 0.2, lostRequest: 0.2, lostAnswer: 0.5, crash: 0.05 },
  settings: ({ chance }) => ({ segment_max_bytes: (4 + chance.below(12)) * BODY_BYTES }),
  pauseMsEnd: 400,
};

export const KEY_INDEX_SCENARIOS: readonly Scenario[] = [
  {
    ...SETTINGS,
    name: 'indexing',
    endsEarly: 10,
    cast: [
      {
        work: inTurn(
          grow,
          index,
          readKey,
          index,
          sometimes(20, readOverGap),
          sometimes(30, loseIndexes),
          sometimes(20, collect),
          readKey,
          sometimes(6, readDuringDrop),
        ),
        clients: 2,
        rounds: 8,
      },
    ],
  },
  {
    ...SETTINGS,
    name: 'indexing-tasks',
    endsEarly: 30,
    cast: [
      { work: inTurn(write, seal, maintain, readKey), clients: 2, rounds: 5 },
      { work: inTurn(write, index, loseIndexes, index, readKey), clients: 1, rounds: 5 },
      {
        work: inTurn(write, write, write, trim, sometimes(30, deleteStream)),
        clients: 1,
        rounds: 2,
      },
    ],
  },
];
