/** A second projection: the most that the bank ever held. It needs the order of the whole stream. */
import { accounts, balanceAfter } from './ledger.ts';
import { projectionOfGroup } from './projection.ts';

/** Of the model and of its group. Change it to rebuild. */
const NAME = 'reserves';

const group = accounts.group(NAME);
await group.declare({ start: 'first', ordering: 'stream', onFailure: 'hold', maxAttempts: 20 });
const reserves = await projectionOfGroup<{ total: number; peak: number }>(NAME);

await group.work(async (event) => {
  await reserves.checkSource(event);
  reserves.apply('bank', event, (before = { total: 0, peak: 0 }) => {
    const total = balanceAfter(before.total, event.json());
    return { total, peak: Math.max(before.peak, total) };
  });
});
