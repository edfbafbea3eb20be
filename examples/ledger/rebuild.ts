/** Builds the balances under the given name, with one transaction for each page of events. Prints the next offset. */
import process from 'node:process';
import { accounts, balanceAfter } from './ledger.ts';
import { openProjection } from './projection.ts';

const [name] = process.argv.slice(2);
if (name === undefined) throw new Error('name the new model, as in: node rebuild.ts balances-v2');
const model = await openProjection<number>(name);
await model.checkAllSources();

// Reading the last event of the previous run again shows whether the stream still has it.
const from = Math.max(model.next() - 1, 0);
const pages = accounts.pages({ from, ifStreamId: model.streamId, onFuture: 'error' });
for await (const page of pages) {
  await model.checkSource(page);
  if (page.next < model.next()) throw new Error('the stream has lost events; use a new name');
  model.commit(page.next, () => {
    for (const event of page.messages)
      model.apply(event.key ?? '', event, (sum = 0) => balanceAfter(sum, event.json()));
  });
}
console.log(String(model.next()));
