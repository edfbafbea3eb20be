/** Finds the offset to which the command line or the console moves a consumer. */
import type { Position, Stream } from '../client/connect.ts';

export async function seekOffset(stream: Stream, from: Position): Promise<number> {
  // Resolving would silently clamp an offset past the tail.
  return typeof from === 'number' && from >= 0 ? from : await stream.resolve(from);
}
