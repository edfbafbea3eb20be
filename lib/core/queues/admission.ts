/** Decides which messages may enter a queue, and whether they may displace others (SPEC Q5, DL11, MT13). */
import { isBounded, type QueueRules } from './queue-state.ts';

/** A delayed message is admitted when it is published, and not again when it is released. */
export type Origin = 'publish' | 'dead_letter' | 'redrive' | 'session';

/** Under `all`, a sweep afterwards removes the oldest messages of a queue that is over its limit. */
export type Admission = 'none' | 'within_limits' | 'all';

export function admissionOf(rules: QueueRules, origin: Origin): Admission {
  if ((origin === 'session') !== (rules.isSession ?? false)) return 'none';
  const mayEvict = rules.dropsHead && origin !== 'redrive';
  return isBounded(rules) && !mayEvict ? 'within_limits' : 'all';
}

/** Whether the queue would have room for the message if it were empty. */
export function canEverHold(
  { maxLength, maxBytes, sparesConsumers }: QueueRules,
  size: { readonly bytes: number; readonly bodyBytes: number },
): boolean {
  const counted = sparesConsumers ? size.bodyBytes : size.bytes;
  return maxLength !== 0 && counted <= (maxBytes ?? counted);
}
