/** Commits eight times, prints each outcome, and reopens the folder. */

import { StoreError } from '../../../lib/ports/store-error.ts';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { batchOf, idOf, streamName } from '../../support/batches.ts';

const folder = process.argv[2] ?? '';
const clock = createSystemClock();
const stream = streamName('s');
const append = { stream, batch: batchOf('x'), timeMs: 1, createAs: idOf(1) };

const outcomes: unknown[] = [];
const store = await openFolder({ folder, writer: 'inline', clock });
for (let round = 0; round < 8; round++) {
  try {
    outcomes.push(...(await store.log.commit([append])));
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    outcomes.push({ kind: error.kind, sideEffects: error.sideEffects });
  }
}
const tail = await store.log.tail(stream);
await store.close();

const again = await openFolder({ folder, writer: 'inline', clock });
const tailAgain = await again.log.tail(stream);
await again.close();
process.stdout.write(JSON.stringify([outcomes, tail?.next, tailAgain?.next]));
