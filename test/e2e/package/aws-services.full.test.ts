/**
 * Follows the SAM and Terraform recipes of the installed package on the emulator, with the application of
 * docs/aws-services.md. It installs SAM and the AWS command line with pip, and OpenTofu with `micromamba`.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { DynamoDBClient, GetItemCommand, PutItemCommand } from '@aws-sdk/client-dynamodb';
import { beforeAll, describe, expect, test } from 'vitest';
import { type Client, connect } from '../../../lib/client/connect.ts';
import { signedFetch } from '../../../lib/client/lambda.ts';
import { VERSION } from '../../../lib/core/version.ts';
import { OWNER, ownerEnvironment, ownerOf, REGION } from '../../../scripts/local/deploy.ts';
import { type Emulator, startEmulator } from '../../../scripts/local/emulator.ts';
import { pythonTool, ROOT } from '../../../scripts/local/tools.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const SLOW = 900_000;
const OPENTOFU = 'opentofu=1.11.5 terraform-provider-aws=6.46.0';

const folder = temporaryFolder();
const at = (...names: string[]): string => join(folder.path, ...names);
const soon = (read: () => unknown) => expect.poll(read, { timeout: 120_000, interval: 1_000 });
let emulator: Emulator;
let env: NodeJS.ProcessEnv = Object.fromEntries(
  Object.entries(process.env).filter(
    ([name]) => !/^(?:npm_(?!config_registry)|NODE_ENV|VARVE_|AWS_|TF_)/.test(name),
  ),
);

async function sh(project: string, command: string): Promise<string> {
  const options = { cwd: at(project), env, maxBuffer: 2 ** 24 };
  const running = promisify(execFile)('bash', ['-eo', 'pipefail', '-c', command], options);
  const { stdout } = await running.catch((cause) => {
    throw new Error(`${cause.message}\n${cause.stdout}`, { cause });
  });
  return stdout.trim();
}

/** Starts a project with the files of a section of the reference, and returns its other code blocks. */
function follow(title: string, project: string): (language: string) => string[] {
  const page = readFileSync(at('node_modules/varve/docs/reference/template.md'), 'utf8');
  const section = page.split('\n## ').find((text) => text.startsWith(`${title}\n`));
  const blocks = [...section.matchAll(/^```(\w*)(?: title="(.+)")?\n([\s\S]*?)^```/gm)];
  mkdirSync(at(project));
  symlinkSync(at('node_modules'), at(project, 'node_modules'));
  for (const [, , name, code] of blocks) if (name) writeFileSync(at(project, name), code);
  return (language) => blocks.filter((block) => block[1] === language).map((block) => block[3]);
}

async function clientOf(stage: string): Promise<Client> {
  const { url } = JSON.parse(await sh('.', `npx varve status --stage ${stage} --json`));
  return connect({ url });
}

beforeAll(async () => {
  const sam = await pythonTool({
    name: 'aws-sam-cli',
    version: '1.170.0',
    extras: ['awscli==1.46.3'],
  });
  writeFileSync(at('package.json'), '{}');
  await sh('.', `cd "${ROOT}"; npm pack --silent --pack-destination "$OLDPWD"`);
  await sh('.', `npm install --no-audit --prefer-offline ./varve-${VERSION}.tgz`);
  // The clone's copy saves its installation.
  symlinkSync(join(ROOT, 'node_modules/osls'), at('node_modules/osls'));
  // Otherwise SAM asks for its latest version.
  mkdirSync(at('sam-settings'));
  const settings = { lastVersionCheck: Date.now() / 1_000 };
  writeFileSync(at('sam-settings/metadata.json'), JSON.stringify(settings));
  emulator = await startEmulator({ auth: true });
  env = {
    ...env,
    ...ownerEnvironment(emulator.url),
    AWS_DEFAULT_REGION: REGION,
    AWS_CONFIG_FILE: at('none'),
    AWS_SHARED_CREDENTIALS_FILE: at('none'),
    PATH: [at('tofu/bin'), env.PATH, dirname(sam)].join(delimiter),
    VARVE_CACHE: at('cache'),
    SAM_CLI_TELEMETRY: '0',
    __SAM_CLI_APP_DIR: at('sam-settings'),
    TF_CLI_ARGS: '-no-color',
    TF_CLI_ARGS_apply: '-auto-approve',
    TF_CLI_ARGS_init: `-plugin-dir=${at('tofu/plugins')}`,
  };
  return async () => {
    await emulator.stop();
    folder[Symbol.dispose]();
  };
}, SLOW);

