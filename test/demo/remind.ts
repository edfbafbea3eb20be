/**
 * Schedules a reminder for each strong earthquake, and kills the server while most are pending. Each must still arrive
 * once, in due order.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Target } from '../../lib/cli/smoke/target.ts';
import type { Client } from '../../lib/client/connect.ts';
import { parseQuake, type Quakes } from './quakes.ts';

const STRONG = 4.8;
const FIRST_DUE_MS = 1_500;
/** Between one reminder and the next. */
const APART_MS = 60;
const KILL_AFTER_MS = 700;
const WAIT_MS_MAX = 150_000;
const SHOWN = 5;

export interface RemindOptions {
  readonly client: Client;
  readonly target: Target;
  readonly quakes: Quakes;
  killAndRestart?(): Promise<void>;
  say(text: string): void;
}

export async function remindOfAftershocks(options: RemindOptions): Promise<void> {
  const { target, client, quakes, killAndRestart, say } = options;
  const strong = strongQuakes(quakes);
  const lastMs = FIRST_DUE_MS + strong.length * APART_MS;
  say(
    `remind    of ${strong.length} earthquakes of M ${STRONG} and more, in the next ${lastMs / 1000} s`,
  );
  const stream = await target.create('streams', 'reminders');
  const exchange = await target.create('exchanges', 'aftershocks', {
    type: 'fanout',
    delayed: true,
  });
  const binding = { destination_type: 'stream', destination: stream };
  await target.json(`POST exchanges/${exchange}/bindings`, binding);
  const held = await publish(target, exchange, strong);
  if (killAndRestart) {
    await wait(KILL_AFTER_MS);
    await killAndRestart();
    say('          server killed and restarted while they are pending');
  }

  const late: number[] = [];
  let at = 0;
  const signal = AbortSignal.timeout(WAIT_MS_MAX);
  for await (const message of client.follow({ stream, from: 'first', signal })) {
    const expected = held[at];
    const text = message.text();
    if (expected === undefined || text !== expected.text)
      throw new Error(`${text} arrived out of order`);
    late.push(message.timestamp - expected.due);
    if (at < SHOWN) say(`          ${text}`);
    if (++at === held.length) break;
  }
  if (at < held.length) throw new Error(`only ${at} of ${held.length} reminders arrived`);
  const max = Math.max(...late);
  if (Math.min(...late) < 0) throw new Error(`a reminder came ${-Math.min(...late)} ms early`);
  say(`          … ${at} in all, each once and in order, none early, the latest ${max} ms late`);
}

interface Reminder {
  readonly text: string;
  readonly due: number;
}

/** Sorted by ascending magnitude. */
function strongQuakes({ count, body }: Quakes): readonly string[] {
  const quakes = Array.from({ length: count }, (_, offset) => parseQuake(body(offset)));
  const strong = quakes.filter(({ magnitude }) => magnitude >= STRONG);
  strong.sort((a, b) => a.magnitude - b.magnitude);
  return strong.map(({ magnitude, place }) => `M ${magnitude}, ${place}: any aftershocks?`);
}

/** Publishes in reverse due order, and returns the reminders in due order. */
async function publish(
  target: Target,
  exchange: string,
  texts: readonly string[],
): Promise<readonly Reminder[]> {
  const messages = texts.map((text, index) => {
    return { text, headers: { 'x-delay': FIRST_DUE_MS + (texts.length - index) * APART_MS } };
  });
  const { held } = await target.json<{ held: { index: number; due: number }[] }>(
    `POST exchanges/${exchange}/messages`,
    { messages },
  );
  const reminders = held.map(({ index, due }) => ({ text: texts[index] ?? '', due }));
  return reminders.sort((a, b) => a.due - b.due);
}
