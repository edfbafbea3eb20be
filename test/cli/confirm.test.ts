/** Confirming takes the messages that were counted, and replaces only the settings that were read. */
import { expect, onTestFinished, test } from 'vitest';
import { type Client, connect, type Group, type Queue } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';
import { withKeptJobs } from '../support/queues/kept-steps.ts';

const jobs = (count: number) => Array.from({ length: count }, () => ({ key: 'acme', text: 'job' }));

async function setUp() {
  const { url, close } = await startServer();
  onTestFinished(close);
  /** Runs `meanwhile` while the question is open, and then agrees. */
  function confirm(command: string, meanwhile: () => Promise<unknown>) {
    // The command starts to read its input when it asks.
    async function* input() {
      await meanwhile();
      yield 'y\n';
    }
    return runCli(`${command} --url ${url}`, { isTTY: true, isInputTTY: true, input: input() });
  }
  return { varve: connect({ url }), confirm };
}

async function reject(source: Queue | Group, max: number): Promise<void> {
  const claim = await source.receive({ max, waitSeconds: 0 });
  await claim.nack(claim.messages, { terminal: true });
}

async function withQueue(varve: Client, name = 'q'): Promise<Queue> {
  await varve.queue(name).declare();
  await varve.queue(name).publish(jobs(3));
  return varve.queue(name);
}

test.for(['queues discard q --key acme', 'queues purge q', 'queues redrive q --to other'])(
  'CF1 CF2: %s spares the messages that arrive during its question',
  async (command) => {
    const { varve, confirm } = await setUp();
    const queue = await withQueue(varve);
    await varve.queue('other').declare();

    const { err } = await confirm(command, () => queue.publish(jobs(50)));

    expect(err).toContain('3 waiting messages');
    expect(await queue.describe()).toMatchObject({ depth: 50 });
  },
);

test('CF1 CF2: so does the purge of a stream', async () => {
  const { varve, confirm } = await setUp();
  await varve.stream('s').publish(jobs(3), { create: true });

  await confirm('streams purge s', () => varve.stream('s').publish(jobs(2)));

  expect(await varve.stream('s').describe()).toMatchObject({ first: 3, messages: 2 });
});

test.for(['discard s g', 'discard s g --key acme', 'redrive s g'])(
  'CF1 CF2: groups %s spares an older message that dies during its question',
  async (command) => {
    const { varve, confirm } = await setUp();
    await varve.stream('s').publish(jobs(3), { create: true });
    const group = varve.group({ stream: 's', name: 'g' });
    await group.declare();
    const slow = await group.receive({ max: 1 });
    await reject(group, 2);

    const { err } = await confirm(`groups ${command}`, () =>
      slow.nack(slow.messages, { terminal: true }),
    );

    expect(err).toContain('2 dead messages');
    expect(await Array.fromAsync(group.deliveries({ status: 'dead' }))).toMatchObject([
      { offset: 0 },
    ]);
  },
);

test.for(['discard', 'redrive'])('CF2: %s --dead spares what is kept meanwhile', async (verb) => {
  const { varve, confirm } = await setUp();
  const queue = await withKeptJobs(varve);

  const { err } = await confirm(`queues ${verb} jobs --dead`, () => reject(queue, 1));

  expect(err).toContain('3 kept messages');
  expect(await queue.kept.discard({ dryRun: true })).toBe(1);
});

test.for(['discard q --key acme', 'redrive q --to other'])(
  'CF2: queues %s stops if a message in flight has returned',
  async (command) => {
    const { varve, confirm } = await setUp();
    const queue = await withQueue(varve);
    await varve.queue('other').declare();
    const claim = await queue.receive({ max: 1 });

    const { code, err } = await confirm(`queues ${command}`, () => claim.nack(claim.messages));

    expect([code, err]).toEqual([1, expect.stringContaining('grown from 2 to 3 messages')]);
    expect(await queue.describe()).toMatchObject({ depth: 3 });
  },
);

test.for([
  ['queue', 'purge q'],
  ['queue', 'discard q --key acme'],
  ['stream', 'purge q'],
] as const)('CF2: %ss %s spares a resource that was created again', async ([kind, command]) => {
  const { varve, confirm } = await setUp();
  const resource = varve[kind]('q');
  async function create(): Promise<void> {
    await resource.declare();
    await resource.publish(jobs(3));
  }
  await create();

  const { code, err } = await confirm(`${kind}s ${command}`, async () => {
    await resource.delete();
    await create();
  });

  expect([code, err]).toEqual([1, expect.stringContaining('deleted and created again')]);
  expect(await resource.purge()).toMatchObject({ purged: 3 });
});

