/**
 * Reads a claim's messages after the claim is written (SPEC S2). Unfiltered groups can claim without reading, so
 * concurrent members share one write and then read in parallel. Reading first would serialize the reads and waste
 * them on a conflict.
 */

import type { Claim } from '../../../core/groups/group-state.ts';
import type { GroupView } from '../../../core/groups/group-view.ts';
import { planUnclaim } from '../../../core/groups/plan-claim.ts';
import type { Offset } from '../../../core/log/ids.ts';
import type { Gap } from '../../../core/log/position.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { withPossibleEffects } from '../../../ports/store-error.ts';
import type { Components } from '../../components.ts';
import type { LoadedGroup } from '../load-group.ts';
import { saveChange } from '../save-change.ts';
import { collectFresh } from './collect-messages.ts';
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
  let firstGap: Gap | undefined;
  while (from < claim.end) {
    const bounds = { from, max: claim.end - from, bytesMax: Number.POSITIVE_INFINITY };
    const page = await collectFresh(components, loaded, { ...bounds, scan: undefined });
    chunks.push(...page.chunks.flatMap((chunk) => sliceToRuns(chunk, claim.runs)));
    firstGap ??= page.gap;
    if (page.passedTo <= from) break;
    from = page.passedTo;
  }
  return { chunks, gap: firstGap };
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
