/** The text of a cursor: an offset, with what tells whether it still applies (SPEC O27). Callers treat it as opaque. */

export interface Cursor {
  readonly sourceId: string;
  /** The first unread offset. */
  readonly offset: number;
  /** No message below the offset was later than this, and none that a restore lets in can be as early. */
  readonly timeMs?: number | undefined;
  /** That of the consumer whose stored offset the read, or one that it continues, started at (SPEC C8). */
  readonly generation?: number | undefined;
  /** The hash of the key and filter with which a consumer read (SPEC C15). */
  readonly selection?: number | undefined;
}

const RADIX = 36;
const NUMBER = '[0-9a-z]{1,11}';

export const CURSOR_PATTERN = `^c1\\.(${NUMBER})\\.(${NUMBER})?\\.(-?${NUMBER})?\\.([0-9a-z]{1,7})?\\.([0-9a-z_-]{1,255})$`;
const CURSOR = new RegExp(CURSOR_PATTERN);

export function writeCursor({ sourceId, offset, timeMs, generation, selection }: Cursor): string {
  const numbers = [offset, timeMs, generation, selection].map((value) => value?.toString(RADIX));
  return ['c1', ...numbers, sourceId].join('.');
}

/** Undefined for anything else, such as an offset or another position. */
export function parseCursor(value: unknown): Cursor | undefined {
  const match = typeof value === 'string' ? CURSOR.exec(value) : null;
  if (match === null) return undefined;
  const numbers = match
    .slice(1, -1)
    .map((digits) => (digits === undefined ? undefined : Number.parseInt(digits, RADIX)));
  if (!numbers.every((number) => number === undefined || Number.isSafeInteger(number)))
    return undefined;
  const [offset = 0, timeMs, generation, selection] = numbers;
  return { sourceId: match.at(-1) ?? '', offset, timeMs, generation, selection };
}

/**
 * The generation of a page from `sourceId` that continues a cursor. A negative one is an offset that the reader had
 * reached, which a restore may have taken back.
 */
export function continuedGeneration(
  before: Cursor | undefined,
  sourceId: string,
  wentBack = false,
): number | undefined {
  if (before?.generation === undefined) return undefined;
  const isRestored = wentBack || before.sourceId !== sourceId;
  return isRestored ? Math.max(before.generation, 0) : before.generation;
}