test('CF1: a redrive of dead letters leaves live messages', async () => {
  const { varve } = await setUp();
  const queue = await withQueue(varve);
  await varve.queue('other').declare();

  expect(await queue.redrive({ to: 'other', deadLetters: true })).toMatchObject({ redriven: 0 });
});

test('CF3: an update is refused only for a setting that has changed since', async () => {
  const { varve } = await setUp();
  await varve.stream('s').declare();
  await varve.superStream('p').declare({ partitions: 2 });
  const group = varve.group({ stream: 's', name: 'g' });
  await group.declare({ filter: { region: 'eu' } });

  for (const [resource, field, other] of [
    [varve.stream('s'), 'max_length', { maxAge: '1D' }],
    [varve.superStream('p'), 'max_length', { maxAge: '1D' }],
    [await withQueue(varve), 'max_length', { lease: '1h' }],
    [group, 'max_attempts', { lease: '1h' }],
  ]) {
    const read = async () => (await (resource.info?.() ?? resource.describe())).settings;
    const basedOn = await read();
    await resource.update({ [field]: 9 }, { basedOn });
    await resource.update({ [field]: 9 }, { basedOn });
    await resource.update(other, { basedOn });

    await expect(resource.update({ [field]: 8 }, { basedOn })).rejects.toMatchObject({
      code: 'settings_mismatch',
      details: { field },
    });
    expect(await read()).toMatchObject({ [field]: 9 });
  }
});

test('CF3: a command does not overwrite a change made during its question', async () => {
  const { varve, confirm } = await setUp();
  const queue = await withQueue(varve);

  const { err } = await confirm('queues update q --max-length 1', () =>
    queue.update({ maxLength: 99 }),
  );

  expect(err).toContain('max_length has changed since you read it, and is now 99');
  expect(await queue.describe()).toMatchObject({ depth: 3 });
});

test('CF3: a filter that is too long for a URL is a basis too', async () => {
  const { varve, confirm } = await setUp();
  await varve.stream('s').declare();
  const group = varve.group({ stream: 's', name: 'g' });
  const filterOf = (prefix: string) => ({
    tenant: Array.from({ length: 900 }, (_, index) => `${prefix}-customer-number-${index}`),
  });
  await group.declare({ filter: filterOf('a') });
  const basedOn = (await group.info()).settings;

  expect(await confirm('groups update s g --lease 1h', async () => {})).toMatchObject({ code: 0 });
  await group.update({ filter: filterOf('b') }, { basedOn });
  await expect(group.update({ filter: filterOf('c') }, { basedOn })).rejects.toMatchObject({
    code: 'settings_mismatch',
  });
});

test('CF4: the question before a deletion names letters, bindings and schedules', async () => {
  const { varve, confirm } = await setUp();
  await varve.queue('failed').declare();
  const queue = await withQueue(varve);
  await queue.update({ deadLetterQueue: 'failed' });
  await reject(queue, 2);
  await expect.poll(async () => (await varve.queue('failed').describe()).depth).toBe(2);
  await varve.exchange('events').declare({ type: 'fanout' });
  await varve.exchange('events').bind({ destination: 'failed', destinationType: 'queue' });
  await varve.schedule('daily').set({ queue: 'failed', every: '1D', message: { text: 'x' } });

  const { err } = await confirm('queues delete failed', async () => {});

  expect(err).toContain(
    'It has 2 messages. It holds 2 dead letters, of q. It loses 1 binding, from events. It receives the dead letters of q. 1 schedule will have no destination: daily.',
  );
});

test('CF4: a queue receives dead letters from a fanout exchange under any key', async () => {
  const { varve, confirm } = await setUp();
  await varve.queue('failed').declare();
  const exchange = varve.exchange('dead');
  await exchange.declare({ type: 'fanout' });
  await exchange.bind({ destination: 'failed', destinationType: 'queue', routingKey: 'other' });
  await varve.queue('jobs').declare({ deadLetterExchange: 'dead', deadLetterRoutingKey: 'jobs' });

  const { err } = await confirm('queues delete failed', async () => {});

  expect(err).toContain('It receives the dead letters of jobs.');
});
