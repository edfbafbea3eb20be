/** Clients without options, behind a faulty relay and nginx, while a server with a full log disk is restarted. */
import { readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import type { ClientError } from '../../../lib/client/shared/client-error.ts';
import type { DeliveredMessage } from '../../../lib/client/work/received.ts';
import { all } from '../../support/client/client-api.ts';
import { FAULT_KINDS } from '../../support/client/faulty-relay.ts';
import { range } from '../../support/read/read-steps.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { freePorts, Nginx } from '../console/nginx.ts';
import { SocketRelay } from './socket-relay.ts';

const PUBLISH_EVERY_MS = 100;
/** Each kind comes before and after the server has acted. With the restarts, that takes ten minutes. */
const FAULTS = [false, true].flatMap((forwards) => FAULT_KINDS.map((kind) => ({ kind, forwards })));
const FAULT_MS = 8_000;
const CALM_MS = 13_000;
/** By the number of the fault that it follows. One outlasts a lease. */
const DOWNTIME_MS = new Map([
  [4, 2_000],
  [12, 35_000],
  [19, 10_000],
]);

async function startInstallation(data: string, proxyFolder: string) {
  const ports = await freePorts();
  const under = ['sh', '-c', 'exec "$@" 2>/dev/full', 'sh'];
  const start = () => startServerProcess({ data, port: ports.varve, under });
  let server = await start();
  onTestFinished(() => server.end());
  const nginx = await Nginx.create(proxyFolder, ports);
  await nginx.start();
  const certificate = readFileSync(nginx.certificate);
  const relay = new SocketRelay({ port: ports.https, certificate });

  /** Makes the server write to its log first. */
  async function stop(): Promise<void> {
    const poison = connect({ url: server.url }).queue('poison');
    await poison.publish({ text: 'a' });
    const claim = await poison.receive();
    await claim.nack(claim.messages, { terminal: true });
    const metrics = async () => (await fetch(`${server.url}/metrics`)).text();
    await expect.poll(metrics).toMatch(/^varve_log_lines_dropped_total [1-9]/m);
    await server.end('SIGTERM');
  }

  return {
    relay,
    url: await relay.listen(),
    direct: connect({ url: server.url }),
    stop,
    async restart(downtimeMs: number): Promise<void> {
      await stop();
      await setTimeout(downtimeMs);
      server = await start();
      await setTimeout(CALM_MS);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      relay.close();
      await nginx.stop();
    },
  };
}

const sorted = (ids: Iterable<number>): number[] => [...ids].sort((a, b) => a - b);

test('LR34 LR35 S41 FD44: every loop outlasts ten minutes of faults, and every job is handled', {
  timeout: 20 * 60_000,
}, async () => {
  using data = temporaryFolder();
  using proxyFolder = temporaryFolder();
  await using installation = await startInstallation(data.path, proxyFolder.path);
  const { relay, url, direct } = installation;
  await direct.definitions.apply({
    streams: [{ name: 's' }],
    queues: [{ name: 'q' }, { name: 'poison' }],
    groups: [{ stream: 's', name: 'g' }],
    bindings: [
      { source: 'amq.fanout', destination: 's', destination_type: 'stream' },
      { source: 'amq.fanout', destination: 'q', destination_type: 'queue' },
    ],
  });
  const stopping = new AbortController();
  const { signal } = stopping;
  onTestFinished(() => stopping.abort());
  const random = seededRandom(1);
  const handled = { queue: new Set<number>(), group: new Set<number>() };
  const read = { follow: [] as number[], consume: [] as number[] };
  const ended: string[] = [];

  const handlerOf = (ids: Set<number>) => async (message: DeliveredMessage) => {
    // A few jobs outlast their lease.
    await setTimeout(random() < 0.002 ? 40_000 : random() * 200);
    ids.add(message.json() as number);
  };
  const client = () => connect({ url });
  const working = { concurrency: 16, signal };
  const loops = {
    queue: client().queue('q').work(handlerOf(handled.queue), working),
    group: client().stream('s').group('g').work(handlerOf(handled.group), working),
    follow: (async () => {
      for await (const message of client().stream('s').follow({ from: 'first', signal }))
        read.follow.push(message.json() as number);
    })(),
    consume: (async () => {
      for await (const { messages } of client().stream('s').consume({ name: 'c', signal }))
        for (const message of messages) read.consume.push(message.json() as number);
    })(),
  };
  for (const [name, loop] of Object.entries(loops))
    loop.then(
      () => ended.push(name),
      (error: Error) => ended.push(`${name}: ${error.message}`),
    );

  const exchange = client().exchange('amq.fanout');
  // A single call gives up after about 30 s.
  const publish = (id: number): Promise<unknown> =>
    exchange
      .publish({ json: id, idempotencyKey: id })
      .catch((error: ClientError) =>
        error.retryable && !signal.aborted ? publish(id) : ended.push(`publish: ${error.message}`),
      );
  const publishes: Promise<unknown>[] = [];
  const publishing = setInterval(() => publishes.push(publish(publishes.length)), PUBLISH_EVERY_MS);
  onTestFinished(() => clearInterval(publishing));

  await expect
    .poll(() => [handled.queue.size, handled.group.size, read.follow.length, read.consume.length], {
      timeout: 30_000,
    })
    .not.toContain(0);
  for (const [number, fault] of FAULTS.entries()) {
    await relay.misbehave(fault, FAULT_MS);
    await setTimeout(CALM_MS);
    if (DOWNTIME_MS.has(number)) await installation.restart(DOWNTIME_MS.get(number));
    expect(ended).toEqual([]);
  }
  clearInterval(publishing);
  await Promise.all(publishes);

  const ids = range(0, publishes.length);
  const stored = (await all(direct.stream('s').read())).map((message) => message.json());
  expect(sorted(stored)).toEqual(ids);
  await expect
    .poll(() => ({ queue: sorted(handled.queue), group: sorted(handled.group), ...read }), {
      timeout: 180_000,
      interval: 1_000,
    })
    .toEqual({ queue: ids, group: ids, follow: stored, consume: stored });
  expect(ended).toEqual([]);
  expect(relay.suffered).toEqual(new Set(FAULT_KINDS));
  stopping.abort();
  await Promise.all(Object.values(loops));
  expect(await direct.queue('q').describe()).toMatchObject({ depth: 0 });
  await installation.stop();
});
