/** How `varve qualify` ends early. The package suite has its complete run. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CloudFormation } from '@aws-sdk/client-cloudformation';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { EventBridge } from '@aws-sdk/client-eventbridge';
import { IAM } from '@aws-sdk/client-iam';
import { Lambda } from '@aws-sdk/client-lambda';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ownerEnvironment, ownerOf } from '../../../scripts/local/deploy.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { runScript } from '../../support/run-script.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { stageOfRun } from './stage.ts';

const { endpoint } = stageOfRun();
const env = ownerEnvironment(endpoint);
const [stacks, tables, events, iam, lambda, s3] = [
  CloudFormation,
  DynamoDB,
  EventBridge,
  IAM,
  Lambda,
  S3,
].map((Client) => new Client({ ...ownerOf(endpoint), forcePathStyle: true }));
const folder = temporaryFolder();
const [out, stages] = ['report.json', 'stages.yml'].map((name) => join(folder.path, name));
const COMMAND = ['lib/cli/varve.ts', 'qualify', '--yes'];

const inventory = async () => [
  ...(await stacks.describeStacks({})).Stacks.map((one) => one.StackName),
  ...(await tables.listTables({})).TableNames,
  ...(await events.listRules({})).Rules.map((one) => one.Name),
  ...(await iam.listRoles({})).Roles.map((one) => one.RoleName),
  ...(await lambda.listFunctions({})).Functions.map((one) => one.FunctionName),
  ...(await s3.listBuckets({})).Buckets.map((one) => one.Name),
];

/** Signals the process group after each of these lines, as a terminal does. */
async function stopAt(signal, ...lines) {
  const child = spawn(process.execPath, [...COMMAND, '--out', out, '--stages', stages], {
    env,
    detached: true,
  });
  let output = '';
  child.stderr.on('data', (data) => {
    output += data;
    if (lines.some((line) => data.includes(line))) process.kill(-child.pid, signal);
  });
  const [code] = await once(child, 'close');
  return { code, output };
}

beforeAll(async () => {
  // A stage that keeps its data and object versions, and serves another table.
  const local = {
    insecure: true,
    tls_only: false,
    handler: 'dist/api.buffered',
    invoke_mode: 'BUFFERED',
    serving_table: 'varve-prod.restored',
  };
  writeFileSync(stages, JSON.stringify({ local }));
  // Of someone else's run.
  await s3.createBucket({ Bucket: 'varve-qualify-0123456789-code' });
});
afterAll(() => folder[Symbol.dispose]());

test.each(['passed   timed publishes', ...(IS_FULL ? ['varve: deploying'] : [])])(
  'DR3: after Ctrl-C at "%s", and another, only what it created is gone',
  async (line) => {
    const before = await inventory();
    const { code, output } = await stopAt('SIGINT', line, 'varve: removing');

    expect({ code, output }).toEqual({
      code: 1,
      output: expect.stringMatching(/passed +removal.*interrupted\n$/s),
    });
    expect(await inventory()).toEqual(before);
    expect(JSON.parse(readFileSync(out))).toMatchObject({
      interrupted: true,
      failed: 0,
      push_invocations: 3,
      not_tried: expect.arrayContaining(['the HTTP API']),
    });
  },
);

test('DR3: the command that it prints removes what a killed run left', async () => {
  const before = await inventory();
  const { output } = await stopAt('SIGKILL', 'passed   deployment');
  expect(await inventory()).not.toEqual(before);

  const flags = /--remove .*/.exec(output)[0].split(' ');
  expect(await runScript([...COMMAND, ...flags], env).result).toMatchObject({ code: 0 });
  expect(await inventory()).toEqual(before);
});
