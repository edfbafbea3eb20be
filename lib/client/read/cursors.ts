/** Sends the offsets of a request as cursors, where the service has given what those need (SPEC O27). */
import { parseCursor, writeCursor } from '../../wire/cursor.ts';
import { asFields } from '../../wire/fields.ts';
import { ClientError } from '../shared/client-error.ts';

export interface Offsets {
  readonly from?: number | string | undefined;
  readonly commit?: number | string | undefined;
  readonly generation?: number | undefined;
  readonly sourceId?: string | undefined;
}

/** A cursor of the same history, or only the offset if `position` is no cursor. The offset must have existed then. */
export function movedTo(position: number | string | undefined, offset: number): number | string {
  const cursor = parseCursor(position);
  return cursor ? writeCursor({ ...cursor, offset }) : offset;
}

/** 0.12.0 refuses a cursor, so the request then has its parts. Those are all that a cursor of its pages states. */
export async function sendWithCursors<Query extends Offsets, Result>(
  query: Query,
  send: (query: Query) => Promise<Result>,
): Promise<Result> {
  const [from, commit] = [parseCursor(query.from), parseCursor(query.commit)];
  const cursor = commit ?? from;
  if (cursor === undefined) return await send(query);
  if ([from, commit].some((one) => (one?.timeMs ?? one?.selection) !== undefined)) {
    try {
      return await send(query);
    } catch (error) {
      if (!isRefusedOffset(error)) throw error;
    }
  }
  return await send({
    ...query,
    from: from?.offset ?? query.from,
    commit: commit?.offset ?? query.commit,
    generation: commit?.generation ?? query.generation,
    sourceId: cursor.sourceId,
  });
}

function isRefusedOffset(error: unknown): boolean {
  if (!(error instanceof ClientError) || error.status !== 400) return false;
  return ['from', 'commit', 'through'].includes(String(asFields(error.details)['field']));
}
