/** A table that 0.10.0 wrote comes to this build by way of 0.11.0, as docs/upgrading.md describes. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { Lambda } from '@aws-sdk/client-lambda';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { signedFetch } from '../../../lib/client/aws.ts';
import { type Client, connect } from '../../../lib/client/connect.ts';
import { VERSION } from '../../../lib/core/version.ts';
import {
  LAYOUT_KEY,
  RECHECK_MS,
  UPGRADE_WAIT_MS,
} from '../../../lib/stores/aws/shared/table-layout.ts';
import {
  findStack,
  ownerEnvironment,
  ownerOf,
  STACK,
  stackOutput,
} from '../../../scripts/local/deploy.ts';
import { startEmulator } from '../../../scripts/local/emulator.ts';
import { ROOT } from '../../../scripts/local/tools.ts';
import { functionUrlOn } from '../../e2e/deployed/stage.ts';
import { createAwsStore } from '../../support/aws/aws-store.ts';
import { range } from '../../support/read/read-steps.ts';
import { runScript } from '../../support/run-script.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { isUnavailable, unpackRelease } from '../../upgrade/released-build.ts';
import { call, MINUTE_MS } from '../../upgrade/retry-ledger.ts';
import { builderOf, deploy } from './built-stage.ts';

/** 0.11.0, which serves both layouts. */
const BRIDGE = '07777d8c';
/** 0.10.0, the last release of layout 13. */
const OLD_RELEASE = '862c9fd8';
const PATIENCE = { timeout: 120_000, interval: 250 };
const ORDERS_PER_STEP = 10;

describe.skipIf(isUnavailable(OLD_RELEASE))('a table of 0.10.0', { timeout: 1_200_000 }, () => {
  test('U2 U4: its stage comes to this build under traffic, and no call of the client rejects', async () => {
    using old = unpackRelease(OLD_RELEASE, ['.']);
    using last = unpackRelease(BRIDGE, ['.']);
    const stage = await deployStage(old.path);
    await using traffic = await startTraffic(stage.client);
    async function expectServedBy(version: string): Promise<void> {
      await traffic.progress();
      expect(await stage.version()).toBe(version);
    }
    async function expectRefused(reason: RegExp): Promise<void> {
      const before = await stage.state();
      expect(await stage.deploy(ROOT)).toEqual({ code: 1, output: expect.stringMatching(reason) });
      expect(await stage.state()).toEqual(before);
    }
    await expectServedBy('0.10.0');

    // As with CDK or a template, the deployment leaves the layout as it is.
    await succeeded(stage.deploy(last.path, '--param=upgrade=false'));
    await expectServedBy('0.11.0');
    await expectRefused(/has layout 13.*varve upgrade --table varve-local/);

    await succeeded(stage.varve(ROOT, 'upgrade', `--table=${stage.table}`));
    await expectRefused(/from \d{4}-\d\d-\d\dT.*varve upgrade/);
    await expectServedBy('0.11.0');

    await stage.endWait();
    await succeeded(stage.deploy(ROOT));
    await expectServedBy(VERSION);

    await traffic.expectNothingLost();
    const store = ['--store=aws', `--table=${stage.table}`, `--bucket=${stage.bucket}`];
    expect(await succeeded(stage.varve(ROOT, 'audit', ...store))).toContain(' 0 dangling');
  });

  test('U1 U2: after the upgrade 0.10.0 stops, 0.11.0 serves throughout, and this build serves after the wait', async () => {
    await using store = await createAwsStore();
    using folder = temporaryFolder();
    const open = (name: string, build?) => deploy(store, join(folder.path, name), build);
    const old = await (await open('old', builderOf(OLD_RELEASE))).coldUrl();
    const last = await (await open('last', builderOf(BRIDGE))).coldUrl();
    const { coldUrl, log } = await open('current');
    const current = await coldUrl();
    const accepted: string[] = [];
    async function publish(url: string): Promise<number> {
      const body = crypto.randomUUID();
      const { status } = await fetch(`${url}/v1/streams/s/messages`, { method: 'POST', body });
      if (status === 200) accepted.push(body);
      return status;
    }
    const publishToEach = async () => [
      await publish(old),
      await publish(last),
      await publish(current),
    ];
    await call(old, 'PUT streams/s');

    expect(await publishToEach()).toEqual([200, 200, 503]);
    await expect(call(current, 'GET streams/s')).rejects.toThrow(/503 .*varve upgrade/);
    expect(log().join('')).toContain(`varve upgrade --table ${store.table}`);
    const { layout } = await call(last, 'GET overview');
    expect(layout).toMatchObject({ version: 13, writable: 13 });

    const environment = ownerEnvironment(process.env['AWS_ENDPOINT_URL']);
    const upgrade = ['lib/cli/varve.ts', 'upgrade', '--table', store.table];
    await succeeded(runScript(upgrade, environment).result);
    const upgradedMs = Date.now();
    using clock = vi.spyOn(Date, 'now');
    for (const minute of range(0, 13)) {
      const sinceMs = minute * MINUTE_MS;
      clock.mockReturnValue(upgradedMs + sinceMs);

      expect(await publishToEach(), `minute ${minute}`).toEqual([
        sinceMs < RECHECK_MS ? expect.toBeOneOf([200, 503]) : 503,
        200,
        sinceMs < UPGRADE_WAIT_MS ? 503 : 200,
      ]);
    }

    const { messages } = await call(current, 'GET streams/s/messages?from=first');
    expect(messages.map(({ text }) => text)).toEqual(accepted);
  });
});

