/** The messages exchanged with worker threads, including serialized errors. */

import { StoreError } from '../../../ports/store-error.ts';
import type { ReleaseStep } from '../delayed/delayed-table.ts';
import type { GroupSave } from '../groups/group-writer.ts';
import type { LogWriter } from './log-writer.ts';
import type { PackedCommit } from './packed-commit.ts';

export type WriteCall = {
  [Method in keyof LogWriter]: {
    readonly kind: Method;
    readonly args: Parameters<LogWriter[Method]>;
  };
}[keyof LogWriter];

export type WriteJob =
  | Exclude<WriteCall, { readonly kind: 'commit' | 'commitWithChanges' | 'release' }>
  | {
      readonly kind: 'commitWithChanges';
      readonly saves: readonly GroupSave[];
      readonly commit: PackedCommit;
    }
  | PackedCommit
  | {
      readonly kind: 'release';
      readonly steps: readonly ReleaseStep[];
      readonly commit: PackedCommit;
    }
  | { readonly kind: 'close' };

export interface ThreadRequest<Job> {
  readonly id: number;
  readonly job: Job;
}

export type ThreadResponse =
  | { readonly kind: 'ready' }
  | { readonly kind: 'done'; readonly id: number; readonly result: unknown }
  | { readonly kind: 'failed'; readonly id: number; readonly error: SerializedError }
  /** The last job left work for the sweeper. */
  | { readonly kind: 'enqueued' };

export interface SerializedError {
  readonly message: string;
  readonly store?: Pick<StoreError, 'kind' | 'sideEffects' | 'isDiskFull' | 'isDiskFailure'>;
  /** Sent as text, because cloning an error loses its class. */
  readonly stack: string;
}

export function serializeError(error: unknown): SerializedError {
  const { message, stack } = error instanceof Error ? error : new Error(String(error));
  const cause = error instanceof StoreError ? error.cause : undefined;
  return {
    message,
    stack: cause instanceof Error ? (cause.stack ?? cause.message) : (stack ?? message),
    ...(error instanceof StoreError && {
      store: {
        kind: error.kind,
        sideEffects: error.sideEffects,
        isDiskFull: error.isDiskFull,
        isDiskFailure: error.isDiskFailure,
      },
    }),
  };
}

export function deserializeError({ message, store, stack }: SerializedError): Error {
  const cause = new Error(stack);
  return store === undefined
    ? new Error(message, { cause })
    : new StoreError(message, { ...store, cause });
}
