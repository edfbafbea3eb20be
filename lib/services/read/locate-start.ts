/** Resolves a start position against the stream's current state (SPEC O1-O9, O11, O15). */
import { type Offset, offset } from '../../core/log/ids.ts';
import {
  type Gap,
  type Position,
  type ResolvablePosition,
  resolvePosition,
  type Start,
  type TimeOutside,
} from '../../core/log/position.ts';
import { describePosition } from '../../core/log/position-syntax.ts';
import { classifyTime, isTimeAsOffset, misreadPosition } from '../../core/log/position-warnings.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import type { Warning } from '../../core/warnings/warning.ts';
import type { Components } from '../components.ts';
import { invalid, LogError, refuse } from '../shared/log-error.ts';
import type { Rollback } from '../streams/missed-restore.ts';

export interface StartRequest {
  readonly position: Position;
  /** The position as the client wrote it, if any. */
  readonly from?: string;
  /** The offset before which the read ends. */
  readonly before?: number | undefined;
  readonly onGap: 'continue' | 'error';
  readonly onFuture: 'clamp' | 'error';
  /** Set over HTTP. The brokers' protocols clamp such an offset, as the brokers do. */
  readonly refusesTimeAsOffset?: boolean;
  /** Set if the position was taken back to a restore point, which the error of a gap then reports too. */
  readonly restored?: Warning | undefined;
}

export interface LocatedStart extends Start {
  readonly resolved: { readonly from: string; readonly offset: Offset; readonly why: string };
  /** The consumer's generation, if the read asked for its stored offset (SPEC C8). */
  readonly generation?: number | undefined;
  /** The commit was from before a rewind, and was not stored (SPEC C13). */
  readonly isCommitIgnored?: boolean | undefined;
  /** Set if the position or the commit was taken back to a restore point. */
  readonly rollback?: Rollback | undefined;
}

export async function locateStart(
  components: Components,
  state: StreamState,
  request: StartRequest,
): Promise<LocatedStart> {
  refuseTimeAsOffset(state, request);
  const position = await resolvable(components, state, request.position);
  const start = resolvePosition(position, state);
  if (start.gap !== undefined && request.onGap === 'error')
    throw offsetTrimmed(start.gap, request.restored);
  if (start.clamped && request.onFuture === 'error') throw pastTail(request.position, state);

  const why = request.from === undefined ? 'the default' : describePosition(request.position);
  const resolved = { from: request.from ?? 'first', offset: start.offset, why };
  return { ...start, timeOutside: position.timeOutside, resolved };
}

export function refuseTimeAsOffset({ next }: StreamState, request: StartRequest): void {
  if (!request.refusesTimeAsOffset) return;
  refuse(misreadPosition('from', request.position, next));
  const { before } = request;
  if (before !== undefined && isTimeAsOffset(before, next))
    throw invalid('before', `before takes an offset, and ${before} looks like a time; use until`);
}

async function resolvable(
  { log, clock }: Components,
  state: StreamState,
  position: Position,
): Promise<ResolvablePosition & { readonly timeOutside?: TimeOutside | undefined }> {
  switch (position.kind) {
    case 'time':
    case 'ago': {
      const timeMs = position.kind === 'time' ? position.ms : clock.nowMs() - position.ms;
      const { streamId, first, next } = state;
      const found = await log.findTime({ streamId, first, next, timeMs });
      const timeOutside = classifyTime(state, { timeMs, found }, clock.nowMs());
      return { kind: 'at', offset: found, timeOutside };
    }
    case 'stored':
      throw new LogError('from=stored requires the consumer parameter', {
        code: 'invalid_offset',
        details: { field: 'from' },
      });
    default:
      return position;
  }
}

export function offsetTrimmed(gap: Gap, restored?: Warning): LogError {
  return new LogError(
    `${restored ? `${restored.message}, but ` : ''}offset ${gap.requested} is ${gap.lost ? 'lost from storage' : 'no longer retained'}; the first available offset is ${gap.firstAvailable}`,
    {
      code: 'offset_trimmed',
      details: {
        first_available: gap.firstAvailable,
        missing: gap.missing,
        ...(gap.lost && { lost: true }),
        ...(restored && { warnings: [restored] }),
      },
    },
  );
}

function pastTail(position: Position, { next }: StreamState): LogError {
  const requested = position.kind === 'offset' ? offset(position.offset) : next;
  return new LogError(
    `offset ${requested} has not been published yet; the next offset is ${next}`,
    {
      code: 'offset_past_tail',
      details: { next },
    },
  );
}
