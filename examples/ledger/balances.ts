/** The live projection: each account's balance. It needs the order of each key. */
import { accounts, balanceAfter } from './ledger.ts';
import { projectionOfGroup } from './projection.ts';

export const handler = accounts.handler(async (event, { group = 'balances' }) => {
  const balances = await projectionOfGroup<number>(group);
  await balances.checkSource(event);
  balances.apply(event.key ?? '', event, (sum = 0) => balanceAfter(sum, event.json()));
});
