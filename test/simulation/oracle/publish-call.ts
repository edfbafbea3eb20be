/** A publish call, and the outcome reported for each of its appends. */
import type { Append } from '../../../lib/ports/log-store.ts';
import type { HeldRequest } from './held-ledger.ts';
import type { Incarnation } from './incarnation.ts';

/** The outcome reported so far. `open` means none yet. */
export type Fate = 'open' | 'stored' | 'duplicate' | 'refused' | 'none' | 'possible';

export interface CheckedAppend {
  readonly append: Append;
  readonly hasRival: boolean;
  fate: Fate;
  /** Its delayed messages. */
  readonly held: HeldRequest | undefined;
  /** Set when it took effect. */
  placed: Placed | undefined;
}

export interface Placed {
  readonly incarnation: Incarnation;
  /** The offsets [base, end) of its messages, starting at index `skipped`. */
  readonly base: number;
  readonly end: number;
  readonly skipped: number;
  readonly timeMs: number;
}

export interface PublishCall {
  readonly number: number;
  readonly begunAt: number;
  readonly appends: readonly CheckedAppend[];
}

/** Whether the append is certain never to be stored. */
export function isRefused(fate: Fate): boolean {
  return fate === 'refused' || fate === 'none';
}
