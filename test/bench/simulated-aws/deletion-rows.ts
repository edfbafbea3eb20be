/** Deleted streams are reclaimed under S3's write limit, while another stream takes publishes. Each row has one seed. */

import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { deleteStream } from '../../../lib/services/streams/change-stream.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { streamPrefix } from '../../../lib/stores/format/object-key.ts';
import { batchOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';
import { sendAtRandom } from './arrivals.ts';
import { BENCH_SIZE } from './bench-size.ts';
import { percentiles } from './push-rows.ts';
import { createStage, type Stage } from './stage.ts';
import { type AdmissionRule, createWriteLimit } from './write-limit.ts';

const STREAMS = 32;
const OBJECTS_PER_STREAM = Math.ceil(20_000 * BENCH_SIZE);
const PUBLISHES_PER_SECOND = 2;
const SECONDS_MAX = 1_800;
const EMPTY = new Uint8Array();

export const DELETION_ROWS = Object.fromEntries(
  (['debt', 'strict', 'unlimited'] as const).map((rule) => [
    `deletion: ${STREAMS} streams of 20,000 objects, ${rule}`,
    ({ seed }) => measureDeletion(seed, rule),
  ]),
);

async function measureDeletion(seed: number, rule: AdmissionRule) {
  const { limitObjects, usage } = createWriteLimit(rule);
  const stage = createStage(seed, { limitObjects });
  const { clock, objects } = stage;
  await declareStream(stage.setUp, 'orders', {});
  const prefixes = new Set<string>();
  for (const at of range(0, STREAMS)) prefixes.add(await leaveDeletedStream(stage, `old-${at}`));
  const reclaimed = new AbortController();
  const progress = { left: STREAMS * OBJECTS_PER_STREAM, firstMs: 0 };
  const prefixLength = prefixes.values().next().value.length;
  objects.watch(({ name }) => {
    if (!prefixes.has(name.slice(0, prefixLength))) return;
    progress.firstMs ||= clock.elapsedMs();
    if (--progress.left === 0) reclaimed.abort();
  });
  const { signal } = reclaimed;
  const results = await stage.run(
    sendAtRandom(stage, { rate: PUBLISHES_PER_SECOND, seconds: SECONDS_MAX, seed, signal }, () =>
      stage.request((api) => publishMessages(api, { stream: 'orders', batch: batchOf('order') })),
    ),
  );
  const acks = results.filter((ms) => ms !== undefined);
  return {
    'deleting s': (clock.elapsedMs() - progress.firstMs) / 1_000,
    'objects left': progress.left,
    'offered keys': usage.offeredKeys,
    'throttled requests': usage.refusedRequests,
    publishes: results.length,
    'refused publishes': results.length - acks.length,
    ...percentiles('ack', acks),
    'logged errors': stage.figures()['logged errors'],
  };
}

/** Returns the prefix of its objects. */
async function leaveDeletedStream({ setUp, objects }: Stage, name: string): Promise<string> {
  await declareStream(setUp, name, {});
  const prefix = streamPrefix((await setUp.log.tail(name)).streamId);
  for (const at of range(0, OBJECTS_PER_STREAM))
    await objects.put(`${prefix}c/${`${at}`.padStart(26, '0')}`, EMPTY);
  await deleteStream(setUp, name, {});
  return prefix;
}
