/** Creates and deletes the stage of `varve qualify`: one stack, and a bucket for its code. */

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { CreateBucketCommand, DeleteBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { UsageError } from '../../core/usage-error.ts';
import { serviceAddress } from '../../deploy/stage/account.ts';
import { emptyBucket } from '../../deploy/stage/empty-bucket.ts';
import { settledStatus } from '../../deploy/stage/remove-stage.ts';
import type { Stage } from '../../deploy/stage/stage.ts';
import { TOKEN_SETTING_NAMES } from '../../deploy/stage-settings.ts';
import { type SettingOptions, settingsOf } from '../../deploy/stages-file.ts';
import { writeTemplate } from '../../deploy/template.ts';
import { deleteScopes, scopedApiFor, scopedRole } from './scoped-role.ts';

/** The template and the archives, by name. */
export type Files = ReadonlyMap<string, Buffer>;

/** Logs each message, and then waits or fails as its body asks. */
const ECHO = `exports.handler = async ({ Records: [{ body, attributes, varve: { stream, offset } }] }) => {
  const attempt = Number(attributes.ApproximateReceiveCount);
  const late_ms = Date.now() - attributes.SentTimestamp;
  process.stdout.write(JSON.stringify({ event: 'echoed', stream, offset, attempt, late_ms }) + '\\n');
  const { failures = 0, seconds = 0 } = JSON.parse(body);
  await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
  if (attempt <= failures) throw new Error('the message asked for a failure');
};`;

export const codeBucket = ({ name }: Stage) => `${name}-code`;

export async function packageStage(stage: Stage, options: SettingOptions): Promise<Files> {
  const fixed = {
    // Settings that are copied from a real stage must not lead to its data or its functions.
    serving_table: '',
    push_functions: stage.functionArn(`${stage.name}-echo`),
    deletion_policy: 'Delete',
    deletion_protection: 'false',
    schedules: 'true',
    url_authorizer: 'aws_iam',
    ...Object.fromEntries(TOKEN_SETTING_NAMES.map((name) => [name, ''])),
    http_api: 'disabled',
  };
  const taken = Object.keys(fixed).find((name) => options.param?.[name] !== undefined);
  if (taken) throw new UsageError(`qualify sets ${taken} itself; omit that --param`);
  const out = mkdtempSync(join(tmpdir(), 'varve-qualify-'));
  try {
    const param = { scoped_api: scopedApiFor(settingsOf(options)), ...options.param, ...fixed };
    const settings = settingsOf({ ...options, param });
    const paths = await writeTemplate(settings, { out, stage: 'qualify' });
    return new Map(paths.map((path) => [basename(path), readFileSync(path)]));
  } finally {
    rmSync(out, { recursive: true, force: true });
  }
}

export function templateOf(stage: Stage, files: Files) {
  const template = JSON.parse(String(files.get('template.json')));
  const { Parameters, Resources } = template;
  Parameters.Stage.Default = stage.name.slice('varve-'.length);
  Parameters.CodeBucket.Default = codeBucket(stage);
  // CloudFormation deletes only an empty bucket, and the functions write until they are gone.
  Resources.Bucket.DeletionPolicy = 'Retain';
  const { AssumeRolePolicyDocument, PermissionsBoundary } = Resources.PushRole.Properties;
  const LogGroupName = `/aws/lambda/${stage.name}-echo`;
  const Action = ['logs:CreateLogStream', 'logs:PutLogEvents'];
  const Resource = stage.arn('logs', `log-group:${LogGroupName}:*`);
  const Statement = [{ Effect: 'Allow', Action, Resource }];
  const Policies = [{ PolicyName: 'echo', PolicyDocument: { Version: '2012-10-17', Statement } }];
  Resources.EchoLogGroup = { Type: 'AWS::Logs::LogGroup', Properties: { LogGroupName } };
  Resources.EchoRole = {
    Type: 'AWS::IAM::Role',
    Properties: { AssumeRolePolicyDocument, PermissionsBoundary, Policies },
  };
  Resources.Echo = {
    Type: 'AWS::Lambda::Function',
    Properties: {
      FunctionName: `${stage.name}-echo`,
      Role: { 'Fn::GetAtt': ['EchoRole', 'Arn'] },
      Runtime: Resources.PushLambdaFunction.Properties.Runtime,
      Handler: 'index.handler',
      Timeout: 295,
      Code: { ZipFile: ECHO },
    },
  };
  if (Resources.ScopedClientPolicy) {
    const { PolicyDocument } = Resources.ScopedClientPolicy.Properties;
    Resources.CallerRole = scopedRole(stage, { PolicyDocument, PermissionsBoundary });
  }
  return template;
}

/** An abort takes effect between calls, so that the removal finds everything that they created. */
export async function createStage(stage: Stage, files: Files, signal: AbortSignal): Promise<void> {
  await stage.account.s3.send(new CreateBucketCommand({ Bucket: codeBucket(stage) }));
  for (const [name, bytes] of files) {
    await upload(stage, name, bytes);
    signal.throwIfAborted();
  }
  await submit(stage, 'CreateStack', templateOf(stage, files));
  const status = await settledStatus(stage, signal);
  if (status !== 'CREATE_COMPLETE') throw await stackError(stage, status);
}

export async function submit(
  stage: Stage,
  action: 'CreateStack' | 'UpdateStack',
  template: object,
): Promise<void> {
  const accepted = await stage.stack(action, {
    TemplateURL: await upload(stage, `${action}.json`, JSON.stringify(template)),
    'Capabilities.member.1': 'CAPABILITY_IAM',
    // Keeps the cause of a failed creation among the latest events.
    DisableRollback: String(action === 'CreateStack'),
  });
  if (!accepted) throw new Error(`${action} did not find the stack or its template`);
}

async function upload(stage: Stage, name: string, Body: Buffer | string): Promise<string> {
  const { s3, endpoint, region } = stage.account;
  const [Bucket, Key] = [codeBucket(stage), `varve/${name}`];
  await s3.send(new PutObjectCommand({ Bucket, Key, Body }));
  return `${endpoint ?? serviceAddress('s3', region).origin}/${Bucket}/${Key}`;
}

export async function stackError(stage: Stage, status: string): Promise<Error> {
  const events = await stage.stack('DescribeStackEvents').catch(() => undefined);
  const reasons = (events?.('ResourceStatusReason') ?? []).filter(
    (reason) => !/^$|(?:initiated|cancelled)$/i.test(reason),
  );
  return new Error(`${stage.name} is ${status}: ${[...new Set(reasons)].slice(0, 5).join('; ')}`);
}

/** Can be repeated, and skips what does not exist. */
export async function deleteStage(stage: Stage): Promise<void> {
  // CloudFormation refuses to delete a stack during an update.
  if ((await settledStatus(stage)) !== 'DELETE_COMPLETE') {
    await deleteScopes(stage);
    await stage.stack('DeleteStack');
    const status = await settledStatus(stage);
    if (status !== 'DELETE_COMPLETE') throw await stackError(stage, status);
  }
  for (const bucket of [codeBucket(stage), stage.bucket])
    await deleteBucket(stage, bucket).catch((error: Error) => {
      if (error.name !== 'NoSuchBucket') throw error;
    });
}

async function deleteBucket({ account: { s3 }, accountId }: Stage, Bucket: string): Promise<void> {
  const own = { Bucket, ExpectedBucketOwner: accountId };
  await emptyBucket(s3, own, 'versioned');
  await s3.send(new DeleteBucketCommand(own));
}
