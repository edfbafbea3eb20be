/** Long reads and scans (PROTOCOL R8) meet late flushes, and packing and retention while they read ahead. */

import type { MessageFilter } from '../../../lib/core/filter/filter.ts';
import type { ChunkRange, ScannedChunks } from '../../../lib/ports/log-store.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { STORM } from '../faults.ts';
import { publish } from '../oracle/check-outcomes.ts';
import { VALUE_HEADER } from '../oracle/message-body.ts';
import { demand } from '../oracle/violation.ts';
import { watchedLog } from '../oracle/watched-log.ts';
import { longSegments, trim } from './change-streams.ts';
import { collect, maintain, onStream, packAndCollect, remove, seal } from './maintain.ts';
import { collectNow, removeAllDropped } from './removal-steps.ts';
import type { Scenario } from './scenario.ts';
import type { Stage } from './stage.ts';

const WRITES = 8;
const PAGES_MAX = 4;
const PAGE_BYTES_END = 600;
const RARE: MessageFilter = {
  match: 'all',
  parts: [{ kind: 'header', name: VALUE_HEADER, texts: ['rare'] }],
  matchUnfiltered: false,
};

/** Only `maintain` flushes, so most flushes are late. */
async function grow(stage: Stage): Promise<void> {
  const { chance, oracle } = stage;
  for (let writes = 0; writes < WRITES; writes++) {
    const values = [chance.percent(20) ? 'rare' : undefined];
    const request = { stream: stage.stream(), count: 1, values, timeMs: stage.nowMs() };
    await stage.call(({ log }) => publish(oracle, log, [request]));
  }
  await seal(stage);
  await (chance.percent(30) ? maintain(stage) : packAndCollect(stage));
}

/** Keeps to one service, whose caches then lag behind. A rival changes the history during its pages. */
async function replay(stage: Stage): Promise<void> {
  const { chance } = stage;
  const rival = chance.percent(30) ? drop : packAndCollect;
  stage.client(() => rival(stage));
  await stage.call(async ({ log, context }) => {
    const state = await log.tail(stage.stream());
    if (state === undefined) return;
    const { streamId, first, next: end } = state;
    for (let from = first, pages = 0; from < end && pages < PAGES_MAX; pages++) {
      const bytesMax = 1 + chance.below(PAGE_BYTES_END);
      const range = { streamId, from, end, bytesMax, expectedBytes: chance.below(4) * bytesMax };
      if (chance.percent(30)) await log.readChunks(range);
      const scanned = await log.scanChunks(range, RARE);
      checkMatches(stage, range, scanned);
      from = scanned.end;
      await context.clock.wait(chance.below(1_000), new AbortController().signal);
    }
  });
}

/** A scan with empty caches, whose later requests arrive after its pieces have been deleted. One may fail. */
async function scanDuringDrop(stage: Stage): Promise<void> {
  const dropsAt = stage.chance.below(4);
  const failsAt = stage.chance.percent(50) ? 1 : undefined;
  let requests = 0;
  await onStream(stage, async ({ log, context }, { tail: { streamId, first, next } }) => {
    async function dropAll() {
      await log.trim(streamId, next);
      const stream = await context.streams.loadById(streamId);
      await removeAllDropped(context, stream);
      await collectNow(context, stream);
    }
    let dropping: Promise<void> | undefined;
    async function getRange(name, bytes) {
      const request = requests++;
      if (request === failsAt) throw unavailableError('the bucket is unavailable');
      if (request === dropsAt) dropping = dropAll();
      await dropping;
      return await context.objects.getRange(name, bytes);
    }
    const objects = { ...context.objects, getRange };
    const cold = createAwsStore({ ...context, objects, meter: createPrometheusMeter() });
    const range = { streamId, from: first, end: next, bytesMax: 1e3, expectedBytes: 1e6 };
    checkMatches(stage, range, await watchedLog(cold.log, stage.oracle).scanChunks(range, RARE));
    await dropping;
  });
}

async function drop(stage: Stage): Promise<void> {
  for (const step of [trim, remove, collect]) await step(stage);
}

/** Even a dropped match must not be passed over, because the reader would not learn of the gap. */
function checkMatches({ oracle }: Stage, range: ChunkRange, { chunks, end }: ScannedChunks): void {
  const { messages } = oracle.stored.incarnation(range.streamId).log;
  for (const { call, append, offset } of messages.slice(range.from, end)) {
    const { batch } = oracle.calls[call].appends[append].append;
    const isRare = Buffer.from(batch.records).includes('rare');
    const isReturned = chunks.some(({ base }) => base === offset);
    demand(isReturned || !isRare, 'READER_SKIPPED_LIVE', () => `${offset} from ${range.from}`);
  }
}

export const REPLAY_SCENARIO: Scenario = {
  name: 'replaying',
  streams: 1,
  services: 3,
  faults: { ...STORM, stall: 3, unavailable: 1, lostRequest: 1, lostAnswer: 1, crash: 0.1 },
  settings: (stage) => ({ ...longSegments(stage), storage_class: 'express' }),
  pauseMsEnd: 500,
  cast: [
    {
      async work(stage) {
        for (const step of [grow, replay, replay]) await step(stage);
        if (stage.chance.percent(30)) await scanDuringDrop(stage);
      },
      clients: 3,
      rounds: 4,
    },
  ],
};
