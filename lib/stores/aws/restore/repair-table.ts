/**
 * A restored table may contain only part of a recent transaction. This makes its items agree, and records the restore
 * in every stream (PROTOCOL R36). It can be interrupted and repeated. No other process may write to the table meanwhile.
 */

import type { StreamId } from '../../../core/log/ids.ts';
import { withRestore } from '../../../core/log/restores.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { loadCounter } from '../consumers/consumer-counter.ts';
import { scheduleExpiry } from '../expiry/record-activity.ts';
import { bumpGroupsVersion } from '../groups/group-step.ts';
import { createAwsPush } from '../push/aws-push.ts';
import { wakeRunner } from '../push/wake-runner.ts';
import { repairSchedules } from '../schedules/aws-schedules.ts';
import { withRef } from '../segments/seal-segments.ts';
import { encodeSegment, type SegmentSpan } from '../segments/segment-item.ts';
import { segmentHolding } from '../segments/stream-segments.ts';
import { numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import {
  CONSUMER_PREFIX,
  consumerCounterKey,
  consumerPartition,
  controlKey,
  draftListKey,
  EXCHANGES,
  groupListPartition,
  keyIndexListKey,
  REGISTRY,
  SUPER_STREAMS,
  settingsKey,
} from '../shared/table-key.ts';
import { readLayout } from '../shared/table-layout.ts';
import { queryAll } from '../shared/table-reads.ts';
import { indexRefs } from '../streams/stream-index.ts';
import { type CachedStream, streamIdOf } from '../streams/stream-loader.ts';
import type { Tail } from '../streams/tail-item.ts';
import { sweepSuperStream } from '../super-streams/remove-super-stream.ts';
import { repairBulks } from './repair-bulks.ts';
import { repairGroups } from './repair-groups.ts';
import { repairNames } from './repair-names.ts';
import { noteEnd, noteProblem, noteStart } from './repair-notes.ts';
import {
  type RepairContext,
  repairDelayedPublish,
  repairReleases,
  repairRoutingRecords,
} from './repair-publishes.ts';
import { isSameSurvey, surveyTable, type TableSurvey } from './survey-table.ts';

export interface RepairSteps {
  /** Runs once the table is known to be idle, before any resource is repaired. */
  prepare?(survey: TableSurvey): AsyncIterable<string>;
  progress?(text: string): void;
}

/** Commits have a witness from this layout on. */
const WITNESS_LAYOUT = 10;

/** Yields a description of each repair. */
export async function* repairTable(
  dependencies: AwsContext,
  { prepare, progress = () => {} }: RepairSteps = {},
): AsyncGenerator<string> {
  const { table } = dependencies;
  const survey = await surveyTable(table, (count) => progress(`scanned ${count} items`));
  // A scan sees only part of a stream that is created meanwhile, which would then be removed.
  const again = await surveyTable(table, (count) => progress(`scanned ${count} items again`));
  if (!isSameSurvey(survey, again))
    throw new Error(
      'the table is in use, and was not repaired; check its name, and stop all its functions and servers',
    );
  await noteStart(table);
  if (prepare) yield* prepare(survey);
  // As of the restore point, because the copy may have been upgraded since.
  const layout = await readLayout(table, { nowMs: () => survey.newestMs });
  const hadWitnesses = (layout?.writable ?? WITNESS_LAYOUT) >= WITNESS_LAYOUT;
  const context = { ...dependencies, newestMs: survey.newestMs, hadWitnesses };
  yield* repairNames(context, survey);
  // The task that ends an unfinished creation or deletion can be missing.
  for await (const item of queryAll(table, { k: SUPER_STREAMS }))
    await sweepSuperStream(context, { streamId: streamIdOf(item), name: textOf(item, 's') }).catch(
      ignoreCorrupt,
    );
  yield* repairBulks(table, (id, what) => noteProblem(table, id, what));
  yield* repairReleases(table);
  yield* repairSchedules(table);
  yield* repairEach(context, { k: REGISTRY, kind: 'stream', progress }, repairStream);
  yield* repairEach(context, { k: EXCHANGES, kind: 'exchange', progress }, repairExchange);
  await noteEnd(table);
}

async function* repairEach(
  context: RepairContext,
  {
    k,
    kind,
    progress,
  }: { readonly k: string; readonly kind: string; progress(text: string): void },
  repair: typeof repairStream,
): AsyncGenerator<string> {
  for await (const item of queryAll(context.table, { k })) {
    const label = `${kind} ${JSON.stringify(textOf(item, 's'))}`;
    const id = streamIdOf(item);
    progress(`repairing ${label}`);
    try {
      for await (const report of repair(context, id, label)) yield `${label}: ${report}`;
    } catch (error) {
      ignoreCorrupt(error);
      await noteProblem(
        context.table,
        id,
        `${label} was not repaired, because a record is damaged`,
      );
    }
  }
}

async function* repairStream(
  context: RepairContext,
  id: StreamId,
  label: string,
): AsyncGenerator<string> {
  const stream = await context.streams.loadById(id);
  if (stream === undefined) return;
  await recordRestore(context, stream);
  // A draft or key index can describe lost messages at offsets that are assigned again.
  for (const key of [draftListKey(id), keyIndexListKey(id)])
    await context.table.delete({ key }, 'repair');
  yield* repairSealing(context.table, stream.tail);
  yield* repairDelayedPublish(context, stream, label);
  yield* repairGroups(context, stream);
  yield* recountConsumers(context.table, id);
  await wakeTargets(context, stream);
  await scheduleExpiry(context, stream);
}

async function* repairExchange(
  context: RepairContext,
  id: StreamId,
  label: string,
): AsyncGenerator<string> {
  const scope = await context.streams.loadById(id);
  if (scope) yield* repairDelayedPublish(context, scope, label);
  yield* repairRoutingRecords(context, id);
}

/** A repeated repair looks like a second restore to the same point, so each is recorded. */
async function recordRestore(
  { table, clock, streams }: RepairContext,
  stream: CachedStream,
): Promise<void> {
  const { streamId: id, next } = stream.tail;
  const restores = withRestore(stream, {
    at: clock.nowMs(),
    next,
    inEventIds: true,
  });
  const values = { ':restores': textValue(JSON.stringify(restores)) };
  await table.update({ key: settingsKey(id), update: 'SET #z = :restores', values }, 'repair');
  streams.evict(stream.name);
}

async function* recountConsumers(table: Table, id: StreamId): AsyncGenerator<string> {
  let count = 0;
  for await (const _ of queryAll(table, { k: consumerPartition(id), from: CONSUMER_PREFIX }))
    count++;
  if (count === (await loadCounter(table, id)).count) return;
  const values = { ':count': numberValue(count) };
  await table.update({ key: consumerCounterKey(id), update: 'SET #c = :count', values }, 'repair');
  yield 'recounted its stored offsets';
}

/** The table may hold messages without their wake item (PROTOCOL R28). A spare one is harmless, so this is not reported. */
async function wakeTargets(context: AwsContext, stream: CachedStream): Promise<void> {
  const { streamId: id, groups } = stream.tail;
  const { items } = await context.table.query({ k: groupListPartition(id), limit: 1 });
  if (items.length === 0) return;
  // Retention and push would not look for a first group that the tail has not counted.
  if (groups === 0) await context.table.update(bumpGroupsVersion(stream), 'repair');
  const survey = await createAwsPush(context).survey(id, undefined);
  if (survey?.targets.length) await wakeRunner(context, stream);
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
