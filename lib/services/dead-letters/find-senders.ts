/**
 * Finds the queues and groups that name a stream as their dead-letter destination (SPEC T21). Nothing stored leads from
 * a destination to them, so this is a bounded search of the catalog.
 */
import {
  type DeadLetterSource,
  groupSources,
  namedDestination,
  queueSources,
} from '../../core/dead-letters/dead-end-sources.ts';
import { deleteAfterMs } from '../../core/log/expiry.ts';
import { isHiddenStream } from '../../core/log/ids.ts';
import { quote } from '../../core/quote.ts';
import type { StreamEntry } from '../../ports/catalog.ts';
import type { Clock } from '../../ports/clock.ts';
import { noneIfCorrupt } from '../../ports/store-error.ts';
import type { StorePorts } from '../../ports/store-ports.ts';
import { inWaves } from '../shared/in-waves.ts';

export interface Sender {
  /** The queue, or the stream or partition of the group. */
  readonly owner: StreamEntry;
  readonly group?: string;
  readonly source: DeadLetterSource;
}

/** The streams whose groups are read. Each takes a request to the store. */
const GROUPED_STREAMS_MAX = { declaration: 100, policy: 1_000 };
/** Of one stream. */
const GROUPS_MAX = 1_000;
/** The streams and queues that a declaration searches. */
const DECLARATION_ENTRIES_MAX = 1_000;
/** A search of more streams than this is reused. */
const CHEAP_ENTRIES_MAX = 32;
const REUSE_MS = 60_000;
/** The destinations that are remembered beside a search. */
const NEWLY_NAMED_MAX = 1_000;

export async function findSenders(
  { groups }: Pick<StorePorts, 'groups'>,
  entries: readonly StreamEntry[],
  streamsMax: number = GROUPED_STREAMS_MAX.policy,
): Promise<readonly Sender[]> {
  const ofQueues = entries.flatMap((owner): Sender[] => {
    const { name, settings } = owner;
    const sources = settings.queue ? queueSources({ name, definition: settings.queue }) : [];
    const subject = `the queue ${quote(name)}`;
    return sources.map((source) => ({ owner, source: { ...source, subject } }));
  });
  const streams = entries.filter(({ name, settings }) => !settings.queue && !isHiddenStream(name));
  const ofGroups = await inWaves(lastingFirst(streams).slice(0, streamsMax), async (owner) => {
    const query = { prefix: '', startAfter: '', limit: GROUPS_MAX };
    const found = await groups.list(owner.streamId, query).catch(noneIfCorrupt);
    return found.flatMap(({ entry: { name: group, settings } }): Sender[] => {
      const subject = `the group ${quote(group)} of ${quote(owner.superStream ?? owner.name)}`;
      const sources = groupSources(settings, owner.name);
      return sources.map((source) => ({ owner, group, source: { ...source, subject } }));
    });
  });
  return [...ofQueues, ...ofGroups.flat()].filter(({ source }) => namedDestination(source));
}

/** A stream per user or job rarely has a group, and there can be many. */
function lastingFirst(streams: readonly StreamEntry[]): readonly StreamEntry[] {
  const { lasting = [], expiring = [] } = Object.groupBy(streams, ({ name, settings }) =>
    deleteAfterMs(name, settings) === undefined ? 'lasting' : 'expiring',
  );
  return [...lasting, ...expiring];
}

interface Search {
  readonly senders: Promise<readonly Sender[]>;
  readonly untilMs: number;
  /** The destinations of the senders that were declared since it began. */
  readonly newlyNamed: Set<string>;
}

type SearchPorts = Pick<StorePorts, 'catalog' | 'groups'> & { readonly clock: Clock };

/** The search for the declaration of one stream. An application may declare one for each user, so a large search is reused. */
export class RecentSenders {
  #last: Search | undefined;

  /** The result is complete only for `destination`. Concurrent declarations share a search. */
  find(components: SearchPorts, destination: string): Promise<readonly Sender[]> {
    const nowMs = components.clock.elapsedMs();
    const last = this.#last;
    if (last && nowMs < last.untilMs && !last.newlyNamed.has(destination)) return last.senders;
    const senders = this.#search(components);
    this.#last = { senders, untilMs: nowMs + REUSE_MS, newlyNamed: new Set() };
    return senders;
  }

  async #search(components: SearchPorts): Promise<readonly Sender[]> {
    try {
      const query = { prefix: '', startAfter: '', limit: DECLARATION_ENTRIES_MAX };
      const entries = await components.catalog.list(query);
      if (entries.length <= CHEAP_ENTRIES_MAX) this.forget();
      return await findSenders(components, entries, GROUPED_STREAMS_MAX.declaration);
    } catch (error) {
      this.forget();
      throw error;
    }
  }

  /** Call when queues or groups have been declared. Each user may have one, so the search stays for other destinations. */
  noteDeclared(sources: readonly DeadLetterSource[]): void {
    const newlyNamed = this.#last?.newlyNamed;
    if (newlyNamed === undefined) return;
    for (const name of sources.flatMap((source) => namedDestination(source) ?? []))
      newlyNamed.add(name);
    if (newlyNamed.size > NEWLY_NAMED_MAX) this.forget();
  }

  /** Call when any queue or group may have been given a destination. */
  forget(): void {
    this.#last = undefined;
  }
}
