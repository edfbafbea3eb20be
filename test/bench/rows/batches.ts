/** Batches of 1 000 messages of 1 KiB, with four in flight. */
import type { Contender } from '../contender.ts';
import { type LoadResult, median, type RowOptions, runLoad } from '../load.ts';

const LANES = 4;

export async function measureBatches(
  contender: Contender,
  form: string,
  { runs, seconds }: RowOptions,
) {
  const lanes = await contender.batches(form, LANES);
  try {
    const results: LoadResult[] = [];
    for (let run = 0; run < runs; run++) results.push(await runLoad(lanes, seconds));
    return {
      'messages/s': median(results.map(({ perSecond }) => perSecond)),
      'p50 ms': median(results.map(({ p50Ms }) => p50Ms)),
      'p99 ms': median(results.map(({ p99Ms }) => p99Ms)),
    };
  } finally {
    await lanes.close();
  }
}

/** Writes batches until there are at least this many messages or the time is up, and returns the count. */
export async function fillUp(
  contender: Contender,
  { messages, seconds }: { readonly messages: number; readonly seconds: number },
): Promise<number> {
  const form = contender.batchForms.at(-1) ?? '';
  const lanes = await contender.batches(form, LANES);
  const endMs = performance.now() + seconds * 1000;
  let [asked, written] = [0, 0];
  await Promise.all(
    lanes.senders.map(async (send) => {
      while (asked < messages && performance.now() < endMs) {
        asked += lanes.messages;
        await send();
        written += lanes.messages;
      }
    }),
  );
  await lanes.close();
  return written;
}
