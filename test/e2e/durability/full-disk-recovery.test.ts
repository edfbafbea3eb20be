/** A server fills a small disk, and recovers by what `varve status` prints. Needs root, to mount that disk. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { runCli } from '../../support/cli.ts';
import { fullTest } from '../../support/full-test.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const MESSAGE_BYTES = 32 * KIB;
const PATIENCE = { timeout: 60_000, interval: 200 };
const SMALL_SEGMENTS = { max_length_bytes: 2 * MIB, segment_max_bytes: MIB };
const [STREAM, GROUP, QUEUE] = ['streams/events', 'streams/events/groups/billing', 'queues/jobs'];

/** The dead-letter route of a test, and the queue that its dead messages reach. */
interface Route {
  readonly settings: object;
  readonly path: string;
}

const DEAD_LETTER_QUEUE: Route = { settings: { dead_letter_queue: 'dead' }, path: 'queues/dead' };
/** Each keeping queue is created when the disk is already full. */
const KEEPING_QUEUES: Record<string, Route> = {
  stream: { settings: { dead_letter_queue: 'missing' }, path: 'queues/varve.dead.events' },
  queue: { settings: {}, path: 'queues/varve.dead.jobs' },
};

async function startOnDisk(diskMib, route: Route = DEAD_LETTER_QUEUE) {
  const disk = temporaryFolder();
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${diskMib}m`, 'tmpfs', disk.path]);
  const flags = ['--maintain-every', '1s'];
  const data = join(disk.path, 'data');
  let server = await startServerProcess({ data, flags });
  onTestFinished(async () => {
    await server.end();
    execFileSync('umount', [disk.path]);
    disk[Symbol.dispose]();
  });
  async function call(line, body) {
    const [method, path] = line.split(' ');
    const response = await fetch(`${server.url}/v1/${path}`, {
      method,
      headers: { 'content-type': 'application/json' },
      body: body && JSON.stringify(body),
    });
    return { status: response.status, ...(await response.json()) };
  }
  async function ok(line, body) {
    const result = await call(line, body);
    expect(result.status, `${line}: ${result.detail}`).toBeLessThan(300);
    return result;
  }
  await ok('PUT queues/dead', {});
  await ok('PUT streams/other', {});
  return {
    url: server.url,
    path: disk.path,
    route,
    /** The offsets that a worker has finished. */
    handled: [],
    call,
    ok,
    status: () => runCli(`status --check --url ${server.url}`),
    async restart() {
      await server.end('SIGTERM');
      server = await startServerProcess({ data, flags, port: server.port });
    },
    /** The reserve is 0.05. */
    freeShare() {
      const { bavail, blocks } = statfsSync(disk.path);
      return bavail / blocks;
    },
    grow(mib) {
      diskMib += mib;
      execFileSync('mount', ['-o', `remount,size=${diskMib}m`, disk.path]);
    },
  };
}

async function publishes({ call }, path, { key = 'k', bytes = MESSAGE_BYTES } = {}) {
  const messages = [{ key, base64: randomBytes(bytes).toString('base64') }];
  const { status } = await call(`POST ${path}/messages`, { messages });
  expect([200, 503]).toContain(status);
  return status === 200;
}

/** Each message has its offset as its key. Several refusals in a row, because packing frees some space. */
async function fill(rig, path, afterEach = async () => {}) {
  let accepted = 0;
  for (let refusals = 0; refusals < 5;) {
    if (await publishes(rig, path, { key: `${accepted}` })) {
      accepted++;
      refusals = 0;
      await afterEach();
    } else {
      refusals++;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
  return accepted;
}

/** Acknowledges every waiting message, except those for which `nackOf` returns the body of a nack. */
async function work({ ok, handled }, path, nackOf = () => undefined) {
  for (;;) {
    const { claim, messages } = await ok(`POST ${path}/receive`, { max: 20 });
    if (!claim) return;
    const offsets = messages.map(({ offset }) => offset);
    for (const offset of offsets.filter(nackOf))
      await ok(`POST ${path}/nack`, { claim, offsets: [offset], ...nackOf(offset) });
    const finished = offsets.filter((offset) => !nackOf(offset));
    if (finished.length > 0) await ok(`POST ${path}/ack`, { claim, offsets: finished });
    handled.push(...finished);
  }
}

/** A single publish can also succeed on a full disk, in space that a checkpoint has freed. */
async function expectRecovery(rig) {
  await expect.poll(() => rig.freeShare(), PATIENCE).toBeGreaterThan(0.1);
  expect(await publishes(rig, 'streams/other')).toBe(true);
  expect((await rig.status()).err).not.toContain('disk');
}

async function expectEachOnce({ ok, handled, route }, accepted) {
  await expect
    .poll(async () => (await ok(`GET ${route.path}`)).depth, PATIENCE)
    .toBe(accepted - handled.length);
  const dead = [];
  while (dead.length + handled.length < accepted) {
    const { messages } = await ok(`POST ${route.path}/get`, { max: 50, mode: 'remove' });
    dead.push(...messages.map(({ key }) => Number(key)));
  }
  expect([...handled, ...dead].sort((a, b) => a - b)).toEqual([...Array(accepted).keys()]);
}

async function followPostponed({ diskMib, settings, verb }) {
  const rig = await startOnDisk(diskMib);
  await rig.ok(`PUT ${STREAM}`, settings);
  await rig.ok(`PUT ${GROUP}`, {});
  const postpone = (offset) => offset === 0 && { delay: '1D' };
  const accepted = await fill(rig, STREAM, () => work(rig, GROUP, postpone));

  const { code, out, err } = await rig.status();
  expect([code, err]).toEqual([1, 'varve: the disk is full, so publishes are refused\n']);
  expect(out).toMatch(/events keeps .* times its max_length_bytes .* message 0 awaits a retry/);
  expect(await (await fetch(`${rig.url}/metrics`)).text()).toMatch(/^varve_disk_full 1$/m);
  const [, command] = new RegExp(`^ +varve (\\w+ ${verb} .*)$`, 'm').exec(out);
  expect(await runCli(command)).toMatchObject({ code: 0 });
  await work(rig, GROUP);

  await expectRecovery(rig);
  expect(await rig.status()).toMatchObject({ code: 0 });
  const removed = verb === 'retry' ? [] : [0];
  await expectEachOnce({ ...rig, handled: [...removed, ...rig.handled] }, accepted);
}

test.for(['retry', 'trim'])(
  'FD30 T44: behind one postponed message, the printed %s brings publishing back',
  (verb) => followPostponed({ diskMib: 24, settings: SMALL_SEGMENTS, verb }),
);

test('FD30 T61: on a full disk, the printed update asks, and then lowers the limit', async () => {
  const rig = await startOnDisk(24);
  await rig.ok(`PUT ${STREAM}`, SMALL_SEGMENTS);
  await rig.ok(`PUT ${GROUP}`, {});
  await fill(rig, STREAM);

  const [, printed] = /^ +varve (streams update .*)$/m.exec((await rig.status()).out);
  const terminal = { isTTY: true, isInputTTY: true, input: ['y\n'] };
  expect(await runCli(printed.replaceAll("'", ''), terminal)).toMatchObject({
    code: 0,
    err: expect.stringContaining('"events" would lose about'),
  });

  await expectRecovery(rig);
});

fullTest('FD30 FD32 T44: the same holds on a disk of 100 MiB with default segments', () =>
  followPostponed({ diskMib: 100, settings: { max_length_bytes: '10MB' }, verb: 'retry' }),
);

async function openSource({ ok, route }, kind) {
  if (kind === 'stream') await ok(`PUT ${STREAM}`, SMALL_SEGMENTS);
  const [source, group] = kind === 'stream' ? [STREAM, GROUP] : [QUEUE, QUEUE];
  await ok(`PUT ${group}`, route.settings);
  return { source, group, rejection: kind === 'stream' ? { terminal: true } : { requeue: false } };
}

async function followFewRejections(kind: string, route?: Route): Promise<void> {
  const rig = await startOnDisk(24, route);
  const { source, group, rejection } = await openSource(rig, kind);
  const accepted = await fill(rig, source);
  const recoveries = Array.from({ length: 4 }, async () => {
    while (!(await publishes(rig, 'streams/other')));
  });

  await work(rig, group, (offset) => offset % 100 === 3 && rejection);

  await Promise.all(recoveries);
  await expectRecovery(rig);
  await expectEachOnce(rig, accepted);
}

test.for(['stream', 'queue'])(
  'FD27: a %s with a few rejected messages recovers by itself, beside publishers that keep trying',
  (kind) => followFewRejections(kind),
);

test.for(['stream', 'queue'])(
  'FD27 DL20: a %s also recovers by itself if its rejected messages go to a keeping queue',
  (kind) => followFewRejections(kind, KEEPING_QUEUES[kind]),
);

const DEATHS = {
  rejections: (rig) => work(rig, QUEUE, (offset) => offset % 3 === 0 && { requeue: false }),
  expiry: ({ ok }) => ok(`PATCH ${QUEUE}?accept_loss=true`, { message_ttl: '1ms' }),
  async overflow(rig) {
    await rig.ok(`PATCH ${QUEUE}?accept_loss=true`, { max_length: 10 });
    await work(rig, QUEUE);
  },
};

async function followDeaths(cause, route?: Route) {
  const rig = await startOnDisk(24, route);
  await openSource(rig, 'queue');
  const accepted = await fill(rig, QUEUE);
  // Otherwise a queue whose messages die slowly frees room for their dead letters by itself.
  const oldest = await rig.ok(`POST ${QUEUE}/receive`, { max: 1, lease: '1h' });
  await DEATHS[cause](rig);

  const waiting = /publishes are refused, and [\d,]+ dead letters cannot be stored yet/;
  await expect.poll(async () => (await rig.status()).out, PATIENCE).toMatch(waiting);
  const { code, out } = await rig.status();
  expect(code).toBe(1);
  expect((await rig.ok(`GET ${rig.route.path}`)).depth).toBeGreaterThan(0);
  rig.grow(Number(/Free or add about (\d+) MiB/.exec(out)[1]));

  await expect.poll(async () => (await rig.ok(`GET ${QUEUE}`)).dead_lettering, PATIENCE).toBe(0);
  await rig.ok(`POST ${QUEUE}/ack`, { claim: oldest.claim });
  rig.handled.push(oldest.messages[0].offset);
  await expectRecovery(rig);
  await expectEachOnce(rig, accepted);
}

test.for(Object.keys(DEATHS))(
  'FD27 FD31: %s beyond half of the reserve wait, and the printed space is enough',
  (cause) => followDeaths(cause),
);

test('FD28 DL20: messages wait for room in their keeping queue, and the printed space is enough', () =>
  followDeaths('rejections', KEEPING_QUEUES['queue']));

fullTest(
  'FD27 FD50: on a disk of 100 MiB, a queue frees room for its own dead letters',
  async () => {
    const rig = await startOnDisk(100);
    await openSource(rig, 'queue');
    const accepted = await fill(rig, QUEUE);
    await DEATHS.rejections(rig);

    await expect.poll(async () => (await rig.ok(`GET ${QUEUE}`)).dead_lettering, PATIENCE).toBe(0);
    await expectRecovery(rig);
    await expectEachOnce(rig, accepted);
  },
);

test('FD27: a redrive leaves the reserve alone', async () => {
  const rig = await startOnDisk(24);
  const { rejection } = await openSource(rig, 'queue');
  await publishes(rig, QUEUE);
  await work(rig, QUEUE, () => rejection);
  await fill(rig, 'streams/other');

  await rig.call('POST queues/dead/redrive', {});

  expect(await rig.ok(`GET ${QUEUE}`)).toMatchObject({ depth: 0, published: 1 });
  rig.grow(8);
  await expect.poll(async () => (await rig.ok(`GET ${QUEUE}`)).depth, PATIENCE).toBe(1);
});

test.for([
  { name: 'its own limit', line: `PATCH ${STREAM}`, body: { max_length_bytes: MIB } },
  {
    name: 'a policy',
    line: 'PUT policies/small',
    body: { pattern: '^events$', definition: { 'max-length-bytes': MIB } },
  },
])('FD32: $name applies although the next segment does not fit', async ({ line, body }) => {
  const rig = await startOnDisk(24);
  await rig.ok(`PUT ${STREAM}`, { segment_max_bytes: 14 * MIB });
  await rig.ok(line, body);

  while (await publishes(rig, STREAM));

  await expectRecovery(rig);
  expect(await rig.ok(`GET ${STREAM}`)).toMatchObject({ segments: 1 });
});

test('FD29: a large publish fits again after dead letters have used their part of the reserve', async () => {
  const rig = await startOnDisk(24);
  const { rejection } = await openSource(rig, 'queue');
  await fill(rig, QUEUE);
  await work(rig, QUEUE, (offset) => offset < 12 && rejection);

  const large = { bytes: 700 * KIB };
  await expect.poll(() => publishes(rig, 'streams/other', large), PATIENCE).toBe(true);
});

test('FD30: the check follows the size of the refused publish, and another program', async () => {
  const rig = await startOnDisk(24);
  const { service } = connect({ url: rig.url });
  expect(await publishes(rig, 'streams/other', { bytes: KIB })).toBe(true);
  const { bavail, bsize } = statfsSync(rig.path);
  const filler = join(rig.path, 'filler');
  // Above the reserve of 1.2 MiB, but too little to write the publish twice.
  execFileSync('fallocate', ['-l', `${bavail * bsize - 2 * MIB}`, filler]);
  expect(await service.disk()).toMatchObject({ refuses_publishes: false, needed_bytes: 0 });

  expect(await publishes(rig, 'streams/other', { bytes: 700 * KIB })).toBe(false);
  expect(await rig.status()).toMatchObject({
    code: 1,
    out: expect.stringContaining('publishes of 700 KiB are refused'),
  });

  rmSync(filler);
  expect(await rig.status()).toMatchObject({ code: 0 });
});

test('FD30: `varve status --check` fails on a full disk just after a restart', async () => {
  const rig = await startOnDisk(24);
  await rig.ok(`PUT ${STREAM}`, {});
  await fill(rig, STREAM);

  await rig.restart();

  const { code, err } = await rig.status();
  expect([code, err]).toEqual([1, 'varve: the disk is full, so publishes are refused\n']);
  rig.grow(24);
  expect(await rig.status()).toMatchObject({ code: 0 });
});
