/**
 * Ten minutes in which examples/webhooks serves 5,000 tenants, of which 200 go down together and 1,100 answer 429.
 * It reports how late the healthy events were, and checks only that they did not wait for the others to recover.
 */
import { loadavg } from 'node:os';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { Client, Queue } from '../../lib/client/connect.ts';
import { endpoint } from './push/calls.ts';
import { seededRandom } from './seeded-random.ts';

const TENANTS = { healthy: 3_700, down: 200, limited: 1_100 };
const EVENTS_A_SECOND = 27;
/** Each limited tenant then has messages behind the one that pauses it. */
const LIMITED_BURST = 3;
const SECONDS = { down: 60, limited: 150, kill: 270, recovery: 480, end: 600 };
/** A kill delays messages by a lease, and on AWS by the schedule's minute. */
const KILL_SECONDS = 100;
const REPORT_SECONDS = 30;
const PUBLISH_MAX = 1_000;
const PATIENCE = { timeout: 600_000, interval: 1_000 };

type Kind = keyof typeof TENANTS;

interface Tenant {
  readonly kind: Kind;
  readonly key: string;
}

/** Its times are seconds of the run. */
interface TenantEvent extends Tenant {
  readonly sentAt: number;
  calls: number;
  acceptedAt?: number;
}

const ALL_TENANTS = Object.entries(TENANTS).flatMap(([kind, length]) =>
  Array.from({ length }, (_, index): Tenant => ({ kind: kind as Kind, key: `${kind}-${index}` })),
);

/** The endpoints of all tenants, for the example's `CUSTOMERS_URL`. */
export async function startTenants() {
  const events = new Map<string, TenantEvent>();
  const clock = { startMs: 0, second: () => (performance.now() - clock.startMs) / 1_000 };
  const { url } = await endpoint((response, { headers }) => {
    const event = events.get(`${headers['webhook-id']}`);
    const second = clock.second();
    event.calls++;
    if (event.kind === 'healthy' || second < SECONDS[event.kind] || second >= SECONDS.recovery) {
      event.acceptedAt ??= second;
      return response.writeHead(204).end();
    }
    if (event.kind === 'down') return response.writeHead(500).end();
    return response.writeHead(429, { 'retry-after': Math.ceil(SECONDS.recovery - second) }).end();
  });
  return { url, events, clock };
}

type Tenants = Awaited<ReturnType<typeof startTenants>>;

/** The example's queue must have its target. `kill` interrupts the pushing once. */
export async function expectMassOutage(client: Client, tenants: Tenants, kill: () => unknown) {
  const queue = client.queue('webhooks');
  const eventsOf = (kind: Kind) => [...tenants.events.values()].filter((one) => one.kind === kind);
  const unhandled = (kind: Kind) => eventsOf(kind).filter((one) => one.acceptedAt === undefined);
  tenants.clock.startMs = performance.now();
  await Promise.all([sleep(1_000 * SECONDS.kill).then(kill), sendEvents(queue, tenants)]);

  // Pauses end by themselves. The fourth backoff of a tenant that was down takes 18 minutes, so a retry ends it.
  await expect.poll(() => unhandled('healthy').length, PATIENCE).toBe(0);
  await expect.poll(() => unhandled('limited').length, PATIENCE).toBe(0);
  const waiting = unhandled('down').length;
  await queue.retry();
  await expect.poll(() => unhandled('down').length, PATIENCE).toBe(0);
  await expect
    .poll(() => queue.describe(), PATIENCE)
    .toMatchObject({ depth: 0, unacknowledged: 0 });
  expect(await client.queue('failed-webhooks').describe()).toMatchObject({ depth: 0 });

  const healthy = eventsOf('healthy');
  const apartFromKill = healthy.filter(
    ({ sentAt, acceptedAt }) => acceptedAt < SECONDS.kill || sentAt > SECONDS.kill + KILL_SECONDS,
  );
  report(
    `healthy events: ${latenessOf(healthy)}; apart from the kill: ${latenessOf(apartFromKill)}`,
  );
  report(`${tenants.events.size} events were handled, ${waiting} of them after the retry`);

  const failedKeys = (kind: Kind) =>
    new Set(eventsOf(kind).flatMap(({ key, calls }) => (calls > 1 ? [key] : []))).size;
  expect([failedKeys('down'), failedKeys('limited')]).toEqual([TENANTS.down, TENANTS.limited]);
  // The others share their turns with the backlog of the recovery, so their lateness depends on the machine.
  const beforeRecovery = healthy.filter(({ sentAt }) => sentAt < SECONDS.recovery);
  const heldUp = beforeRecovery.filter(
    ({ sentAt, acceptedAt }) => acceptedAt >= Math.max(SECONDS.recovery, sentAt + KILL_SECONDS),
  );
  expect(heldUp).toEqual([]);
}

async function sendEvents(queue: Queue, { events, clock }: Tenants): Promise<void> {
  const random = seededRandom(1);
  const anyTenant = () => ALL_TENANTS[Math.floor(random() * ALL_TENANTS.length)];
  const sent = [];
  function publish(recipients: readonly Tenant[]): void {
    const messages = recipients.map((tenant) => {
      const id = `evt_${events.size}`;
      events.set(id, { ...tenant, sentAt: clock.second(), calls: 0 });
      return { key: tenant.key, json: { id } };
    });
    for (let first = 0; first < messages.length; first += PUBLISH_MAX) {
      // With a key, the client repeats the request through the kill.
      const idempotencyKey = `request-${sent.length}`;
      sent.push(queue.publish(messages.slice(first, first + PUBLISH_MAX), { idempotencyKey }));
    }
  }

  for (let second = 0; second < SECONDS.end; second++) {
    await sleep(Math.max(0, 1_000 * (second - clock.second())));
    const failing = ALL_TENANTS.filter(({ kind }) => SECONDS[kind] === second);
    publish(failing.flatMap((one) => Array(one.kind === 'down' ? 1 : LIMITED_BURST).fill(one)));
    publish(Array.from({ length: EVENTS_A_SECOND }, anyTenant));
    if (second % REPORT_SECONDS === 0 && second > 0) reportPeriod([...events.values()], second);
  }
  await Promise.all(sent);
}

function reportPeriod(events: readonly TenantEvent[], second: number): void {
  const healthy = events.filter(({ kind, sentAt }) => kind === 'healthy' && sentAt < second);
  const handled = healthy.filter(({ acceptedAt }) => acceptedAt >= second - REPORT_SECONDS);
  const waiting = healthy.filter(({ acceptedAt }) => acceptedAt === undefined);
  report(
    `${second} s: ${latenessOf(handled)}; ${waiting.length} wait; load average ${loadavg()[0].toFixed(1)}`,
  );
}

function latenessOf(handled: readonly TenantEvent[]): string {
  const late = handled.map(({ sentAt, acceptedAt }) => acceptedAt - sentAt).sort((a, b) => a - b);
  const at = (share: number) => late[Math.floor(share * (late.length - 1))]?.toFixed(1) ?? '-';
  return `${late.length} handled, late by ${at(0.5)} s at p50, ${at(0.99)} s at p99 and ${at(1)} s at most`;
}

function report(line: string): void {
  process.stderr.write(`${line}\n`);
}
