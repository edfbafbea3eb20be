/** Records the calls of one method of a table or bucket. Each takes a turn of the event loop, so that they can overlap. */
import { setImmediate as turn } from 'node:timers/promises';

/** `before` may throw to fail a call. */
export function watchRequests(method: string, before: (...given: never[]) => void = () => {}) {
  let open = 0;
  const watched = {
    calls: [],
    /** The most calls that were open at once. */
    peak: 0,
    wrap: (port) => ({
      ...port,
      async [method](...given) {
        watched.calls.push(given);
        watched.peak = Math.max(watched.peak, ++open);
        await turn();
        open--;
        before(...given);
        return await port[method](...given);
      },
    }),
    async ended() {
      do await turn();
      while (open > 0);
    },
  };
  return watched;
}
