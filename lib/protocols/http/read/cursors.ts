/** The cursors of responses, and what those of a request state (SPEC O27). */
import { parseSourceId, type Source, sourceIdOf } from '../../../core/log/source-id.ts';
import type { MessagePage, PageMetadata } from '../../../services/read/read-messages.ts';
import { type Cursor, parseCursor, writeCursor } from '../../../wire/cursor.ts';

export interface RequestCursor extends Cursor {
  readonly source: Source;
}

/** Undefined for anything but a valid cursor. */
export function requestCursor(value: unknown): RequestCursor | undefined {
  const cursor = parseCursor(value);
  const source = cursor && parseSourceId(cursor.sourceId);
  return cursor && source && { ...cursor, source: { ...source, timeMs: cursor.timeMs } };
}

export function pageCursor(page: PageMetadata, selection: number | undefined): string {
  const { next: offset, timeMs, generation } = page;
  return writeCursor({ sourceId: sourceIdOf(page), offset, timeMs, generation, selection });
}

/** A timestamp of the page's own that no message below `next` exceeds. Undefined if it has none. */
export function endTimeMs({ chunks, next, nextTimeMs }: MessagePage): number | undefined {
  const last = chunks.at(-1);
  return last !== undefined && last.base + last.count === next ? last.timeMs : nextTimeMs;
}

/** Leaves out the restores that came after the page's messages, so it never changes (SPEC LR6). */
export function immutableCursor(page: MessagePage, timeMs: number): string {
  const { streamId, restores = [], next: offset } = page;
  const earlier = restores.slice(0, restores.findLastIndex(({ next }) => next < offset) + 1);
  return writeCursor({ sourceId: sourceIdOf({ streamId, restores: earlier }), offset, timeMs });
}
