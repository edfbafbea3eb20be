/** Finds one page of a source's dead messages in the queues that hold them (SPEC MO17). */
import type { DeliveredMessage } from '../../client/connect.ts';
import { client } from '../shared/session.ts';

export interface Letter {
  readonly queue: string;
  readonly message: DeliveredMessage;
}

export interface LetterPage {
  readonly letters: readonly Letter[];
  /** The id at which the search continues. Undefined if it has reached the end. */
  readonly next: string | undefined;
}

interface LetterSearch {
  readonly queues: readonly string[];
  /** An earlier page's `next`. It is ignored if it names another queue. */
  readonly start: string;
  /** Applied by the service. */
  readonly selection: { readonly key?: string; readonly group?: string };
  accepts(message: DeliveredMessage): boolean;
}

export const LETTERS_PER_PAGE = 10;
const MESSAGES_PER_REQUEST = 100;
/** One search downloads no more. */
export const LETTERS_READ_MAX = 1_000;

export function letterId({ queue, message }: Letter): string {
  return `${message.offset} ${queue}`;
}

export async function findLetters(search: LetterSearch, signal: AbortSignal): Promise<LetterPage> {
  const letters: Letter[] = [];
  let read = 0;
  for await (const letter of readLetters(search, signal)) {
    const isMatch = search.accepts(letter.message);
    if (++read > LETTERS_READ_MAX || (isMatch && letters.length === LETTERS_PER_PAGE))
      return { letters, next: letterId(letter) };
    if (isMatch) letters.push(letter);
  }
  return { letters, next: undefined };
}

async function* readLetters(
  { queues, start, selection }: LetterSearch,
  signal: AbortSignal,
): AsyncGenerator<Letter> {
  const [, offset, first = ''] = /^(\d+) (.*)$/s.exec(start) ?? [];
  for (const queue of queues.slice(Math.max(queues.indexOf(first), 0))) {
    const options = { ...selection, max: MESSAGES_PER_REQUEST, signal };
    let fromOffset = queue === first ? Number(offset) : 0;
    for (;;) {
      const messages = await client.queue(queue).get({ ...options, fromOffset });
      const last = messages.at(-1);
      if (last === undefined) break;
      yield* messages.map((message) => ({ queue, message }));
      fromOffset = last.offset + 1;
    }
  }
}
