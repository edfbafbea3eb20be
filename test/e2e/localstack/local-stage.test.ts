/** `varve local` on LocalStack, from the deployment of the unedited stage to its removal. */
import { readFileSync } from 'node:fs';
import { DynamoDBClient, ListTablesCommand } from '@aws-sdk/client-dynamodb';
import { InvokeCommand, LambdaClient, ListFunctionsCommand } from '@aws-sdk/client-lambda';
import {
  DeleteObjectCommand,
  ListBucketsCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Client, connect } from '../../../lib/client/connect.ts';
import { findStack, ownerOf, STACK } from '../../../scripts/local/deploy.ts';
import { followMailingGuide } from '../../support/mailing-guide.ts';
import { endpoint as receiver } from '../../support/push/calls.ts';
import {
  eventFile,
  handledBy,
  type PythonProcess,
  QUAKES,
  startPython,
  succeeded,
} from '../../support/python-examples.ts';
import { runScript } from '../../support/run-script.ts';
import { deployForwarder } from '../deployed/import-twice.ts';
import { commandEnvironment } from './localstack.ts';

const FILE = 'node_modules/vega-datasets/data/airports.csv';
const EVENTUALLY = { timeout: 120_000, interval: 500 };

const endpoint = process.env['AWS_ENDPOINT_URL'];
const lambda = new LambdaClient(ownerOf(endpoint));
const s3 = new S3Client({ ...ownerOf(endpoint), forcePathStyle: true });
let local: ReturnType<typeof runScript>;
let url: string;
let client: Client;

beforeAll(async () => {
  local = runScript(['lib/cli/varve.ts', 'local', '--port=0'], { AWS_ENDPOINT_URL: endpoint });
  url = await local.printed(/listens on (\S+)\n/);
  client = connect({ url });
});
afterAll(() => local.interrupt());

/** Uses LocalStack's Function URL, and not the port of `varve local`. */
async function varve(...args: string[]): Promise<string> {
  const command = ['lib/cli/varve.ts', ...args, '--stage=local'];
  const { code, output } = await runScript(command, commandEnvironment(endpoint)).result;
  expect(code, output).toBe(0);
  return output;
}

function python(...args: string[]): Promise<PythonProcess> {
  return succeeded(startPython(args, { VARVE_URL: url }));
}

async function storedTexts(stream: string): Promise<string[]> {
  const { messages } = await (await fetch(`${url}/v1/streams/${stream}/messages?from=0`)).json();
  return messages.map(({ text }) => text);
}

async function namesOfStage(): Promise<string[]> {
  const { Buckets } = await s3.send(new ListBucketsCommand());
  const { Functions } = await lambda.send(new ListFunctionsCommand());
  const { TableNames } = await new DynamoDBClient(ownerOf(endpoint)).send(new ListTablesCommand());
  return [
    ...Buckets.map(({ Name }) => Name),
    ...Functions.map(({ FunctionName }) => FunctionName),
    ...TableNames,
  ].filter((name) => name.startsWith(STACK));
}

test('the smoke test sees a publish, a read, a stored offset, a delayed message and a group', async () => {
  const { output } = await runScript(['lib/cli/varve.ts', 'smoke', url]).result;

  expect(output).toContain('7 passed, 0 failed, 0 skipped');
});

test('a real file comes back unchanged', async () => {
  await client.stream('airports').declare();

  await varve('publish', 'airports', '--file', FILE, '--format=text');

  expect(await varve('read', 'airports', '--raw')).toBe(readFileSync(FILE, 'utf8'));
});

test('the producer, consumer and worker of the HTTP guide carry real events', async () => {
  const events = QUAKES.slice(0, 250);
  await client.stream('quakes').declare();

  await python('producer.py', 'quakes', eventFile(events.slice(0, 100)));
  const first = await python('consumer.py', 'quakes', 'audit', '--drain');
  await python('producer.py', 'quakes', eventFile(events));
  const second = await python('consumer.py', 'quakes', 'audit', '--drain');
  await client.stream('quakes').group('shipping').declare({ start: -2 });
  const worker = await python('worker.py', 'quakes', 'shipping', '--drain');

  expect([first, second].flatMap(handledBy)).toEqual(events);
  expect(worker.lines()).toEqual(events.slice(-2).map(({ id }) => `shipped order ${id}`));
});

test('the recipes for testing an application pass', async () => {
  const recipes = await python('test_retention_and_delays.py');

  expect(recipes.errors()).toContain('Ran 3 tests');
});

test('the guide to delays takes back one mailing, and sends its correction', () =>
  followMailingGuide(url, 30_000));

test('a group pushes to a function', async () => {
  const sink = await receiver();
  const orders = client.stream('orders');
  await orders.declare();
  const billing = orders.group('billing');
  await billing.declare();
  await billing.push.set({ function: await deployForwarder(endpoint, sink.url) });

  await orders.publish({ json: { customer: 'Zoë' } });

  await expect
    .poll(() => billing.describe(), EVENTUALLY)
    .toMatchObject({ lag: { messages: 0 }, inflight: 0, deferred: 0, dead: 0 });
  expect(JSON.parse(sink.received[0].body)).toEqual([{ customer: 'Zoë' }]);
});

test('maintenance applies retention', async () => {
  // Each publish opens a segment, and retention never drops the newest one.
  const recent = client.stream('recent');
  await recent.declare({ maxAge: '3s', segmentMaxBytes: 1 });
  for (const text of ['old', 'new']) await recent.publish({ text });

  const afterMaintenance = async () => {
    const run = await lambda.send(new InvokeCommand({ FunctionName: `${STACK}-maintain` }));
    return run.FunctionError ?? (await storedTexts('recent'));
  };

  await expect.poll(afterMaintenance, EVENTUALLY).toEqual(['new']);
});

test('varve status and varve doctor reach the stage', async () => {
  expect(await varve('status')).toContain('.lambda-url.');
  expect(await varve('doctor')).toMatch(/passed +API and targets/);
});

test('Ctrl-C removes the stage, also with delete markers in its bucket', async () => {
  const object = { Bucket: await local.printed(/bucket +(\S+)/), Key: 'deleted' };
  await s3.send(new PutObjectCommand({ ...object, Body: 'x' }));
  await s3.send(new DeleteObjectCommand(object));
  expect(await namesOfStage()).toEqual(expect.arrayContaining([object.Bucket, STACK]));

  const { code, output } = await local.interrupt();

  expect(code, output).toBe(0);
  expect(await findStack(endpoint)).toBeUndefined();
  expect(await namesOfStage()).toEqual([]);
});
