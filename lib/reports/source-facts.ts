/** Loads what {@link sourceState} needs beyond a source's own description (SPEC MO20). */
import type { Client, ErrorCounts, GroupInfo, QueueInfo } from '../client/connect.ts';
import { HIDDEN_NAME } from './dead-letter-text.ts';
import { type Finding, isUnconsumed } from './diagnosis.ts';
import type { DescribedGroup } from './held.ts';
import { loadEach, optional } from './loading.ts';
import { diagnoseRetries } from './retried.ts';
import { permitsOf } from './scopes.ts';
import { effectiveValues } from './setting-text.ts';
import type { DeadLetterFacts, GroupFacts, Letters, QueueFacts } from './source-state.ts';
import { loadQueueExcess } from './storage.ts';
import {
  type DeadLetterRoute,
  deadLetterRouteOf,
  destinationsOf,
  diagnoseRoute,
  isDirect,
  loadRouting,
} from './topology.ts';

/** Shares one result among the sources that need it. The caller decides how long it stays valid, which is briefly for `counts`. */
export type Memo = <Value>(
  key: string,
  load: () => Promise<Value>,
  kind?: 'counts',
) => Promise<Value>;

/** A queue or group whose dead letters are sought. */
interface Origin {
  /** The queue, or the group's stream or partitions. */
  readonly names: readonly string[];
  readonly hasTtl: boolean;
  /** How many of a queue's counted letters died here. */
  share(counts: ErrorCounts): number;
  /** Whether a queue of this depth can have further ones. */
  isUnattributed(counts: ErrorCounts, depth: number): boolean;
}

/** Where a dead-letter route leads. */
interface Destinations {
  readonly names: readonly string[];
  /** It also leads to a name that the caller may not inspect. */
  readonly isHidden: boolean;
}

/** A queue that a source's letters can reach. */
interface Stop {
  readonly queue: QueueInfo;
  /** Where its own letters go. */
  readonly onward: readonly string[];
}

/** For one survey: no result expires. */
export function lastingMemo(): Memo {
  const results = new Map<string, Promise<unknown>>();
  return <Value>(key: string, load: () => Promise<Value>) => {
    if (!results.has(key)) results.set(key, load());
    return results.get(key) as Promise<Value>;
  };
}

export class FactLoader {
  readonly #client: Client;
  readonly #memo: Memo;
  readonly #listed: ReadonlyMap<string, QueueInfo>;

  /** The `listed` queues take no further request. */
  constructor(client: Client, memo: Memo, listed: readonly QueueInfo[] = []) {
    this.#client = client;
    this.#memo = memo;
    this.#listed = new Map(listed.map((queue) => [queue.name, queue]));
  }

