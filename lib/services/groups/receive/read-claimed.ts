/**
 * Reads a claim's messages after the claim is written (SPEC S2). Unfiltered groups can claim without reading, so
 * concurrent members share one write and then read in parallel. Reading first would serialize the reads and waste
 * them on a conflict.
 */

import { type Claim, laneOfClaim } from '../../../core/groups/group-state.ts';
import { type GroupView, inLane, laneView } from '../../../core/groups/group-view.ts';
import { common, type OffsetRuns, without } from '../../../core/groups/offset-runs.ts';
import { planUnclaim } from '../../../core/groups/plan-claim.ts';
import { cutClaims, joinGaps, withGap } from '../../../core/groups/plan-drops.ts';
import type { Offset } from '../../../core/log/ids.ts';
import type { Gap } from '../../../core/log/position.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { withPossibleEffects } from '../../../ports/store-error.ts';
import type { Components } from '../../components.ts';
import { type LoadedGroup, loadGroup, viewOfLanes } from '../load-group.ts';
import { retryGroupUpdate, saveChange } from '../save-change.ts';
import { collectFresh, runsOfChunks } from './collect-messages.ts';
import { type DeliveredMessages, sliceToRuns } from './take-messages.ts';

interface Written {
  readonly loaded: LoadedGroup;
  /** Includes the new claim. */
  readonly view: GroupView;
}

export interface ReadClaim {
  /** Absent if none of the messages is still stored. */
  readonly delivered?: DeliveredMessages;
  readonly gap?: Gap;
}

/** Releases the claim for immediate redelivery if the read fails. */
export async function readClaimed(
  components: Components,
  written: Written,
  claim: Claim,
): Promise<ReadClaim> {
  try {
    const { chunks, gap } = await readAll(components, written.loaded, claim);
    if (gap !== undefined) {
      const runs = without(claim.runs, runsOfChunks(chunks));
      await dropFromClaim(components, written.loaded, { n: claim.n, runs, gap });
    }
    const delivered = { claim, chunks, again: new Map() };
    return { ...(chunks.length > 0 && { delivered }), ...(gap && { gap }) };
  } catch (error) {
    const isBack = await releaseClaim(components, written, claim);
    // If the claim could not be released, its messages stay in flight until the lease expires.
    throw isBack ? error : withPossibleEffects(error);
  }
}

/** Reports messages that were dropped or lost since the claim as a gap. */
async function readAll(components: Components, loaded: LoadedGroup, claim: Claim) {
  const chunks: StoredChunk[] = [];
  let from: Offset = claim.first;
  let gap: Gap | undefined;
  while (from < claim.end) {
    const bounds = { from, max: claim.end - from, bytesMax: Number.POSITIVE_INFINITY };
    const page = await collectFresh(components, loaded, { ...bounds, scan: undefined });
    chunks.push(...page.chunks.flatMap((chunk) => sliceToRuns(chunk, claim.runs)));
    if (page.gap) gap = joinGaps(gap, page.gap);
    if (page.passedTo <= from) break;
    from = page.passedTo;
  }
  return { chunks, gap };
}

/** Otherwise acknowledging the claim would remove the unread messages without counting them (SPEC S19). */
async function dropFromClaim(
  components: Components,
  { reference, entry }: LoadedGroup,
  { n, runs, gap }: { readonly n: number; readonly runs: OffsetRuns; readonly gap: Gap },
): Promise<void> {
  const index = laneOfClaim(n);
  await retryGroupUpdate(components, async () => {
    const loaded = await loadGroup(components, reference);
    const view = await viewOfLanes(components, loaded, [index]);
    const claim = laneView(view, index).state.claims.get(n);
    // Otherwise the claim has ended, and the next receive of its messages finds the same gap.
    if (claim === undefined || loaded.entry.groupId !== entry.groupId) return true;
    const change = inLane(index, { claims: cutClaims([claim], runs) });
    const dropped = { runs: common(claim.runs, runs), gap };
    return await saveChange(components, loaded, withGap(view, change, dropped));
  });
}

async function releaseClaim(
  components: Components,
  { loaded, view }: Written,
  claim: Claim,
): Promise<boolean> {
  try {
    return (await saveChange(components, loaded, planUnclaim(view, claim))) !== undefined;
  } catch {
    // The caller reports the original read error.
    return false;
  }
}
