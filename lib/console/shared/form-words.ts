/** Rewords an error of the API for a form, whose user sees labels and cannot set a request's parameters. */
import { withoutHttpAdvice } from '../../reports/loading.ts';

/** The label of each input, by its name. */
export type Labels = Readonly<Record<string, string>>;

export function inFormWords(error: unknown, labels: Labels): string {
  const message = withoutHttpAdvice(error);
  // Quoted text is the user's own.
  const parts = ('max_attempts' in labels ? inAttempts(message) : message).split(
    /("(?:[^"\\]|\\.)*")/,
  );
  return parts.map((part, at) => (at % 2 === 1 ? part : reworded(part, labels))).join('');
}

function reworded(text: string, labels: Labels): string {
  return text
    .replace(/, or set mandatory to false.*/, '')
    .replace(/an integer from (\d+) to 2\^53 - 1/, 'a whole number of at least $1')
    .replace(/^messages\[0\]\.routing_key/, 'routingKey')
    .replace(/\b(?:[a-z]+(?:[._-][a-z]+)+|routingKey)\b/g, (name) => labels[name] ?? name);
}

/** A queue stores `max_attempts` as `delivery_limit`, which is one less. */
function inAttempts(message: string): string {
  if (!message.startsWith('delivery_limit ')) return message;
  return message
    .replace('delivery_limit', 'max_attempts')
    .replace(/"(?:[^"\\]|\\.)*"|\d+/g, (token) =>
      /^\d/.test(token) ? `${Number(token) + 1}` : token,
    );
}
