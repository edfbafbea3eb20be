/** Shared subscriptions, `$share/GROUP/FILTER`: their syntax and their mark on a queue (SPEC MT27, MT28). */
import type { QueueDefinition } from '../log/settings.ts';
import { arrayOf, isText, shape } from '../stored-json.ts';

export const SHARE_PREFIX = '$share/';
/** Each has a queue, which costs writes for every message that it matches. */
export const SHARED_SUBSCRIPTIONS_MAX = 100;
/** Every publish waits for the queues of its groups, so no group is added to this many. */
export const GROUPS_PER_FILTER_MAX = 100;
export const GROUP_QUEUE_PREFIX = 'mqtt-share';

/** Stored as JSON under these field names, as `mqtt_share` in the `gateway` field of the group's queue. */
export interface Share {
  readonly subscription: string;
  /** The server runs that keep the queue for their sessions (PROTOCOL R29). */
  readonly holders: readonly string[];
}

const isShare = shape<Share>({ subscription: isText, holders: arrayOf(isText) });

export function isShared(filter: string): boolean {
  return filter.startsWith(SHARE_PREFIX);
}

/** The part that topics and scopes are matched with. Empty if a shared subscription lacks it, or a valid group name. */
export function topicFilterOf(filter: string): string {
  return isShared(filter) ? (/^\$share\/[^/+#]+\/(.*)$/s.exec(filter)?.[1] ?? '') : filter;
}

/** Routing knows a queue only by its name. */
export function isGroupQueueName(name: string): boolean {
  return name.startsWith(`${GROUP_QUEUE_PREFIX}.`) || name.startsWith(`${GROUP_QUEUE_PREFIX}-`);
}

/** Undefined for any other queue. */
export function shareOf(queue: QueueDefinition | undefined): Share | undefined {
  const share = queue?.gateway?.['mqtt_share'];
  return isShare(share) ? share : undefined;
}

export function withShare(queue: QueueDefinition, share: Share): QueueDefinition {
  return { ...queue, gateway: { ...queue.gateway, mqtt_share: share } };
}
