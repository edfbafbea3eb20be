/** Resolves a position without reading messages (SPEC O1-O10). */
import type { Components } from '../components.ts';
import { loadStream } from '../streams/load-stream.ts';
import { type ReaderRequest, startReader } from './start-reader.ts';

export interface OffsetRequest extends ReaderRequest {
  readonly ifStreamId?: string;
}

export async function resolveOffset(components: Components, request: OffsetRequest) {
  const loaded = await loadStream(components, request.stream, request.ifStreamId);
  const { state, start } = await startReader(components, loaded, request);
  const { resolved, gap, clamped, timeOutside, isCommitIgnored, rollback } = start;
  const { first, next, streamId } = state;
  return {
    resolved,
    ...(gap && { gap }),
    ...(clamped && { clamped }),
    timeOutside,
    isCommitIgnored,
    rollback,
    first,
    next,
    streamId,
  };
}
