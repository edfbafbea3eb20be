/** Two withdrawals compete for a balance that covers one. */
import { book } from './ledger.ts';

await book('ada', { type: 'Deposited', id: 'salary', cents: 100 });
const outcomes = await Promise.all([
  book('ada', { type: 'Withdrawn', id: 'rent', cents: 70 }),
  book('ada', { type: 'Withdrawn', id: 'bicycle', cents: 70 }),
]);
console.log(outcomes.sort().join(', '));
