/** Checks that exactly the needed data remains after all due work is done. */

import { planRetention } from '../../../lib/core/log/retention.ts';
import { GRACE_MS } from '../../../lib/stores/aws/streams/horizon.ts';
import { placeRefs } from '../../../lib/stores/aws/streams/placed-refs.ts';
import type { Tail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { compareBytes, formatUlid, ulidTimeMs } from '../../../lib/stores/format/ulid.ts';
import { neededWork, settingsInForce } from './check-due.ts';
import { retainedSegments } from './check-segments.ts';
import type { Incarnation } from './incarnation.ts';
import type { LoggedCommit } from './true-log.ts';
import { demand } from './violation.ts';

/** With nothing due, no work is forgotten and unneeded data is gone. */
export function checkMaintained(incarnation: Incarnation, nowMs: number): void {
  const { tail, due, streamId } = incarnation;
  demand(due.size === 0, 'DUE_FOREVER', () => `${streamId}: ${[...due.keys()]}`);
  if (tail === undefined) {
    checkGone(incarnation);
    return;
  }
  const [forgotten] = neededWork(incarnation, tail, nowMs);
  demand(forgotten === undefined, 'FORGOTTEN', () => `${forgotten?.why} of ${streamId}`);
  checkRetention(incarnation, tail, nowMs);
  checkUnneeded(incarnation, tail);
}

/** Evaluates retention against the data known to exist when the active segment opened, which triggered retention. */
function checkRetention(incarnation: Incarnation, tail: Tail, nowMs: number): void {
  const [opening] = incarnation.log.activeSegment();
  if (opening === undefined) return;
  const question = {
    settings: settingsInForce(incarnation, tail),
    next: opening.base + 1,
    bytes: incarnation.sealedBytes,
    nowMs,
    holders: [],
  };
  const { dropBelow } = planRetention(retainedSegments(incarnation, tail.first), question);
  demand(dropBelow === undefined, 'KEPT_FOREVER', () => `up to ${dropBelow} of ${tail.first}`);
}

/** Checks only objects of sealed or dropped commits: an uncommitted upload may remain until the next deletion. */
function checkUnneeded(incarnation: Incarnation, { refs, base, first, horizon }: Tail): void {
  const { index, log, objects, sealedEnd = 0 } = incarnation;
  const lowest = [...index.keys()].filter((at) => at >= first).sort((a, b) => a - b)[0];
  const left = lowest === undefined ? refs : (index.get(lowest)?.refs ?? []);
  // Collection scans up to this time, because ids increase with offsets except for slow commits.
  const upToMs = Math.max(...left.map(({ ulid }) => ulidTimeMs(ulid))) + GRACE_MS;
  // Clock skew beyond the grace period also reorders ids, which happens only in simulated runs.
  const isInOrder = ({ end, ulid }: LoggedCommit) =>
    log.commits.every(
      (later) => later.base < end || ulidTimeMs(ulid) < ulidTimeMs(later.ulid) + GRACE_MS,
    );
  const named = new Set(retainedRefs(incarnation, first).map(ulidText));
  const extra = log.commits.filter(
    (commit) =>
      commit.end <= Math.max(Math.min(sealedEnd, base), first) &&
      objects.has(ulidText(commit)) &&
      !named.has(ulidText(commit)) &&
      isInOrder(commit) &&
      // An id from a fast clock may be above the horizon; a later collection handles it.
      compareBytes(commit.ulid, horizon) <= 0 &&
      (left.length === 0 || ulidTimeMs(commit.ulid) < upToMs),
  );
  demand(extra.length === 0, 'OBJECT_FOREVER', () => `of offset ${extra[0]?.base}`);
}

function retainedRefs({ index }: Incarnation, first: number) {
  const refs = [...index.values()].flatMap((item) => placeRefs(item, item.refs));
  return refs.filter(({ end }) => end > first);
}

function ulidText({ ulid }: { readonly ulid: Parameters<typeof formatUlid>[0] }): string {
  return formatUlid(ulid);
}

function checkGone(incarnation: Incarnation): void {
  const { name, streamId, hasGrave } = incarnation;
  const remains = incarnation.remains();
  const invariant = name === undefined ? 'ORPHAN_OF_NOTHING' : 'ORPHAN_FOREVER';
  demand(remains.length === 0, invariant, () => `${streamId}: ${remains.join(', ')}`);
  demand(!hasGrave, 'GRAVE_FOREVER', () => streamId);
}

/** Call after several maintenance passes over every stream, whether or not it had due work. */
export function checkLeft(incarnation: Incarnation): void {
  const { tail } = incarnation;
  if (tail === undefined) checkGone(incarnation);
  else checkLive(incarnation, tail);
}

function checkLive(incarnation: Incarnation, tail: Tail): void {
  const { index, segments, objects, pieces, log, sealedEnd = 0 } = incarnation;
  const activeBase = log.activeSegment()[0]?.base ?? 0;
  demand(tail.refs.length === 0, 'NOT_SPILLED', () => `${tail.refs.length} refs`);
  demand(sealedEnd === activeBase, 'NOT_SEALED', () => `up to ${sealedEnd}, not ${activeBase}`);
  demand(tail.cancelled.length === 0, 'CANCELLED_FOREVER', () => `${tail.cancelled.length}`);

  const dropped = [...segments.values()].filter(({ end }) => end <= tail.first);
  demand(dropped.length === 0, 'SEGMENT_ITEM_FOREVER', () => `${dropped[0]?.first}`);
  const below = [...index.keys()].filter((base) => base < sealedEnd);
  demand(below.length === 0, 'INDEX_ITEM_FOREVER', () => `${below} below ${sealedEnd}`);

  const needed = retainedRefs(incarnation, tail.first).map(ulidText);
  const extra = [...objects.keys(), ...incarnation.bundles.values().map(ulidText)].filter(
    (ulid) => !needed.includes(ulid),
  );
  demand(extra.length === 0, 'OBJECT_FOREVER', () => extra.join());
  const named = [...segments.values()]
    .flatMap((segment) => segment.pieces)
    .filter(({ end }) => end > tail.first)
    .map(ulidText);
  const drafted = (incarnation.drafts ?? [])
    .filter(({ base }) => base >= Math.max(tail.first, sealedEnd))
    .map(ulidText);
  const extraPieces = [...pieces.keys()].filter(
    (ulid) => !named.includes(ulid) && !drafted.includes(ulid),
  );
  demand(extraPieces.length === 0, 'PIECE_FOREVER', () => extraPieces.join());
  const listed = (incarnation.keyIndexes ?? []).filter(({ end }) => end > tail.first).map(ulidText);
  const extraIndexes = [...incarnation.keyIndexObjects].filter((ulid) => !listed.includes(ulid));
  demand(extraIndexes.length === 0, 'KEY_INDEX_FOREVER', () => extraIndexes.join());
}