describe('the SAM recipe', { timeout: SLOW }, () => {
  const run = (command: string): Promise<string> => sh('sam', command);
  let steps: string[];
  let varve: Client;

  /** Version 1 of the AWS command line ignores AWS_ENDPOINT_URL for SQS. */
  async function sqs(action: string, input: object = {}) {
    const QueueUrl = `${emulator.url}/000000000000/shop-shipping.fifo`;
    const send = signedFetch({ service: 'sqs', region: REGION, credentials: OWNER });
    const response = await send(emulator.url, {
      method: 'POST',
      headers: {
        'content-type': 'application/x-amz-json-1.0',
        'x-amz-target': `AmazonSQS.${action}`,
      },
      body: JSON.stringify({ QueueUrl, ...input }),
    });
    expect(response.status).toBe(200);
    return await response.json();
  }

  async function writeOrder(id: string, status: string, note = 'none'): Promise<void> {
    const Item = { id: { S: id }, status: { S: status }, note: { S: note } };
    const client = new DynamoDBClient(ownerOf(emulator.url));
    await client.send(new PutItemCommand({ TableName: 'shop-orders', Item }));
  }

  async function historyOf(id: string): Promise<string[] | undefined> {
    const client = new DynamoDBClient(ownerOf(emulator.url));
    const { Item } = await client.send(
      new GetItemCommand({ TableName: 'shop-history', Key: { id: { S: id } } }),
    );
    return Item?.statuses.L.map(({ S }) => S);
  }

  async function repeatEvent(event: object): Promise<void> {
    writeFileSync(at('sam/event.json'), JSON.stringify(event));
    const invoke = 'aws lambda invoke --function-name shop-from-aws --payload fileb://event.json';
    expect(JSON.parse(await run(`${invoke} result.json`))).not.toHaveProperty('FunctionError');
  }

  const stored = () => Array.fromAsync(varve.stream('events').read({ from: 'first' }));

  async function finishGroups(): Promise<void> {
    for (const name of ['history', 'shipping'])
      await soon(() => varve.stream('events').group(name).describe()).toMatchObject({
        lag: { messages: 0 },
        ready: 0,
        inflight: 0,
        dead: 0,
      });
  }

  test('ends with a handled message', async () => {
    steps = follow('SAM', 'sam')('sh');
    const [deployVarve, deployApplication, write, read] = steps;
    await run(deployVarve + deployApplication + write);
    varve = await clientOf('shop');

    await soon(() => run(read)).toBe('new');
  });

  test('gives the publisher only the scoped policy, and the scope of its stream', async () => {
    const text = (command: string): Promise<string> => run(`aws ${command} --output text`);
    const arn = await text(
      'lambda get-function-configuration --function-name shop-from-aws --query Role',
    );
    const role = arn.split('/').at(-1);
    const policies = await text(`iam list-attached-role-policies --role-name ${role}`);
    const parameter = `/varve/shop/roles/000000000000/${role}`;

    expect(policies).toContain('ScopedClientPolicy');
    expect(policies).not.toMatch(/(?<!Scoped)ClientPolicy/);
    expect(await text(`ssm get-parameter --name ${parameter} --query Parameter.Value`)).toBe(
      'write:*/events',
    );
  });

  test('with a repeated record and a failed send, each event takes effect once', async () => {
    await sqs('SetQueueAttributes', { Attributes: { MaximumMessageSize: '1024' } });
    await writeOrder('2', 'new', 'too large for the queue '.repeat(50));
    await writeOrder('3', 'new');
    await writeOrder('2', 'paid');
    await soon(stored).toHaveLength(4);
    await repeatEvent({ Records: [(await stored())[1].json()] });
    const shipping = varve.stream('events').group('shipping');
    await soon(() => Array.fromAsync(shipping.deliveries({ status: 'ready' }))).toMatchObject([
      { offset: 1, error: { type: 'InvalidParameterValue' } },
    ]);
    await sqs('SetQueueAttributes', { Attributes: { MaximumMessageSize: '262144' } });
    await finishGroups();

    const { Messages } = await sqs('ReceiveMessage', { MaxNumberOfMessages: 10 });
    const sent = Messages.map(({ Body }) => JSON.parse(Body).dynamodb.Keys.id.S);
    expect(sent.sort()).toEqual(['1', '2', '3']);
    expect(await stored()).toHaveLength(4);
    expect(await Promise.all(['1', '2', '3'].map(historyOf))).toEqual([
      ['new'],
      ['new', 'paid'],
      ['new'],
    ]);
  });

  test("the Python handler applies a message's second delivery once", async () => {
    const change = { dynamodb: { Keys: { id: { S: '9' } }, NewImage: { status: { S: 'new' } } } };
    const record = { messageId: 'twice', attributes: {}, body: JSON.stringify(change) };
    writeFileSync(at('sam/push.json'), JSON.stringify({ Records: [record, record] }));

    await run('aws lambda invoke --function-name shop-history --payload fileb://push.json out');

    expect(JSON.parse(readFileSync(at('sam/out'), 'utf8'))).toEqual({
      batchItemFailures: [],
      keepsKeyOrder: true,
    });
    expect(await historyOf('9')).toEqual(['new']);
  });

  test('stores the events of S3 and EventBridge once, and the filters skip them', async () => {
    const before = (await stored()).length;
    const arn = `arn:aws:lambda:${REGION}:000000000000:function:shop-from-aws`;
    const notification = {
      LambdaFunctionConfigurations: [{ LambdaFunctionArn: arn, Events: ['s3:ObjectCreated:*'] }],
    };
    await run(`
      for service in s3 events; do
        aws lambda add-permission --function-name shop-from-aws --statement-id $service \\
          --action lambda:InvokeFunction --principal $service.amazonaws.com
      done
      aws s3 mb s3://uploads
      aws s3api put-bucket-notification-configuration --bucket uploads \\
        --notification-configuration '${JSON.stringify(notification)}'
      aws s3 cp varve.yaml 's3://uploads/a b.yaml'
      aws events put-rule --name paid --event-pattern '{"source": ["payments"]}'
      aws events put-targets --rule paid --targets Id=varve,Arn=${arn}
      aws events put-events --entries '[{"Source": "payments", "DetailType": "Paid", "Detail": "{}"}]'`);
    await soon(stored).toHaveLength(before + 2);
    const added = (await stored()).slice(before);
    const [upload, payment] = ['aws:s3', 'payments'].map((source) =>
      added.find(({ headers }) => headers.source === source),
    );

    await repeatEvent({ Records: [upload.json()] });
    await repeatEvent(payment.json());

    expect([upload.key, payment.headers.type]).toEqual(['uploads/a b.yaml', 'Paid']);
    expect(await stored()).toHaveLength(before + 2);
    await finishGroups();
  });

  test('an order that is too large for a message reaches the history', async () => {
    const list = { L: Array(100_000).fill({ N: '10' }) };
    const Item = { id: { S: 'large' }, status: { S: 'new' }, list };
    const client = new DynamoDBClient(ownerOf(emulator.url));

    await client.send(new PutItemCommand({ TableName: 'shop-orders', Item }));

    await soon(() => historyOf('large')).toEqual(['new']);
    expect((await stored()).at(-1).json().dynamodb.StreamViewType).toBe('KEYS_ONLY');
    await finishGroups();
  });

  test('deploys a changed function', async () => {
    await run(`sed -i 's/get("status"/get("note"/' src/history.py\n${steps[1]}`);
    await writeOrder('4', 'new', 'changed');

    await soon(() => historyOf('4')).toEqual(['changed']);
  });
});

