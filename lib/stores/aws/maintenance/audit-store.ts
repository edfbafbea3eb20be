/**
 * Audits every registered stream, then looks for orphaned objects. Objects covered by a tombstone
 * are left to the sweeper.
 */
import type { ExchangeName } from '../../../core/exchanges/exchange.ts';
import type { StreamId, StreamName } from '../../../core/log/ids.ts';
import {
  type Audit,
  type AuditWatcher,
  damagedRecord,
  unknownStream,
} from '../../../ports/audit.ts';
import { ignoreCorrupt, StoreError } from '../../../ports/store-error.ts';
import {
  isReplacementRecordName,
  parseChunkObjectName,
  parseDelayedObjectName,
  parseKeyIndexName,
  parseSegmentObjectName,
  parseSkippedObjectName,
  streamPrefix,
} from '../../format/object-key.ts';
import { formatUlid, parseUlid, type Ulid, ulidTimeMs } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { IdSet } from '../collection/id-set.ts';
import { ITEMS_PER_PAGE } from '../read/find-source.ts';
import { RefCache } from '../read/ref-cache.ts';
import { auditTornGroups } from '../restore/repair-groups.ts';
import { auditNotes } from '../restore/repair-notes.ts';
import { repairTable } from '../restore/repair-table.ts';
import { loadDrafts } from '../segments/draft-list.ts';
import { loadKeyIndexes } from '../segments/key-index-list.ts';
import { referencedChunks, referencedPieces } from '../segments/referenced-objects.ts';
import { SegmentCache } from '../segments/segment-cache.ts';
import { textOf } from '../shared/attribute.ts';
import { objectNames } from '../shared/objects.ts';
import {
  exchangeKey,
  expressCursorKey,
  expressPartitions,
  REGISTRY,
  tombstoneKey,
} from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { decodeRegistryEntry } from '../streams/create-stream.ts';
import { GRACE_MS, horizonAt } from '../streams/horizon.ts';
import { auditBodies, auditDelayed } from './audit-delayed.ts';
import { auditGroups, auditRecords } from './audit-records.ts';
import { auditStream } from './audit-stream.ts';
import { hasRemovalDue } from './due-work.ts';

/** Twice the time that the grace period and the next hourly collection take. */
const ORPHAN_AGE_MS = 4 * GRACE_MS;
/** About 50 MB of names. Each such batch costs another read of the index. */
const SUSPECTS_MAX = 250_000;

export function createAwsAudit(dependencies: AwsContext): Audit {
  return {
    repair: () => repairTable(dependencies),
    async run(watcher, signal, only) {
      // The audit never reads back. With a longer cache, V8 can move every ref to its old generation, which adds 200 MiB.
      const refCache = new RefCache(dependencies.clock, ITEMS_PER_PAGE);
      const context = { ...dependencies, packed: new SegmentCache(), refCache };
      if (only !== undefined) return await auditMessages(context, only, { watcher, signal });
      await auditNotes(context.table, watcher);
      const alive = new Set<StreamId>();
      for await (const item of queryAll(context.table, { k: REGISTRY })) {
        const { name, streamId } = decodeRegistryEntry(item);
        if (signal.aborted) return;
        alive.add(streamId);
        const stream = await context.streams.load(name).catch((error: unknown) => {
          ignoreCorrupt(error);
          watcher.found(damagedRecord('stream', name));
        });
        if (stream?.tail.streamId !== streamId) continue;
        watcher.progress({ streams: 1 });
        await auditGroups(context, stream, watcher);
        await auditTornGroups(context, stream, watcher);
        await reportingCorruption(watcher, () => auditStream(context, stream, watcher));
        await reportingCorruption(watcher, () => auditObjects(context, streamId, watcher));
        if (await context.table.get(expressCursorKey(streamId)))
          await reportingCorruption(watcher, () => auditExpressItems(context, streamId, watcher));
      }
      await auditRecords(context, watcher, signal);
      await reportingCorruption(watcher, () => auditDelayed(context, watcher, signal));
      await auditForeign(context, { alive, watcher, signal });
    },
  };
}

/** The name can also be that of an exchange with delayed messages. */
async function auditMessages(
  context: AwsContext,
  name: StreamName,
  { watcher, signal }: Pick<ForeignAudit, 'watcher' | 'signal'>,
): Promise<void> {
  const stream = await context.streams.load(name);
  if (
    stream === undefined &&
    !(await context.table.get(exchangeKey(name as string as ExchangeName)))
  )
    throw unknownStream(name);
  if (stream !== undefined) {
    watcher.progress({ streams: 1 });
    await reportingCorruption(watcher, () => auditStream(context, stream, watcher));
  }
  await reportingCorruption(watcher, () => auditBodies(context, watcher, { signal, target: name }));
}

/** Corruption ends the audit of one stream only. */
async function reportingCorruption(
  watcher: AuditWatcher,
  work: () => Promise<void>,
): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof StoreError) || error.kind !== 'corrupt') throw error;
    watcher.found({ kind: 'corrupt', what: error.message });
  }
}

