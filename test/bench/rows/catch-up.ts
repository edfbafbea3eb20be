/** Reads the batches from the beginning, decoding and checking every message. */
import type { Contender } from '../contender.ts';
import { median } from '../load.ts';

export async function measureCatchUp(
  contender: Contender,
  form: string,
  { runs, count }: { readonly runs: number; readonly count: number },
) {
  const rates: number[] = [];
  for (let run = 0; run < runs; run++) {
    const startMs = performance.now();
    await contender.read(form, count);
    rates.push(count / ((performance.now() - startMs) / 1000));
  }
  return { 'messages/s': median(rates), messages: count };
}

/** The fastest that one client thread can decode JSON pages of these bodies. */
export function measureJsonParse(bodies: readonly string[], { runs }: { readonly runs: number }) {
  const page = Buffer.from(`[${bodies.join(',')}]`);
  const rates = Array.from({ length: runs }, () => {
    const startMs = performance.now();
    let count = 0;
    for (let pages = 0; pages < 200; pages++) count += JSON.parse(page.toString()).length;
    return count / ((performance.now() - startMs) / 1000);
  });
  return { 'messages/s': median(rates) };
}
