/** The cursors of responses, and what those of a request state (SPEC O27). */
import { selectionHash } from '../../../core/consumers/selection.ts';
import type { MessageFilter } from '../../../core/filter/filter.ts';
import { parseSourceId, type Source, sourceIdOf } from '../../../core/log/source-id.ts';
import type { MessagePage, PageMetadata } from '../../../services/read/read-messages.ts';
import {
  type Cursor,
  continuedGeneration,
  parseCursor,
  writeCursor,
} from '../../../wire/cursor.ts';

export interface RequestCursor extends Cursor {
  readonly source: Source;
}

/** Undefined for anything but a valid cursor. */
export function requestCursor(value: unknown): RequestCursor | undefined {
  const cursor = parseCursor(value);
  const source = cursor && parseSourceId(cursor.sourceId);
  return cursor && source && { ...cursor, source: { ...source, timeMs: cursor.timeMs } };
}

/** What a request adds to the cursor of its page. */
export interface CursorReader {
  /** The `selectionHash` of the read, if it has a consumer or continues the cursor of one. */
  readonly selection: number | undefined;
  /** The request's cursor that has a generation. */
  readonly continued: Cursor | undefined;
}

/** The selection is always that of this read, so messages that another key passed cannot be committed for the first. */
export function cursorReader(
  { from, commit }: { readonly from?: unknown; readonly commit?: unknown },
  read: { readonly filter: MessageFilter | undefined; readonly selection: number | undefined },
): CursorReader {
  const cursors = [parseCursor(from), parseCursor(commit)];
  const hasSelection = cursors[0]?.selection !== undefined;
  return {
    selection: read.selection ?? (hasSelection ? selectionHash(read.filter) : undefined),
    continued: cursors.find((cursor) => cursor?.generation !== undefined),
  };
}

export function pageCursor(page: PageMetadata, { selection, continued }: CursorReader): string {
  const { next: offset, timeMs } = page;
  const sourceId = sourceIdOf(page);
  const generation =
    page.generation ?? continuedGeneration(continued, sourceId, page.rollback !== undefined);
  return writeCursor({ sourceId, offset, timeMs, generation, selection });
}

/** A timestamp of the page's own that no message below `next` exceeds. Undefined if it has none. */
export function endTimeMs({ chunks, next, nextTimeMs }: MessagePage): number | undefined {
  const last = chunks.at(-1);
  return last !== undefined && last.base + last.count === next ? last.timeMs : nextTimeMs;
}

/** Leaves out the restores that came after the page's messages, so it never changes (SPEC LR6). */
export function immutableCursor(
  page: MessagePage,
  timeMs: number,
  { selection, continued }: CursorReader,
): string {
  const { streamId, restores = [], next: offset } = page;
  const earlier = restores.slice(0, restores.findLastIndex(({ next }) => next < offset) + 1);
  const sourceId = sourceIdOf({ streamId, restores: earlier });
  const generation = continuedGeneration(continued, sourceId);
  return writeCursor({ sourceId, offset, timeMs, generation, selection });
}
