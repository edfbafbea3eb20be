/** Says what the deletion of a stream with `delete_after` waits for (SPEC T22). */

import { deleteAfterMs, type ExpiryObstacle, isCurrent } from '../../core/log/expiry.ts';
import type { StreamName } from '../../core/log/ids.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import { endOfDisuse } from '../../core/uptime.ts';
import { formatDuration } from '../../core/values/duration.ts';
import type { Components } from '../components.ts';

export interface DeletionExplanation {
  readonly waitsFor: 'time' | ExpiryObstacle['kind'];
  readonly atMs: number | null;
  readonly why: string;
}

export async function explainDeletion(
  { catalog, uptime, clock }: Pick<Components, 'catalog' | 'uptime' | 'clock'>,
  name: StreamName,
  state: StreamState,
): Promise<DeletionExplanation | undefined> {
  const afterMs = deleteAfterMs(name, state.settings);
  if (afterMs === undefined) return undefined;
  const stored = await catalog.countdown(state.streamId);
  const { obstacle, sinceMs = Math.max(clock.nowMs(), state.timeMs) } =
    stored && isCurrent(stored, state) ? stored : {};
  if (obstacle)
    return { waitsFor: obstacle.kind, atMs: null, why: `due, but ${reasonOf(obstacle)}` };
  return {
    waitsFor: 'time',
    atMs: Math.min(endOfDisuse(await uptime.load(), sinceMs, afterMs), Number.MAX_SAFE_INTEGER),
    why: `after ${formatDuration(afterMs)} without a publish, unless a group, a binding, or a delayed or kept message needs the stream then`,
  };
}

function reasonOf({ kind, group }: ExpiryObstacle): string {
  if (kind === 'group')
    return `group ${JSON.stringify(group)} has unfinished, retrying or dead messages`;
  if (kind === 'kept_messages') return 'dead messages of its groups are kept';
  return kind === 'binding'
    ? 'the stream has a binding'
    : 'delayed messages are addressed to the stream';
}
