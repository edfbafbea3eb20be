/**
 * A restored table may contain only part of a recent transaction. This repairs the metadata that would block
 * sealing, retention, delivery or a stream's name, and deletes no readable messages. No other process may write to the
 * table meanwhile.
 */

import type { AwsContext } from '../aws-context.ts';
import { repairBulks } from '../delayed/bulk-item.ts';
import { createAwsPush } from '../push/aws-push.ts';
import { wakeRunner } from '../push/wake-runner.ts';
import { repairSchedules } from '../schedules/aws-schedules.ts';
import { withRef } from '../segments/seal-segments.ts';
import { encodeSegment, type SegmentSpan } from '../segments/segment-item.ts';
import { segmentHolding } from '../segments/stream-segments.ts';
import { numberOf, numberValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import {
  controlKey,
  REGISTRY,
  registryKey,
  settingsKey,
  TOMBSTONES,
  tailKey,
  tombstoneKey,
} from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { decodeRegistryEntry, listedSteps, type RegistryEntry } from '../streams/create-stream.ts';
import { indexRefs } from '../streams/stream-index.ts';
import { streamIdOf } from '../streams/stream-loader.ts';
import { decodeTail, type Tail } from '../streams/tail-item.ts';
import { repairGroups } from './repair-groups.ts';
import { decodeTombstone } from './sweep-streams.ts';

/** Yields a description of each repair. */
export async function* repairTable(context: AwsContext): AsyncGenerator<string> {
  const { table, streams } = context;
  for await (const item of queryAll(table, { k: REGISTRY })) {
    const entry = decodeRegistryEntry(item);
    for await (const repair of repairStream(table, entry))
      yield `stream ${JSON.stringify(entry.name)}: ${repair}`;
    await wakeTargets(context, entry);
  }
  for await (const item of queryAll(table, { k: TOMBSTONES })) {
    const { streamId, deletedMs } = decodeTombstone(item);
    const stream = await streams.loadById(streamId);
    if (stream === undefined) continue;
    await putMissingItems(table, { name: stream.name, streamId, createdMs: deletedMs });
    await table.delete({ key: tombstoneKey(streamId) }, 'repair');
    yield `stream ${JSON.stringify(stream.name)}: removed its tombstone; delete the stream again if that was intended`;
  }
  yield* repairBulks(table);
  yield* repairSchedules(table);
}

async function* repairStream(table: Table, entry: RegistryEntry): AsyncGenerator<string> {
  const { name, streamId } = entry;
  const tail = await table.get(tailKey(name));
  if (tail === undefined || streamIdOf(tail) !== streamId) {
    await table.delete({ key: registryKey(name) }, 'repair');
    yield 'removed its registry entry, because the stream does not exist';
  } else if ((await table.getMany([controlKey(streamId), settingsKey(streamId)])).length < 2) {
    await putMissingItems(table, entry);
    yield 'completed its creation; check its settings';
  } else {
    yield* repairSealing(table, decodeTail(tail));
    yield* repairGroups(table, streamId);
  }
}

/** The table may hold messages without their wake item (PROTOCOL R28). A spare one is harmless, so this is not reported. */
async function wakeTargets(context: AwsContext, { streamId }: RegistryEntry): Promise<void> {
  const stream = await context.streams.loadById(streamId);
  if (stream === undefined || stream.tail.groups === 0) return;
  const survey = await createAwsPush(context).survey(streamId, undefined);
  if (survey?.targets.length) await wakeRunner(context, stream);
}

async function putMissingItems(table: Table, entry: RegistryEntry): Promise<void> {
  for (const step of listedSteps({ ...entry, settings: {} })) {
    if (step.kind === 'put') await table.put(step, 'repair');
  }
}

/** Sealing writes the control item and the segment item (PROTOCOL R3). Either may be missing. */
async function* repairSealing(table: Table, { streamId, first }: Tail): AsyncGenerator<string> {
  const key = controlKey(streamId);
  const control = (await table.get(key)) ?? {};
  const end = numberOf(control, 'se');
  const ahead = await segmentHolding(table, streamId, end);
  if (ahead?.bytesThrough !== undefined) {
    const values = { ':end': numberValue(ahead.end), ':bytes': numberValue(ahead.bytesThrough) };
    await table.update({ key, update: 'SET #se = :end, #sy = :bytes', values }, 'repair');
    yield `completed sealing segment [${ahead.first}, ${ahead.end})`;
  }
  if (end <= first || (await segmentHolding(table, streamId, end - 1)) !== undefined) return;
  let span: SegmentSpan | undefined;
  for await (const ref of indexRefs(table, streamId, { from: 0, end })) {
    if (ref.opensSegment) span = withRef(undefined, ref);
    else span = span?.end === ref.base ? withRef(span, ref) : undefined;
  }
  // With a gap in the index there is nothing to rebuild from; the audit reports the hole.
  if (span?.end !== end) return;
  await table.put(
    { item: encodeSegment(streamId, { ...span, bytesThrough: numberOf(control, 'sy') }) },
    'repair',
  );
  yield `rebuilt segment [${span.first}, ${end}) from the index`;
}
