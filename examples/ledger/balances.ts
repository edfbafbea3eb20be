/** The live projection: each account's balance. It needs the order of each key. */
import { accounts, balanceAfter } from './ledger.ts';
import { openProjection } from './projection.ts';

const balances = await openProjection<number>('balances');

export const handler = accounts.handler((event) => {
  const entry = event.json();
  balances.apply(event.key ?? '', event.offset, (balance = 0) => balanceAfter(balance, entry));
});
