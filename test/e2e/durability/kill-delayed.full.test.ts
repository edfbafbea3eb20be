/**
 * Kills a server repeatedly while publishers send and cancel delayed messages. Each accepted message is delivered once
 * and never early (SPEC L4, L5, L10).
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { IS_FULL } from '../../support/full-run.ts';
import { type ServerProcess, startServerProcess } from '../../support/server-process.ts';
import { pause, RETRY_MS } from './recorded-publishers.ts';

const KILLS = IS_FULL ? 12 : 6;
/** On a slow machine, each server lives until it has accepted its share of these. */
const ACCEPTED_MIN = 1_000;
const LIFE_MS_MAX = 900;
const PUBLISHERS = 4;
const IN_REQUEST = 5;
const DELAY_MS_MAX = 2_500;
/** Every seventh accepted message is cancelled. */
const CANCELLED = 7;
const MINUTES_5 = 300_000;

interface Held {
  readonly body: string;
  /** This process's time before the first attempt. */
  readonly sentMs: number;
  readonly delayMs: number;
}

interface Stored {
  readonly text: string;
  readonly timestamp: number;
  readonly properties: { readonly ingested_at: number };
}

let folder = '';
let server: ServerProcess;
let isEnding = false;
let isOver = false;
let repeated = 0;
const accepted: Held[] = [];
/** Cancelled with a 204, so they must never be delivered. */
const cancelled = new Set<string>();
/** The cancellation got no response, so they may be delivered. */
const perhaps = new Set<string>();
/** This process's time when it read each entry of `stored`. */
const readMs: number[] = [];
const stored: Stored[] = [];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'varve-kill-'));
  server = await startServerProcess({ data: folder });
  expect((await call('PUT', '/v1/streams/s')).status).toBe(201);
  const publishing = Array.from({ length: PUBLISHERS }, (_, lane) => publishOn(lane));
  const reading = readAll();
  const isEveryCaseHit = () => repeated > PUBLISHERS && cancelled.size > 0;
  for (let kill = 0; kill < KILLS || !isEveryCaseHit(); kill++) {
    const goal = accepted.length + ACCEPTED_MIN / KILLS;
    await pause(200 + ((kill * 137) % LIFE_MS_MAX));
    while (accepted.length <= goal) await pause(5);
    await server.end('SIGKILL');
    server = await startServerProcess({ data: folder, port: server.port });
  }
  isEnding = true;
  await Promise.all(publishing);
  await untilNothingIsHeld();
  isOver = true;
  await reading;
}, MINUTES_5);

afterAll(async () => {
  await server?.end('SIGTERM');
  await rm(folder, { recursive: true, force: true });
});

function call(method: string, path: string, body?: object): Promise<Response> {
  return fetch(`${server.url}${path}`, {
    method,
    ...(body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
  });
}

/** Returns undefined after a connection error. */
async function tryCall(method: string, path: string, body?: object) {
  try {
    const response = await call(method, path, body);
    return { status: response.status, text: await response.text() };
  } catch {
    return undefined;
  }
}

/** Retries each request until it succeeds. Publishing ids deduplicate the retries. */
async function publishOn(lane: number): Promise<void> {
  for (let request = 0; !isEnding; request++) {
    const sentMs = Date.now();
    const held = Array.from({ length: IN_REQUEST }, (_, index): Held => {
      const delayMs = 1 + ((request * 397 + index * 911 + lane * 131) % DELAY_MS_MAX);
      return { body: `${lane}-${request}-${index}`, sentMs, delayMs };
    });
    const messages = held.map(({ body: text, delayMs: delay_ms }) => ({ text, delay_ms }));
    const named = { publisher: `p${lane}`, publishing_id: request * IN_REQUEST };
    const answer = await untilAnswered({ messages, ...named });
    accepted.push(...held);
    const ids: readonly { readonly id: string; readonly index: number }[] = answer.held;
    if (request % CANCELLED === 0) await cancel(held, ids);
    await pause(10);
  }
}

async function untilAnswered(body: object) {
  for (let tries = 1; ; tries++) {
    const answer = await tryCall('POST', '/v1/streams/s/messages', body);
    if (answer?.status === 200) return JSON.parse(answer.text);
    if (answer !== undefined && answer.status < 500) throw new Error(answer.text);
    if (tries === 1) repeated++;
    await pause(RETRY_MS);
  }
}

async function cancel(
  held: readonly Held[],
  ids: readonly { readonly id: string; readonly index: number }[],
): Promise<void> {
  const [first] = ids;
  const body = first && held[first.index]?.body;
  if (first === undefined || body === undefined) return;
  const answer = await tryCall('DELETE', `/v1/delayed/${first.id}`);
  if (answer === undefined || answer.status >= 500) perhaps.add(body);
  else if (answer.status === 204) cancelled.add(body);
}

async function untilNothingIsHeld(): Promise<void> {
  for (;;) {
    const { items } = JSON.parse(await (await call('GET', '/v1/delayed?limit=1')).text());
    if (items.length === 0) return;
    await pause(100);
  }
}

/** Follows the stream across kills, until every delayed message has been read. */
async function readAll(): Promise<void> {
  for (;;) {
    const isLast = isOver;
    const path = `/v1/streams/s/messages?from=${stored.length}&limit=10000&max_bytes=4194304`;
    const answer = await tryCall('GET', path);
    const { messages }: { messages: readonly Stored[] } =
      answer?.status === 200 ? JSON.parse(answer.text) : { messages: [] };
    const nowMs = Date.now();
    readMs.push(...messages.map(() => nowMs));
    stored.push(...messages);
    if (isLast && answer?.status === 200 && messages.length === 0) return;
    if (messages.length === 0) await pause(answer === undefined ? RETRY_MS : 10);
  }
}

test('L5: each accepted message is delivered once, unless cancelled', () => {
  const bodies = stored.map(({ text }) => text);
  const expected = accepted.map(({ body }) => body).filter((body) => !cancelled.has(body));
  const missing = expected.filter((body) => !bodies.includes(body) && !perhaps.has(body));
  expect(missing).toEqual([]);
  expect(bodies).toHaveLength(new Set(bodies).size);
  const known = new Set(expected);
  expect(bodies.filter((body) => !known.has(body))).toEqual([]);
});

test('L4 L5: messages are delivered in due order and never early', () => {
  const delays = new Map(accepted.map(({ body, delayMs }) => [body, delayMs]));
  const dues = stored.map(({ text, timestamp, properties }) => {
    return { dueMs: properties.ingested_at + (delays.get(text) ?? 0), timestamp };
  });
  expect(dues.filter(({ dueMs, timestamp }) => timestamp < dueMs)).toEqual([]);
  const firstDues = new Map(accepted.map(({ body, sentMs, delayMs }) => [body, sentMs + delayMs]));
  const early = stored.filter(({ text }, at) => (readMs[at] ?? 0) < (firstDues.get(text) ?? 0));
  expect(early).toEqual([]);
  const chunks = Object.values(Object.groupBy(dues, ({ timestamp }) => timestamp));
  const isSorted = (some: readonly { readonly dueMs: number }[] = []) =>
    some.every(({ dueMs }, at) => at === 0 || (some[at - 1]?.dueMs ?? 0) <= dueMs);
  expect(chunks.every(isSorted)).toBe(true);
});

test('the kills interrupted requests', () => {
  expect(repeated).toBeGreaterThan(PUBLISHERS);
  expect(cancelled.size).toBeGreaterThan(0);
  expect(accepted.length).toBeGreaterThan(ACCEPTED_MIN);
});
