/** Retention by schedule: a stream's first segment expires although nothing writes to the stream. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Target } from '../../lib/cli/smoke/target.ts';
import type { Quakes } from './quakes.ts';

const MAX_AGE = '15s';
const SEGMENT_MESSAGES = 50;
/** Several runs of the maintenance schedule. */
const WAIT_MS_MAX = 240_000;

/** Fills the stream. The returned function waits for the expiry, so other work can run meanwhile. */
export async function startExpiry(target: Target, quakes: Quakes, say: (text: string) => void) {
  // Each publish opens a segment, and retention never drops the newest one.
  const name = await target.create('streams', 'recent', { max_age: MAX_AGE, segment_max_bytes: 1 });
  for (const base of [0, SEGMENT_MESSAGES]) {
    const messages = Array.from({ length: SEGMENT_MESSAGES }, (_, index) => ({
      text: quakes.body(base + index),
    }));
    await target.json(`POST streams/${name}/messages`, { messages });
  }
  const readOldest = () =>
    target.json<{ gap?: object; messages: { offset: number; text: string }[] }>(
      `GET streams/${name}/messages?from=0&limit=1`,
    );
  if ((await readOldest()).gap) throw new Error('messages expired before the schedule ran');

  return async () => {
    say(`retention max_age ${MAX_AGE}; waiting for scheduled maintenance, usually under a minute`);
    const deadlineMs = performance.now() + WAIT_MS_MAX;
    let page = await readOldest();
    while (!page.gap) {
      if (performance.now() > deadlineMs) {
        throw new Error('nothing expired; check that the maintain schedule is enabled');
      }
      await sleep(1_000);
      page = await readOldest();
    }
    const [oldest] = page.messages;
    if (oldest?.offset !== SEGMENT_MESSAGES || oldest.text !== quakes.body(SEGMENT_MESSAGES)) {
      throw new Error(
        `expected offset ${SEGMENT_MESSAGES} after expiry, got ${JSON.stringify(oldest)}`,
      );
    }
    say(
      `          ${SEGMENT_MESSAGES} messages expired without a write; a read from 0 reports the gap`,
    );
  };
}
