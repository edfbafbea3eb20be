/** An application that publishes, reads, works and delays about once a second, on resources of its own and without retries. */
import { TIMER_SHARDS } from '../../../lib/stores/aws/shared/table-key.ts';
import { numberedDelays } from './numbered-delays.ts';
import { type Outcome, offer } from './offered-calls.ts';

const RATE = 1;
const DELAY_MS = 5_000;
/** A job or a delayed message that is still missing by then counts as that late. */
const DRAIN_MS = DELAY_MS + 5_000;
/** By default, an idle worker's own pauses would make it late. */
const POLLING = { maxIntervalMs: 500 };
const MESSAGE = { text: 'x'.repeat(256) };

export interface Harm {
  readonly refused: number;
  /** The worst of each activity. A job is late from the start of its publish, and a delayed message from its due time. */
  readonly lateMs: Readonly<Record<'publish' | 'read' | 'work' | 'delay', number>>;
}

/** Declares its resources. The result runs it once, for that many seconds. */
export async function prepareNeighbour(stage, name: string, seed: number) {
  const { clock } = stage;
  await stage.admin.stream(name).publish(MESSAGE, { create: true });
  await stage.admin.queue(`${name}-jobs`).declare();
  const delays = await numberedDelays(stage, TIMER_SHARDS, { prefix: `${name}-delays` });
  const client = stage.client({ retry: { attempts: 1 } });
  const stream = client.stream(name);
  /** By number, for the jobs that no worker has got. */
  const sentMs = new Map<number, number>();
  let newest = 0;

  async function publish(): Promise<void> {
    newest = (await stream.publish(MESSAGE)).start;
  }

  async function sendJob(number: number): Promise<void> {
    sentMs.set(number, clock.elapsedMs());
    try {
      await client.queue(`${name}-jobs`).publish({ json: number });
    } catch (error) {
      sentMs.delete(number);
      throw error;
    }
  }

  /** Returns the lags, which grow as the worker gets jobs. */
  function work(signal: AbortSignal): number[] {
    const lags: number[] = [];
    const handle = (message): void => {
      const number = message.json();
      if (sentMs.has(number)) lags.push(clock.elapsedMs() - sentMs.get(number));
      sentMs.delete(number);
    };
    void stage.client({ polling: POLLING }).queue(`${name}-jobs`).work(handle, { signal });
    return lags;
  }

  return async (seconds: number): Promise<Harm> => {
    const stop = new AbortController();
    const lags = work(stop.signal);
    const load = (offset: number, rate = RATE) => ({ rate, seconds, seed: seed + offset });
    const calls = await Promise.all([
      offer(stage, load(1), publish),
      offer(stage, load(2), () => Array.fromAsync(stream.read({ from: newest }))),
      offer(stage, load(3), sendJob),
      offer(stage, load(4, RATE * TIMER_SHARDS), (index) =>
        delays.publish(index, [clock.nowMs() + DELAY_MS]),
      ),
    ]);
    await stage.sleep(DRAIN_MS);
    stop.abort();
    const [publishes, reads] = calls;
    const waits = sentMs.values().map((ms) => clock.elapsedMs() - ms);
    const slowest = ({ latencies }: Outcome) => Math.max(0, ...latencies);
    return {
      refused: calls.reduce((sum, { refused }) => sum + refused, delays.totals.refused),
      lateMs: {
        publish: slowest(publishes),
        read: slowest(reads),
        work: Math.max(0, ...lags, ...waits),
        delay: (await delays.check()).lateMs,
      },
    };
  };
}
