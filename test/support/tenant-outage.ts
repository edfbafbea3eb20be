/**
 * Ten minutes in which one of 200 tenants fails, is paused and recovers, through the handler of the guide. A tenth of the
 * other jobs fail once. It reports how late their retries were, and checks only what no machine's speed changes.
 */
import { spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, vi } from 'vitest';
import { endpoint } from './push/calls.ts';
import { seededRandom } from './seeded-random.ts';
import { writeGuideModule } from './tenant-import.ts';

const TENANTS = 200;
const DOWN_JOBS = 3_000;
const JOBS_A_SECOND = 2;
const BACKOFF_MS = 10_000;
const LEASE_MS = 30_000;
const ATTEMPTS = 3;
const SECONDS = { kill: 100, pause: 270, recovery: 450, end: 600 };
const SETTINGS = {
  // The burst lets all first attempts fail at once, so thousands of retries become due together.
  rate_per_key: { messages: 20, burst: DOWN_JOBS },
  backoff: { base: BACKOFF_MS, factor: 2 },
  lease: LEASE_MS,
  max_attempts: ATTEMPTS,
};
const PATIENCE = { timeout: 600_000, interval: 1_000 };
const WORKERS = 2;

/** The API that the jobs call. A job's text names its source and its number. */
export async function startOutage() {
  const jobs = new Map();
  const clock = {
    startMs: Number.POSITIVE_INFINITY,
    second: () => (performance.now() - clock.startMs) / 1_000,
  };
  const { url } = await endpoint((response, { body }) => {
    const job = jobs.get(`${body}`);
    const second = clock.second();
    if (job.isDown && second >= SECONDS.pause && second < SECONDS.recovery)
      return response.writeHead(429, { 'retry-after': Math.ceil(SECONDS.recovery - second) }).end();
    const fails = job.isDown ? second < SECONDS.pause : job.failsOnce && job.callsMs.length === 0;
    job.callsMs.push(performance.now());
    job.isDone ||= !fails;
    return response.writeHead(fails ? 500 : 200).end();
  });
  return { url: new URL(url).origin, jobs, clock };
}

/** The guide's handler for the queue, without its report of each failure. */
export async function loadHandler(folder: string, partnerUrl: string) {
  vi.stubEnv('PARTNER_URL', partnerUrl);
  onTestFinished(() => void vi.unstubAllEnvs());
  const quiet = (source: string) =>
    source.replace('{ concurrency', '{ onFailure() {}, concurrency');
  return (await import(writeGuideModule(folder, quiet))).handler;
}

/** Returns a function that kills the workers of the group, and starts new ones. */
export function startWorkers(folder: string, urls: { varve: string; partner: string }) {
  const own = join(folder, 'workers');
  mkdirSync(own);
  const program = writeGuideModule(own, (source) =>
    source
      .replace(".queue('sync')", ".stream('events').group('sync')")
      .replace('.handler(', '.work('),
  );
  const env = { ...process.env, VARVE_URL: urls.varve, PARTNER_URL: urls.partner };
  const start = () =>
    Array.from({ length: WORKERS }, () =>
      spawn(process.execPath, [program], { env, stdio: 'ignore' }),
    );
  let workers = start();
  const kill = () => workers.filter((worker) => worker.kill('SIGKILL'));
  onTestFinished(() => void kill());
  return () => {
    kill();
    workers = start();
  };
}

/** `start` begins to push the queue `sync` and to work on the group of that name. `kill` interrupts both once. */
export async function expectOutage(client, outage, { start, kill }): Promise<void> {
  const stream = client.stream('events');
  const sources = [
    { name: 'pushed', publisher: client.queue('sync'), consumer: client.queue('sync') },
    { name: 'worked', publisher: stream, consumer: stream.group('sync') },
  ];
  await stream.declare();
  for (const source of sources) {
    await client.queue(`${source.name}-dead`).declare();
    await source.consumer.declare({ ...SETTINGS, dead_letter_queue: `${source.name}-dead` });
    for (let left = DOWN_JOBS; left > 0; left -= 1_000)
      await source.publisher.publish(
        Array.from({ length: 1_000 }, () => newJob(outage, source, { isDown: true })),
      );
  }
  await start();
  outage.clock.startMs = performance.now();
  const killed = sleep(1_000 * SECONDS.kill).then(kill);
  await Promise.all([killed, ...sources.map((source) => sendHealthy(outage, source))]);

  for (const source of sources) await expectFinished(client, outage, source);
}

