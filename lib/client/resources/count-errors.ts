/** Counts the dead or waiting messages of a group or queue. With a key, that can take several requests (SPEC S31, S36). */
import type { HandlerError } from '../push/push.ts';
import type { Resource } from './resource.ts';
import {
  addCounts,
  type Continued,
  checkedSelection,
  type KeySelector,
  responsesOf,
  type SearchControls,
} from './selection.ts';

export interface ErrorOptions extends KeySelector, SearchControls {
  /** Counts the unfinished messages whose last attempt failed or was delayed instead. */
  readonly waiting?: boolean;
  /** Also names the keys with the most of these messages, which takes up to 5 s. Not with `key`. */
  readonly keys?: boolean;
  /** In a queue, only the dead letters that died in a group of this name. */
  readonly group?: string;
}

export interface ErrorCounts {
  /** The most frequent first, each with the reason and error of one of its messages. */
  readonly items: readonly {
    /** The class of the handler's error, or else the reason. */
    readonly error_type: string;
    readonly count: number;
    /** With `waiting`, when the first of them is due, in epoch milliseconds. */
    readonly next_due_at?: number;
    readonly reason: string;
    readonly error?: HandlerError;
  }[];
  /** In a queue, the dead letters of groups, by the group that they died in. */
  readonly groups?: readonly {
    readonly stream: string;
    readonly group: string;
    readonly count: number;
  }[];
  /** In a queue, the dead letters of queues, by the queue that they died in. */
  readonly queues?: readonly { readonly queue: string; readonly count: number }[];
  /** With `keys`, the same messages by key. */
  readonly keys?: KeyCounts;
  /** Whether further messages are not in these counts. */
  readonly has_more: boolean;
}

export interface KeyCounts {
  /** The ten keys with the most messages, the most first. The key is null for the messages without one. */
  readonly items: readonly { readonly key: string | null; readonly count: number }[];
  /** The number of different keys that were seen. */
  readonly total: number;
  /** Not all of the messages were read, so a count can be too low and a key can be missing. */
  readonly incomplete: boolean;
}

const TYPES_MAX = 100;
const KEYS_MAX = 10;

export async function countErrors(
  owner: Resource,
  options: ErrorOptions | undefined,
): Promise<ErrorCounts> {
  const { waiting, keys, key, group, onProgress, signal } = checkedSelection(options ?? {});
  const send = (cursor: string | undefined) =>
    owner
      .at('errors')
      .call<ErrorCounts & Continued>('GET', { query: { waiting, keys, key, group, cursor } });
  let total: ErrorCounts | undefined;
  for await (const { cursor: _, ...part } of responsesOf(send, signal)) {
    total = total ? addErrorCounts(total, part) : part;
    onProgress?.(total.items.reduce((sum, { count }) => sum + count, 0));
  }
  return total ?? { items: [], has_more: false };
}

export function addErrorCounts(total: ErrorCounts, part: ErrorCounts): ErrorCounts {
  const items = addCounts([total.items, part.items], ({ error_type: type }) => type).map((item) => {
    const earlier = total.items.find((one) => one.error_type === item.error_type)?.next_due_at;
    return earlier === undefined
      ? item
      : { ...item, next_due_at: Math.min(earlier, item.next_due_at ?? earlier) };
  });
  const groups = addCounts([total.groups, part.groups], ({ stream, group }) =>
    JSON.stringify([stream, group]),
  );
  const queues = addCounts([total.queues, part.queues], ({ queue }) => queue);
  const keys =
    total.keys && part.keys ? addKeyCounts(total.keys, part.keys) : (total.keys ?? part.keys);
  return {
    items: items.sort((a, b) => b.count - a.count).slice(0, TYPES_MAX),
    ...(groups.length > 0 && { groups }),
    ...(queues.length > 0 && { queues }),
    ...(keys && { keys }),
    has_more: total.has_more || part.has_more || items.length > TYPES_MAX,
  };
}

/** A key that only one side lists may also be among the other side's unlisted keys. */
function addKeyCounts(first: KeyCounts, second: KeyCounts): KeyCounts {
  const items = addCounts([first.items, second.items], ({ key }) => JSON.stringify(key));
  const shared = first.items.length + second.items.length - items.length;
  const mayOverlap = (one: KeyCounts, other: KeyCounts): boolean =>
    one.total > one.items.length && other.total > 0;
  return {
    items: items.sort((a, b) => b.count - a.count).slice(0, KEYS_MAX),
    total: first.total + second.total - shared,
    incomplete:
      first.incomplete ||
      second.incomplete ||
      mayOverlap(first, second) ||
      mayOverlap(second, first),
  };
}
