/**
 * A program that sets only `max_attempts` runs jobs and events, pulled and pushed, of which a tenth fail for good.
 * The service is killed twice, and loses objects for a while. Commands that name only the source then repair everything.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, vi } from 'vitest';
import { type Client, type Group, Nack, type Queue } from '../../../lib/client/connect.ts';
import { PACK_BYTES_MIN } from '../../../lib/stores/embedded/segments/segment-table.ts';
import { runCli } from '../cli.ts';
import { IS_FULL } from '../full-run.ts';
import { endpoint, SECRET } from '../push/calls.ts';
import { range } from '../read/read-steps.ts';

export interface Site {
  readonly client: Client;
  /** With these, a command reaches the service. */
  readonly flags: readonly string[];
  /** Resolves after a process of the service was killed, and the service works again. */
  kill(): Promise<void>;
  /** Takes away objects that hold messages, and returns the function that brings them back. */
  takeAway(count: number): Promise<() => Promise<void>>;
}

const SIZE = IS_FULL
  ? { messages: 20_000, batch: 250, objects: 40, awayMs: 60_000 }
  : { messages: 200, batch: 20, objects: 4, awayMs: 2_000 };
/** Each kill can cost a message an attempt, and a message that never fails must not die of that. */
const SETTINGS = { maxAttempts: 3 };
const FINISHED = { timeout: IS_FULL ? 900_000 : 150_000, interval: 500 };
const LIVE_JOBS = range(SIZE.messages, SIZE.messages + 10);

interface Consumer {
  readonly source: Queue | Group;
  /** The words that name the source in a command. */
  readonly kind: 'queues' | 'groups';
  readonly names: string;
  readonly isPushed: boolean;
  readonly failing: readonly number[];
  /** The ids of the successful calls, with repeats. */
  readonly handled: number[];
  isRepaired: boolean;
}

const ascending = (ids: Iterable<number>): number[] => [...ids].sort((a, b) => a - b);
/** A batch is large enough to be stored in a file or an object of its own. */
const PADDING = 'x'.repeat(PACK_BYTES_MIN / SIZE.batch);
const messagesOf = (ids: readonly number[]) =>
  ids.map((id) => ({ key: `${id}`, json: { id, padding: PADDING } }));

function consumersOf(client: Client): readonly Consumer[] {
  const orders = client.stream('orders');
  const sources = [
    { source: client.queue('emails'), kind: 'queues', names: 'emails' },
    { source: client.queue('exports'), kind: 'queues', names: 'exports' },
    { source: orders.group('billing'), kind: 'groups', names: 'orders billing' },
    { source: orders.group('shipping'), kind: 'groups', names: 'orders shipping' },
  ] as const;
  return sources.map((source, index) => ({
    ...source,
    isPushed: index % 2 === 1,
    failing: range(0, SIZE.messages).filter((id) => id % 10 === index),
    handled: [],
    isRepaired: false,
  }));
}

/** A worker ends at a missing object. This restarts it, as a container's supervisor would. */
async function keepWorking(
  source: Queue | Group,
  handle: (message) => void,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted)
    await source.work(handle, { concurrency: 100, signal, onFailure() {} }).catch((error) => {
      expect(error).toMatchObject({ code: 'corrupt_data' });
      return pause(1_000);
    });
}

/** Returns the function that stops the consumer. */
async function start(consumer: Consumer): Promise<() => Promise<unknown>> {
  const { source, isPushed, handled } = consumer;
  const failing = new Set(consumer.failing);
  const handle = (message): void => {
    const { id } = message.json();
    if (!failing.has(id) || consumer.isRepaired) handled.push(id);
    // If every waiting message fails otherwise, the target looks broken, and gets one retry in 20 s.
    else if (isPushed) throw new Nack('unknown currency', { terminal: true });
    else throw new RangeError('unknown currency');
  };
  if (!isPushed) {
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const working = keepWorking(source, handle, stop.signal);
    return () => {
      stop.abort();
      return working;
    };
  }
  const webhook = source.webhook(handle, { secret: SECRET, onFailure() {} });
  const { url } = await endpoint(async (response, { headers, body }) => {
    const answer = await webhook(new Request(url, { method: 'POST', headers, body }));
    response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(await answer.text());
  });
  await source.push.set({ url, format: 'batch', batchSize: 100, secrets: [SECRET] });
  return () => source.push.delete();
}

