/** Follows the README and the starting pages as a reader would, with their own files, commands and outputs. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import process from 'node:process';
import { InvokeCommand, LambdaClient } from '@aws-sdk/client-lambda';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { ownerEnvironment, ownerOf } from '../../../scripts/local/deploy.ts';
import { freePort } from '../../../scripts/local/emulator.ts';
import { fullTest } from '../../support/full-test.ts';

const PROJECT = 'tarball/pages';
const UNATTENDED = {
  AWS_EC2_METADATA_DISABLED: 'true',
  CDK_NOTICES: 'false',
  CDK_STRICT: 'true',
  CDK_REQUIRE_APPROVAL: 'never',
  CDK_OUTPUTS_FILE: 'outputs.json',
  SLS_AWS_MONITORING_FREQUENCY: '200',
  SLS_TELEMETRY_DISABLED: '1',
  SLS_NOTIFICATIONS_MODE: 'off',
};

const soon = (read) => expect.poll(read, { timeout: 100_000, interval: 500 });
const receiptsOf = (varve) =>
  Array.fromAsync(varve.read({ stream: 'receipts' }), (one) => one.text());

/** Each test continues with the files of the one before. `local` describes the running `varve local`. */
export function testStartingPages({ at, sh, env, local }) {
  let terminal = env;
  // Starting npx takes longer than most of these commands.
  const run = (command) =>
    sh(PROJECT, command.replaceAll('npx varve', '../node_modules/.bin/varve'), terminal);
  beforeAll(() => {
    mkdirSync(at(PROJECT));
  });

  /** Writes the page's files, and returns its other blocks, with the ports of this run. */
  function follow(page) {
    const text = readFileSync(at('tarball/node_modules/varve', page), 'utf8')
      .replaceAll('http://127.0.0.1:4600', terminal.VARVE_URL)
      .replaceAll('http://127.0.0.1:4566', local().emulator);
    const blocks = [...text.matchAll(/^```(\w*)(?: title="(.+)")?\n([\s\S]*?)^```/gm)];
    for (const [, , name, code] of blocks) if (name) writeFileSync(at(PROJECT, name), code);
    return (language) =>
      blocks.filter((block) => block[1] === language).map((block) => block[3].trim());
  }

  function fixBilling([diff]) {
    const [before, after] = diff.split('\n').map((line) => line.slice(1));
    const path = at(PROJECT, 'billing.ts');
    const source = readFileSync(path, 'utf8');
    expect(source).toContain(before);
    writeFileSync(path, source.replace(before, after));
  }

  /** Runs a `varve dev` command until the test ends, and returns a reader of its output. */
  async function startDev(command) {
    const dev = spawn('bash', ['-c', `exec ${command} 2>&1`], {
      cwd: at(PROJECT),
      env: terminal,
      detached: true,
    });
    let printed = '';
    dev.stdout.on('data', (data) => (printed += data));
    const closed = once(dev, 'close');
    onTestFinished(async () => {
      // As a terminal does for Ctrl-C.
      if (dev.exitCode === null) process.kill(-dev.pid, 'SIGINT');
      await closed;
    });
    await soon(() => printed).toContain('Ctrl-C');
    return () => printed;
  }

  test('the handler of the README runs, and Ctrl-C stops its server', async () => {
    terminal = { ...env, VARVE_URL: `http://127.0.0.1:${await freePort(0)}` };
    // These hooks run in reverse order.
    onTestFinished(() => expect(fetch(terminal.VARVE_URL)).rejects.toThrow());
    const [, , develop, publish] = follow('README.md')('sh');
    const printed = await startDev(develop);
    const [first, ...replay] = publish.split('\n');
    const welcomes = () => printed().match(/Welcome, ada@example.com/g) ?? [];
    await run(first);
    await soon(welcomes).toHaveLength(1);

    expect(await run(replay.join('\n'))).toContain('ada@example.com');
    await soon(welcomes).toHaveLength(2);
  });

  async function followQuickStart(varve) {
    const blocks = follow('docs/quick-start.md');
    const [develop, publish, read, inspect, redrive, look] = blocks('sh');
    const [before, after] = blocks('text');
    const printed = await startDev(develop);
    await run(publish);
    await soon(() => varve.queue('unpaid').describe()).toMatchObject({ ready: 1 });
    expect(await varve.stream('orders').describe()).toMatchObject({ messages: 2 });
    expect(await run(read)).toBe(before);
    expect(printed().match(/cannot charge USD\n.*billing\.ts:7/g)).toHaveLength(3);
    expect(await run(inspect)).toMatch(/1 +RangeError .*"id":"2".*cannot charge USD/s);

    fixBilling(blocks('diff'));
    await soon(printed).toContain('reloaded billing.ts');
    await run(redrive);
    await soon(() => run(read)).toBe(after);
    expect(await run(look)).toMatch(/"ada".*"bob".*billing.*passed/s);
  }

  async function followPublishing(varve) {
    const blocks = follow('docs/publishing.md');
    expect(await run(blocks('sh')[0])).toBe(blocks('text')[0]);
    await run(blocks('sh')[1]);
    expect(await run('for name in import-orders delay schedule; do node $name.ts 2>&1; done')).toBe(
      '',
    );
    await run(blocks('sh')[2]);
    await soon(() => receiptsOf(varve)).toHaveLength(23);
    expect(await Array.fromAsync(varve.schedules(), ({ name }) => name)).toEqual(['nightly']);
  }

  async function followHandling() {
    const [develop, replay, createGroup, unitTest] = follow('docs/handling.md')('sh');
    const printed = await startDev(develop);
    const shipped = () => printed().match(/shipping order/g) ?? [];
    await soon(shipped).toHaveLength(23);
    await run(replay);
    await soon(shipped).toHaveLength(46);
    await run(createGroup);
    expect((await run('node worker.ts')).match(/archived/g)).toHaveLength(23);
    expect(await run(unitTest)).toContain('pass 1');
  }

  test('DV1 DV2: under varve dev, orders are billed once, repaired and replayed', async () => {
    terminal = { ...env, VARVE_URL: `http://127.0.0.1:${await freePort(0)}` };
    const varve = connect({ url: terminal.VARVE_URL });
    await followQuickStart(varve);
    await followPublishing(varve);
    await followHandling();
  });

  const connectToStage = async () =>
    connect({ url: JSON.parse(await run('npx varve status --stage shop --json')).url });

  test('MO1: CDK deploys the same files, and a failed order is repaired there', async () => {
    terminal = { ...ownerEnvironment(local().emulator), ...env, ...UNATTENDED };
    const blocks = follow('docs/deploying.md');
    const [deploy, publish, read, inspect, retry] = blocks('sh');
    const [before, logged, after] = blocks('text');
    await run(deploy);
    await run(publish);
    const varve = await connectToStage();
    await soon(() => varve.queue('unpaid').describe()).toMatchObject({ ready: 1 });
    expect(await run(read)).toBe(before);
    for (const text of [logged, 'RangeError: cannot charge GBP'])
      await soon(() => local().output).toContain(text);
    expect(await run(inspect)).toMatch(/1 +RangeError .*cannot charge GBP/);

    fixBilling(blocks('diff'));
    await run(retry);
    await soon(() => run(read)).toBe(after);

    const FunctionName = JSON.parse(readFileSync(at(PROJECT, 'outputs.json'))).shop.CheckoutName;
    const Payload = JSON.stringify({ id: '6', tenant: 'ada', total: 1, currency: 'EUR' });
    await new LambdaClient(ownerOf(local().emulator)).send(
      new InvokeCommand({ FunctionName, Payload }),
    );
    await soon(() => receiptsOf(varve)).toContain('order 6: 1 EUR');
  });

  fullTest(
    'another application attaches, and the data stays when its definitions are removed',
    async () => {
      await run(follow('docs/reference/cdk.md')('sh')[0]);
      const varve = await connectToStage();
      const audit = varve.stream('orders').group('audit');
      await soon(() => audit.describe()).toMatchObject({ lag: { messages: 0 }, dead: 0 });

      await run("sed -i -e '/^varve.push/d' -e 's/, definitions }/ }/' app.ts");
      await run('npx cdk deploy --method direct');
      expect((await audit.push.describe()).function).toContain('Audit');
      await expect(varve.stream('orders').group('billing').push.describe()).rejects.toMatchObject({
        status: 404,
      });
      expect(await receiptsOf(varve)).toHaveLength(3);
    },
  );

  fullTest(
    'PU8 PU14: a Serverless Framework stack gets each order by push, with retries and a dead letter',
    async () => {
      terminal = {
        ...ownerEnvironment(local().emulator),
        ...env,
        ...UNATTENDED,
        VARVE_URL: local().url,
      };
      follow('docs/quick-start.md');
      follow('docs/publishing.md');
      const recipes = follow('docs/reference/template.md')('sh');
      await run(recipes.find((commands) => commands.includes('osls deploy')));
      const varve = connect({ url: local().url });
      const orders = varve.stream('orders');
      await orders.publish({ json: { id: '7', tenant: 'eve', total: 1, currency: 'JPY' } });

      await soon(() => varve.queue('unpaid').describe()).toMatchObject({ ready: 1 });
      expect(await receiptsOf(varve)).toEqual(['order 6: 3 EUR']);
      const group = await (await fetch(`${local().url}/v1/streams/orders/groups/billing`)).json();
      expect(group).toMatchObject({ committed: 2, inflight: 0, members: [] });
      expect(await run('npx varve doctor --stage local')).toMatch(
        /passed +permission of orders\/billing.* 0 failed/s,
      );
      expect(local().output).toMatch(/\[shop-local-billing\] .* offset 1, attempt 3 RangeError/);
      expect(local().output).not.toContain('url.parse');
    },
  );
}