/** Returns the command's output. */
async function succeeded(result): Promise<string> {
  const { code, output } = await result;
  expect(code, output).toBe(0);
  return output;
}

/** Deploys the `local` stage from a checkout, to an emulator of its own. */
async function deployStage(first: string) {
  const { url: endpoint, stop } = await startEmulator({ auth: true });
  onTestFinished(stop);
  const owner = ownerOf(endpoint);
  const [dynamodb, lambda] = [new DynamoDB(owner), new Lambda(owner)];
  const environment = { ...ownerEnvironment(endpoint), SLS_AWS_MONITORING_FREQUENCY: '200' };
  const varve = (checkout: string, ...args: string[]) =>
    runScript([join(checkout, 'lib/cli/varve.ts'), ...args], environment).result;
  const deployFrom = (checkout: string, ...flags: string[]) =>
    varve(checkout, 'deploy', '--stage=local', '--region', owner.region, ...flags);

  await succeeded(deployFrom(first));
  const stack = await findStack(endpoint);
  const table = stackOutput(stack, 'TableName');
  const layoutItem = { TableName: table, Key: { k: { S: LAYOUT_KEY.k }, s: { S: LAYOUT_KEY.s } } };
  const { FunctionUrl } = await lambda.getFunctionUrlConfig({ FunctionName: `${STACK}-api` });
  const url = functionUrlOn(endpoint, FunctionUrl);
  const signed = signedFetch(owner);
  return {
    table,
    bucket: stackOutput(stack, 'BucketName'),
    client: connect({ url, fetch: signed }),
    varve,
    deploy: deployFrom,
    version: async () => (await (await signed(`${url}/v1/overview`)).json()).version,
    /** What a deployment can change. Maintenance writes the other attributes of the layout item. */
    async state() {
      const { v, w, t } = (await dynamodb.getItem(layoutItem)).Item;
      const { Functions } = await lambda.listFunctions({});
      return { layout: { v, w, t }, Functions, stack: await findStack(endpoint) };
    },
    /** Instead of waiting for ten minutes. No instance of 0.10.0 is left by then. */
    endWait: () =>
      dynamodb.updateItem({
        ...layoutItem,
        UpdateExpression: 'SET t = t - :wait',
        ExpressionAttributeValues: { ':wait': { N: `${UPGRADE_WAIT_MS}` } },
      }),
  };
}

/** A publisher that also repeats its older orders, and a worker that fails every third order once. */
async function startTraffic(client: Client) {
  const orders = client.stream('orders');
  const billing = orders.group('billing');
  await orders.declare();
  await billing.declare({
    start: 'first',
    fairness: 'key',
    maxAttempts: 10,
    backoff: { base: '1s' },
  });
  const published: string[] = [];
  const handled = new Set<string>();
  const rejections: unknown[] = [];
  const [stopPublisher, stopWorker] = [new AbortController(), new AbortController()];
  const send = (text: string, number: number) =>
    orders.publish({ text, key: `tenant-${number % 4}`, idempotencyKey: text });

  async function publishAll(): Promise<void> {
    for (let number = 0; !stopPublisher.signal.aborted; number++) {
      const text = `order ${number}`;
      await send(text, number);
      published.push(text);
      const older = Math.floor(number / 2);
      await send(published[older], older);
      await sleep(500);
    }
  }
  function handle(message): void {
    if (message.offset % 3 === 0 && message.attempt === 1) throw new Error('try again');
    handled.add(message.text());
  }
  const record = (error: unknown) => rejections.push(error);
  const publisher = publishAll().catch(record);
  const worker = billing.work(handle, { signal: stopWorker.signal, onFailure() {} }).catch(record);

  async function expectHandled(count: number): Promise<void> {
    await vi.waitUntil(() => handled.size >= count || rejections.length > 0, PATIENCE);
    expect(rejections).toEqual([]);
  }
  async function stop(): Promise<void> {
    stopPublisher.abort();
    stopWorker.abort();
    await Promise.all([publisher, worker]);
  }

  return {
    [Symbol.asyncDispose]: stop,
    /** Waits until orders have been both published and handled from now on. */
    progress: () => expectHandled(published.length + ORDERS_PER_STEP),
    async expectNothingLost(): Promise<void> {
      stopPublisher.abort();
      await publisher;
      await expectHandled(published.length);
      await stop();
      // The first order's key was stored by 0.10.0.
      await send(published[0], 0);

      expect(rejections).toEqual([]);
      expect(handled).toEqual(new Set(published));
      expect(await Array.fromAsync(orders.read(), (message) => message.text())).toEqual(published);
      expect(await billing.describe()).toMatchObject({ lag: { messages: 0 }, dead: 0, dropped: 0 });
    },
  };
}
