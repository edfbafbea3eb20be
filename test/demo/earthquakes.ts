/**
 * `npm run demo`: publishes real earthquake records and checks readers, groups, stored offsets, delayed messages and
 * retention. By default it starts a server and kills it several times; `--url` uses a running deployment instead.
 * Exits with 1 if a check fails.
 */
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { parseAddress } from '../../lib/cli/shared/address.ts';
import { describeError, interruptSignal, untilAborted } from '../../lib/cli/shared/interruption.ts';
import { Target } from '../../lib/cli/smoke/target.ts';
import { type Client, connect } from '../../lib/client/connect.ts';
import { startServerProcess } from '../support/server-process.ts';
import { type ReaderResult, readChecking } from './checking-reader.ts';
import { startExpiry } from './expire.ts';
import { fanOut } from './fan-out.ts';
import { createProgress } from './progress.ts';
import { loadQuakes, type Quakes } from './quakes.ts';
import { remindOfAftershocks } from './remind.ts';
import { watchWeek } from './watch-week.ts';

const BATCH = 500;
const USAGE = `Usage: npm run demo [-- --url URL] [--count N] [--sign SERVICE]

  --url URL       use a running deployment; the demo deletes what it creates
  --count N       messages to publish, default 200000, or 10000 with --url
  --sign SERVICE  sign for lambda or execute-api; automatic for AWS host names`;

interface Demo {
  readonly target: Target;
  readonly client: Client;
  readonly stream: string;
  readonly total: number;
  readonly quakes: Quakes;
  /** Set only if the demo started the server. */
  readonly killAndRestart?: () => Promise<void>;
}

interface Publishing {
  readonly seconds: number;
  readonly bytes: number;
  /** Messages that were stored but not acknowledged before the kill. */
  readonly unanswered: number;
  readonly downMs: number;
}

