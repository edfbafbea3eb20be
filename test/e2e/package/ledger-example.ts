/** Follows docs/events.md in the project `tarball`, which has the package. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { expect, onTestFinished } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { freePort } from '../../../scripts/local/emulator.ts';
import { IS_FULL } from '../../support/full-run.ts';

const EXAMPLE = 'tarball/ledger';

const soon = (read) => expect.poll(read, { timeout: 100_000, interval: 250 });

function startInBackground(command, options) {
  const child = spawn('bash', ['-c', `exec ${command}`], { ...options, detached: true });
  const closed = once(child, 'close');
  let printed = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (printed += data));
  const end = async (signal) => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, signal);
    await closed;
  };
  onTestFinished(() => end('SIGINT'));
  return { end, printed: () => printed };
}

async function copyExample({ at, sh, env }, folder) {
  await sh('.', `cp -r tarball/node_modules/varve/examples/ledger ${folder}`);
  await sh(folder, 'mkdir node_modules; ln -s "$ROOT"/node_modules/zod node_modules');
  const url = `http://127.0.0.1:${await freePort(0)}`;
  const variables = { VARVE_URL: url };
  const options = { cwd: at(folder), env: { ...env, ...variables } };
  return { url, options, run: (command) => sh(folder, command, variables) };
}

export async function followLedgerExample({ at, sh, env }) {
  const { url, options, run } = await copyExample({ at, sh, env }, EXAMPLE);
  const show = () => run('node show.ts balances balances-v2 reserves || true');
  const [develop, compete, payInterest, fix, rebuild, developNew, work, , , exportAll] = Array.from(
    readFileSync(at('tarball/node_modules/varve/docs/events.md'), 'utf8').matchAll(
      /^```sh\n(.*?)^```/gms,
    ),
    ([, code]) => code.replace('http://127.0.0.1:4600', url),
  );

  const { printed } = startInBackground(develop, options);
  await soon(printed).toContain('Ctrl-C');
  expect(await run(compete)).toBe('booked, refused');

  await run(payInterest);
  await soon(show).toContain('{"ada":30,"bob":50}');
  expect(await run('npx varve status')).toContain('held at offset 2, key "ada": InvalidPayload');
  await run(fix);
  await soon(show).toContain('{"ada":43,"bob":50}');

  await run(rebuild);
  await soon(startInBackground(developNew, options).printed).toContain('Ctrl-C');

  const worker = startInBackground(work, options);
  await soon(show).toContain('{"total":93,"peak":100}');
  await worker.end('SIGKILL');
  // The seek stands for acknowledgements that the kill lost.
  const accounts = connect({ url }).stream('accounts');
  await accounts.group('reserves').seek(2);
  await accounts.publish({ key: 'bob', json: { type: 'Deposited', id: 'tip', cents: 9 } });
  startInBackground(work, options);
  await soon(show).toBe(
    'balances {"ada":43,"bob":59}\nbalances-v2 {"ada":43,"bob":59}\nreserves {"bank":{"total":102,"peak":102}}',
  );

  const shown = await show();
  await run([compete, payInterest, rebuild, exportAll].join('\n'));
  expect([await show(), await run('wc -l < events.jsonl')]).toEqual([shown, '6']);

  await expect(run('node show.ts balanse')).rejects.toThrow('no model named balanse');
  // `varve dev` creates a missing group, without an order.
  const unordered = startInBackground('npx varve dev balances.ts=accounts/unordered', options);
  await soon(unordered.printed).toContain('needs an ordering and on_failure: hold');
  await run('rm balances-*');
  await accounts.publish({ key: 'bob', json: { type: 'Deposited', id: 'prize', cents: 1 } });
  await soon(printed).toContain('the model of group balances is not in this folder');
}

/** The events then wait for a retry or behind their key, and none is finished. */
export async function startLedgerAfterFailure(project) {
  const { url, options, run } = await copyExample(project, 'tarball/ledger-failed');
  const server = startInBackground(`npx varve serve --port ${new URL(url).port}`, options);
  await soon(server.printed).toContain(url);
  await run('npx varve apply -f varve.yaml');
  const accounts = connect({ url }).stream('accounts');
  for (const id of ['a', 'b', 'c'])
    await accounts.publish({ key: 'ada', json: { type: 'Deposited', id, cents: 1 } });
  const claim = await accounts.group('balances').receive({ max: 3 });
  await claim.nack(claim.messages);
  const { printed } = startInBackground('npx varve dev balances.ts=accounts/balances', options);

  await soon(async () => printed() + (await run('node show.ts balances || true'))).toMatch(
    /"ada":3|rebuild/,
  );
  expect(await run('node show.ts balances')).toBe('balances {"ada":3}');
}

