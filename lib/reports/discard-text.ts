/** The result of discarding a key's waiting messages, or of its dry run, in words (SPEC Q22). */
import { keyText, plural } from './units.ts';

const DISCARD_LEAVES =
  'Messages in flight return if they fail, delayed messages still arrive, and dead letters in other queues stay.';

export function discardText(discarded: number, key: string, isDryRun: boolean): string {
  const messages = `${plural(discarded, 'waiting message')} with the key ${keyText(key)}`;
  return `${isDryRun ? 'This would discard' : 'Discarded'} ${messages}. ${DISCARD_LEAVES}`;
}
