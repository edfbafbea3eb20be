/** Calls push targets. Encodes the payload, enforces the operator's allow lists and classifies the response. */
import type { Ordering } from '../core/groups/group.ts';
import type { Restorable } from '../core/log/restores.ts';
import type { CallResult, Destination, PushTarget } from '../core/push/target.ts';
import type { StoredChunk } from './log-store.ts';

export interface PushCall extends Restorable {
  readonly target: PushTarget;
  /** The name of the stream, partition or queue. */
  readonly stream: string;
  /** Absent for a queue. */
  readonly group?: string;
  readonly sourceId: string;
  readonly ordering: Ordering;
  readonly isSingleActive?: boolean;
  /** Whether the handler may ask for larger calls (SPEC PU65). */
  readonly mayGrow?: boolean;
  /** The group and its epoch, for `messageIdOf`. */
  readonly idPrefix: string;
  /** Exactly the messages to send, in delivery order. */
  readonly chunks: readonly StoredChunk[];
  /** Counters of redelivered messages, by offset. */
  readonly again: ReadonlyMap<number, { readonly attempt: number; readonly delays: number }>;
}

export interface PushCaller {
  /** Returns why the destination may not be called and how to allow it, or undefined (SPEC PU3, PU4). */
  refusal(destination: Destination): Promise<string | undefined>;

  /** Ends within the target's timeout, or when `signal` aborts. Never rejects. */
  call(call: PushCall, signal: AbortSignal): Promise<CallResult>;
}
