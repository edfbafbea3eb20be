/** One call to a target: claims a batch as an ordinary member, and settles it by the result (SPEC PU7-PU10). */
import { RELEASE } from '../../core/groups/fail-delivery.ts';
import { type GroupSettings, PUSH_MEMBER } from '../../core/groups/group.ts';
import {
  type PushLimits,
  type PushSettlement,
  planSettlements,
  type SentMessage,
} from '../../core/push/plan-push.ts';
import type { CallResult } from '../../core/push/target.ts';
import { QUEUE_GROUP } from '../../core/queues/queue.ts';
import type { StoredChunk } from '../../ports/log-store.ts';
import type { StoredTarget } from '../../ports/push.ts';
import type { PushCall } from '../../ports/push-caller.ts';
import { decodeRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import type { Components } from '../components.ts';
import { type GroupReference, isGone } from '../groups/load-group.ts';
import { receiveClaim } from '../groups/receive/receive-claim.ts';
import type { Received } from '../groups/receive/receive-request.ts';
import { settleClaim } from '../groups/settle-claim.ts';
import { receiveFromQueue, settleInQueue } from '../queues/consume-queue.ts';
import { LogError } from '../shared/log-error.ts';

export const BATCH_BYTES_MAX = 1024 * 1024;
/** The lease outlasts the call by this much, for its settlement. */
const SETTLING_MS = 10_000;
const SETTLEMENT_ATTEMPTS = 3;
const SETTLEMENT_RETRY_MS = 500;
const NEVER = new AbortController().signal;

export interface Source extends Pick<StoredTarget, 'entry'> {
  readonly reference: GroupReference;
}

export interface Batch extends Source {
  readonly delivered: NonNullable<Received['delivered']>;
  readonly epoch: number;
  readonly settings: GroupSettings;
}

export function receiveBatch(
  components: Components,
  { reference, entry }: Source,
  limits: PushLimits,
): Promise<Received> {
  const request = {
    member: PUSH_MEMBER,
    max: entry.push.batchSize,
    bytesMax: BATCH_BYTES_MAX,
    waitMs: 0,
    leaseMs: entry.push.timeoutMs + SETTLING_MS,
    push: { ...limits, groupId: entry.groupId, revision: entry.revision },
    takeTurn: async () => {},
  };
  return reference.group === QUEUE_GROUP
    ? receiveFromQueue(components, { ...request, queue: reference.stream }, NEVER)
    : receiveClaim(components, { ...request, ...reference }, NEVER);
}

export function callOf({ reference: { stream, group }, entry, delivered, epoch }: Batch): PushCall {
  return {
    target: entry.push,
    stream,
    ...(group !== QUEUE_GROUP && { group }),
    idPrefix: `${entry.groupId}-${epoch}-`,
    chunks: delivered.chunks,
    again: delivered.again,
  };
}

/** Without a result, returns the messages unsent. If a settlement fails, the lease expires instead. */
export async function settleBatch(
  components: Components,
  batch: Batch,
  result: CallResult | undefined,
): Promise<void> {
  const { reference, delivered, settings } = batch;
  const claim = delivered.token;
  const settlements: readonly PushSettlement[] = result
    ? planSettlements(settings, sentMessages(batch, result), result)
    : [{ selection: { kind: 'all' }, rejection: RELEASE }];
  for (const settlement of settlements)
    await retrying(components, () =>
      settings.queue
        ? settleInQueue(components, reference.stream, { claim, ...settlement })
        : settleClaim(components, reference, { claim, ...settlement }),
    );
}

async function retrying({ clock }: Components, settle: () => Promise<unknown>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return void (await settle());
    } catch (error) {
      // A seek or a deletion has ended the claim.
      if (isGone(error) || (error instanceof LogError && error.code === 'claim_lost')) return;
      if (attempt === SETTLEMENT_ATTEMPTS) throw error;
      await clock.wait(SETTLEMENT_RETRY_MS, NEVER);
    }
  }
}

function sentMessages({ delivered, settings }: Batch, result: CallResult): readonly SentMessage[] {
  if (result.kind === 'done' && result.failures.length === 0) return [];
  const decoder = new TextDecoder();
  return delivered.chunks.flatMap(({ base, count, records }: StoredChunk) => {
    const reader = new VarintReader(records);
    return Array.from({ length: count }, (_, index): SentMessage => {
      const { key } = decodeRecord(reader);
      return {
        offset: base + index,
        attempt: delivered.again.get(base + index)?.attempt ?? 1,
        key: settings.ordering === 'key' && key ? decoder.decode(key) : undefined,
      };
    });
  });
}
