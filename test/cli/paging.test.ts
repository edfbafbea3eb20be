/** Lists for a person end after a page, and those for a program do not. */
import { expect, test } from 'vitest';
import type { Client } from '../../lib/client/connect.ts';
import { IS_FULL } from '../support/full-run.ts';
import { asLastRelease, watchedCli } from '../support/watched-cli.ts';

const LENGTH = 53;
const names = (length = LENGTH) => Array.from({ length }, (_, at) => `n${1_000 + at}`);
const linesOf = (text: string) => text.trimEnd().split('\n');

async function forEachName(create: (name: string) => Promise<unknown>): Promise<void> {
  for (const name of names()) await create(name);
}

async function rejectAll(source, max: number): Promise<void> {
  const claim = await source.receive({ max, waitSeconds: 0 });
  await claim.nack(claim.messages, { terminal: true, reason: 'broken' });
}

async function withKept(client: Client, name: string, length: number): Promise<void> {
  await client.queue(name).declare();
  await client.queue(name).publish(names(length).map((text) => ({ text })));
  await rejectAll(client.queue(name), length);
}

const withGroups = (client: Client) =>
  forEachName((name) => client.stream('s').group(name).declare());

const LISTS: Record<string, (client: Client) => Promise<unknown>> = {
  'streams list --prefix n': (client) => forEachName((name) => client.stream(name).declare()),
  'super-streams list': (client) =>
    forEachName((name) => client.superStream(name).declare({ partitions: 1 })),
  'queues list': (client) => forEachName((name) => client.queue(name).declare()),
  'exchanges list --prefix n': (client) =>
    forEachName((name) => client.exchange(name).declare({ type: 'fanout' })),
  'policies list': (client) =>
    forEachName((name) =>
      client.policy(name).set({ pattern: `^${name}$`, definition: { max_length: 1 } }),
    ),
  'groups list s': withGroups,
  'groups lag s': withGroups,
  'delayed list': (client) =>
    forEachName((text) => client.stream('s').publish({ text, delayMs: 60_000 })),
  'queues dead jobs': (client) => withKept(client, 'jobs', LENGTH),
  async 'exchanges bindings x'(client) {
    await client.exchange('x').declare({ type: 'direct' });
    await forEachName((routingKey) => client.exchange('x').bind({ destination: 's', routingKey }));
  },
  async 'groups dead s g'(client) {
    await client.stream('s').group('g').declare({ start: 'first' });
    await client.stream('s').publish(names().map((text) => ({ text })));
    await rejectAll(client.stream('s').group('g'), LENGTH);
  },
};

test.for(Object.keys(LISTS))(
  'MO21: "%s" prints a page, unless it is asked for more',
  async (command) => {
    const { client, varve } = watchedCli();
    await client.stream('s').declare();
    await LISTS[command](client);
    const rowsOf = async (flags: string) => {
      const { out, err } = await varve(command + flags);
      return [linesOf(out).length - 1, /left out .*--all/.test(err)];
    };

    expect(await rowsOf('')).toEqual([50, true]);
    expect(await rowsOf(' --limit 2')).toEqual([2, true]);
    expect(await rowsOf(` --limit ${LENGTH}`)).toEqual([LENGTH, false]);
    expect(await rowsOf(' --all')).toEqual([LENGTH, false]);
    const { out, err } = await varve(`${command} --json`);
    expect(out.startsWith('[') ? JSON.parse(out) : linesOf(out)).toHaveLength(LENGTH);
    expect(err).toBe('');
  },
);

test('MO21: a page of kept messages counts the others without reading them, and an action takes all', async () => {
  const { client, varve } = watchedCli();
  await withKept(client, 'jobs', 450);

  const { err, requests } = await varve('queues dead jobs');
  expect(err).toContain('left out 400 more');
  expect(requests).toBeLessThanOrEqual(3);
  expect((await varve('queues discard jobs --dead')).out).toMatch(/discarded +450/);
});

test('MO21 Q41: status checks every queue in a few requests, and prints a page of the worst', async () => {
  const length = IS_FULL ? 2_000 : 120;
  const { api, client, varve } = watchedCli();
  for (const name of names(length)) await withKept(client, name, 1);
  await client.queue('a-healthy').declare();
  await client.queue('z-stuck').declare();
  await client.queue('z-stuck').publish({ text: 'a' });
  await api.clock.advance(60_000);

  const { code, out, err, requests, writes } = await varve('status --check');
  const shown = out.match(/^n\d+ +queue/gm).length;
  expect(linesOf(out).length + linesOf(err).length).toBeLessThanOrEqual(100);
  expect(out).toMatch(/PROBLEMS\nz-stuck +queue +stuck.*\nn1000 +queue +failing/);
  expect(err).toContain(`(${(length - shown).toLocaleString('en')} failing, 1 healthy)`);
  expect({ code, writes }).toEqual({ code: 1, writes: 0 });
  expect(requests).toBeLessThanOrEqual(10 + length / 50);
  expect((await varve('status --check', asLastRelease)).out).toBe(out);
  expect((await varve('status --all')).out.match(/^n\d+ +queue/gm)).toHaveLength(length);
  expect(JSON.parse((await varve('status --json')).out).work).toHaveLength(length + 2);
  expect(await varve('queues list')).toMatchObject({ requests: 1, writes: 0 });
});

test('MO21: a trace prints a page of the messages with a key', async () => {
  const { client, varve } = watchedCli();
  await client.stream('s').declare();
  await client.stream('s').publish(names().map((text) => ({ key: 'k', text })));
  const traced = async (flags: string) => {
    const { out, err } = await varve(`trace s --key k${flags}`);
    return [out.match(/n1\d{3}/g).length, /left out .*--all/.test(err)];
  };

  expect(await traced('')).toEqual([50, true]);
  expect(await traced(' -n 2')).toEqual([2, false]);
  expect(await traced(' --all')).toEqual([LENGTH, false]);
  expect(await traced(' --json')).toEqual([LENGTH, false]);
});

test('MO21: a limit also applies with --all', async () => {
  const { client, varve } = watchedCli();
  await client.stream('s').declare();
  await client.stream('s').publish(names(3).map((text) => ({ text, delayMs: 60_000 })));

  const { code, out } = await varve('delayed list --all --limit 2');
  expect([code, linesOf(out).length - 1]).toEqual([0, 2]);
});

test('MO21: among the rows of one state, those with a problem come first', async () => {
  const { client, varve } = watchedCli();
  await client.queue('a-quiet').declare();
  const retrying = client.queue('z-retrying');
  await retrying.declare();
  await retrying.publish([{ text: 'a' }, { text: 'b' }]);
  const claim = await retrying.receive({ max: 2 });
  await claim.nack(claim.messages.slice(1), { delay: '1min' });

  expect((await varve('status')).out).toMatch(
    /z-retrying +queue +healthy.*\na-quiet +queue +healthy/,
  );
});

test('MO21: a failed check names 50 sources, and counts the others', async () => {
  const { api, client, varve } = watchedCli();
  await forEachName(async (name) => {
    await client.queue(name).declare();
    await client.queue(name).publish({ text: 'a' });
  });
  await api.clock.advance(60_000);

  expect((await varve('status --check')).err).toContain(
    `stuck: ${names(50).join(', ')} and 3 more`,
  );
});
