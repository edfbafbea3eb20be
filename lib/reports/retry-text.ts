/** The result of a retry or of its dry run, in words (SPEC S30, K20, K21). */
import type { Retried } from '../client/connect.ts';
import { count, keyText, plural } from './units.ts';

/** `howToEnd` completes "To end a pause, …" in the terms of the caller's interface. */
export function retryText(total: Retried, isDryRun: boolean, howToEnd = 'retry that key'): string {
  const messages = plural(total.retried, 'waiting message');
  const ending = isDryRun ? 'would end' : 'has ended';
  return [
    isDryRun ? `This would make ${messages} due now.` : `Made ${messages} due now.`,
    total.retried > 0 && lastAttemptText(total),
    total.pause_ended && `The key’s pause ${ending}.`,
    total.target_wait_ended && `The push target’s wait for its next call ${ending}.`,
    total.target_paused && 'The push target stays paused.',
    total.still_paused && pausedText(total.still_paused, howToEnd),
  ]
    .filter(Boolean)
    .join(' ');
}

function lastAttemptText({ last_attempt: last }: Retried): string {
  if (last === 0) return 'None is on its last attempt.';
  const subject = last === 1 ? '1 is on its' : `${count(last)} are on their`;
  return `${subject} last attempt, and after another failure would be dead.`;
}

export function pausedText(
  { count: paused, keys }: NonNullable<Retried['still_paused']>,
  howToEnd: string,
): string {
  const named = keys.map(
    ({ key, ready_at: readyMs }) => `${keyText(key)} until ${new Date(readyMs).toISOString()}`,
  );
  const others = paused > keys.length ? [`and ${count(paused - keys.length)} more`] : [];
  const list = named.length > 0 ? `: ${[...named, ...others].join(', ')}` : '';
  const subject =
    paused === 1 ? '1 key stays paused, and its' : `${count(paused)} keys stay paused, and their`;
  return `${subject} messages wait${list}. To end a pause, ${howToEnd}.`;
}
