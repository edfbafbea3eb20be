/**
 * Divides the time among the servers that wait for a queue's messages, by their numbers of consumers. The server
 * that stores a message learns of it first, and would otherwise take them all (SPEC MT27).
 */

/** Not a round number, so that a periodic publisher does not always meet the same turn. */
const ROUND_MS = 1_618;

export interface ServerTurn {
  readonly isOwn: boolean;
  /** Until the server's turn ends, or else begins. */
  readonly leftMs: number;
}

export const ENDLESS_TURN: ServerTurn = { isOwn: true, leftMs: Number.POSITIVE_INFINITY };

/** Servers that disagree about the counts or the time only divide the messages less evenly. */
export function serverTurn(
  consumers: Readonly<Record<string, { readonly count: number }>>,
  run: string,
  nowMs: number,
): ServerTurn {
  const own = consumers[run]?.count ?? 0;
  let ahead = 0;
  let total = 0;
  for (const [other, { count }] of Object.entries(consumers)) {
    if (other < run) ahead += count;
    total += count;
  }
  if (own === total) return ENDLESS_TURN;
  const lengthMs = Math.ceil((ROUND_MS * own) / total);
  const passedMs = Math.floor(nowMs + ROUND_MS * (1 - ahead / total)) % ROUND_MS;
  const isOwn = passedMs < lengthMs;
  return { isOwn, leftMs: (isOwn ? lengthMs : ROUND_MS) - passedMs };
}
