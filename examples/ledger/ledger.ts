/** One stream has the events of all accounts. An event's key is its account. */
import { connect } from 'varve/client';
import { z } from 'zod';

const Entry = z.object({
  type: z.enum(['Deposited', 'Withdrawn']),
  id: z.string(),
  cents: z.int().positive(),
});
export type Entry = z.infer<typeof Entry>;

export const varve = connect();
export const accounts = varve.stream('accounts', { schema: Entry });

export function balanceAfter(balance: number, { type, cents }: Entry): number {
  return type === 'Withdrawn' ? balance - cents : balance + cents;
}

/** Appends an entry once, unless it would overdraw the account. */
export async function book(account: string, entry: Entry): Promise<'booked' | 'refused'> {
  for (;;) {
    const events = accounts.read({ key: account, from: 0 });
    const history = await Array.fromAsync(events, (event) => event.json());
    if (history.some(({ id }) => id === entry.id)) return 'booked';
    if ([...history, entry].reduce(balanceAfter, 0) < 0) return 'refused';
    // Writers that saw the same history use the same key. One is stored, and the others read again.
    const idempotencyKey = `${account}@${history.length}`;
    const message = { key: account, headers: { type: entry.type }, json: entry };
    // After a move to partitions, the result is an array.
    const results = [await accounts.publish(message, { idempotencyKey, keepFirst: true })].flat();
    if (results.some(({ stored }) => stored > 0)) return 'booked';
  }
}
