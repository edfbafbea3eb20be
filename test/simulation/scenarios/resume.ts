/** Readers that continue by cursor, and consumers that commit with a generation and a selection (SPEC O28, C14, C15). */
import { readerGeneration } from '../../../lib/core/consumers/stored-offset.ts';
import { offset, type StreamName } from '../../../lib/core/log/ids.ts';
import type { Source } from '../../../lib/core/log/source-id.ts';
import type { StreamState } from '../../../lib/core/log/stream-state.ts';
import type { LogStore } from '../../../lib/ports/log-store.ts';
import { acknowledge } from '../../../lib/services/consumers/commit-offset.ts';
import { readPage } from '../../../lib/services/read/read-page.ts';
import { findMissedRestore } from '../../../lib/services/streams/missed-restore.ts';
import { consumerName } from '../../support/batches.ts';
import { CHECKED } from '../oracle/offset-calls.ts';
import { demand } from '../oracle/violation.ts';
import type { Stage } from './stage.ts';

const PAGES_MAX = 6;
const NAMES_END = 2;
const SELECTIONS_END = 2;
const LOST_MESSAGES_END = 8;
const AWAY_MS_END = 4_000;
const BYTES_MAX = 1_000_000;
const { signal } = new AbortController();

function sourceOf({ streamId, timeMs }: StreamState): Source {
  return { streamId, restores: [], timeMs };
}

function pageAt(
  log: LogStore,
  stream: StreamName,
  place: { state: StreamState; from: number; limit: number },
) {
  const { state, from, limit } = place;
  const bounds = { limit, bytesMax: BYTES_MAX, firstBytesMax: BYTES_MAX };
  return readPage(log, { stream, streamId: state.streamId, from: offset(from), ...bounds });
}

/** Nothing is restored here, so no cursor may go back, whichever instance gave it. */
export async function readByCursor(stage: Stage): Promise<void> {
  const stream = stage.stream();
  let cursor: { next: number; source: Source | undefined } = { next: 0, source: undefined };
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const [given, limit] = [cursor, 1 + stage.chance.below(10)];
    const heard = await stage.call(async ({ log, process: { clock } }) => {
      await clock.wait(pages * 200, signal);
      const state = await log.tail(stream);
      if (state === undefined) return given;
      const missed = await findMissedRestore(log, state, { stream, ...given });
      demand(missed === undefined, 'CURSOR_WENT_BACK', () => `${given.next} to ${missed?.point}`);
      const page = await pageAt(log, stream, { state, from: given.next, limit });
      return { next: page.next, source: sourceOf(page.state) };
    });
    if (heard.kind === 'answer') cursor = heard.result;
  }
}

/**
 * Takes the stream as it is now for an unmarked copy, whose original had some more messages of the newest timestamp.
 * The cursor after those must later go back to the first message that its timestamp does not cover.
 */
export async function resumeOnCopy(stage: Stage): Promise<void> {
  const { chance } = stage;
  const stream = stage.stream();
  const heard = await stage.call(({ log }) => log.tail(stream));
  if (heard.kind !== 'answer' || heard.result === undefined) return;
  const copied = heard.result;
  const next = copied.next + 1 + chance.below(LOST_MESSAGES_END);
  const awayMs = chance.below(AWAY_MS_END);
  await stage.call(async ({ log, process: { clock } }) => {
    await clock.wait(awayMs, signal);
    const state = await log.tail(stream);
    if (state === undefined) return;
    const missed = await findMissedRestore(log, state, { stream, next, source: sourceOf(copied) });
    const point = missed?.point ?? next;
    const what = () => `the cursor at ${next} of a copy at ${copied.next} continued at ${point}`;
    // Nothing tells whether the last trimmed message was a new one.
    const lowest = state.first === copied.next ? copied.next - 1 : copied.next;
    demand(point >= lowest, 'CURSOR_WENT_BACK', what);
    demand(point <= state.next, 'CURSOR_SKIPPED', what);
    const passed = await pageAt(log, stream, {
      state,
      from: copied.next,
      limit: LOST_MESSAGES_END,
    });
    const isSkipped = passed.chunks.some(
      ({ base, timeMs }) => base < point && timeMs > copied.timeMs,
    );
    demand(!isSkipped, 'CURSOR_SKIPPED', what);
  });
}

/** Reads the stored offset on one instance, and commits on another. Some commits lack the generation. */
export async function commitSelection(stage: Stage): Promise<void> {
  const { chance } = stage;
  const [stream, name] = [stage.stream(), someName(stage)];
  const heard = await stage.call(async ({ log, consumers }) => {
    const state = await log.tail(stream);
    return state && { state, stored: await consumers.load(state.streamId, name) };
  });
  if (heard.kind !== 'answer' || heard.result === undefined) return;
  const { state, stored } = heard.result;
  const next = Math.min((stored?.next ?? 0) + 1 + chance.below(3), state.next);
  const commit = {
    next,
    source: sourceOf(state),
    generation: stored && chance.percent(70) ? readerGeneration(stored) : undefined,
    selection: chance.below(SELECTIONS_END),
    input: { field: 'through', value: next },
  };
  await stage.call(async (service) => {
    const metrics = { storedOffsets: { add() {} } };
    await acknowledge(
      { ...service, clock: service.process.clock, metrics },
      { stream, name, commit },
    );
  });
}

export async function seek(stage: Stage): Promise<void> {
  const [stream, name, share] = [stage.stream(), someName(stage), stage.chance.below(101)];
  await stage.call(async ({ log, consumers, process: { clock } }) => {
    const state = await log.tail(stream);
    if (state === undefined) return;
    const next = offset(Math.floor((state.next * share) / 100));
    await consumers.save(state.streamId, name, { kind: 'set', next, nowMs: clock.nowMs() });
  });
}

function someName({ chance }: Stage) {
  return consumerName(`${CHECKED}${chance.below(NAMES_END)}`);
}
