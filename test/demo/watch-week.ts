/**
 * Replays a week of earthquakes in a few seconds while a consumer follows those near one place. The consumer is
 * killed, and its replacement resumes at the stored offset.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as wait } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Target } from '../../lib/cli/smoke/target.ts';
import type { Client } from '../../lib/client/connect.ts';
import { distanceKm, parseQuake, type Quakes } from './quakes.ts';
import { magnitudeValues, WATCH } from './watch.ts';

const WATCHER = fileURLToPath(new URL('./watcher.ts', import.meta.url));
const WEEK_SECONDS = 8;
const TICK_MS = 20;
const KILL_AFTER = 13;
const SEEN_WITHIN_MS = 90_000;

export interface WeekOptions {
  readonly client: Client;
  readonly target: Target;
  readonly quakes: Quakes;
  say(text: string): void;
}

export async function watchWeek({ client, target, quakes, say }: WeekOptions): Promise<void> {
  const wanted = nearby(quakes);
  const { magnitude, radiusKm } = WATCH;
  say(
    `watching  a week in ${WEEK_SECONDS} s: M ${magnitude} and more within ${radiusKm} km of Anchorage`,
  );
  const seen: number[] = [];
  const stream = await target.create('streams', 'week');
  const { url, service } = target.address;
  const watch = startWatching([stream, url, ...(service ? [service] : [])], (offset, text) => {
    const again = seen.includes(offset) ? '  (again)' : '';
    seen.push(offset);
    say(`          ${text}${again}`);
    if (seen.length === KILL_AFTER)
      say('          killed; a new process resumes from its stored offset');
    return seen.length;
  });
  await publishWeek(client, stream, quakes);
  await watch.until(() => new Set(seen).size >= wanted.length);
  await watch.end();

  const repeats = seen.length - new Set(seen).size;
  const order = [...new Set(seen)];
  if (String(order) !== String(wanted)) throw new Error(`the watcher saw ${order}, not ${wanted}`);
  say(`          ${wanted.length} of ${quakes.count}, none missed; ${repeats} handled again`);
  const stored = await client.consumer({ stream, name: WATCH.consumer }).get();
  if (!stored || repeats >= KILL_AFTER)
    throw new Error('the watcher did not resume from its offset');
  say(`          consumer ${WATCH.consumer} has stored offset ${stored}`);
}

/** Computes the expected matches independently of the server's filter. */
function nearby({ count, body }: Quakes): readonly number[] {
  const offsets = Array.from({ length: count }, (_, offset) => offset);
  return offsets.filter((offset) => {
    const { magnitude, at } = parseQuake(body(offset));
    return magnitude >= WATCH.magnitude && distanceKm(at, WATCH.center) <= WATCH.radiusKm;
  });
}

async function publishWeek(client: Client, stream: string, { count, body }: Quakes): Promise<void> {
  const publisher = client.publisher({ stream, name: 'seismograph' });
  const published: Promise<unknown>[] = [];
  const perTick = Math.ceil((count * TICK_MS) / (WEEK_SECONDS * 1_000));
  for (let offset = 0; offset < count; offset++) {
    const text = body(offset);
    const { magnitude, at } = parseQuake(text);
    const headers = {
      'x-stream-filter-value': magnitudeValues(magnitude),
      'x-geo-lat': at.lat,
      'x-geo-lon': at.lon,
    };
    const outcome = publisher.publish({ text, contentType: 'application/json', headers });
    // Awaited below. An unhandled rejection before that would skip the cleanup.
    outcome.catch(() => {});
    published.push(outcome);
    if (offset % perTick === 0) await wait(TICK_MS);
  }
  await publisher.close();
  await Promise.all(published);
}

interface Watching {
  /** Resolves when the condition holds, and rejects on timeout. */
  until(isDone: () => boolean): Promise<void>;
  end(): Promise<void>;
}

/** Starts the watcher process, and kills it after it has handled some messages. */
function startWatching(
  args: readonly string[],
  handled: (offset: number, text: string) => number,
): Watching {
  let current = spawnWatcher(args);
  const listen = (process: ChildProcess) => {
    if (process.stdout === null) throw new Error('the watcher has no output');
    createInterface(process.stdout).on('line', (line) => {
      const space = line.indexOf(' ');
      const count = handled(Number(line.slice(0, space)), line.slice(space + 1));
      if (count !== KILL_AFTER) return;
      current.kill('SIGKILL');
      current = listen(spawnWatcher(args));
    });
    return process;
  };
  listen(current);
  process.once('exit', () => current.kill('SIGKILL'));
  return {
    async until(isDone) {
      const endMs = performance.now() + SEEN_WITHIN_MS;
      while (!isDone()) {
        if (performance.now() > endMs) throw new Error('the watcher has not seen all in time');
        await wait(TICK_MS);
      }
    },
    async end() {
      const ended = once(current, 'exit');
      current.kill('SIGKILL');
      await ended;
    },
  };
}

function spawnWatcher(args: readonly string[]): ChildProcess {
  return spawn(process.execPath, [WATCHER, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
}