describe('the Terraform recipe', { timeout: SLOW }, () => {
  const run = (command: string): Promise<string> => sh('terraform', command);
  const archives = async (): Promise<string[]> => {
    const list = 's3api list-objects-v2 --bucket my-artifacts --prefix varve/';
    const keys: string[] = JSON.parse(await run(`aws ${list} --query 'Contents[].Key'`));
    return keys.filter((key) => /^varve\/\w+\//.test(key));
  };
  const handled = () => run('aws logs filter-log-events --log-group-name /aws/lambda/billing');

  /** Gives the archives new names, as another version would. */
  function writeVersion(name: string, Resources: object): Promise<string> {
    const path = at('terraform/varve-template/template.json');
    const text = readFileSync(path, 'utf8').replaceAll('.zip', `-${name}.zip`);
    const template = JSON.parse(text);
    const { Broken: _, ...kept } = template.Resources;
    writeFileSync(path, JSON.stringify({ ...template, Resources: { ...kept, ...Resources } }));
    return run(`for file in varve-template/*.zip; do mv $file \${file%.zip}-${name}.zip; done`);
  }

  test('ends with a handled message, and then plans no change', async () => {
    await sh('.', `micromamba create -y -q -p ./tofu -c conda-forge ${OPENTOFU}`);
    const blocks = follow('Terraform', 'terraform');
    writeFileSync(at('terraform/varve.yaml'), blocks('yaml')[0]);
    // conda-forge files the provider under Terraform's registry, which is not OpenTofu's default.
    const [registry] = readdirSync(at('tofu/plugins'));
    await run(`sed -i 's#hashicorp/aws#${registry}/&#' main.tf; aws s3 mb s3://my-artifacts`);

    await run(blocks('sh')[0]);

    await soon(handled).toContain('billing {\\"id\\": 1}');
    expect(await run('tofu plan -detailed-exitcode')).toContain('No changes');
  });

  test('protects the stage from deletion', async () => {
    await expect(run('tofu plan -destroy')).rejects.toThrow('prevent_destroy');
    await expect(run('aws dynamodb delete-table --table-name varve-prod')).rejects.toThrow(
      /protect/i,
    );
  });

  test('keeps the running archives through failed updates, and replaces them after a good one', async () => {
    const running = await archives();
    expect(running).not.toEqual([]);
    // It fails the update after the API has its new archive.
    const Broken = {
      Type: 'AWS::Lambda::Function',
      DependsOn: 'ApiLambdaFunction',
      Properties: { Role: { 'Fn::GetAtt': ['Bucket', 'Missing'] } },
    };
    await writeVersion('bad', { Broken });

    for (const attempt of ['first', 'second']) {
      await expect(run('tofu apply'), attempt).rejects.toThrow('UPDATE_ROLLBACK_COMPLETE');
      expect(await archives(), attempt).toEqual(expect.arrayContaining(running));
    }
    await writeVersion('good', {});
    await run('tofu apply');

    const names = (await archives()).map((key) => key.split('/').at(-1));
    expect(names.sort()).toEqual(readdirSync(at('terraform/varve-template')).sort());
    await (await clientOf('prod')).stream('orders').publish({ text: 'after the update' });
    await soon(handled).toContain('billing after the update');
  });
});

test('DR13: a stage from a template for AWS says so', { timeout: SLOW }, async () => {
  await sh(
    '.',
    `npx varve template --stage wrong
    aws s3 mb s3://wrong-artifacts
    aws s3 cp varve-template s3://wrong-artifacts/varve/ --recursive
    aws cloudformation deploy --stack-name varve-wrong --template-file varve-template/template.json \\
      --s3-bucket wrong-artifacts --capabilities CAPABILITY_IAM --parameter-overrides CodeBucket=wrong-artifacts`,
  );

  for (const command of ['status', 'doctor', 'publish orders hello'])
    await expect(sh('.', `npx varve ${command} --stage wrong`)).rejects.toThrow(
      'its template was written for AWS',
    );
});
