/** A super stream `all` whose group `g` has `inactive_after`, and has not read the two segments of any partition. */
import type { LocalApi } from '../api.ts';
import { ok } from '../queues/queue-steps.ts';
import { range } from '../read/read-steps.ts';

export const MINUTE_MS = 60_000;
export const SUPER_STREAM = '/v1/super-streams/all';
export const SUPER_GROUP = `${SUPER_STREAM}/groups/g`;

export function partitionGroup(partition: number): string {
  return `/v1/streams/all-${partition}/groups/g`;
}

export function publishTo(api: LocalApi, partition: number) {
  return ok(api, `POST /v1/streams/all-${partition}/messages`, { messages: [{ text: 'a' }] });
}

/** Only the group keeps each partition's first segment, and it is inactive after ten minutes. */
export async function openHeldPartitions(api: LocalApi, partitions: number): Promise<void> {
  await ok(api, `PUT ${SUPER_STREAM}`, { partitions, max_length: 1, segment_max_bytes: 1 });
  await ok(api, `PUT ${SUPER_GROUP}`, { inactive_after: '10min', lease: '2h' });
  for (const partition of range(0, partitions)) {
    await publishTo(api, partition);
    await publishTo(api, partition);
  }
  await api.maintain();
}

/** Lets the group's period pass, without a run of maintenance and without downtime. */
export async function passPeriod({ clock, components }: LocalApi): Promise<void> {
  for (const _ of range(0, 11)) {
    await clock.advance(MINUTE_MS);
    await components.uptime.record();
  }
}

/** Leaves no trace in any other partition. */
export function claimIn(api: LocalApi, partition: number) {
  return ok(api, `POST ${partitionGroup(partition)}/receive`, { member: 'ada', max: 1 });
}

export async function firstOffsets({ components }: LocalApi, partitions: number) {
  const tails = range(0, partitions).map((partition) => components.log.tail(`all-${partition}`));
  return (await Promise.all(tails)).map(({ first }) => first);
}
