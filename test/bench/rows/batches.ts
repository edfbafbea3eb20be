/** Batches of 1 000 messages of 1 KiB, with four in flight. */
import type { Contender } from '../contender.ts';
import { type RowOptions, sampleLoad } from '../load.ts';
import type { Trial } from '../rounds.ts';

const LANES = 4;

export async function batchesTrial(
  contender: Contender,
  form: string,
  { seconds }: RowOptions,
): Promise<Trial> {
  const lanes = await contender.batches(form, LANES);
  return { round: () => sampleLoad(lanes, seconds), close: () => lanes.close() };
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
