/** Invariants of a live stream's stored offsets. */
import { effectiveSettings } from '../../../lib/core/log/settings.ts';
import type { Incarnation } from './incarnation.ts';
import { demand } from './violation.ts';

export function checkConsumers(incarnation: Incarnation): void {
  const { consumers, log, streamId } = incarnation;
  const { stored, count } = consumers;
  demand(count === stored.size, 'COUNTED_WRONG', () => `${count}, not ${stored.size}`);
  for (const [name, { next }] of stored) {
    demand(next <= log.next, 'STORED_BEYOND', () => `${next} of ${name} at ${streamId}`);
  }
  if (!consumers.wasSwept) return;
  consumers.wasSwept = false;
  const least = leastLimit(incarnation);
  demand(stored.size >= least, 'SWEPT_TOO_MANY', () => `${stored.size} left, of ${least}`);
}

/** The lowest limit among the settings that are or may come into force. */
function leastLimit({
  settings,
  acknowledgedRevision,
}: Pick<Incarnation, 'settings' | 'acknowledgedRevision'>): number {
  const possible = [...settings].filter(([revision]) => revision >= acknowledgedRevision);
  return Math.min(...possible.map(([, one]) => effectiveSettings(one).consumer_limit));
}
