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
  diagnoseRoute,
  isDirect,
  loadBindings,
  queuesOnRoute,
} from './topology.ts';

/** Shares one result among the sources that need it. The caller decides how long it stays valid, which is briefly for `counts`. */
export type Memo = <Value>(
  key: string,
  load: () => Promise<Value>,
  kind?: 'counts',
) => Promise<Value>;

/** A source's part of the letters in a queue. */
type Share = (counts: ErrorCounts) => Omit<Letters, 'queue'>;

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
      ...(await this.#followRoute(route, (counts) => queueShare(counts, info))),
      checks: await this.#checkRoute(route),
      excess: await loadQueueExcess(this.#client, info),
    };
  }

  async ofGroup(described: DescribedGroup, nowMs: number): Promise<GroupFacts> {
    const { source, info } = described;
    const route = deadLetterRouteOf(info.settings);
    const share: Share = (counts) => groupShare(counts, source, info);
    const kept = await loadEach(info.kept ?? [], undefined, ({ queue, messages }) =>
      this.#lettersIn({ name: queue, depth: messages }, share),
    );
    const retries = await diagnoseRetries(this.#client, described, nowMs);
    return {
      kind: 'group',
      source,
      info,
      kept,
      ...(await this.#followRoute(route, share)),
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

  async #followRoute(route: DeadLetterRoute | undefined, share: Share): Promise<DeadLetterFacts> {
    if (route === undefined) return { deadLetters: [], isRouteHidden: false };
    const bindings = await this.#memo(`bindings ${route.exchange}`, () =>
      loadBindings(this.#client, route.exchange),
    );
    const { may, sight } = await this.#memo('permits', async () =>
      permitsOf((await this.#client.service.whoami()).scopes),
    );
    const names = queuesOnRoute(route, bindings);
    const visible = names.filter((name) => name !== HIDDEN_NAME && may('inspect', name));
    // A list omits the bindings whose destinations the caller may not see.
    const mayLackBindings = names.length === 0 && !isDirect(route) && sight !== 'all';
    return {
      deadLetters: await this.#deadLetters(visible, share),
      isRouteHidden: visible.length < names.length || mayLackBindings,
    };
  }

  /** Only letters that wait for a person count. A queue that has workers, or dead-letters in turn, is a further step of the work. */
  async #deadLetters(names: readonly string[], share: Share): Promise<Letters[]> {
    return await loadEach(names, undefined, async (name) => {
      const queue = await this.#describe(name);
      if (queue === undefined || queue.depth === 0 || !isUnconsumed(queue)) return undefined;
      if (deadLetterRouteOf(effectiveValues(queue.effective_settings))) return undefined;
      return await this.#lettersIn(queue, share);
    });
  }

  /** A count reads the messages, so it is shared while the depth stays the same. */
  async #lettersIn(
    { name, depth }: Pick<QueueInfo, 'name' | 'depth'>,
    share: Share,
  ): Promise<Letters | undefined> {
    const counts = await this.#memo(`letters ${depth} ${name}`, () =>
      readable(this.#client.queue(name).errors()),
    );
    const own = counts ? share(counts) : { messages: 0, isPartial: true };
    return own.messages > 0 || own.isPartial ? { queue: name, ...own } : undefined;
  }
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

/** A service before 0.13.0 attributes only the letters of groups. */
function queueShare(counts: ErrorCounts, { name }: QueueInfo): ReturnType<Share> {
  const { items, groups, queues, has_more: hasMore } = counts;
  return {
    messages: totalOf(queues?.filter(({ queue }) => queue === name)),
    isPartial: hasMore || totalOf(items) > totalOf(groups) + totalOf(queues),
  };
}

function groupShare(counts: ErrorCounts, source: string, info: GroupInfo): ReturnType<Share> {
  const streams = info.partitions?.map(({ stream }) => stream) ?? [source];
  const own = counts.groups?.filter(
    ({ stream, group }) => group === info.name && streams.includes(stream),
  );
  return { messages: totalOf(own), isPartial: counts.has_more };
}
