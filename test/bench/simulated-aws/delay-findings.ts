/** Compares what a destination stored with the delayed messages that were sent to it. */

export interface SentMessage {
  readonly number: number;
  readonly dueMs: number;
  /** Messages with equal due times have an order only within a sequence: a request, or all that were prepared. */
  readonly sequence: number | 'prepared';
  /** A refused request leaves its messages unconfirmed. */
  state: 'unconfirmed' | 'accepted' | 'cancelled' | 'duplicate';
  /** False if it was due before its publish ended, so that later messages may have passed it. */
  isOrdered: boolean;
}

interface Destination {
  /** By number. */
  readonly sent: readonly SentMessage[];
  /** By offset, the number of each stored message and the time of its commit. */
  readonly numbers: readonly number[];
  readonly arrivals: readonly number[];
  /** How many messages its target still holds. */
  readonly held: number;
  readonly nowMs: number;
}

type Findings = ReturnType<typeof noFindings>;

/** All but the first two are faults. `unwanted` counts stored messages that were cancelled or duplicates. */
export function noFindings() {
  return { lateMs: 0, overdue: 0, lost: 0, early: 0, repeated: 0, reordered: 0, unwanted: 0 };
}

export function addFindings(found: Findings, destination: Destination): void {
  const { sent, numbers, arrivals, held, nowMs } = destination;
  const isStored = new Uint8Array(sent.length);
  let previous: SentMessage | undefined;
  for (const [offset, number] of numbers.entries()) {
    const message = sent[number];
    const lateMs = arrivals[offset] - message.dueMs;
    found.lateMs = Math.max(found.lateMs, lateMs);
    found.early += Number(lateMs < 0);
    found.repeated += isStored[number];
    found.reordered += Number(mustPrecede(message, previous));
    found.unwanted += Number(message.state === 'cancelled' || message.state === 'duplicate');
    isStored[number] = 1;
    if (message.isOrdered) previous = message;
  }
  const missing = sent.filter(({ number, state }) => state === 'accepted' && !isStored[number]);
  found.lost += Math.max(missing.length - held, 0);
  for (const message of missing.filter(({ dueMs }) => dueMs <= nowMs)) {
    found.overdue++;
    found.lateMs = Math.max(found.lateMs, nowMs - message.dueMs);
    found.reordered += Number(mustPrecede(message, previous));
  }
}

function mustPrecede(message: SentMessage, other: SentMessage | undefined): boolean {
  if (other === undefined || !message.isOrdered) return false;
  if (message.dueMs !== other.dueMs) return message.dueMs < other.dueMs;
  return message.sequence === other.sequence && message.number < other.number;
}