function newJob({ jobs }, { name }, { key = 'down', ...fields }) {
  const text = `${name} ${jobs.size}`;
  jobs.set(text, { source: name, text, callsMs: [], ...fields });
  return { key, text };
}

async function sendHealthy(outage, source): Promise<void> {
  const random = seededRandom(1);
  const sent = [];
  while (outage.clock.second() < SECONDS.end) {
    await sleep(-Math.log(1 - random()) * (1_000 / JOBS_A_SECOND));
    const fields = {
      key: `tenant-${Math.floor(random() * (TENANTS - 1))}`,
      failsOnce: random() < 0.1,
    };
    const job = newJob(outage, source, fields);
    // The client repeats it through the kill.
    sent.push(source.publisher.publish({ ...job, idempotencyKey: job.text }));
  }
  await Promise.all(sent);
}

async function expectFinished(client, { jobs, clock }, { name }): Promise<void> {
  const own = [...jobs.values()].filter(({ source }) => source === name);
  const dead = new Map();
  async function unfinished(): Promise<number> {
    const queue = client.queue(`${name}-dead`);
    for (let taken = [0]; taken.length > 0;) {
      taken = await queue.get({ max: 100, mode: 'remove' });
      for (const letter of taken) dead.set(letter.text(), letter);
    }
    return own.filter(({ isDone, text }) => !isDone && !dead.has(text)).length;
  }
  await expect.poll(unfinished, PATIENCE).toBe(0);

  const letters = [...dead.keys()].map((text) => jobs.get(text));
  expect(letters.filter(({ isDown }) => !isDown)).toEqual([]);
  // The kill can use an attempt without a call, of at most the messages in flight.
  const short = letters.filter(({ callsMs }) => callsMs.length < ATTEMPTS);
  expect(short.filter(({ callsMs }) => callsMs.length < ATTEMPTS - 1)).toEqual([]);
  expect(short.length).toBeLessThanOrEqual(100);

  const retries = healthyRetries(own, clock);
  const downCallsMs = own.flatMap(({ isDown, callsMs }) => (isDown ? callsMs : []));
  const passing = retries.map(
    ({ dueMs, atMs }) => downCallsMs.filter((ms) => ms > dueMs && ms < atMs).length,
  );
  const pauseEndMs = clock.startMs + 1_000 * SECONDS.recovery;
  const late = retries.map(({ dueMs, atMs }) => Math.round(atMs - dueMs)).sort((a, b) => a - b);
  process.stderr.write(
    `${name}: ${late.length} healthy retries, late by ${late[late.length >> 1]} ms at p50 and ${late.at(-1)} ms at most; ` +
      `${letters.length} dead letters, ${short.length} of them with a call less\n`,
  );
  expect(retries.length).toBeGreaterThan(0);
  expect(late[0]).toBeGreaterThanOrEqual(0);
  // In one line with the failing tenant, a retry would wait for most of its jobs, or for the end of its pause.
  expect(Math.max(...passing)).toBeLessThan(DOWN_JOBS / 2);
  expect(
    retries.filter(({ dueMs, atMs }) => dueMs < pauseEndMs - LEASE_MS && atMs > pauseEndMs),
  ).toEqual([]);
}

/** Leaves out those that the kill may have delayed: by a lease, and for push by the schedule's minute. */
function healthyRetries(jobs, { startMs }) {
  const killMs = startMs + 1_000 * SECONDS.kill;
  return jobs
    .filter(({ failsOnce }) => failsOnce)
    .map(({ callsMs: [firstMs, atMs] }) => ({ dueMs: firstMs + BACKOFF_MS, atMs }))
    .filter(({ dueMs }) => dueMs < killMs - BACKOFF_MS || dueMs > killMs + 2 * LEASE_MS + 60_000);
}
