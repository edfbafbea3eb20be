/** Settles and extends a super stream's claims in the partition that the token names (SPEC S3). */
import type { Components } from '../../components.ts';
import { afterWrite } from '../../shared/log-error.ts';
import { extendClaim, type Settled, settleClaim } from '../settle-claim.ts';
import type { SettlementRequest } from '../settlement-request.ts';
import { partitionGroups, type SuperGroupReference } from './partition-groups.ts';
import { renewPresence } from './partition-members.ts';
import { parsePartitionToken, withToken } from './partition-token.ts';

export async function settleInPartition(
  components: Components,
  reference: SuperGroupReference,
  request: SettlementRequest,
): Promise<Settled> {
  const partitions = await partitionGroups(components, reference);
  const { partition, claim } = parsePartitionToken(request.claim, partitions);
  const settled = settleClaim(components, partition.reference, { ...request, claim });
  return await withToken(request.claim, settled);
}

/** Also renews the member's presence for all partitions (SPEC S16). */
export async function extendInPartition(
  components: Components,
  reference: SuperGroupReference,
  requested: { readonly claim: string; readonly leaseMs: number | undefined },
): Promise<{ readonly deadlineMs: number }> {
  const partitions = await partitionGroups(components, reference);
  const token = parsePartitionToken(requested.claim, partitions);
  const { partition, claim } = token;
  const extending = extendClaim(components, partition.reference, { ...requested, claim });
  const extended = await withToken(requested.claim, extending);
  await renewPresence(components, partitions, { ...token, untilMs: extended.deadlineMs }).catch(
    afterWrite,
  );
  return extended;
}
