/** Tenants that share a queue, a group or the group of a super stream, and the workers that fail their jobs. */

import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { KEY_RETRIES_FROM } from '../../../lib/core/groups/delivery-row.ts';
import type { Rejection } from '../../../lib/core/groups/fail-delivery.ts';
import { offsetsOf } from '../../../lib/core/groups/offset-runs.ts';
import { changeGroup } from '../../../lib/services/groups/declare-group.ts';
import { changeSuperGroup } from '../../../lib/services/groups/partitioned/partition-groups.ts';
import { receiveFromPartitions } from '../../../lib/services/groups/partitioned/receive-from-partitions.ts';
import { settleInPartition } from '../../../lib/services/groups/partitioned/settle-in-partition.ts';
import { receiveClaim } from '../../../lib/services/groups/receive/receive-claim.ts';
import type { Received } from '../../../lib/services/groups/receive/receive-request.ts';
import { retryWaiting } from '../../../lib/services/groups/retry-waiting.ts';
import { settleClaim } from '../../../lib/services/groups/settle-claim.ts';
import { receiveFromQueue, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { changeQueue } from '../../../lib/services/queues/manage-queue.ts';
import { timeText } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { DUE_INDEX } from '../../../lib/stores/aws/shared/table-key.ts';
import type { Chance } from '../chance.ts';
import { send } from './clients.ts';
import type { DeliveryStage, Instance, Subject } from './delivery-stage.ts';
import { retainStream } from './removals.ts';

const { signal } = new AbortController();
const LEASE_MS = 60_000;
export const SUPER_GROUP = { superStream: 'jobs', group: 'workers' };
/** The key of the tenant whose jobs keep failing. */
export const DOWN = 'a';
/** More keys than a nack parks under with the small limits, but no more than have lines and can be set aside. */
export const TENANTS: readonly (string | undefined)[] = [DOWN, 'b', 'c', undefined];
/** No key reaches this rate. */
export const PAUSABLE = { rate_per_key: { messages: 1_000, per: 1_000, burst: 1_000 } };

export type Receipt = Omit<Received, 'committed'> & { readonly subject: Subject };

export interface Settlement {
  readonly offsets: readonly number[];
  readonly rejection?: Rejection | undefined;
}

export function isQueue({ subject }: DeliveryStage): boolean {
  return subject.ledger.source.settings.queue !== undefined;
}

/** These scenarios have no dead-letter queue, so further subjects are partitions. */
function isPartitioned({ subjects }: DeliveryStage): boolean {
  return subjects.length > 1;
}

function anySubject({ subjects, chance }: DeliveryStage): Subject {
  return subjects[chance.below(subjects.length)];
}

export function tenantOf({ ledger }: Subject, at: number): string | undefined {
  const { key } = ledger.source.log.messages[at];
  return key && Buffer.from(key).toString();
}

/** Half of the jobs are those of the tenant that is down. */
export function someJobs(chance: Chance, count: number): readonly { key: string | undefined }[] {
  return Array.from({ length: count }, () => ({
    key: chance.percent(50) ? DOWN : TENANTS[1 + chance.below(TENANTS.length - 1)],
  }));
}

export function sendJobs(stage: DeliveryStage): Promise<void> {
  return send(stage, someJobs(stage.chance, 3 + stage.chance.below(6)), anySubject(stage));
}

export async function receiveJobs(
  stage: DeliveryStage,
  instance: Instance,
  max: number,
): Promise<Receipt> {
  const { subject } = stage;
  const { reference } = subject;
  const request = {
    member: 'worker',
    max,
    bytesMax: 1_000_000,
    waitMs: 0,
    leaseMs: LEASE_MS,
    takeTurn: async () => {},
  };
  if (isPartitioned(stage)) {
    const received = await receiveFromPartitions(instance, { ...request, ...SUPER_GROUP }, signal);
    return { ...received, subject: stage.subjects[received.partition?.number ?? 0] };
  }
  const received = await (isQueue(stage)
    ? receiveFromQueue(instance, { ...request, queue: reference.stream }, signal)
    : receiveClaim(instance, { ...request, ...reference }, signal));
  return { ...received, subject };
}

export async function settleJobs(
  stage: DeliveryStage,
  instance: Instance,
  { subject, delivered, offsets, rejection }: Receipt & Settlement,
): Promise<void> {
  const { reference, ledger } = subject;
  const selection = { kind: 'offsets', offsets } as const;
  const request = { claim: delivered.token, selection, rejection };
  for (const at of offsets) ledger.requested.add(`${rejection ? 'requeue' : 'ack'} ${at}`);
  if (isPartitioned(stage)) await settleInPartition(instance, SUPER_GROUP, request);
  else if (isQueue(stage)) await settleInQueue(instance, reference.stream, request);
  else await settleClaim(instance, reference, request);
}

function someRejection(stage: DeliveryStage, isDown: boolean): Rejection | undefined {
  const { chance } = stage;
  const reason = `error ${stage.newNumber()}`;
  if (!isDown && chance.percent(35)) return undefined;
  if (chance.percent(60)) return { kind: 'failed', reason };
  const delayMs = 1 + chance.below(chance.percent(50) ? 100 : 20_000);
  return { kind: 'delayed', delayMs, reason, ...(isDown && { pausesKey: true }) };
}

interface HeldJobs {
  readonly receipt: Receipt;
  /** The offsets that are not settled yet. */
  readonly left: number[];
}

async function takeJobs(stage: DeliveryStage, chosen?: Instance): Promise<HeldJobs | undefined> {
  const max = 1 + stage.chance.below(8);
  const heard = await stage.call((any) => receiveJobs(stage, chosen ?? any, max));
  if (heard.kind !== 'answer' || heard.result.delivered === undefined) return undefined;
  return { receipt: heard.result, left: [...offsetsOf(heard.result.delivered.claim.runs)] };
}

/** Mostly settles one job, so that a claim leaves many rows and notes. */
async function settleNext(
  stage: DeliveryStage,
  { receipt, left }: HeldJobs,
  chosen?: Instance,
): Promise<void> {
  const offsets = left.splice(0, stage.chance.percent(75) ? 1 : 3);
  const isDown = offsets.some((at) => tenantOf(receipt.subject, at) === DOWN);
  const rejection = someRejection(stage, isDown);
  await stage.call((any) => settleJobs(stage, chosen ?? any, { ...receipt, offsets, rejection }));
}

/** Sometimes lets the lease on the last jobs expire. */
export async function workOnJobs(stage: DeliveryStage, chosen?: Instance): Promise<void> {
  const held = await takeJobs(stage, chosen);
  while (held?.left.length > 0 && stage.chance.percent(97)) await settleNext(stage, held, chosen);
}

function isUnderKey(sortKey = ''): boolean {
  return sortKey.startsWith(DUE_INDEX) && sortKey >= DUE_INDEX + timeText(KEY_RETRIES_FROM);
}

/** A nack lands between a receive's read of the root and its read of a key's rows. */
export async function failDuringRefill(stage: DeliveryStage): Promise<void> {
  // Another key's retry is not due yet, so the refill must keep its entry.
  await send(stage, [{ key: 'b' }]);
  const other = await takeJobs(stage);
  const rejection = { kind: 'delayed', delayMs: LEASE_MS, reason: 'later' } as const;
  if (other)
    await stage.call((instance) =>
      settleJobs(stage, instance, { ...other.receipt, offsets: other.left, rejection }),
    );
  await send(stage, [{ key: DOWN }, { key: DOWN }]);
  const held = await takeJobs(stage);
  if (held === undefined) return;
  await settleNext(stage, held);
  await stage.pause(stage.chance.below(10_000));
  let isPending = held.left.length > 0;
  await stage.callIntercepted(
    async ({ method, args: [request] }, send) => {
      const isNow = isPending && method === 'query' && isUnderKey(request.from);
      isPending &&= !isNow;
      if (isNow) await settleNext(stage, held);
      return await send();
    },
    (instance) => receiveJobs(stage, instance, 1),
  );
}

export async function retryNow(stage: DeliveryStage): Promise<void> {
  const { reference, ledger } = anySubject(stage);
  await stage.pause(stage.chance.below(5_000));
  ledger.retryWaits.mayEndEarly = true;
  ledger.retryKeys.openRetryRuns++;
  const heard = await stage.call((instance) => retryWaiting(instance, [reference], {}));
  if (heard.kind === 'answer') ledger.retryKeys.openRetryRuns--;
}

export function retainAny(stage: DeliveryStage): Promise<void> {
  return retainStream(stage, anySubject(stage).reference.stream);
}

/** Switches turns off, and on again once a worker has had time to return rows to the shared index. */
export async function switchTurns(stage: DeliveryStage): Promise<void> {
  await stage.pause(stage.chance.below(8_000));
  await stage.call((instance) => setFairness(stage, instance, undefined));
  for (let claims = 0; claims < 3; claims++) await workOnJobs(stage);
  await stage.call((instance) => setFairness(stage, instance, 'key'));
}

export async function setFairness(
  stage: DeliveryStage,
  instance: Instance,
  fairness: 'key' | undefined,
): Promise<void> {
  const { reference } = stage.subject;
  const request = { principal, change: (before) => ({ ...before, fairness }) };
  if (isPartitioned(stage)) await changeSuperGroup(instance, SUPER_GROUP, request);
  else if (!isQueue(stage)) await changeGroup(instance, reference, request);
  else
    await changeQueue(instance, reference.stream, {
      principal,
      change: ({ fairness: _, ...before }) => ({ ...before, ...(fairness && { fairness }) }),
    });
}
