/** The cursor of a run as callers see it: a position, and the hash of the run's key and group if it has them (SPEC S40). */
import * as z from 'zod';
import { RETRY_CURSOR_PATTERN } from '../../../core/groups/plan-retry.ts';
import { shortHash } from '../../../core/groups/short-hash.ts';
import { invalid } from '../../../services/shared/log-error.ts';

export interface RunFields {
  readonly key?: string | undefined;
  readonly group?: string | undefined;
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
  run: RunFields,
  parse: (text: string) => Position,
): Position | undefined {
  const { key, group, cursor } = run;
  if (cursor === undefined) return undefined;
  const [position = ''] = cursor.split('.');
  if (cursor === cursorText(position, run)) return parse(position);
  if (group !== undefined)
    throw invalid(
      'cursor',
      'cursor is not from a run with this group and key; repeat those of its run, or omit the cursor to start again',
    );
  throw invalid(
    'cursor',
    key === undefined
      ? 'cursor continues a run with a key; send that key with it'
      : 'cursor is not from a run with this key; repeat the key of its run, or omit the cursor to start again',
  );
}

/** A response's field, which is absent when the run is complete. */
export function serializeCursor<Position>(
  run: RunFields,
  position: Position | undefined,
  format: (position: Position) => string,
): { readonly cursor?: string } {
  return position === undefined ? {} : { cursor: cursorText(format(position), run) };
}

function cursorText(position: string, { key, group }: RunFields): string {
  const selector = group === undefined ? key : JSON.stringify([group, key]);
  return selector === undefined ? position : `${position}.${shortHash(selector)}`;
}