async function run({ flags }: Site, words: string) {
  const result = await runCli([...words.split(' '), ...flags, '--json']);
  expect(result.code, `${words}: ${result.err}`).toBe(0);
  return result.out.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line)));
}

/** The messages that wait, run or are on their way to a keeping queue. */
async function unfinishedIn({ source }: Consumer): Promise<number> {
  const info = await source.describe();
  return 'dead_lettering' in info
    ? info.depth + info.dead_lettering
    : info.ready + info.inflight + info.deferred;
}

async function waitUntilFinished(consumers: readonly Consumer[]): Promise<void> {
  for (const consumer of consumers)
    await expect.poll(() => unfinishedIn(consumer), FINISHED).toBe(0);
}

async function publishAll(client: Client): Promise<void> {
  for (let first = 0; first < SIZE.messages; first += SIZE.batch)
    for (const target of [client.queue('emails'), client.queue('exports'), client.stream('orders')])
      await target.publish(messagesOf(range(first, first + SIZE.batch)));
}

async function runWithFaults(site: Site, consumers: readonly Consumer[]): Promise<void> {
  const handled = (): number => consumers.reduce((sum, one) => sum + one.handled.length, 0);
  const bringBack = await site.takeAway(SIZE.objects);
  const stops = await Promise.all(consumers.map(start));
  await pause(SIZE.awayMs);
  const beforeReturn = handled();
  const isStopped = beforeReturn < consumers.length * SIZE.messages * 0.9;
  // A server that starts reads some messages, and its cache can hold all of a small run.
  if (IS_FULL) expect(isStopped).toBe(true);
  await bringBack();
  if (isStopped) await vi.waitUntil(() => handled() > beforeReturn, { ...FINISHED, interval: 10 });
  await site.kill();
  // The second kill comes once failing messages have begun to die.
  await vi.waitUntil(async () => (await site.client.queue('emails').describe()).kept, {
    ...FINISHED,
    interval: 50,
  });
  await site.kill();
  await waitUntilFinished(consumers);
  await Promise.all(stops.map((stop) => stop()));
}

async function expectFound(site: Site, consumer: Consumer): Promise<void> {
  const { kind, names, failing, handled } = consumer;
  const dead = await run(site, `${kind} dead ${names}`);
  const ids = dead.map((one) => (kind === 'queues' ? Number(one.key) : one.offset));
  expect(ascending(ids), names).toEqual(failing);
  expect(ascending([...new Set(handled), ...ids]), names).toEqual(range(0, SIZE.messages));
}

async function expectRepaired(site: Site, consumer: Consumer): Promise<void> {
  const { source, kind, names, failing, handled } = consumer;
  const live = kind === 'queues' ? LIVE_JOBS : [];
  if ('publish' in source) await source.publish(messagesOf(live));
  const before = handled.length;
  consumer.isRepaired = true;

  const [{ redriven }] = await run(site, `${kind} redrive ${names}${live[0] ? ' --dead' : ''}`);

  expect(redriven, names).toBe(failing.length);
  const stop = await start(consumer);
  await waitUntilFinished([consumer]);
  await stop();
  expect(ascending(handled.slice(before)), names).toEqual([...failing, ...live]);
  expect(await run(site, `${kind} dead ${names}`), names).toEqual([]);
  expect(await source.describe(), names).toMatchObject({ dropped: 0 });
}

export async function expectFailingTenthRepaired(site: Site): Promise<void> {
  const consumers = consumersOf(site.client);
  await site.client.stream('orders').declare();
  for (const { source } of consumers) await source.declare(SETTINGS);
  await publishAll(site.client);

  await runWithFaults(site, consumers);

  for (const consumer of consumers) await expectFound(site, consumer);
  for (const consumer of consumers) {
    await expectRepaired(site, consumer);
    // A repeat would wait in the other group, whose consumer is stopped.
    for (const other of consumers) expect(await unfinishedIn(other), other.names).toBe(0);
  }
}
