/** Asks a question on a terminal. */
import { createInterface, type ReadLineOptions } from 'node:readline/promises';
import { printable } from '../core/quote.ts';

/** Rejects unless the answer is yes. */
export async function confirm(question: string, terminal: ReadLineOptions): Promise<void> {
  using prompt = createInterface(terminal);
  const reply = await prompt.question(`${printable(question)} [y/N] `);
  if (!/^y(?:es)?$/i.test(reply.trim())) throw new Error('cancelled');
}
