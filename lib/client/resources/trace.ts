/** Finds messages by key or offset, with their state in every group (SPEC S21). */

import type { HandlerError } from '../push/push.ts';
import type { Position } from '../read/position.ts';
import type { Message } from '../shared/message.ts';
import type { Delivery } from './group.ts';
import type { Listing, ListOptions, Resource } from './resource.ts';

export type TraceOptions =
  | { readonly offset: number }
  | { readonly key: string; readonly from?: Position; readonly limit?: number };

export interface GroupTrace {
  readonly group: string;
  /** A `passed` message was acknowledged, skipped, discarded or dead-lettered. The state in a damaged group is `unknown`. */
  readonly state: 'waiting' | 'inflight' | 'retrying' | 'dead' | 'passed' | 'unknown';
  readonly delivery?: Delivery;
  /** The copy of a `passed` message in the group's dead-letter queue. */
  readonly dead_letter?: {
    readonly queue: string;
    /** In that queue, for its `redrive` with `groups`. */
    readonly offset: number;
    /** `rejected` or `delivery_limit`. */
    readonly cause: string;
    /** That of the last failure, or else the cause. */
    readonly reason: string;
    readonly error?: HandlerError;
    readonly at: number;
  };
  /** Why a `passed` message of a group with a dead-letter route has no `dead_letter`. Only `absent` means that the queue has none. */
  readonly dead_letter_search?: {
    readonly result: 'absent' | 'limit' | 'forbidden' | 'exchange' | 'no_queue' | 'unavailable';
    readonly queue?: string;
    readonly exchange?: string;
    /** With `limit`, how many messages were read. */
    readonly searched?: number;
  };
  /** The group's current filter excludes the message. */
  readonly filtered?: true;
  /** With `filtered`: the headers that the filter tests, and whose type keeps them from matching. */
  readonly unmatchable_headers?: readonly {
    readonly name: string;
    readonly type: 'list' | 'object' | 'binary' | 'number' | 'boolean' | 'null';
  }[];
}

export interface Trace<Payload = unknown> {
  readonly message: Message<Payload>;
  readonly groups: readonly GroupTrace[];
}

interface Listed {
  readonly name: string;
  readonly messages: readonly (Omit<GroupTrace, 'group'> & { readonly offset: number })[];
}

export async function* traceAll<Payload>(
  resource: Resource,
  messages: AsyncIterable<Message<Payload>>,
  only: number | undefined,
): Listing<Trace<Payload>> {
  const batch = new Map<number, { message: Message<Payload>; groups: GroupTrace[] }>();
  async function* flush() {
    const query: ListOptions & { offsets: string } = { offsets: [...batch.keys()].join() };
    for await (const group of resource.list<Listed>(query))
      for (const { offset, ...state } of group.messages)
        batch.get(offset)?.groups.push({ group: group.name, ...state });
    yield* batch.values();
    batch.clear();
  }
  for await (const message of messages) {
    if (message.offset === (only ?? message.offset))
      batch.set(message.offset, { message, groups: [] });
    if (batch.size === 100) yield* flush();
  }
  if (batch.size > 0) yield* flush();
}
