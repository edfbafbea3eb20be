/** Words advice about dead letters in terms of the flags of `varve queues` and `varve groups`. */

/** Leaves quoted text, which is the user's, as it is. */
export function withDeadLetterFlags(advice: string): string {
  return advice.replace(
    /"(?:[^"\\]|\\.)*"|\bdead_letter_(?:queue|exchange|routing_key)\b/g,
    (found) => (found.startsWith('"') ? found : `--${found.replaceAll('_', '-')}`),
  );
}
