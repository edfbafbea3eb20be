/**
 * Two groups consume the same stream. The first sums all earthquakes with three members, across a server kill. The
 * second rates the last week's. Its handler fails on negative magnitudes, so those messages become dead and are
 * redriven once the handler is fixed.
 */
import type { Client } from '../../lib/client/connect.ts';
import type { Group } from '../../lib/client/resources/group.ts';
import { parseQuake, type Quakes } from './quakes.ts';

const MEMBERS = ['ada', 'bo', 'cy'];
const ATTEMPTS = 3;
/** The server is killed when the first group has handled this share of the messages. */
const KILL_AT_SHARE = 0.3;

export interface FanOutOptions {
  readonly client: Client;
  readonly stream: string;
  /** The number of messages in the stream. */
  readonly total: number;
  readonly quakes: Quakes;
  killAndRestart?(): Promise<void>;
  say(text: string): void;
}

export async function fanOut(options: FanOutOptions): Promise<void> {
  const { client, stream, total, quakes, say } = options;
  const rated = Math.min(total, quakes.count);
  const catalogue = client.group({ stream, name: 'catalogue' });
  await catalogue.declare({ maxAttempts: 1 });
  const ratings = client.group({ stream, name: 'ratings' });
  await ratings.declare({
    start: total - rated,
    maxAttempts: ATTEMPTS,
    backoff: { base: '50ms', factor: 1 },
  });
  say(
    `share     ${total.toLocaleString('en')} messages among ${MEMBERS.length} members of group catalogue, the last ${rated.toLocaleString('en')} to group ratings too`,
  );
  await Promise.all([addUp(catalogue, options), rate(ratings, rated, options)]);
}

/** Handles every message. Claims that are open during the kill are settled after the restart. */
async function addUp(group: Group, options: FanOutOptions): Promise<void> {
  const { total, killAndRestart, say } = options;
  const seen = new Set<number>();
  let again = 0;
  let killing: Promise<void> | undefined;
  const startMs = performance.now();
  const ending = new AbortController();
  const handle = ({ offset }: { readonly offset: number }) => {
    if (seen.has(offset)) again++;
    seen.add(offset);
    if (seen.size >= total * KILL_AT_SHARE) killing ??= killAndRestart?.();
    if (seen.size === total) ending.abort();
  };
  const work = { max: 1_000, signal: ending.signal };
  await Promise.all(MEMBERS.map((member) => group.work(handle, { member, ...work })));
  await killing;
  const seconds = (performance.now() - startMs) / 1_000;
  const { lag, inflight, dead } = await group.describe();
  if (lag.messages + inflight + dead > 0) {
    throw new Error(`${lag.messages} are left, ${inflight} in flight and ${dead} dead`);
  }
  say(
    `          catalogue: all handled in ${seconds.toFixed(1)} s, ${again} redelivered, lag ${lag.messages}`,
  );
}

async function rate(group: Group, count: number, { say }: FanOutOptions): Promise<void> {
  const refused = await rateAll(group, count, (magnitude) => {
    if (magnitude < 0) throw new Error(`cannot rate magnitude ${magnitude}`);
  });
  const dead = await Array.fromAsync(group.deliveries({ status: 'dead' }));
  const [first] = dead;
  if (dead.length !== refused) {
    throw new Error(`${refused} could not be rated, ${dead.length} are dead`);
  }
  if (first === undefined) return say(`          ratings: ${count} rated, none dead`);
  say(
    `          ratings: ${count - refused} rated, ${refused} dead after ${ATTEMPTS} attempts: offset ${first.offset}, "${first.reason}"`,
  );
  const redriven = await group.redrive();
  await rateAll(group, redriven, () => {});
  const after = await group.describe();
  if (redriven !== refused || after.dead + after.lag.messages > 0) {
    throw new Error(`${redriven} redriven, ${after.dead} dead, lag ${after.lag.messages}`);
  }
  say(`          ratings: handler fixed, ${redriven} redriven and rated, none dead`);
}

/** Works until the given number of messages are rated or dead, and returns the number of dead ones. */
async function rateAll(
  group: Group,
  count: number,
  check: (magnitude: number) => void,
): Promise<number> {
  const ending = new AbortController();
  let [left, refused] = [count, 0];
  const end = () => {
    if (--left === 0) ending.abort();
  };
  await group.work(
    (message) => {
      check(parseQuake(message.text()).magnitude);
      end();
    },
    {
      max: 50,
      signal: ending.signal,
      onFailure(_, { attempt }) {
        if (attempt < ATTEMPTS) return;
        refused++;
        end();
      },
    },
  );
  return refused;
}
