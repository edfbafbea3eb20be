/** The latency from the start of a publish until a follower has the message, at 200 messages a second. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Contender } from '../contender.ts';
import { SMALL_BYTES } from '../messages.ts';
import type { Trial } from '../rounds.ts';

const PER_SECOND = 200;
const ROUND_MS = 2_000;
const PACE_MS = 1;
const LAST_MS_MAX = 5_000;

export async function latencyTrial(
  contender: Pick<Contender, 'follow' | 'publisher'>,
  followers: number,
): Promise<Trial> {
  let latencies: number[] = [];
  const following = await contender.follow(followers, (body) => {
    latencies.push(performance.now() - Number.parseFloat(body));
  });
  const publisher = await contender.publisher();
  return {
    async round() {
      latencies = [];
      const sent = await publishEvenly(publisher.send);
      const expected = sent * followers;
      const endMs = performance.now() + LAST_MS_MAX;
      while (latencies.length < expected && performance.now() < endMs) await pause(PACE_MS);
      if (latencies.length !== expected)
        throw new Error(`${latencies.length} of ${expected} messages were received`);
      return { perSecond: (sent * 1000) / ROUND_MS, latencies };
    },
    async close() {
      await following.stop();
      await publisher.close();
    },
  };
}

/**
 * Sends on a fixed schedule that does not shift with slow responses, with one request in flight. Returns the number of
 * messages, which is lower for a contender that cannot keep up.
 */
async function publishEvenly(send: (body: Buffer) => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  const endMs = startMs + ROUND_MS;
  let sent = 0;
  for (
    let dueMs = startMs;
    Math.max(dueMs, performance.now()) < endMs;
    dueMs += 1000 / PER_SECOND
  ) {
    while (performance.now() < dueMs) await pause(PACE_MS);
    await send(Buffer.from(`${performance.now()} `.padEnd(SMALL_BYTES, '.')));
    sent++;
  }
  return sent;
}
