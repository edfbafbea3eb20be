/** The published messages: earthquakes (USGS, public domain), each padded to exactly 1 KiB of JSON. */
import { randomBytes } from 'node:crypto';
import { loadQuakes } from '../demo/quakes.ts';

export const SMALL_BYTES = 256;
export const LARGE_BYTES = 1024;
/** The number of messages in a batch. */
export const BATCH = 1_000;

export const SMALL = Buffer.alloc(SMALL_BYTES, 'x');

/** The bodies of one batch; every batch has the same ones. */
export async function loadBodies(): Promise<readonly string[]> {
  const quakes = await loadQuakes();
  return Array.from({ length: BATCH }, (_, index) =>
    fill(quakes.body(index), quakes.body(index + 1)),
  );
}

/** Bodies that no server can compress. Only binary formats can carry them. */
export function randomBodies(): readonly Buffer[] {
  return Array.from({ length: BATCH }, () => randomBytes(LARGE_BYTES));
}

/** Pads with text from the next earthquake, so that the body compresses like real data. */
function fill(text: string, next: string): string {
  const head = `{"quake":${text},"note":"`;
  const room = LARGE_BYTES - Buffer.byteLength(head) - '"}'.length;
  const note = next
    .replaceAll(/[^ -!#-[\]-~]/g, ' ')
    .padEnd(room, '.')
    .slice(0, room);
  return `${head}${note}"}`;
}
