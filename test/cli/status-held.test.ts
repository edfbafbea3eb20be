/** `varve status` for held groups and lagging consumers. */
import { execFileSync } from 'node:child_process';
import { test as base, expect, onTestFinished, vi } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { diagnoseGroup } from '../../lib/reports/diagnosis.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

const test = base
  .extend('url', async ({ task: _ }, { onCleanup }) => {
    const server = await startServer();
    onCleanup(server.close);
    return server.url;
  })
  .extend('varve', ({ url }) => connect({ url }));

const status = async (url) => JSON.parse((await runCli(`status --json --url ${url}`)).out);

async function hold(group, ordering = 'key') {
  await group.declare({ ordering, onFailure: 'hold' });
  const claim = await group.receive({ member: 'm', max: 1, waitSeconds: 20 });
  await claim.nack(claim.messages, { terminal: true, reason: 'unknown\ntype' });
}

/** A shell splits the words. */
async function runPrinted(command) {
  const words = execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' });
  const { code, err } = await runCli(
    words.replace('discard', 'discard\n--yes').split('\n').slice(1, -1),
  );
  expect({ code, err }).toEqual({ code: 0, err: '' });
}

test.for(['accounts', "-it's $HOME"])(
  'S25: names the held message of %s, and commands that work',
  async (name, { url, varve }) => {
    const stream = varve.stream(name);
    const group = stream.group('my balances');
    await stream.publish(
      [
        { key: 'a"da', text: '1' },
        { key: 'a"da', text: 'waits' },
        { key: 'bob', text: '2' },
      ],
      { create: true },
    );
    await hold(group);
    await hold(group);

    const { code, out, err } = await runCli(`status --check --url ${url}`);
    expect(out).toMatch(/ group +held +1 .* held by 2 dead messages\n/);
    expect(out).toContain('is held at offset 0, key "a\\"da": unknown\\ntype\n');
    expect([code, err]).toEqual([1, `varve: held: ${name}/my balances\n`]);
    expect(await varve.service.metrics()).toMatch(/^varve_group_held\{.*\} 2$/m);

    const [{ held }] = (await status(url)).work;
    expect(out).toContain(held.redrive);
    await runPrinted(held.discard);
    await runPrinted(held.redrive);
    expect(await group.describe()).toMatchObject({ dead: 0, ready: 1, deferred: 1 });
  },
);

test('messages that waited behind a discarded one are still a backlog', async ({ url, varve }) => {
  const group = varve.stream('s').group('g');
  await varve.stream('s').publish([{ text: '1' }, { text: '2' }], { create: true });
  await group.declare({ ordering: 'stream', onFailure: 'hold' });
  const claim = await group.receive({ member: 'm', keepsOrder: true });
  await claim.nack(claim.messages.slice(0, 1), { terminal: true });
  await group.discard();
  await fetch(`${url}/v1/streams/s/groups/g/members/m`, { method: 'DELETE' });

  expect((await status(url)).work).toMatchObject([{ state: 'waiting', backlog: 1 }]);
});

test('S25: names the partition, also beside a stream of the same name', async ({ url, varve }) => {
  await varve.stream('s').declare();
  await varve.stream('s').group('g').declare();
  await varve.superStream('s').declare({ partitions: 2 });
  await varve.stream('s-1').publish({ text: '1' });
  const group = varve.group({ superStream: 's', name: 'g' });
  for (const command of ['redrive', 'discard']) {
    await hold(group, 'stream');
    const { work } = await status(url);
    expect(work).toMatchObject([
      { state: 'held', held: { partition: 1, offset: 0, key: null } },
      { state: 'healthy' },
    ]);
    await runPrinted(work[0].held[command]);
    expect(await group.describe()).toMatchObject({ dead: 0 });
  }
});

test('S25: a hold replaces the findings that it causes', async ({ varve }) => {
  await varve.stream('s').publish([{ text: '1' }, { text: '2' }], { create: true });
  const group = varve.stream('s').group('g');
  await hold(group, 'stream');
  const info = await group.info();
  const hour = 3_600_000;
  const problems = (state) =>
    diagnoseGroup({ ...info, push: { state, failing_since: 1 } }, Date.now() + hour, hour).map(
      ({ text }) => text,
    );
  expect(problems('running')).toEqual(['held by 1 dead message']);
  expect(problems('paused')).toEqual(['held by 1 dead message', 'target paused']);
});

test('lists lagging consumers, of the 100 longest streams', async ({ url, varve }) => {
  await varve.stream('z').publish([{ text: '1' }, { text: '2' }], { create: true });
  for (const [name, next] of Object.entries({ done: 2, near: 1, slow: 0 }))
    await varve.consumer({ stream: 'z', name }).set(next);
  const { code, out } = await runCli(`status --check --url ${url}`);
  expect(out).toMatch(/Lagging consumers:\n.*\nz +slow +2 .*\nz +near +1 .*$/);
  expect(code).toBe(0);

  await Promise.all(
    Array.from({ length: 100 }, (_, n) =>
      varve.stream(`a${n}`).publish({ text: '1' }, { create: true }),
    ),
  );
  const sent = vi.spyOn(globalThis, 'fetch');
  onTestFinished(() => sent.mockRestore());
  expect((await status(url)).lagging_consumers).toMatchObject({
    items: [{ name: 'slow' }, { name: 'near' }],
    has_more: true,
  });
  expect(sent.mock.calls.filter(([to]) => `${to}`.includes('/consumers'))).toHaveLength(100);
});
