/** A second projection: the most that the bank ever held. It needs the order of the whole stream. */
import { accounts, balanceAfter } from './ledger.ts';
import { openProjection } from './projection.ts';

const reserves = await openProjection<{ total: number; peak: number }>('reserves');
const group = accounts.group('reserves');

await group.declare({ start: 'first', ordering: 'stream', onFailure: 'hold' });
await group.work((event) =>
  reserves.apply('bank', event.offset, (before = { total: 0, peak: 0 }) => {
    const total = balanceAfter(before.total, event.json());
    return { total, peak: Math.max(before.peak, total) };
  }),
);
