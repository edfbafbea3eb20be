/**
 * A restore can keep the record of a publish without its messages, so that a retry would be dropped as a duplicate.
 * This forgets such records (PROTOCOL R36). In doubt, a retry stores a message twice.
 */

import { dueMsOf } from '../../../core/delayed/delayed-id.ts';
import { isDelayScope } from '../../../core/delayed/delayed-message.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import { plural } from '../../../core/plural.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import { isSameUlid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { findTimer } from '../delayed/list-delayed.ts';
import { decodeShard, doneUpdate, type OpenPlan } from '../delayed/shard-item.ts';
import { createdMs } from '../delayed/timer-item.ts';
import { decodeRecord } from '../exchanges/record-item.ts';
import {
  decodeTailWitness,
  decodeWitness,
  type TailWitness,
  type Witness,
} from '../publish/commit-witness.ts';
import { isReleasePublisher } from '../publish/publisher-entry.ts';
import { mapOf, mapValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import {
  RECORDS_FROM,
  recordPartition,
  ringKey,
  shardKey,
  TIMER_SHARDS,
  tailKey,
  wakeFlagKey,
} from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { newestTimeMs } from '../streams/placed-refs.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { TAIL } from '../streams/tail-item.ts';
import { isKeyHash } from '../values/journal.ts';
import { findEntries, forgetEntries } from './forget-entries.ts';
import { noteProblem } from './repair-notes.ts';

export interface RepairContext extends AwsContext {
  /** The newest timestamp in the table. */
  readonly newestMs: number;
  /** False if the last commits may come from a build before 0.5.0. */
  readonly hadWitnesses: boolean;
}

/** A delayed message that was published this long before a stored one, and is missing, was cancelled. */
const RECENT_MS = 5 * 60_000;
/** Requests that arrived further apart were not committing together. */
const OVERLAP_MS = 10_000;

/** `unknown` if a delayed message is gone, and may have been released or cancelled. */
type Verdict = 'stored' | 'missing' | 'unknown';

export async function* repairDelayedPublish(
  context: RepairContext,
  stream: CachedStream,
  label: string,
): AsyncGenerator<string> {
  const { table, newestMs } = context;
  const { streamId, journal } = stream.tail;
  if (deduplicates(stream)) await noteOlderWriters(context);
  const key = tailKey(stream.name);
  const witness = decodeTailWitness((await table.get(key)) ?? {});
  if (witness === undefined) return;
  const verdict = await verify(context, stream, witness);
  const publishedMs = createdMs(witness.lastDelayed);
  if (verdict !== 'missing' && publishedMs < newestMs - RECENT_MS) return;
  const messages = `delayed messages that were published at about ${new Date(publishedMs).toISOString()}`;
  if (hasUndatedRecords(stream))
    await noteProblem(
      table,
      streamId,
      `${label}: cannot verify all ${messages}, and a retry needs new publishing ids or deduplication values`,
    );
  if (verdict === 'missing') {
    const missing = `${messages} are missing or were cancelled`;
    if (witness.hasPublishers || hasLegacyValues(stream))
      await noteProblem(
        table,
        streamId,
        `${label}: ${missing}, and a retry with their publishing ids or values is dropped`,
      );
    yield `${missing}; forgot the latest idempotency keys and deduplication values`;
    if (journal && journal.base > witness.journalFrom)
      await table.delete({ key: ringKey(streamId) }, 'repair');
  }
  const suspects = await findSuspects(table, stream, { ...witness, verdict });
  if (suspects.length > 0 && verdict !== 'missing')
    yield `forgot ${plural(suspects.length, 'idempotency key')}, because ${messages} may be missing`;
  await forgetEntries(table, stream, suspects);
  await table.update({ key, update: `REMOVE ${TAIL.witness}` }, 'repair');
}

function deduplicates(stream: CachedStream): boolean {
  return stream.tail.journal !== undefined || hasUndatedRecords(stream);
}

/** Publishing ids and values have no time, so those of an overlapping commit cannot be told from older ones. */
function hasUndatedRecords({ tail }: CachedStream): boolean {
  return tail.valuesRecorded > 0 || !tail.publishers.keys().every(isReleasePublisher);
}

/** Their commits have no witness. */
async function noteOlderWriters({ table, hadWitnesses }: RepairContext): Promise<void> {
  if (hadWitnesses) return;
  await noteProblem(
    table,
    'older writers',
    'cannot verify the last publishes that a version before 0.5.0 delayed, or deduplicated in an exchange, and a retry of those needs new idempotency keys, values or publishing ids',
  );
}

function hasLegacyValues({ tail }: CachedStream): boolean {
  return tail.valuesRecorded > 0 && tail.journal?.legacyThrough === undefined;
}

/** The witness may have replaced that of a commit that was still being written, so the keys around it are suspect too. */
function findSuspects(
  table: Table,
  stream: CachedStream,
  { lastDelayed, journalFrom, verdict }: TailWitness & { readonly verdict: Verdict },
): ReturnType<typeof findEntries> {
  const ownExpiryMs =
    createdMs(lastDelayed) + effectiveSettings(stream.settings).idempotency_window;
  return findEntries(table, stream, ({ hash, position, expiresMs }) => {
    if (position >= journalFrom && verdict === 'missing') return true;
    return isKeyHash(hash) && Math.abs(expiresMs - ownExpiryMs) <= OVERLAP_MS;
  });
}

/** Unmarks the destinations that lack the message of a deduplication value. */
export async function* repairRoutingRecords(
  context: RepairContext,
  exchange: StreamId,
): AsyncGenerator<string> {
  const { table, streams } = context;
  let hasRecords = false;
  for await (const item of queryAll(table, { k: recordPartition(exchange), from: RECORDS_FROM })) {
    hasRecords = true;
    const marks = new Map(Object.entries(mapOf(item, 'o')));
    for (const { name, id } of decodeRecord(item).destinations) {
      const mark = marks.get(name);
      const stream = mark && (await streams.cachedById(id).catch(ignoreCorrupt));
      if (!stream || (await isStored(context, stream, decodeWitness(mark)))) continue;
      marks.delete(name);
      await table.put({ item: { ...item, o: mapValue(Object.fromEntries(marks)) } }, 'repair');
      yield `forgot a deduplication value whose message may not be in ${JSON.stringify(name)}`;
    }
  }
  if (hasRecords) await noteOlderWriters(context);
}

async function isStored(
  context: RepairContext,
  stream: CachedStream,
  witness: Witness,
): Promise<boolean> {
  const verdict = await verify(context, stream, witness);
  if (verdict !== 'unknown' || !witness.lastDelayed) return verdict === 'stored';
  return createdMs(witness.lastDelayed) < context.newestMs - OVERLAP_MS;
}

async function verify(
  { table, newestMs }: RepairContext,
  { name, tail }: CachedStream,
  { ulid, lastDelayed }: Witness,
): Promise<Verdict> {
  // A ref leaves the tail only once the horizon has passed it.
  const isAboveHorizon = ulid !== undefined && Buffer.compare(ulid, tail.horizon) > 0;
  if (isAboveHorizon && !tail.refs.some((ref) => isSameUlid(ref.ulid, ulid))) return 'missing';
  // A release would have stored a message that is no older than its due time.
  const reachedMs = isDelayScope(name) ? newestMs : newestTimeMs(tail);
  let id = lastDelayed;
  while (id) {
    if (createdMs(id) <= reachedMs - RECENT_MS) return 'unknown';
    const timer = await findTimer({ table }, id);
    if (timer === undefined) return dueMsOf(id) > reachedMs ? 'missing' : 'unknown';
    id = timer.previous;
  }
  return 'stored';
}

/** A plan deletes the messages that it has postponed, although their new copies may be the missing part. */
export async function* repairReleases(table: Table): AsyncGenerator<string> {
  for (let shard = 0; shard < TIMER_SHARDS; shard++) {
    // No run of `deliver` is awake for this table.
    await table.delete({ key: wakeFlagKey(shard) }, 'repair');
    const { plan } = decodeShard(await table.get(shardKey(shard)));
    if (plan === undefined || !mayHavePostponed(plan)) continue;
    yield `up to ${plural(plan.count, 'delayed message')} will be released again, and may arrive twice`;
    await table.update(doneUpdate(shard, plan.seq), 'repair');
  }
}

function mayHavePostponed({ count, sendings, dropped, reached = [] }: OpenPlan): boolean {
  const sent = new Set(sendings.flatMap(({ indexes }) => indexes));
  return reached.length > 0 || sent.size + dropped.unroutable + dropped.target_deleted < count;
}
