/** An operator repairs a broken handler's damage among 5,000 orders, through the built functions. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { signedFetch } from '../../../../lib/client/aws.ts';
import { type Client, connect } from '../../../../lib/client/connect.ts';
import { REGION } from '../../../../scripts/local/deploy.ts';
import { type Emulator, startEmulator } from '../../../../scripts/local/emulator.ts';
import { breakBilling, expectRepaired } from '../../../support/groups/broken-handler.ts';
import { launchChromium, openPage } from '../../console/browser.ts';
import { repairInConsole } from '../../console/repair-steps.ts';
import { deployOwnStage, type OwnStage } from './own-stage.ts';

const ORDERS = 5_000;
const TIMEOUT_MS = 1_800_000;

let emulator: Emulator;
let stage: OwnStage;
let client: Client;

beforeAll(async () => {
  emulator = await startEmulator({ auth: true });
  stage = await deployOwnStage(emulator);
  const fetch = signedFetch({ service: 'lambda', region: REGION, credentials: stage.client });
  client = connect({ url: stage.functionUrl, fetch });
}, TIMEOUT_MS);

afterAll(() => emulator.stop());

function start(words: readonly string[]) {
  const env = {
    PATH: process.env.PATH,
    AWS_REGION: REGION,
    AWS_ACCESS_KEY_ID: stage.client.accessKeyId,
    AWS_SECRET_ACCESS_KEY: stage.client.secretAccessKey,
    AWS_ENDPOINT_URL: emulator.url,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const service = words.includes('--url') ? [] : ['--url', stage.functionUrl, '--sign', 'lambda'];
  return spawn(process.execPath, ['lib/cli/varve.ts', ...words, ...service], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
}

async function varve(command: string): Promise<string> {
  const child = start(command.split(' '));
  const [out, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  expect(code, command).toBe(0);
  return out;
}

test('S29 S31 S32: with the command', { timeout: TIMEOUT_MS }, async () => {
  const incident = await breakBilling(client, 'orders', ORDERS);

  const trace = await varve(`trace orders --key ${incident.key}`);
  expect(trace).toMatch(/billing +dead-lettered +in orders-failed .*total is undefined; TypeError/);
  expect(trace.match(/(?:mail|shipping) +passed +finished or skipped;/g)).toHaveLength(2);
  const [, redrive] = /To redrive it in billing: varve (.*)/.exec(trace);
  expect(await varve(redrive)).toMatch(/redriven +1\n/);
  expect(await varve('groups errors orders billing --waiting')).toMatch(/\n2000 +TypeError /);
  expect(await varve('groups retry orders billing --dry-run')).toContain(
    '2,000 are on their last attempt',
  );
  expect(await varve('groups retry orders billing')).toContain(
    'Made 2,000 waiting messages due now.',
  );

  await expectRepaired(incident);
});

test('S29 S31 S32: with the console', { timeout: TIMEOUT_MS }, async () => {
  const incident = await breakBilling(client, 'sales', ORDERS);
  const proxy = start(['console', '--json']);
  onTestFinished(() => void proxy.kill());
  const { url } = JSON.parse(await once(proxy.stdout, 'data'));
  const browser = await launchChromium();
  onTestFinished(() => browser.close());

  await repairInConsole(await openPage(browser), url, incident);

  await expectRepaired(incident);
});
