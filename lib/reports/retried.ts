/** Finds the message that an ordered group keeps retrying while its successors wait (SPEC S24). */
import type { Client, GroupInfo } from '../client/connect.ts';
import { type Finding, isHeld, isStoppedAt, STUCK_MS, stopText } from './diagnosis.ts';
import type { DescribedGroup } from './held.ts';
import { loadEach, optional } from './loading.ts';

interface Oldest {
  readonly stream: string;
  readonly partition: number | undefined;
  readonly offset: number;
  readonly ageMs: number;
}

/** Each takes one request. */
const PARTITIONS_MAX = 4;

function hasWaitingSuccessors({ settings, lag, ready, inflight, deferred }: GroupInfo): boolean {
  if (ready + inflight === 0) return false;
  // A retry can share its claim with its successors.
  if (settings['ordering'] === 'key') return deferred > 0 || inflight > 1;
  const hasOthers = lag.messages + deferred > 0 || ready + inflight > 1;
  if (settings['ordering'] === 'stream') return hasOthers;
  return settings['mode'] === 'single_active' && isZeroBackoff(settings['backoff']) && hasOthers;
}

function isZeroBackoff(backoff: unknown): boolean {
  if (typeof backoff !== 'object' || backoff === null || !('base' in backoff)) return false;
  return Number.parseFloat(String(backoff.base)) === 0;
}

/** The oldest unfinished message of each partition, if it is late. The oldest comes first. */
function lateMessages({ source, info }: DescribedGroup, now: number): Oldest[] {
  const parts = info.partitions ?? [{ stream: source, partition: undefined, oldest: info.oldest }];
  return parts
    .flatMap(({ stream, partition, oldest }) =>
      oldest
        ? [{ stream, partition, offset: oldest.offset, ageMs: now - (oldest.timestamp ?? now) }]
        : [],
    )
    .filter(({ ageMs }) => ageMs >= STUCK_MS)
    .sort((a, b) => b.ageMs - a.ageMs);
}

/** A warning, because the group's `max_attempts` ends the wait. Takes no request unless the group is ordered and behind. */
export async function diagnoseRetries(
  client: Client,
  described: DescribedGroup,
  now: number,
): Promise<Finding[]> {
  const { info } = described;
  if (isHeld(info) || !hasWaitingSuccessors(info)) return [];
  const late = lateMessages(described, now).slice(0, PARTITIONS_MAX);
  const findings = await loadEach(late, undefined, (one) => diagnoseOldest(client, info.name, one));
  return findings.slice(0, 1);
}

async function diagnoseOldest(
  client: Client,
  name: string,
  { stream, partition, offset, ageMs }: Oldest,
): Promise<Finding | undefined> {
  const page = { limit: 1, ...(offset > 0 && { startAfter: `${offset - 1}` }) };
  const [delivery] =
    (await optional(Array.fromAsync(client.group({ stream, name }).deliveries(page)))) ?? [];
  if (delivery?.offset !== offset || delivery.status === 'dead') return undefined;
  const failures = delivery.attempt - 1;
  if (!isStoppedAt({ failures, ageMs })) return undefined;
  const stop = stopText({ ...delivery, partition, failures });
  return {
    tone: 'warn',
    text: 'waits for a failing message',
    advice: `${stop}; its successors wait until it succeeds or has used max_attempts`,
    isFailure: true,
  };
}
