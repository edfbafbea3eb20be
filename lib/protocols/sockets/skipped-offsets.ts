/** Counts and logs the offsets that a stream consumer skips, because its protocol cannot tell it (SPEC AM14, RS10). */
import type { ConsumerName, StreamName } from '../../core/log/ids.ts';
import type { Gap } from '../../core/log/position.ts';
import type { Components } from '../../services/components.ts';
import type { Following } from '../../services/read/follow-stream.ts';

interface Reader {
  readonly stream: StreamName;
  readonly following: Following;
  readonly trackedAs?: ConsumerName | undefined;
}

/** A start below the first retained offset skips nothing, unless it was a stored one. */
export function reportSkipped(
  { metrics }: Components,
  { stream, trackedAs, following }: Reader,
  { requested, missing, lost }: Omit<Gap, 'firstAvailable'>,
): void {
  const { gap, resolved } = following.metadata;
  if (requested === gap?.requested && resolved.from !== 'stored') return;
  metrics.reportDrop({
    reason: lost ? 'lost' : 'retention',
    count: missing,
    stream,
    ...(trackedAs && { consumer: trackedAs }),
    offsets: [requested, requested + missing - 1],
  });
}
