/**
 * Kills servers during publishing, and scheduled functions while they seal, pack and drop segments. No message from a
 * named publisher may be lost or duplicated.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import type { AuditFinding } from '../../../lib/ports/audit.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import {
  type AwsStore,
  createAwsStore,
  EMULATOR_ENVIRONMENT,
} from '../../support/aws/aws-store.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { type ServerProcess, startServerProcess } from '../../support/server-process.ts';

const SERVERS = 2;
const PUBLISHERS = 8;
const MAINTAINERS = 2;
const KILLS = IS_FULL ? 8 : 4;
/** Kills continue until this many messages are stored, so that a slow machine also fills several segments. */
const MESSAGES_MIN = IS_FULL ? 500 : 300;
const MAINTAIN = fileURLToPath(new URL('./maintain-process.ts', import.meta.url));

let store: AwsStore;
const servers: ServerProcess[] = [];
const maintainers: ChildProcess[] = [];

async function start(port?: number): Promise<ServerProcess> {
  const { bucket, table } = store;
  const flags = ['--store', 'aws', '--bucket', bucket, '--table', table, '--linger', '5ms'];
  const place = port === undefined ? {} : { port };
  return await startServerProcess({ data: '', flags, environment: EMULATOR_ENVIRONMENT, ...place });
}

function startMaintainer(): ChildProcess {
  const place = { VARVE_BUCKET: store.bucket, VARVE_TABLE: store.table };
  const env = { ...process.env, ...EMULATOR_ENVIRONMENT, ...place };
  return spawn(process.execPath, [MAINTAIN], { stdio: 'ignore', env });
}

async function endMaintainer(maintainer: ChildProcess): Promise<void> {
  if (maintainer.exitCode !== null || maintainer.signalCode !== null) return;
  const gone = once(maintainer, 'exit');
  maintainer.kill('SIGKILL');
  await gone;
}

beforeAll(async () => {
  store = await createAwsStore();
  for (let n = 0; n < SERVERS; n++) servers.push(await start());
  for (let n = 0; n < MAINTAINERS; n++) maintainers.push(startMaintainer());
});

afterAll(async () => {
  for (const server of servers) await server.end();
  for (const maintainer of maintainers) await endMaintainer(maintainer);
  await store.drop();
});

/** Kills one server at a random moment and restarts it on the same port. */
async function killAndRestart(random: () => number): Promise<void> {
  const index = Math.floor(random() * SERVERS);
  const victim = servers[index];
  if (victim === undefined) return;
  await new Promise((resolve) => setTimeout(resolve, 100 + random() * 400));
  await victim.end('SIGKILL');
  servers[index] = await start(victim.port);
}

/** Kills at arbitrary points, as a Lambda timeout does. */
async function killMaintainers(random: () => number, publishing: Publishing): Promise<void> {
  while (!publishing.isOver) {
    await new Promise((resolve) => setTimeout(resolve, 800 + random() * 800));
    const index = Math.floor(random() * MAINTAINERS);
    const victim = maintainers[index];
    if (victim === undefined) return;
    await endMaintainer(victim);
    maintainers[index] = startMaintainer();
  }
}

interface Publishing {
  isOver: boolean;
  /** The total over all publishers. */
  acknowledged: number;
}

/** Retries each message until a server acknowledges it. Returns the number of acknowledged messages. */
async function publishNamed(number: number, publishing: Publishing): Promise<number> {
  let id = 0;
  for (let tries = 0; !publishing.isOver; tries++) {
    const url = servers[(number + tries) % SERVERS]?.url;
    const query = `publisher=p${number}&publishing_id=${id}`;
    try {
      const answer = await fetch(`${url}/v1/streams/s/messages?${query}`, {
        method: 'POST',
        body: `${number} ${id}`,
      });
      if (!answer.ok) continue;
      id++;
      publishing.acknowledged++;
    } catch {
      // The connection failed, so the message may or may not be stored.
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }
  return id;
}

test('P2 D1: acknowledged messages survive kills, without duplicates', async () => {
  const create = await fetch(`${servers[0]?.url}/v1/streams/s`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{"segment_max_bytes": 300}',
  });
  expect(create.status).toBe(201);
  const publishing: Publishing = { isOver: false, acknowledged: 0 };
  const sending = Array.from({ length: PUBLISHERS }, (_, n) => publishNamed(n, publishing));
  const random = seededRandom(7);
  const killing = killMaintainers(seededRandom(8), publishing);
  for (let kill = 0; kill < KILLS || publishing.acknowledged < MESSAGES_MIN; kill++) {
    await killAndRestart(random);
  }
  publishing.isOver = true;
  const sent = await Promise.all(sending);
  await killing;

  const url = servers[0]?.url ?? '';
  const bodies: string[] = [];
  for await (const { body } of connect({ url }).read({ stream: 's' })) {
    bodies.push(new TextDecoder().decode(body));
  }
  expect(new Set(bodies).size).toBe(bodies.length);
  for (const [number, count] of sent.entries()) {
    const own = bodies.filter((body) => body.startsWith(`${number} `));
    const acknowledged = Array.from({ length: count }, (_, id) => `${number} ${id}`);
    expect(own.slice(0, count)).toEqual(acknowledged);
    // The last message may be stored but unacknowledged.
    expect(own.length - count).toBeLessThanOrEqual(1);
  }
  expect(Math.min(...sent)).toBeGreaterThan(5);
}, 150_000);

test('T14: other maintainers finish interrupted work, and the audit passes', async () => {
  const segments = async () => {
    const answer = await fetch(`${servers[0]?.url}/v1/streams/s/segments?limit=1000`);
    const page: { segments: { state: string }[] } = JSON.parse(await answer.text());
    return page.segments.map(({ state }) => state);
  };
  await vi.waitFor(async () => expect((await segments()).slice(0, -1)).not.toContain('sealed'), {
    timeout: 120_000,
    interval: 500,
  });
  expect((await segments()).length).toBeGreaterThan(3);

  const { table, objects } = store.connect();
  const context = createAwsContext({
    table,
    objects,
    clock: createSystemClock(),
    random: createSystemRandom(),
    meter: createPrometheusMeter(),
    telemetry: {
      warn() {},
      error: () => {},
    },
  });
  const findings: AuditFinding[] = [];
  const watcher = {
    found: (finding: AuditFinding) => void findings.push(finding),
    progress: () => {},
  };
  await createAwsAudit(context).run(watcher, new AbortController().signal);
  expect(findings).toEqual([]);
}, 150_000);