/** Each leaves a server and the handler running, and returns the stream to publish to. */
const CHANGES = {
  async 'a restore'({ serve, develop, deposit, run, balances }) {
    // Without the target of `varve dev`, which the backup would keep.
    await serve('data');
    await run('npx varve backup backup --data data');
    await develop();
    await deposit('ada', 'lost');
    await soon(balances).toContain('"ada":4');
    await serve('backup');
  },
  async 'a plain copy'({ serve, stop, develop, deposit, run, balances }) {
    await stop();
    await run('cp -r data copy');
    await serve('data');
    await develop();
    await deposit('ada', 'lost');
    await soon(balances).toContain('"ada":4');
    await serve('copy');
  },
  async 'a recreated stream'({ run, url }) {
    await connect({ url }).stream('accounts').delete();
    await run('npx varve apply -f varve.yaml');
  },
  async 'a move to partitions'({ run }) {
    await moveToPartitions(run, 'next');
  },
  async 'a restore of partitions'({ serve, develop, deposit, run, balances }) {
    await moveToPartitions(run, 'first');
    await develop();
    await soon(balances).toContain('"ada":3');
    await CHANGES['a restore']({ serve, develop, deposit, run, balances });
  },
};

function moveToPartitions(run, start) {
  return run(`npx varve super-streams create accounts --partitions 4
    npx varve copy accounts accounts --super-stream
    npx varve groups create accounts balances --super-stream --ordering key --on-failure hold --start ${start}
    sed -i.bak 's/varve.stream(/varve.superStream(/' ledger.ts`);
}

/** The projection property has every change but a plain copy on both stores, so CI takes three. */
export const LEDGER_CHANGES = IS_FULL
  ? Object.keys(CHANGES).flatMap((change) => ['ada', 'new'].map((key) => ({ change, key })))
  : ['a restore', 'a plain copy', 'a move to partitions'].map((change) => ({ change, key: 'new' }));

/** After the change and one more event, the model equals a plain read, or the group is held and says to rebuild. */
export async function changeLedgerSource(project, { change, key }) {
  const folder = `tarball/ledger-${LEDGER_CHANGES.findIndex((one) => one.change === change)}-${key}`;
  const { url, options, run } = await copyExample(project, folder);
  const isPartitioned = () =>
    readFileSync(`${options.cwd}/ledger.ts`, 'utf8').includes('.superStream(');
  const accounts = () => connect({ url })[isPartitioned() ? 'superStream' : 'stream']('accounts');
  const running = {};
  async function start(name, command, greeting) {
    await running[name]?.end('SIGINT');
    running[name] = startInBackground(command, options);
    await soon(running[name].printed).toContain(greeting);
  }
  async function serve(data) {
    await running.dev?.end('SIGINT');
    await start('server', `npx varve serve --data ${data} --port ${new URL(url).port}`, url);
  }
  async function stop() {
    await running.dev?.end('SIGINT');
    await running.server.end('SIGINT');
  }
  function develop() {
    const flags = isPartitioned() ? '--super-stream' : '';
    return start('dev', `npx varve dev balances.ts=accounts/balances ${flags}`, 'Ctrl-C');
  }
  const deposit = (account, id) =>
    accounts().publish({ key: account, json: { type: 'Deposited', id, cents: 1 } });
  const balances = () => run('node show.ts balances 2>&1 || true');

  await serve('data');
  await run('npx varve apply -f varve.yaml');
  await develop();
  for (const id of ['a', 'b', 'c']) await deposit('ada', id);
  await soon(balances).toContain('{"ada":3}');
  await CHANGES[change]({ url, run, serve, stop, develop, deposit, balances });
  await develop();
  await deposit(key, 'next');

  if (change === 'a recreated stream') await soon(balances).toBe(`balances {"${key}":1}`);
  else await soon(() => run('npx varve status || true')).toMatch(/held at .*rebuild balances/);
}