async function main(interrupt: AbortSignal): Promise<void> {
  const { values } = parseArgs({
    options: {
      url: { type: 'string' },
      count: { type: 'string' },
      sign: { type: 'string' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) return console.log(USAGE);
  const quakes = await loadQuakes();
  const total = Number(values.count?.replace(/[,_]/g, '') ?? (values.url ? 10_000 : 200_000));
  if (!Number.isSafeInteger(total) || total < 1) {
    throw new Error(`--count must be a positive integer, not ${JSON.stringify(values.count)}`);
  }
  if (values.url !== undefined) {
    await using target = new Target(parseAddress(values.url, values.sign), 'demo');
    return await untilAborted(runDemo({ target, total, quakes }), interrupt);
  }

  await using folder = await mkdtempDisposable(join(tmpdir(), 'varve-demo-'));
  let server = startServerProcess({ data: folder.path });
  const { url, port } = await server;
  const killAndRestart = async () => {
    interrupt.throwIfAborted();
    server = server
      .then((running) => running.end('SIGKILL'))
      .then(() => startServerProcess({ data: folder.path, port }));
    await server;
  };
  try {
    const target = new Target(parseAddress(url), 'demo');
    await untilAborted(runDemo({ target, total, quakes, killAndRestart }), interrupt);
  } finally {
    await (await server).end();
  }
}

async function runDemo(options: Omit<Demo, 'client' | 'stream'>): Promise<void> {
  const { target, total, quakes } = options;
  await target.checkAccess();
  say(`${target.address.url}: ${total.toLocaleString('en')} messages to publish`);
  const awaitExpiry = await startExpiry(target, quakes, say);
  let retries = 0;
  const client = connect({
    url: target.address.url,
    fetch: target.fetch,
    onRetry: () => retries++,
  });
  const demo = { ...options, client, stream: await target.create('streams', 'earthquakes'), say };

  const [readers, published] = await Promise.all([startReaders(demo), publishAll(demo)]);
  const late = await Promise.all(lateReaders(demo));
  await checkTail(demo);
  report(demo, { published, readers: [...readers, ...late], retries });
  await fanOut(demo);
  await watchWeek(demo);
  await remindOfAftershocks(demo);
  await awaitExpiry();
}

function startReaders({ client, stream, total, quakes }: Demo): Promise<ReaderResult[]> {
  const common = { total, expected: quakes.body };
  const follow = (from: number | string) => client.follow({ stream, from });
  return Promise.all([
    readChecking(follow('first'), { ...common, name: 'live from the start', first: 0 }),
    // Not `next`: a short run can finish publishing before the reader connects.
    readChecking(follow('last'), { ...common, name: 'live from the latest batch' }),
  ]);
}

/** Readers that start after publishing has finished. */
function lateReaders({ client, stream, total, quakes }: Demo): Promise<ReaderResult>[] {
  const common = { total, expected: quakes.body };
  const read = (from: number | string) => client.read({ stream, from });
  const middle = Math.min(Math.floor(total / 2) + 7, total - 1);
  return [
    readChecking(read('first'), { ...common, name: 'all of it', first: 0 }),
    readChecking(read(middle), { ...common, name: 'from the middle', first: middle }),
    readChecking(read(-1000), {
      ...common,
      name: 'the newest 1000',
      first: Math.max(total - 1000, 0),
    }),
    readChecking(read('1h'), { ...common, name: 'the last hour', first: 0 }),
  ];
}

async function publishAll({
  client,
  stream,
  total,
  quakes,
  killAndRestart,
}: Demo): Promise<Publishing> {
  const progress = createProgress(total);
  const startMs = performance.now();
  let [bytes, answered, unanswered, downMs] = [0, 0, 0, 0];
  // A name lets the server deduplicate retries.
  const publisher = client.publisher({ stream, name: 'seismograph', maxBatch: BATCH });
  const outcomes: Promise<void>[] = [];
  const publish = async (index: number, text: string) => {
    const { offset, outcome } = await publisher.publish({ text, contentType: 'application/json' });
    if (offset !== index) throw new Error(`message ${index} was stored at ${offset}`);
    if (outcome === 'duplicate') unanswered++;
    if (++answered % BATCH > 0 && answered < total) return;
    const seconds = (performance.now() - startMs) / 1000;
    progress.update(answered, `${Math.round(answered / seconds).toLocaleString('en')}/s`);
  };
  for (let index = 0; index < total; index++) {
    await publisher.ready();
    const body = quakes.body(index);
    bytes += body.length;
    const outcome = publish(index, body);
    // Awaited below. An unhandled rejection before that would skip the cleanup.
    outcome.catch(() => {});
    outcomes.push(outcome);
    if (killAndRestart === undefined || index !== Math.floor(total / 2)) continue;
    progress.update(answered, 'killing the server …');
    const killMs = performance.now();
    // Messages are queued by now, so the kill interrupts a request.
    await killAndRestart();
    downMs = performance.now() - killMs;
  }
  await publisher.close();
  await Promise.all(outcomes);
  progress.finish();
  return { seconds: (performance.now() - startMs) / 1000, bytes, unanswered, downMs };
}

async function checkTail({ target, stream, total }: Demo): Promise<void> {
  const { next, messages } = await target.json<{ next: number; messages: number }>(
    `GET streams/${stream}`,
  );
  if (next === total && messages === total) return;
  throw new Error(`the stream ends at ${next} with ${messages} messages, not at ${total}`);
}

interface Report {
  readonly published: Publishing;
  readonly readers: readonly ReaderResult[];
  readonly retries: number;
}

function report({ total, killAndRestart }: Demo, { published, readers, retries }: Report): void {
  const { seconds, bytes, unanswered, downMs } = published;
  const rate = (count: number) => Math.round(count / seconds).toLocaleString('en');
  const mib = Math.round(bytes / 2 ** 20);
  say(`published ${total.toLocaleString('en')} messages, ${mib} MiB, in ${seconds.toFixed(1)} s`);
  say(`          ${rate(total)} messages/s, ${rate(mib)} MiB/s`);
  if (killAndRestart) {
    say(`killed    midway, restarted after ${Math.round(downMs)} ms; ${retries} retries`);
    say(
      `          ${unanswered} messages were stored but unacknowledged; their retries were deduplicated`,
    );
  }
  for (const { name, first, checked } of readers) {
    say(
      `read      ${name}: ${checked.toLocaleString('en')} from offset ${first}, every byte verified`,
    );
  }
  say('no message was lost, duplicated or reordered');
}

function say(text: string): void {
  process.stdout.write(`  ${text}\n`);
}

await main(interruptSignal()).catch((error: unknown) => {
  process.stderr.write(`demo failed: ${describeError(error)}\n`);
  process.exit(1);
});
