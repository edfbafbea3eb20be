/** A process that opens a folder, reports that, and keeps it open until it is killed. */
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';

await openFolder({
  folder: process.argv[2] ?? '',
  writer: 'inline',
  clock: createSystemClock(),
});
process.stdout.write('open\n');
setInterval(() => {}, 1_000_000);
