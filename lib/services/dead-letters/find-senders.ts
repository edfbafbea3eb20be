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

/** The search for the declaration of one stream. An application may declare one for each user, so a large search is reused. */
export class RecentSenders {
  #last: { readonly senders: readonly Sender[]; readonly untilMs: number } | undefined;

  async find(
    components: Pick<StorePorts, 'catalog' | 'groups'> & { readonly clock: Clock },
  ): Promise<readonly Sender[]> {
    const { catalog, clock } = components;
    if (this.#last && clock.elapsedMs() < this.#last.untilMs) return this.#last.senders;
    const entries = await catalog.list({
      prefix: '',
      startAfter: '',
      limit: DECLARATION_ENTRIES_MAX,
    });
    const senders = await findSenders(components, entries, GROUPED_STREAMS_MAX.declaration);
    if (entries.length > CHEAP_ENTRIES_MAX)
      this.#last = { senders, untilMs: clock.elapsedMs() + REUSE_MS };
    return senders;
  }

  /** Call when a queue or group may have been given a destination. */
  forget(): void {
    this.#last = undefined;
  }
}