  async ofQueue(info: QueueInfo, isDeadLetterQueue: boolean): Promise<QueueFacts> {
    const route = deadLetterRouteOf(effectiveValues(info.effective_settings));
    const [kept] = info.kept ?? [];
    const keeping = kept && (await this.#describe(kept.queue));
    return {
      kind: 'queue',
      info,
      isDeadLetterQueue,
      // The source's own count is the more recent one, if the keeping queue's description was shared.
      keeping: kept && keeping && { ...keeping, depth: kept.messages },
      ...(await this.#followRoute(route, queueOrigin(info))),
      checks: await this.#checkRoute(route),
      excess: await loadQueueExcess(this.#client, info),
    };
  }

  async ofGroup(described: DescribedGroup, nowMs: number): Promise<GroupFacts> {
    const { source, info } = described;
    const route = deadLetterRouteOf(info.settings);
    const origin = groupOrigin(source, info);
    const kept = await loadEach(info.kept ?? [], undefined, ({ queue, messages }) =>
      this.#lettersIn({ name: queue, depth: messages }, origin),
    );
    const retries = await diagnoseRetries(this.#client, described, nowMs);
    return {
      kind: 'group',
      source,
      info,
      kept,
      ...(await this.#followRoute(route, origin)),
      checks: [...retries, ...(await this.#checkRoute(route))],
      nowMs,
    };
  }

  async #describe(name: string): Promise<QueueInfo | undefined> {
    const load = () => readable(this.#client.queue(name).describe());
    return this.#listed.get(name) ?? (await this.#memo(`queue ${name}`, load, 'counts'));
  }

  async #checkRoute(route: DeadLetterRoute | undefined): Promise<Finding[]> {
    if (route === undefined) return [];
    const queue = isDirect(route) ? route.key : undefined;
    if (queue !== undefined && this.#listed.has(queue)) return [];
    return await this.#memo(`route ${JSON.stringify([route.exchange, queue])}`, () =>
      diagnoseRoute(this.#client, route.exchange, queue),
    );
  }

  /** The names on the route that the caller may inspect. */
  async destinations(route: DeadLetterRoute | undefined): Promise<Destinations> {
    if (route === undefined) return { names: [], isHidden: false };
    const all = await destinationsOf(route, (exchange) =>
      this.#memo(`routing ${exchange}`, () => loadRouting(this.#client, exchange)),
    );
    const { may, sight } = await this.#memo('permits', async () =>
      permitsOf((await this.#client.service.whoami()).scopes),
    );
    const names = all.filter((name) => name !== HIDDEN_NAME && may('inspect', name));
    // A list omits the bindings whose destinations the caller may not see.
    const mayLackBindings = all.length === 0 && !isDirect(route) && sight !== 'all';
    return { names, isHidden: names.length < all.length || mayLackBindings };
  }

  async #followRoute(route: DeadLetterRoute | undefined, origin: Origin): Promise<DeadLetterFacts> {
    const { names, isHidden } = await this.destinations(route);
    const stops = await this.#stopsFrom(names, origin);
    const returning = retryLoop(stops, origin);
    const holding = stops.filter(({ queue }) => queue.depth > 0 && !returning.has(queue.name));
    return {
      deadLetters: await loadEach(holding, undefined, ({ queue }) => {
        const before = stops.filter(({ onward }) => onward.includes(queue.name));
        return this.#lettersIn(queue, origin, before);
      }),
      isRouteHidden: isHidden,
    };
  }

  /** The queues with these names, and those that they pass their letters on to. One with workers is a further step of the work. */
  async #stopsFrom(first: readonly string[], origin: Origin): Promise<Stop[]> {
    const stops: Stop[] = [];
    const names = new Set(first);
    for (const name of names) {
      const queue = origin.names.includes(name) ? undefined : await this.#describe(name);
      if (queue === undefined || !isUnconsumed(queue)) continue;
      const route = deadLetterRouteOf(effectiveValues(queue.effective_settings));
      const { names: onward } = await this.destinations(route);
      for (const next of onward) names.add(next);
      stops.push({ queue, onward });
    }
    return stops;
  }

  /**
   * A count reads the messages, so it is shared while they stay the same. It names only where a letter died last, so any
   * letter of the stops `before` can be the origin's.
   */
  async #lettersIn(
    queue: Pick<QueueInfo, 'name' | 'depth'> & Partial<QueueInfo>,
    origin: Origin,
    before: readonly Stop[] = [],
  ): Promise<Letters | undefined> {
    const { name, depth, queue_id: id, published } = queue;
    const counts = await this.#memo(`letters ${JSON.stringify([name, depth, id, published])}`, () =>
      readable(this.#client.queue(name).errors()),
    );
    if (counts === undefined) return { queue: name, messages: 0, isPartial: true };
    const messages = origin.share(counts);
    const isPassedOn = before.some((stop) => queueOrigin(stop.queue).share(counts) > 0);
    const isPartial = isPassedOn || origin.isUnattributed(counts, depth);
    return messages > 0 || isPartial ? { queue: name, messages, isPartial } : undefined;
  }
}

function hasTtl({ effective_settings: settings }: QueueInfo): boolean {
  return (settings['message_ttl']?.value ?? null) !== null;
}

/** The stops that lead back to the origin, in a loop that a TTL drives. Their letters are retries, which are not dead. */
function retryLoop(stops: readonly Stop[], origin: Origin): ReadonlySet<string> {
  const passing = stops.filter(({ queue }) => origin.hasTtl || hasTtl(queue));
  const returning = new Set(origin.names);
  for (const name of returning)
    for (const { queue, onward } of passing) if (onward.includes(name)) returning.add(queue.name);
  return returning;
}

/** Like {@link optional}. A damaged queue reports its damage itself, and must hide no other source. */
function readable<Value>(request: Promise<Value>): Promise<Value | undefined> {
  return optional(request).catch((error) =>
    error.code === 'corrupt_data' ? undefined : Promise.reject(error),
  );
}

function totalOf(counts: readonly { readonly count: number }[] = []): number {
  return counts.reduce((sum, { count }) => sum + count, 0);
}

function attributedOf({ groups, queues }: ErrorCounts): number {
  return totalOf(groups) + totalOf(queues);
}

/** `has_more` is also set when only the list of error types was cut. */
function isCut(counts: ErrorCounts, depth: number): boolean {
  return counts.has_more && attributedOf(counts) < depth;
}

function queueOrigin(info: QueueInfo): Origin {
  return {
    names: [info.name],
    hasTtl: hasTtl(info),
    share: ({ queues }) => totalOf(queues?.filter(({ queue }) => queue === info.name)),
    // A service before 0.13.0 attributes only the letters of groups.
    isUnattributed: (counts, depth) =>
      isCut(counts, depth) || totalOf(counts.items) > attributedOf(counts),
  };
}

function groupOrigin(source: string, info: GroupInfo): Origin {
  const names = info.partitions?.map(({ stream }) => stream) ?? [source];
  return {
    names,
    hasTtl: false,
    share: ({ groups }) =>
      totalOf(groups?.filter(({ stream, group }) => group === info.name && names.includes(stream))),
    isUnattributed: isCut,
  };
}
