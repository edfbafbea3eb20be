/**
 * Reads and verifies every object of a stream, following the read path (PROTOCOL R8). Findings are
 * rechecked with a fresh tail, because trimming, packing and collection run concurrently.
 */

import type { AuditKind, AuditWatcher } from '../../../ports/audit.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { chunkObjectName, segmentObjectName } from '../../format/object-key.ts';
import {
  type Damage,
  describeDamage,
  findDamage,
  isSkipped,
} from '../../format/segments/segment-damage.ts';
import type { AwsContext } from '../aws-context.ts';
import { bundleName } from '../express/bundle.ts';
import { findSource } from '../read/find-source.ts';
import { loadSkipped, saveSkipped } from '../read/skipped-ranges.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import { sealedFrom } from '../segments/stream-segments.ts';
import type { PlacedRef } from '../streams/placed-refs.ts';
import { firstRefs } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { Tail } from '../streams/tail-item.ts';

const ATTEMPTS_MAX = 3;
/** An unpacked segment can have hundreds of thousands of objects. */
const READ_CONCURRENCY = 128;
const READ_BYTES_MAX = 32 * 1024 * 1024;

/** The context must have its own empty caches. */
export async function auditStream(
  context: AwsContext,
  { tail }: CachedStream,
  watcher: AuditWatcher,
): Promise<void> {
  let at: number = tail.first;
  for (let attempts = 1; at < tail.next;) {
    const now = attempts === 1 ? tail : (await context.streams.loadById(tail.streamId))?.tail;
    if (now === undefined) return;
    at = Math.max(at, now.first);
    const step = await auditFrom(context, now, at);
    if (step.findings.length > 0 && attempts < ATTEMPTS_MAX) {
      attempts++;
      context.packed.evict(tail.streamId);
      context.refCache.evict(tail.streamId);
      continue;
    }
    if (step.findings.length > 0)
      await report(context, { tail: now, findings: step.findings }, watcher);
    watcher.progress({ messages: step.end - at, objects: step.objects, bytes: step.bytes });
    at = step.end;
    attempts = 1;
  }
}

async function report(
  { objects }: AwsContext,
  { tail: { streamId, first }, findings }: { readonly tail: Tail } & Pick<Step, 'findings'>,
  watcher: AuditWatcher,
): Promise<void> {
  const skipped = await loadSkipped(objects, streamId);
  for (const damage of findings) {
    const isDropped = damage.first < damage.end && damage.end <= first;
    if (isDropped || isSkipped(damage, skipped)) continue;
    if (watcher.skipped) await saveSkipped(objects, streamId, damage);
    (watcher.skipped ?? watcher.found)({ kind: damage.kind, what: describeDamage(damage) });
  }
}

interface Finding extends Damage {
  readonly kind: AuditKind;
}

interface Step {
  readonly end: number;
  readonly findings: readonly Finding[];
  readonly objects: number;
  readonly bytes: number;
}

async function auditFrom(context: AwsContext, tail: Tail, at: number): Promise<Step> {
  const range = { from: at, end: tail.next, bytesMax: READ_BYTES_MAX };
  const source = await findSource(context, tail, { ...range, refsMax: READ_CONCURRENCY });
  if (source === undefined) return await hole(context, tail, at);
  if (source.kind === 'piece') return await auditPiece(context, tail, source.piece);
  const steps = await Promise.all(source.refs.map((ref) => auditRef(context, tail, ref)));
  return {
    end: source.refs.at(-1)?.end ?? tail.next,
    findings: steps.flatMap(({ findings }) => findings),
    objects: steps.length,
    bytes: steps.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}

/** The hole ends where the index, a segment or the tail resumes. */
async function hole({ table }: AwsContext, tail: Tail, at: number): Promise<Step> {
  const { streamId, base } = tail;
  const [ref] = await firstRefs(table, streamId, at + 1);
  let segment: number | undefined;
  for await (const { first } of sealedFrom(table, streamId, at + 1)) {
    segment = first;
    break;
  }
  const end = Math.min(Math.max(base, at + 1), ref?.base ?? tail.next, segment ?? tail.next);
  const description = `stream ${streamId}: nothing refers to messages [${at}, ${end})`;
  return {
    end,
    findings: [{ kind: 'hole', first: at, end, problem: description }],
    objects: 0,
    bytes: 0,
  };
}

async function auditRef({ chunks }: AwsContext, { streamId }: Tail, ref: PlacedRef): Promise<Step> {
  const { base, end, ulid, bytes } = ref;
  const name = ref.bundle ? bundleName(streamId, ref.bundle) : chunkObjectName({ streamId, ulid });
  const step = { end, objects: 1, bytes };
  try {
    const found = await chunks.loadOnce(streamId, ref);
    if (found === undefined) return { ...step, findings: [dangling(name, ref)] };
    const count = found.reduce((sum, chunk) => sum + chunk.count, 0);
    const held = found.reduce((sum, chunk) => sum + chunk.bytes, 0);
    if (count === end - base && held === bytes) return { ...step, findings: [] };
    const description = `object ${name} holds ${count} messages of ${held} bytes, not ${end - base} of ${bytes}`;
    return { ...step, findings: [{ kind: 'corrupt', first: base, end, problem: description }] };
  } catch (error) {
    return { ...step, findings: [corrupt(error, ref)] };
  }
}

async function auditPiece(
  { objects }: AwsContext,
  { streamId }: Tail,
  piece: PlacedPiece,
): Promise<Step> {
  const { base, end, ulid, bytes } = piece;
  const name = segmentObjectName({ streamId, first: base, end, ulid });
  const step = { end, objects: 1, bytes };
  const stored = await objects.get(name);
  if (stored === undefined) return { ...step, findings: [dangling(name, piece)] };
  const damage = findDamage(stored, { ...piece, first: base }, `object ${name}`);
  return { ...step, findings: damage.map((one) => ({ ...one, kind: 'corrupt' })) };
}

function dangling(name: string, { base, end }: { base: number; end: number }): Finding {
  const problem = `object ${name} of messages [${base}, ${end}) is missing`;
  return { kind: 'dangling', first: base, end, problem };
}

/** Rethrows errors other than corruption. */
function corrupt(error: unknown, { base, end }: PlacedRef): Finding {
  const isDamage =
    error instanceof CorruptChunk || (error instanceof StoreError && error.kind === 'corrupt');
  if (!isDamage) throw error;
  return { kind: 'corrupt', first: base, end, problem: error.message };
}
