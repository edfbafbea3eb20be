/** Readers that compare every message with its expected bytes, and throw at the first difference. */
import type { Message } from '../../lib/client/shared/message.ts';

export interface CheckedReader {
  readonly name: string;
  /** The expected first offset. Undefined if it depends on timing. */
  readonly first?: number;
  /** The exclusive end offset. */
  readonly total: number;
  expected(offset: number): string;
}

export interface ReaderResult {
  readonly name: string;
  readonly first: number;
  readonly checked: number;
}

/** Reads up to `total`, and checks that every offset arrives once, in order and unchanged. */
export async function readChecking(
  messages: AsyncIterable<Message>,
  { name, first, total, expected }: CheckedReader,
): Promise<ReaderResult> {
  let start = first;
  let next = first;
  for await (const message of messages) {
    start ??= message.offset;
    next ??= message.offset;
    if (message.offset !== next || message.text() !== expected(next)) {
      const got = `offset ${message.offset}: ${message.text().slice(0, 120)}`;
      throw new Error(`${name} got, where offset ${next} was due, ${got}`);
    }
    next++;
    if (next === total) break;
  }
  if (start === undefined || next !== total) throw new Error(`${name} ended before ${next}`);
  return { name, first: start, checked: total - start };
}
