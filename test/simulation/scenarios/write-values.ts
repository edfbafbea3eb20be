/** Publishers that draw from a few deduplication values or idempotency keys, so that each is sent concurrently and repeatedly. */

import type { StreamSettings } from '../../../lib/core/log/settings.ts';
import { TTL_ATTRIBUTE } from '../../../lib/stores/aws/shared/table-key.ts';
import { journalEnd } from '../../../lib/stores/aws/values/journal.ts';
import { spillJournal } from '../../../lib/stores/aws/values/spill-journal.ts';
import { publish } from '../oracle/check-outcomes.ts';
import { VALUE_HEADER } from '../oracle/message-body.ts';
import type { Request } from '../oracle/oracle.ts';
import { saveSettings } from './change-streams.ts';
import { onStream } from './maintain.ts';
import type { Stage } from './stage.ts';

const VALUES = 'ABCDEFGH';
const COUNT_END = 3;
/** With small limits, a commit checks this many keys, and its spill counts as that of a batch. */
const BATCH_KEYS = 5;
const BATCH_KEYS_END = 40;
const TOGETHER_END = 3;
const REPEATS_END = 3;
/** With small limits the tail keeps three. */
const SIZES = [2, 3, 4, 6];

const WINDOWS_MS = [1_000, 3_000, 86_400_000];
const LATE_MS_END = 3_000;
const TTL_PAUSE_MS_END = 3 * 3_600_000;

export const writeValues = (stage: Stage) => write(stage, request, 'call');
export const writeKeys = (stage: Stage) => write(stage, keyedRequest, 'call');
/** None of these is refused. */
export const writeRepeats = (stage: Stage) => write(stage, repeatingRequest, 'call');
export const writeBatches = (stage: Stage) => write(stage, keyedBatch, 'call');
/** These stall between their reads and their commit. */
export const writeValuesSlowly = (stage: Stage) => write(stage, request, 'callSlow');
export const writeKeysSlowly = (stage: Stage) => write(stage, keyedRequest, 'callSlow');

async function write(stage: Stage, draw, call): Promise<void> {
  const { chance, oracle } = stage;
  const together = chance.percent(25) ? 1 + chance.below(TOGETHER_END) : 1;
  const wanted = Array.from({ length: together }, () => draw(stage));
  for (let repeats = 1 + chance.below(REPEATS_END); repeats > 0; repeats--) {
    const requests = wanted.map((one) => ({ ...one, timeMs: stage.nowMs() }));
    await stage[call](({ log }) => publish(oracle, log, requests));
    await stage.pause(chance.below(200));
  }
}

function request(stage: Stage): Request {
  const { chance } = stage;
  const count = 1 + chance.below(COUNT_END);
  const values = Array.from({ length: count }, () =>
    chance.percent(85) ? VALUES[chance.below(VALUES.length)] : undefined,
  );
  return { stream: stage.stream(), count, values, timeMs: stage.nowMs() };
}

function repeatingRequest(stage: Stage, digestOf = () => 0): Request {
  const { values, ...rest } = request(stage);
  const keys = values.flatMap((key, index) =>
    key === undefined ? [] : { index, key, digest: digestOf() },
  );
  const isWhole = keys.length === 0 || stage.chance.percent(20);
  const idempotency = isWhole
    ? { kind: 'request', key: keys[0]?.key ?? 'A', digest: digestOf() }
    : { kind: 'messages', keys };
  return { ...rest, idempotency };
}

/** Some messages differ from the others with their key. */
function keyedRequest(stage: Stage): Request {
  const { chance } = stage;
  const { idempotency, ...rest } = repeatingRequest(stage, () => (chance.percent(15) ? 1 : 0));
  const onReuse = chance.percent(30) ? 'keep_first' : undefined;
  return { ...rest, idempotency: { ...idempotency, onReuse } };
}

/** At first most keys are new, so that spills overlap. Later batches repeat the keys of those spills. */
function keyedBatch(stage: Stage): Request {
  const first = stage.chance.below(BATCH_KEYS_END);
  const keys = Array.from({ length: BATCH_KEYS }, (_, index) => ({
    index,
    key: `${first + index}`,
    digest: first + index,
  }));
  const idempotency = { kind: 'messages', keys };
  return { stream: stage.stream(), count: BATCH_KEYS, idempotency, timeMs: stage.nowMs() };
}

export function someWindow({ chance }: Stage): StreamSettings {
  return { idempotency_window: WINDOWS_MS[chance.below(WINDOWS_MS.length)] };
}

export async function changeWindow(stage: Stage): Promise<void> {
  await saveSettings(stage, someWindow(stage));
}

/** Uses a tail that may be stale. */
export async function spillEntries(stage: Stage): Promise<void> {
  const waitMs = stage.chance.percent(50) ? 0 : stage.chance.below(LATE_MS_END);
  await onStream(stage, async ({ context }, stream) => {
    await context.clock.wait(waitMs, new AbortController().signal);
    await spillJournal(context, stream, { end: journalEnd(stream.tail.journal) });
  });
}

/** DynamoDB's time to live, and a publisher that returns after it. */
export async function expireItems(stage: Stage): Promise<void> {
  const { table } = stage.world;
  await stage.pause(stage.chance.below(TTL_PAUSE_MS_END));
  const isExpired = (item) => 1_000 * Number(item[TTL_ATTRIBUTE]?.N) < stage.nowMs();
  const keys = table
    .items()
    .flatMap((item) => (isExpired(item) ? { k: item.k.S, s: item.s.S } : []));
  await table.deleteMany(keys);
  await writeKeys(stage);
}

export function someCache({ chance }: Stage): StreamSettings {
  const cache_size = SIZES[chance.below(SIZES.length)] ?? 1;
  return { deduplication: { header: VALUE_HEADER, cache_size, cache_ttl: null } };
}

export async function changeCache(stage: Stage): Promise<void> {
  await saveSettings(stage, someCache(stage));
}