/** An orphan is too old to be in flight, and unreferenced both before and after the listing. */
async function auditObjects(
  context: AwsContext,
  streamId: StreamId,
  watcher: AuditWatcher,
): Promise<void> {
  const before = await referred(context, streamId);
  const suspects: string[] = [];
  for await (const name of objectNames(context.objects, streamPrefix(streamId))) {
    // Bodies of delayed messages and skipped ranges have no refs; at the latest they go with their stream.
    if (parseDelayedObjectName(name) ?? parseSkippedObjectName(name)) continue;
    if (isReferred(before, keyOf(name)?.ulid) || !isOld(context, name)) continue;
    // A copy, because the name can be a slice that keeps its whole response in memory.
    suspects.push(Buffer.from(name).toString());
    if (suspects.length === SUSPECTS_MAX)
      await reportSuspects(context, { streamId, suspects: suspects.splice(0) }, watcher);
  }
  if (suspects.length > 0) await reportSuspects(context, { streamId, suspects }, watcher);
}

async function reportSuspects(
  context: AwsContext,
  { streamId, suspects }: { readonly streamId: StreamId; readonly suspects: readonly string[] },
  watcher: AuditWatcher,
): Promise<void> {
  const suspected = new IdSet();
  for (const name of suspects) {
    const key = keyOf(name);
    if (key) suspected.add(key.ulid);
  }
  const now = await referred(context, streamId, suspected);
  // An old draft or key index may have been replaced only just now.
  const awaitsRemoval = await hasRemovalDue(context, streamId);
  for (const name of suspects.filter((one) => !(awaitsRemoval && mayBeDerived(one)))) {
    if (!isReferred(now, keyOf(name)?.ulid)) reportOrphan(watcher, name);
  }
}

function mayBeDerived(name: string): boolean {
  return (parseSegmentObjectName(name) ?? parseKeyIndexName(name)) !== undefined;
}

/** Referenced items were verified with their messages. */
async function auditExpressItems(
  context: AwsContext,
  streamId: StreamId,
  watcher: AuditWatcher,
): Promise<void> {
  const to = formatUlid(horizonAt(context.clock.nowMs() - ORPHAN_AGE_MS));
  const live = await referred(context, streamId);
  for (const k of expressPartitions(streamId)) {
    for await (const item of queryAll(context.table, { k, to })) {
      const id = textOf(item, 's');
      if (!isReferred(live, parseUlid(id)))
        watcher.found({ kind: 'orphan', what: `item ${k} ${id}: nothing refers to it` });
    }
  }
}

/** `among` leaves out all other chunks, of which there can be millions. */
async function referred(
  { table, streams }: AwsContext,
  streamId: StreamId,
  among?: IdSet,
): Promise<IdSet> {
  const ids = new IdSet();
  const stream = await streams.loadById(streamId);
  if (stream === undefined) return ids;
  for await (const { ulid } of referencedChunks(table, stream.tail)) {
    if (among === undefined || among.has(ulid)) ids.add(ulid);
  }
  for await (const { ulid } of referencedPieces(table, streamId)) ids.add(ulid);
  const { drafts } = await loadDrafts(table, streamId);
  const { indexes } = await loadKeyIndexes(table, streamId);
  for (const { ulid } of [...drafts, ...indexes]) ids.add(ulid);
  return ids;
}

function isReferred(ids: IdSet, ulid: Ulid | undefined): boolean {
  return ulid !== undefined && ids.has(ulid);
}

interface ForeignAudit {
  readonly alive: ReadonlySet<StreamId>;
  readonly watcher: AuditWatcher;
  readonly signal: AbortSignal;
}

/** Finds objects of nonexistent streams, skipping the prefixes of live ones. */
async function auditForeign(context: AwsContext, { alive, watcher, signal }: ForeignAudit) {
  let page: string | undefined;
  do {
    if (signal.aborted) return;
    const found = await context.objects.list({ prefix: '', ...(page !== undefined && { page }) });
    page = found.next;
    for (const name of found.names) {
      const streamId = streamOf(name);
      if (streamId !== undefined && alive.has(streamId)) {
        // Sorts after every name in that stream.
        page = `${streamPrefix(streamId)}~`;
        break;
      }
      if (await isForeign(context, name, streamId)) reportOrphan(watcher, name);
    }
  } while (page !== undefined);
}

async function isForeign(
  context: AwsContext,
  name: string,
  streamId: StreamId | undefined,
): Promise<boolean> {
  if (streamId === undefined) return !isReplacementRecordName(name);
  if (!isOld(context, name)) return false;
  const tombstone = await context.table.get(tombstoneKey(streamId));
  return tombstone === undefined && (await context.streams.loadById(streamId)) === undefined;
}

function keyOf(name: string) {
  return (
    parseChunkObjectName(name) ??
    parseSegmentObjectName(name) ??
    parseDelayedObjectName(name) ??
    parseKeyIndexName(name)
  );
}

function streamOf(name: string): StreamId | undefined {
  return (keyOf(name) ?? parseSkippedObjectName(name))?.streamId;
}

function isOld({ clock }: AwsContext, name: string): boolean {
  const ulid = keyOf(name)?.ulid;
  return ulid === undefined || ulidTimeMs(ulid) < clock.nowMs() - ORPHAN_AGE_MS;
}

function reportOrphan(watcher: AuditWatcher, name: string): void {
  watcher.found({ kind: 'orphan', what: `object ${name}: nothing refers to it` });
}
