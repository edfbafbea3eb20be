/** A bounded look at the delayed messages of a destination or of the whole service (SPEC L24). */
import type { Client, DelayedSelection } from '../client/connect.ts';
import { count, plural } from './units.ts';

export interface DelayedLook {
  /** A lower bound unless the look is complete. Null if it failed, or ended before it found any. */
  readonly count: number | null;
  readonly complete: boolean;
  readonly next_due?: number;
}

/** Never fails. */
export async function lookAtDelayed(
  client: Client,
  selection: DelayedSelection,
): Promise<DelayedLook> {
  const look = await client.delayed.look(selection).catch(() => undefined);
  return look && (look.complete || look.count > 0) ? look : { count: null, complete: false };
}

export function delayedFigure(look: DelayedLook): string {
  if (look.count === null) return 'not counted';
  return `${look.complete ? '' : 'at least '}${count(look.count)}`;
}

/** For one destination. `time` formats the next due time. */
export function delayedSummary(look: DelayedLook, time: (ms: number) => string): string {
  const next = look.next_due === undefined ? 'unknown' : time(look.next_due);
  return `${delayedFigure(look)}${look.count ? `, next due ${next}` : ''} (without those that wait in an exchange)`;
}

/** A sentence that ends with `fate`, such as "will still arrive". Empty if there are certainly none. */
export function delayedNote({ count: found, complete }: DelayedLook, fate: string): string {
  if (found === null) return `Delayed messages were not counted; any ${fate}.`;
  return found === 0
    ? ''
    : `${complete ? '' : 'At least '}${plural(found, 'delayed message')} ${fate}.`;
}

export const FATES = { purge: 'will still arrive', deletion: 'will be dropped too' } as const;
