/** The queue of a shared subscription. It exists for as long as a server run holds it (SPEC MT28, PROTOCOL R29). */
import { createHash } from 'node:crypto';
import { ANYONE } from '../../core/access/permission.ts';
import { NO_ARGUMENTS } from '../../core/exchanges/binding.ts';
import { type CompiledExchange, NOT_DELAYED } from '../../core/exchanges/compiled-exchange.ts';
import { RoutedHeaders } from '../../core/exchanges/headers-matcher.ts';
import { parseQueueName, type StreamName } from '../../core/log/ids.ts';
import { LIST_LIMIT_MAX } from '../../core/log/limits.ts';
import {
  GROUP_QUEUE_PREFIX,
  GROUPS_PER_FILTER_MAX,
  isGroupQueueName,
  SHARE_PREFIX,
  type Share,
  shareOf,
  topicFilterOf,
  withShare,
} from '../../core/mqtt/shared-subscription.ts';
import { bindingKeyOf, MQTT_EXCHANGE } from '../../core/mqtt/topics.ts';
import { depthOf } from '../../core/queues/plan-sweep.ts';
import { queueId } from '../../core/queues/queue.ts';
import { streamSettingsOf } from '../../core/queues/queue-settings.ts';
import type { Components } from '../components.ts';
import { bindExchange } from '../exchanges/bindings.ts';
import { retryGroupUpdate } from '../groups/save-change.ts';
import { createWithPolicy } from '../policies/match-policies.ts';
import {
  deleteQueue,
  findQueue,
  listQueues,
  type QueueEntry,
  saveDefinition,
} from '../queues/queue-catalog.ts';
import { readQueue } from '../queues/sweep-queue.ts';
import { inWaves } from '../shared/in-waves.ts';
import { ignoreMissing } from '../shared/log-error.ts';

export interface Hold {
  readonly subscription: string;
  readonly run: string;
  /** The ended runs whose holds this run has taken over. */
  readonly replaces: readonly string[];
}

function nameOf(subscription: string): StreamName {
  const parsed = parseQueueName(`${GROUP_QUEUE_PREFIX}.${subscription.slice(SHARE_PREFIX.length)}`);
  if (parsed.kind === 'ok') return parsed.name;
  return `${GROUP_QUEUE_PREFIX}-${createHash('sha256').update(subscription).digest('hex')}` as StreamName;
}

function otherHolders({ holders }: Share, { run, replaces }: Hold): string[] {
  return holders.filter((holder) => holder !== run && !replaces.includes(holder));
}

/**
 * Creates and binds the queue if necessary. Unless the hold `isKnown` to be stored, it is written even if it is
 * there, so that an earlier release with an unknown outcome can no longer remove it.
 */
export async function holdGroupQueue(
  components: Components,
  hold: Hold,
  isKnown: boolean,
): Promise<QueueEntry | 'name_taken'> {
  const { subscription, run } = hold;
  const name = nameOf(subscription);
  const held = await retryGroupUpdate(components, async () => {
    const queue = (await findQueue(components, name)) ?? (await createQueue(components, hold));
    if (queue === undefined || queue === 'name_taken') return queue;
    const share = shareOf(queue.definition);
    if (!share) return 'name_taken';
    if (isKnown && hold.replaces.length === 0 && share.holders.includes(run)) return queue;
    const holders = [...otherHolders(share, hold), run];
    const definition = withShare(queue.definition, { subscription, holders });
    return (await saveDefinition(components, queue, definition)) ? queue : undefined;
  });
  if (held !== 'name_taken') await bindGroupQueue(components, subscription);
  return held;
}

/** Returns the queue, even if another request created it first. */
async function createQueue(
  components: Components,
  { subscription, run }: Hold,
): Promise<QueueEntry | 'name_taken' | undefined> {
  const name = nameOf(subscription);
  const existing = await components.catalog.load(name);
  if (existing && !existing.settings.queue) return 'name_taken';
  await createWithPolicy(components, {
    name,
    streamId: queueId(components.random.hex128()),
    settings: streamSettingsOf(withShare({ declared: {} }, { subscription, holders: [run] })),
    createdMs: components.clock.nowMs(),
  });
  return await findQueue(components, name);
}

/** The subscriptions that would add a group to topics that have too many. Concurrent calls do not see each other. */
export async function findCrowded(
  components: Components,
  subscriptions: readonly string[],
): Promise<ReadonlySet<string>> {
  const crowded = new Set<string>();
  const routes = await components.exchanges.routes(MQTT_EXCHANGE);
  if (!routes) return crowded;
  const known = new Map<StreamName, boolean>();
  const exists = async (name: StreamName) => {
    if (!known.has(name)) known.set(name, (await findQueue(components, name)) !== undefined);
    return known.get(name);
  };
  for (const subscription of subscriptions) {
    const bound = groupsCovering(routes.start, subscription);
    if (bound.length < GROUPS_PER_FILTER_MAX || (await exists(nameOf(subscription)))) continue;
    // A binding can outlive its queue.
    const live = (await inWaves(bound, exists)).filter(Boolean);
    if (live.length >= GROUPS_PER_FILTER_MAX) crowded.add(subscription);
  }
  return crowded;
}

function groupsCovering(exchange: CompiledExchange, subscription: string): StreamName[] {
  const names = new Set<StreamName>();
  const keys = [bindingKeyOf(topicFilterOf(subscription))];
  exchange.match(
    { keys, headers: new RoutedHeaders(undefined), hold: () => NOT_DELAYED },
    {
      exists: () => true,
      found: ({ kind, name }) => {
        if (kind === 'stream' && isGroupQueueName(name)) names.add(name);
      },
    },
  );
  return [...names];
}

export async function bindGroupQueue(components: Components, subscription: string): Promise<void> {
  await bindExchange(components, {
    principal: ANYONE,
    source: MQTT_EXCHANGE,
    destination: { kind: 'queue', name: nameOf(subscription) },
    routingKey: bindingKeyOf(topicFilterOf(subscription)),
    arguments: NO_ARGUMENTS,
  });
}

/** The last holder deletes the queue, unless another has joined since it looked. */
export async function releaseGroupQueue(components: Components, hold: Hold): Promise<void> {
  const name = nameOf(hold.subscription);
  await retryGroupUpdate(components, async () => {
    const queue = await findQueue(components, name);
    const share = shareOf(queue?.definition);
    if (!queue || !share) return true;
    const holders = otherHolders(share, hold);
    if (holders.length > 0) {
      const definition = withShare(queue.definition, { ...share, holders });
      return (await saveDefinition(components, queue, definition)) || undefined;
    }
    const snapshot = await readQueue(components, name).catch(ignoreMissing);
    if (!snapshot || !(await deleteQueue(components, name, queue))) return undefined;
    const count = depthOf(snapshot.view) + snapshot.view.state.totals.dead;
    components.metrics.reportDrop({ reason: 'queue_expired', count, queue: name });
    return true;
  });
}

export async function listShares(components: Components): Promise<Share[]> {
  const shares: Share[] = [];
  for (let startAfter: string | undefined = ''; startAfter !== undefined;) {
    const { items, hasMore } = await listQueues(components, {
      prefix: GROUP_QUEUE_PREFIX,
      startAfter,
      limit: LIST_LIMIT_MAX,
    });
    shares.push(...items.flatMap(({ definition }) => shareOf(definition) ?? []));
    startAfter = hasMore ? items.at(-1)?.name : undefined;
  }
  return shares;
}
