/**
 * Members drain an ordered group while its servers are killed. No member dies and no lease expires, so any duplicate,
 * reordered or missing delivery is a server bug (SPEC S2, S3, S9, S13).
 */
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import type { Handler } from '../../../lib/client/work/work.ts';
import { range } from '../read/read-steps.ts';
import {
  type ServerProcess,
  type ServerProcessOptions,
  startServerProcess,
} from '../server-process.ts';

export interface KilledWork {
  readonly server: ServerProcessOptions;
  /** The number of servers that share the store. */
  readonly servers: number;
  readonly messages: number;
  readonly kills: number;
}

const MEMBERS = 4;
const KEYS = 23;
const ATTEMPTS = 3;
const RETRY = { attempts: 1_000, firstMs: 10, maxMs: 100 };

const keyOf = (offset: number) => `${offset % KEYS}`;
const isPoison = (offset: number) => offset % 50 === 49;
const failuresOf = (offset: number) => (isPoison(offset) ? ATTEMPTS : Number(offset % 7 === 0));

function groupAt({ url }: ServerProcess) {
  return connect({ url, retry: RETRY }).group({ stream: 's', name: 'g' });
}

export async function expectWorkUnderKills(work: KilledWork): Promise<void> {
  const servers = await Promise.all(
    range(0, work.servers).map(() => startServerProcess(work.server)),
  );
  const serverAt = (n: number) => servers[n % servers.length] ?? expect.unreachable();
  const ending = new AbortController();
  const { signal } = ending;
  onTestFinished(async () => {
    ending.abort();
    for (const server of servers) await server.end();
  });
  const offsets = range(0, work.messages);
  const group = await declareFilled(serverAt(0), offsets);

  const handled: { readonly offset: number; readonly attempt: number }[] = [];
  const handle: Handler = ({ offset, attempt }) => {
    handled.push({ offset, attempt });
    if (attempt <= failuresOf(offset)) throw new Error('not this time');
  };
  const members = range(0, MEMBERS).map((n) =>
    groupAt(serverAt(n)).work(handle, { max: 8, signal, onFailure: () => {} }),
  );
  // Kills follow progress rather than time, so they interrupt the work on any machine.
  for (const kill of range(1, work.kills + 1)) {
    while (handled.length < (kill * work.messages) / work.kills)
      await pause(1, undefined, { signal });
    await pause(kill % 5);
    const { end, port } = serverAt(kill);
    await end('SIGKILL');
    servers[kill % servers.length] = await startServerProcess({ ...work.server, port });
  }
  const dead = offsets.filter(isPoison).length;
  await expect
    .poll(() => group.describe(), { timeout: 90_000, interval: 200 })
    .toMatchObject({ lag: { messages: 0 }, ready: 0, inflight: 0, deferred: 0, dead });
  ending.abort();
  await Promise.all(members);

  const byKey = (all: typeof handled) => Object.groupBy(all, ({ offset }) => keyOf(offset));
  expect(byKey(handled)).toEqual(byKey(offsets.flatMap(deliveriesOf)));
}

function deliveriesOf(offset: number) {
  const attempts = Math.min(failuresOf(offset) + 1, ATTEMPTS);
  return range(1, attempts + 1).map((attempt) => ({ offset, attempt }));
}

async function declareFilled(server: ServerProcess, offsets: readonly number[]) {
  const publisher = connect({ url: server.url }).publisher({
    stream: 's',
    name: 'p',
    create: true,
  });
  await Promise.all(offsets.map((at) => publisher.publish({ json: at, key: keyOf(at) })));
  await publisher.close();
  const group = groupAt(server);
  await group.declare({
    ordering: 'key',
    lease: '1h',
    maxAttempts: ATTEMPTS,
    backoff: { base: 0 },
  });
  return group;
}
