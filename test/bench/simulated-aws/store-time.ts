/**
 * Tracks the intervals in which requests waited for the stores, counting overlaps once. The rest of a request's
 * time is the service's own.
 */

export interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

export interface StoreTime {
  add(span: Span): void;
  /** Returns how much of the span was spent in a store or in the linger. */
  within(span: Span): number;
}

export function createStoreTime(): StoreTime {
  /** Sorted by start, because time only advances. */
  const spans: Span[] = [];
  return {
    add: (span) => spans.push(span),
    within({ startMs, endMs }) {
      let [covered, reached] = [0, startMs];
      for (const span of spans) {
        const [from, to] = [Math.max(span.startMs, reached), Math.min(span.endMs, endMs)];
        if (to <= from) continue;
        covered += to - from;
        reached = to;
      }
      return covered;
    },
  };
}
