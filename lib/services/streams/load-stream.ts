/** Loads a stream's state, and throws if it is missing or is not the expected incarnation (SPEC O15). */
import type { StreamName } from '../../core/log/ids.ts';
import type { QueueDefinition } from '../../core/log/settings.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import type { LogStore } from '../../ports/log-store.ts';
import { LogError, queueNotFound, streamNotFound, wrongKind } from '../shared/log-error.ts';

export async function loadStream(
  { log }: { readonly log: LogStore },
  stream: StreamName,
  ifStreamId?: string,
): Promise<StreamState> {
  const state = await log.tail(stream);
  if (state === undefined) throw streamNotFound(stream);
  if (state.settings.queue) throw wrongKind(stream, 'queue', 'stream_not_found');
  if (ifStreamId === undefined || ifStreamId === state.streamId) return state;
  throw streamRecreated(stream, ifStreamId, state);
}

export function streamRecreated(
  stream: StreamName,
  expected: string,
  { streamId }: StreamState,
): LogError {
  return new LogError(
    `stream ${JSON.stringify(stream)} was deleted and recreated; its offsets restart at 0`,
    { code: 'stream_recreated', details: { expected, actual: streamId } },
  );
}

export interface QueueStream extends StreamState {
  readonly definition: QueueDefinition;
}

/** Loads the stream that stores a queue. Another incarnation counts as missing. */
export async function loadQueueStream(
  { log }: { readonly log: LogStore },
  name: StreamName,
  ifStreamId?: string,
): Promise<QueueStream> {
  const state = await log.tail(name);
  if (state === undefined || (ifStreamId ?? state.streamId) !== state.streamId)
    throw queueNotFound(name);
  if (!state.settings.queue) throw wrongKind(name, 'stream', 'queue_not_found');
  if (state.settings.queue.is_deleted) throw queueNotFound(name);
  return { ...state, definition: state.settings.queue };
}
