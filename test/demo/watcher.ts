/**
 * A consumer process that prints nearby earthquakes with their offsets. It handles them slowly, so that a kill
 * interrupts a page.
 */
import process from 'node:process';
import { setTimeout as handle } from 'node:timers/promises';
import { parseAddress } from '../../lib/cli/shared/address.ts';
import { describeError } from '../../lib/cli/shared/interruption.ts';
import { fetchFor } from '../../lib/cli/smoke/target.ts';
import { connect } from '../../lib/client/connect.ts';
import { distanceKm, parseQuake } from './quakes.ts';
import { WATCH, WATCHED } from './watch.ts';

const HANDLE_MS = 60;
const PAGE_MESSAGES = 5;

async function main([stream = '', url = '', sign]: readonly string[]): Promise<void> {
  const pages = connect({ url, fetch: fetchFor(parseAddress(url, sign)) }).consume({
    stream,
    name: WATCH.consumer,
    filter: WATCHED,
    pageMessages: PAGE_MESSAGES,
  });
  for await (const page of pages) {
    for (const message of page.messages) {
      const { magnitude, place, at } = parseQuake(message.text());
      const away = Math.round(distanceKm(at, WATCH.center));
      process.stdout.write(
        `${message.offset} M ${magnitude.toFixed(1)}  ${place}, ${away} km away\n`,
      );
      await handle(HANDLE_MS);
    }
  }
}

await main(process.argv.slice(2)).catch((error: unknown) => {
  console.error(`watcher stopped: ${describeError(error)}`);
  process.exitCode = 1;
});
