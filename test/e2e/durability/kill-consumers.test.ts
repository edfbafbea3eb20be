/**
 * Kills a server repeatedly under unnamed publishers that retry and consumers with a filter. Deduplication values
 * store each message once (SPEC M5, M6), and acknowledged consumer offsets survive (SPEC C1).
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { IS_FULL } from '../../support/full-run.ts';
import { type ServerProcess, startServerProcess } from '../../support/server-process.ts';
import { pause, RETRY_MS } from './recorded-publishers.ts';

const KILLS = IS_FULL ? 20 : 8;
const LIFE_MS_MAX = 400;
const MINUTES_3 = 180_000;
const PUBLISHERS = 6;
const IN_REQUEST = 5;
const CONSUMERS = ['even', 'odd'] as const;

let folder = '';
let server: ServerProcess;
let isEnding = false;
let isPublished = false;
let isHolding = false;
/** The bodies of acknowledged requests. */
const published: string[] = [];
/** The number of requests that needed a retry. */
let repeated = 0;
let duplicates = 0;

interface Recorded {
  /** In delivery order, including redeliveries. */
  readonly handled: number[];
  /** The highest acknowledged commit. */
  committed: number;
  /** The start offsets of pages that began below it. */
  readonly fallen: number[];
  isHeld: boolean;
}

const consumers = new Map<string, Recorded>(
  CONSUMERS.map((name) => [name, { handled: [], committed: 0, fallen: [], isHeld: false }]),
);

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'varve-kill-'));
  server = await startServerProcess({ data: folder });
  const deduplication = { cache_size: 100_000 };
  const declared = await call('PUT', '/v1/streams/s', { deduplication });
  expect(declared.status).toBe(201);
  const publishing = Array.from({ length: PUBLISHERS }, (_, lane) => publishOn(lane));
  const consuming = CONSUMERS.map(consumeOn);
  for (let kill = 0; kill < KILLS || !isEveryCaseHit(); kill++) {
    const before = published.length;
    while (published.length === before) await pause(1);
    await pause(50 + ((kill * 137) % LIFE_MS_MAX));
    const resume = kill === KILLS - 1 ? await holdPages() : undefined;
    await server.end('SIGKILL');
    await resume?.();
    server = await startServerProcess({ data: folder, port: server.port });
  }
  isEnding = true;
  await Promise.all(publishing);
  isPublished = true;
  await Promise.all(consuming);
}, MINUTES_3);

afterAll(async () => {
  await server?.end('SIGTERM');
  await rm(folder, { recursive: true, force: true });
});

/** Where a kill falls is chance, so kills continue until one fell between a commit and its response. */
function isEveryCaseHit(): boolean {
  return repeated > KILLS / 2 && duplicates > 0;
}

/**
 * Stops each consumer between a page with messages and its commit, so that the next kill causes a redelivery.
 * Returns a function that resumes them and waits until their commits have failed.
 */
async function holdPages(): Promise<() => Promise<void>> {
  const all = [...consumers.values()];
  isHolding = true;
  while (!all.every(({ isHeld }) => isHeld)) await pause(1);
  return async () => {
    isHolding = false;
    while (all.some(({ isHeld }) => isHeld)) await pause(1);
  };
}

function call(method: string, path: string, body?: object): Promise<Response> {
  return fetch(`${server.url}${path}`, {
    method,
    ...(body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
  });
}

/** Returns undefined after a connection error or a 5xx response. */
async function answerOf(
  method: string,
  path: string,
  body?: object,
): Promise<Record<string, unknown> | undefined> {
  try {
    const response = await call(method, path, body);
    const text = await response.text();
    if (response.ok) return JSON.parse(text);
    if (response.status < 500) throw new Refused(text);
    return undefined;
  } catch (error) {
    if (error instanceof Refused) throw error;
    return undefined;
  }
}

class Refused extends Error {
  override readonly name = 'Refused';
}

/** Retries each request unchanged until it succeeds, without a publisher name or ids. */
async function publishOn(lane: number): Promise<void> {
  for (let request = 0; !isEnding; request++) {
    const bodies = Array.from({ length: IN_REQUEST }, (_, index) => `${lane}-${request}-${index}`);
    const messages = bodies.map((text, index) => ({
      text,
      headers: {
        'x-deduplication-header': text,
        'x-stream-filter-value': (request + index) % 2 === 0 ? 'even' : 'odd',
      },
    }));
    for (let tries = 1; ; tries++) {
      const answer = await answerOf('POST', '/v1/streams/s/messages', { messages });
      if (answer !== undefined) {
        duplicates += Number(answer['duplicates']);
        break;
      }
      if (tries === 1) repeated++;
      await pause(RETRY_MS);
    }
    published.push(...bodies);
  }
}

/** Commits with each following read, until the stream is drained. */
async function consumeOn(name: string): Promise<void> {
  const recorded = consumers.get(name);
  if (recorded === undefined) throw new Error(`no consumer ${name}`);
  for (let next: number | undefined; ;) {
    const commit = next === undefined ? '' : `&commit=${next}`;
    const path = `/v1/streams/s/messages?consumer=${name}&filter=${name}&limit=7${commit}`;
    const wasPublished = isPublished;
    const page = await answerOf('GET', path);
    if (page === undefined) {
      // Forget `next`, as a restarted consumer would.
      next = undefined;
      recorded.isHeld = false;
      await pause(RETRY_MS);
      continue;
    }
    const before = recorded.handled.length;
    note(recorded, page, next);
    recorded.isHeld = isHolding && recorded.handled.length > before;
    while (recorded.isHeld && isHolding) await pause(1);
    next = Number(page['next']);
    if (wasPublished && page['up_to_date'] === true && recorded.committed === next) return;
  }
}

function note(recorded: Recorded, page: Record<string, unknown>, commit = 0): void {
  const { messages, resolved } = page;
  const { offset: start } = resolved as { offset: number };
  if (start < recorded.committed) recorded.fallen.push(start);
  recorded.committed = Math.max(recorded.committed, commit);
  const offsets = (messages as readonly { offset: number }[]).map(({ offset }) => offset);
  recorded.handled.push(...offsets);
}

interface StoredMessage {
  readonly offset: number;
  readonly text: string;
  readonly headers: { readonly 'x-stream-filter-value': string };
}

async function readAll(): Promise<readonly StoredMessage[]> {
  const all: StoredMessage[] = [];
  for (let from = 0; ;) {
    const page = await answerOf('GET', `/v1/streams/s/messages?from=${from}&limit=10000`);
    if (page === undefined) throw new Error('no answer');
    all.push(...(page['messages'] as readonly StoredMessage[]));
    from = Number(page['next']);
    if (page['up_to_date'] === true) return all;
  }
}

test('M5 M6: retried publishes store each message once', async () => {
  const log = await readAll();

  expect(repeated).toBeGreaterThan(KILLS / 2);
  expect(duplicates).toBeGreaterThan(0);
  expect(log.map(({ text }) => text).sort()).toEqual([...published].sort());
});

test('C1 C4 F7: a consumer resumes at its committed offset and misses no matching message', async () => {
  const log = await readAll();
  for (const [name, { handled, fallen }] of consumers) {
    const wanted = log.filter(({ headers }) => headers['x-stream-filter-value'] === name);

    expect(fallen).toEqual([]);
    expect([...new Set(handled)]).toEqual(wanted.map(({ offset }) => offset));
    expect(handled.length).toBeGreaterThan(wanted.length);
  }
});
