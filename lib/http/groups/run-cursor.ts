/** The cursor of a run as callers see it: a position, and the hash of the run's key if it has one (SPEC S40). */
import * as z from 'zod';
import { RETRY_CURSOR_PATTERN } from '../../core/groups/plan-retry.ts';
import { shortHash } from '../../core/groups/short-hash.ts';
import { invalid } from '../../services/shared/log-error.ts';

export interface RunFields {
  readonly key?: string | undefined;
  readonly cursor?: string | undefined;
}

/** `positions` are the anchored patterns of the positions that the route returns. */
export function cursorPattern(...positions: readonly RegExp[]): RegExp {
  const alternatives = positions.map(({ source }) => source.slice(1, -1)).join('|');
  return new RegExp(`^(?:${alternatives})(?:\\.[0-9a-f]{16})?$`);
}

/** A request's field. */
export function cursorField(positions: readonly RegExp[] = [RETRY_CURSOR_PATTERN]) {
  return z
    .string()
    .regex(cursorPattern(...positions), 'must be the cursor of the previous response')
    .optional()
    .describe('Continues a run. Repeat the other fields with it.');
}

/** Where a request continues. Without its key it would select everything, and with another it would skip messages. */
export function positionOf<Position>(
  { key, cursor }: RunFields,
  parse: (text: string) => Position,
): Position | undefined {
  if (cursor === undefined) return undefined;
  const [position = ''] = cursor.split('.');
  if (cursor === cursorText(position, key)) return parse(position);
  throw invalid(
    'cursor',
    key === undefined
      ? 'cursor continues a run with a key; send that key with it'
      : 'cursor is not from a run with this key; repeat the key of its run, or omit the cursor to start again',
  );
}

/** A response's field, which is absent when the run is complete. */
export function serializeCursor<Position>(
  { key }: RunFields,
  position: Position | undefined,
  format: (position: Position) => string,
): { readonly cursor?: string } {
  return position === undefined ? {} : { cursor: cursorText(format(position), key) };
}

function cursorText(position: string, key: string | undefined): string {
  return key === undefined ? position : `${position}.${shortHash(key)}`;
}
