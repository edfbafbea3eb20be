/**
 * The root has room for few expiry ranges, so each grows with the queue. A process remembers finer ones, and rereads only
 * those that are due. A hint covers leased messages too, so it stays true whatever other processes do (PROTOCOL R23).
 */
import type { ExpiryRange } from './queue-state.ts';

/** Disjoint and ascending. A due time of Infinity means that no message in the range expires. */
export type ExpiryHints = readonly ExpiryRange[];

type Span = Pick<ExpiryRange, 'first' | 'end'>;

/** One expiry rereads about this many messages. */
const HINT_MESSAGES = 250;

/** Replaces the hints for a span, given every message that remains in it. */
export function withHints(
  hints: ExpiryHints,
  { first, end }: Span,
  messages: readonly { readonly offset: number; readonly dueMs: number }[],
): ExpiryHints {
  if (first >= end) return hints;
  const earlier = hints.filter((hint) => hint.first < first);
  const all = earlier.map((hint) => (hint.end > first ? { ...hint, end: first } : hint));
  for (let [at, from] = [0, first]; from < end; at += HINT_MESSAGES) {
    const dueMs = Math.min(...messages.slice(at, at + HINT_MESSAGES).map((one) => one.dueMs));
    const hint = { first: from, end: messages[at + HINT_MESSAGES]?.offset ?? end, dueMs };
    const last = all.at(-1);
    if (last?.end === from && hint.end - last.first <= HINT_MESSAGES)
      all[all.length - 1] = { ...last, end: hint.end, dueMs: Math.min(last.dueMs, dueMs) };
    else all.push(hint);
    from = hint.end;
  }
  const later = hints.filter((hint) => hint.end > end);
  return [...all, ...later.map((hint) => (hint.first < end ? { ...hint, first: end } : hint))];
}

/** The start of the span in which the hints show nothing to be due. May be empty. */
export function leadingNotDue(
  hints: ExpiryHints,
  { first, end }: Span,
  nowMs: number,
): ExpiryRange {
  let [at, dueMs] = [first, Number.POSITIVE_INFINITY];
  for (const hint of hints) {
    if (hint.end <= at) continue;
    if (at === end || hint.first > at || hint.dueMs <= nowMs) break;
    [at, dueMs] = [Math.min(hint.end, end), Math.min(dueMs, hint.dueMs)];
  }
  return { first, end: at, dueMs };
}

/** The start of the span that must be read. */
export function leadingDue(hints: ExpiryHints, { first, end }: Span, nowMs: number): Span {
  const next = hints.find((hint) => hint.first > first && hint.dueMs > nowMs);
  return { first, end: Math.min(next?.first ?? end, end) };
}
