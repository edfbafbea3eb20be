/** What `examples/shop` must do, wherever its functions run. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import process from 'node:process';
import {
  GetFunctionConfigurationCommand,
  InvokeCommand,
  LambdaClient,
  UpdateFunctionConfigurationCommand,
} from '@aws-sdk/client-lambda';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { ownerEnvironment, ownerOf } from '../../../scripts/local/deploy.ts';
import { freePort } from '../../../scripts/local/emulator.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { fullTest } from '../../support/full-test.ts';

const IMPORTED = IS_FULL ? 20_000 : 1_500;
const ORDERS = [
  { id: '1', tenant: 'ada', total: 12, currency: 'EUR' },
  { id: '1', tenant: 'ada', total: 12, currency: 'EUR' },
  { id: '2', tenant: 'bob', total: 30, currency: 'USD' },
];

/** The orders have been placed. `repair` allows USD, and redrives. */
async function expectShopToWork(varve, repair) {
  const soon = (read) => expect.poll(read, { timeout: 100_000, interval: 250 });
  const sent = () => Array.fromAsync(varve.read({ stream: 'outbox' }), (one) => one.text());
  const schedules = () => Array.fromAsync(varve.schedules(), ({ name }) => name);
  await soon(() => varve.queue('unpaid').describe()).toMatchObject({ ready: 1 });
  await soon(sent).toEqual(['charged 12 EUR for order 1']);
  expect(await varve.stream('orders').describe()).toMatchObject({ messages: 2 });
  expect(await schedules()).toEqual(['nightly', 'remind-2']);

  await repair();
  await soon(sent).toContain('charged 30 USD for order 2');
  expect(await schedules()).toEqual(['nightly']);

  const { queue, message } = await varve.schedule('nightly').describe();
  await varve.schedule('tonight').set({ queue, message, delay: 0 });
  await soon(sent).toContain('the nightly report');
}

/** The two imports have ended. */
async function expectTenantsToTakeTurns(varve, checkout) {
  const billing = varve.stream('orders').group('billing');
  const { next: from } = await varve.stream('outbox').describe();
  await checkout({ id: '3', tenant: 'ada', total: 7, currency: 'EUR' });
  const sent = () => Array.fromAsync(varve.read({ stream: 'outbox', from }), (one) => one.text());
  await expect
    .poll(sent, { timeout: 100_000, interval: 250 })
    .toContain('charged 7 EUR for order 3');
  const { lag, top_keys: keys } = await billing.describe();
  await billing.push.pause();

  expect(lag.messages).toBeGreaterThan(IMPORTED / 2);
  expect(keys[0].key).toBe('big');
  expect(keys.filter(({ inflight }) => inflight > 4)).toEqual([]);
  expect((await varve.queue('unpaid').describe()).ready).toBeGreaterThan(0);
}

/** Follows its README in the project `tarball`, which has the package. */
export function testShopExample({ at, sh, env, emulator }) {
  const example = 'tarball/example';
  const steps = (address = '') =>
    Array.from(
      readFileSync(at(example, 'README.md'), 'utf8').matchAll(/^```sh\n(.*?)^```/gms),
      ([, code]) => code.replace('http://127.0.0.1:4600', address),
    );
  beforeAll(() => sh('tarball', 'cp -r node_modules/varve/examples/shop example'));

  test('passes its own test', async () => {
    expect(await sh(example, 'npx vitest run', { NO_COLOR: '1' })).toContain('4 passed');
  });

  fullTest('DV1: runs under varve dev', async () => {
    const VARVE_URL = `http://127.0.0.1:${await freePort(0)}`;
    const [develop, order, fix, redrive] = steps(VARVE_URL);
    const variables = { VARVE_URL };
    const options = { cwd: at(example), env: { ...env, ...variables }, detached: true };
    const dev = spawn('bash', ['-c', develop.replace(/^npx/m, 'exec npx')], options);
    let printed = '';
    for (const stream of [dev.stdout, dev.stderr]) stream.on('data', (data) => (printed += data));
    const closed = once(dev, 'close');
    onTestFinished(async () => {
      if (dev.exitCode === null) process.kill(-dev.pid, 'SIGINT');
      await closed;
    });
    const prints = (text) => expect.poll(() => printed, { timeout: 100_000 }).toMatch(text);
    await prints(/Ctrl-C.*Ctrl-C/s);
    await sh(example, order, variables);

    await expectShopToWork(connect({ url: VARVE_URL }), async () => {
      await sh(example, fix);
      await prints('reloaded billing.ts');
      await sh(example, redrive, variables);
    });
  });

  fullTest('runs through CDK on varve local', { timeout: 900_000 }, async () => {
    const [, , , redrive, deploy, flood] = steps();
    const flags = {
      CDK_NOTICES: 'false',
      CDK_REQUIRE_APPROVAL: 'never',
      CDK_OUTPUTS_FILE: 'outputs.json',
    };
    const account = {
      ...ownerEnvironment(emulator()),
      ...env,
      ...flags,
      AWS_EC2_METADATA_DISABLED: 'true',
    };
    await sh(example, deploy, account);
    const { Checkout, Billing } = JSON.parse(readFileSync(at(example, 'outputs.json'))).example;
    const status = JSON.parse(
      await sh(example, 'npx varve status --stage example --json', account),
    );
    expect(await sh(example, 'npx varve doctor --stage example', account)).toContain(' 0 failed');
    const lambda = new LambdaClient(ownerOf(emulator()));
    const checkout = async (order) => {
      const call = { FunctionName: Checkout, Payload: JSON.stringify(order) };
      const { Payload } = await lambda.send(new InvokeCommand(call));
      expect(JSON.parse(Payload.transformToString())).toEqual({ placed: order.id });
    };
    for (const order of ORDERS) await checkout(order);

    await expectShopToWork(connect({ url: status.url }), async () => {
      // The change that a second deployment would make, without its time.
      const billing = { FunctionName: Billing };
      const { Environment } = await lambda.send(new GetFunctionConfigurationCommand(billing));
      Environment.Variables.CURRENCIES = 'EUR,USD';
      await lambda.send(new UpdateFunctionConfigurationCommand({ ...billing, Environment }));
      await sh(example, redrive.replaceAll('\n', ' --stage example\n'), account);
    });

    const variables = { ...account, VARVE_URL: status.url };
    expect(await sh(example, flood.replace('20000', IMPORTED), variables)).toContain('"big"');
    await expectTenantsToTakeTurns(connect({ url: status.url }), checkout);
  });
}
