/** Checks of the account, the stack and the storage. They only read. */

import { HeadBucketCommand } from '@aws-sdk/client-s3';
import { describeLayout, needsUpgrade } from '../../core/layout.ts';
import { capacityWarning } from '../../core/log/auto-express-setting.ts';
import { invocationsForQuota } from '../../core/push/invocations.ts';
import { createLayoutClient, isReplacedTable } from '../../stores/aws/sdk/layout-client.ts';
import { createPrometheusMeter } from '../../system/prometheus-meter.ts';
import { asFields } from '../../wire/fields.ts';
import { type Account, MissingPermission } from './account.ts';
import {
  check,
  type Finding,
  FUNCTIONS,
  failed,
  notRun,
  type Outcome,
  passed,
  REQUIRED_FUNCTIONS,
  type Stage,
  warning,
} from './stage.ts';

/** Ten targets at their default concurrency. */
const CONCURRENCY_MIN = 100;
/** The default warm throughput of an on-demand table. */
const WARM = { reads: 12_000, writes: 4_000 };
const RESTORE = 'see "Restore" in docs/restore.md';

/** Returns false if the stage has no functions, and so no wiring to check. */
export async function* accountChecks(stage: Stage): AsyncGenerator<Finding, boolean> {
  yield check('concurrency', () => concurrency(stage.account));
  yield check('function URLs', () => functionUrls(stage));
  const found = REQUIRED_FUNCTIONS.map((name) =>
    stage.find(`${stage.name}-${name}`).catch(() => 'unknown'),
  );
  const isDeployed = (await Promise.all(found)).some(Boolean);
  yield check('stack', () => stack(stage, isDeployed));
  if (!isDeployed) {
    yield check('leftovers', () => leftovers(stage));
    const detail = `${stage.name} has no functions in ${stage.account.region}`;
    yield {
      name: 'stage',
      ...failed(detail, 'check --stage, --region and your credentials, or deploy the stage'),
    };
    return false;
  }
  yield check('bucket', async () =>
    (await hasBucket(stage))
      ? passed('exists')
      : failed(
          `${stage.bucket} does not exist`,
          'create it again, and copy its objects back from your backup',
        ),
  );
  const serving = async () => (await stage.variable('VARVE_TABLE')) ?? stage.name;
  yield* await tableChecks(stage, serving);
  yield check('layout', async () => layout(stage, await serving()));
  return true;
}

/** The permission for the backups is optional, because a pipeline may accept no check that was not run. */
export async function tableChecks(
  stage: Stage,
  serving: () => Promise<string>,
): Promise<Finding[]> {
  const found = await check('table', async () => table(stage, await serving()));
  let isDenied = false;
  const recovery = await check('backups', async () =>
    backups(stage, await serving()).catch((error: unknown) => {
      isDenied = error instanceof MissingPermission;
      throw error;
    }),
  );
  if (!isDenied) return [found, recovery];
  return [
    { ...found, detail: `${found.detail}; its backups were not checked: ${recovery.detail}` },
  ];
}

async function unreservedConcurrency(account: Account): Promise<number | undefined> {
  const settings = await account.lambda<{ AccountLimit: Record<string, number> }>(
    'GetAccountSettings',
    '/2016-08-19/account-settings',
  );
  return settings?.AccountLimit['UnreservedConcurrentExecutions'];
}

/** The `push_invocations` that the concurrency check advises. Undefined if it has no warning. */
export async function advisedInvocations(account: Account): Promise<number | undefined> {
  const free = await unreservedConcurrency(account);
  return free !== undefined && free < CONCURRENCY_MIN ? invocationsForQuota(free) : undefined;
}

export async function concurrency(account: Account): Promise<Outcome> {
  const free = await unreservedConcurrency(account);
  if (free === undefined) return notRun('Lambda reports no quota');
  const detail = `Lambda allows ${free} unreserved concurrent executions in ${account.region}`;
  if (free >= CONCURRENCY_MIN) return passed(detail);
  return warning(
    `${detail}, so a backlog of scheduled work, waiting readers and push calls can block publishing`,
    `raise "Concurrent executions" to at least ${CONCURRENCY_MIN} in Service Quotas, and until then lower the stage setting push_invocations to ${invocationsForQuota(free)} (the parameter PushInvocations in CDK or a template)`,
  );
}

async function functionUrls(stage: Stage): Promise<Outcome> {
  const { account } = stage;
  const type = { Type: 'RESOURCE', TypeName: 'AWS::Lambda::Url' };
  const proof =
    (await stage.url().catch(() => undefined)) ??
    (await account.query('cloudformation', 'DescribeType', type));
  return proof
    ? passed(`available in ${account.region}`)
    : failed(`${account.region} has no Function URLs`, 'deploy to another region');
}

async function stack(stage: Stage, isDeployed: boolean): Promise<Outcome> {
  const StackName = await stage.stackName();
  const found = await stage.account.query('cloudformation', 'DescribeStacks', { StackName });
  const status = found?.('StackStatus')[0];
  if (status === undefined) return (isDeployed ? notRun : passed)(`no stack is named ${StackName}`);
  const detail = `${StackName} is ${status}`;
  const cause = "fix the cause that the stack's events name";
  if (status === 'REVIEW_IN_PROGRESS')
    return failed(detail, 'execute its change set, or delete the stack and deploy again');
  if (status.endsWith('IN_PROGRESS')) return warning(detail, 'wait, and check again');
  if (status === 'UPDATE_ROLLBACK_FAILED')
    return failed(
      detail,
      `${cause}, and run aws cloudformation continue-update-rollback --stack-name ${StackName} --region ${stage.account.region}`,
    );
  if (status === 'ROLLBACK_FAILED')
    return failed(
      detail,
      `${cause}, delete the leftovers that block its rollback, run aws cloudformation delete-stack --stack-name ${StackName} --region ${stage.account.region}, and deploy again`,
    );
  if (/^(?:ROLLBACK|CREATE_FAILED|DELETE)/.test(status))
    return failed(detail, `${cause}, remove the stack, and deploy again`);
  return /ROLLBACK|FAILED/.test(status)
    ? warning(detail, `${cause}, and deploy again`)
    : passed(detail);
}

/** For a stage without functions: what would block its deployment, and how to delete that. */
export async function leftovers(stage: Stage): Promise<Outcome> {
  const { account, name } = stage;
  const prefix = `/aws/lambda/${name}-`;
  const logs = await account.json<{ logGroups?: { logGroupName: string }[] }>(
    'logs',
    'DescribeLogGroups',
    { logGroupNamePrefix: prefix },
  );
  const hasTable = await account.json('dynamodb', 'DescribeTable', { TableName: name });
  const region = `--region ${account.region}`;
  const removals = new Map<string, string>();
  if (hasTable)
    removals.set(
      `table ${name}`,
      `run aws dynamodb update-table --table-name ${name} ${region} --no-deletion-protection-enabled, then aws dynamodb delete-table --table-name ${name} ${region}`,
    );
  if (await hasBucket(stage))
    removals.set(
      `bucket ${stage.bucket}`,
      `choose Empty for the bucket in the S3 console, which also deletes its object versions, then run aws s3api delete-bucket --bucket ${stage.bucket} ${region}`,
    );
  for (const group of [...FUNCTIONS, 'gateway'].map((own) => prefix + own))
    if (logs?.logGroups?.some(({ logGroupName }) => logGroupName === group))
      removals.set(
        `log group ${group}`,
        `run aws logs delete-log-group --log-group-name ${group} ${region}`,
      );
  if (removals.size === 0) return passed('none');
  return failed(
    `a deployment would collide with ${[...removals.keys()].join(', ')}`,
    `to keep the data of a removed stage, see docs/reference/removing.md. To delete it for good, as after a failed first deployment: ${[...removals.values()].join('; ')}`,
  );
}

function hasBucket({ account, bucket }: Stage): Promise<boolean> {
  return account.s3.send(new HeadBucketCommand({ Bucket: bucket })).then(Boolean, (error) => {
    const status = error.$metadata?.httpStatusCode;
    if (status === 404) return false;
    throw status === 403 ? new Error('your credentials need s3:ListBucket') : error;
  });
}

async function table(stage: Stage, TableName: string): Promise<Outcome> {
  const found = await stage.account.json<{
    Table: {
      TableStatus: string;
      WarmThroughput?: Record<string, number>;
      ProvisionedThroughput?: { WriteCapacityUnits?: number };
    };
  }>('dynamodb', 'DescribeTable', { TableName });
  if (found === undefined)
    return failed(`${TableName} does not exist`, 'see "A deleted table" in docs/restore.md');
  const { TableStatus: status, WarmThroughput = {}, ProvisionedThroughput } = found.Table;
  if (status !== 'ACTIVE' && status !== 'UPDATING')
    return failed(
      `${TableName} is ${status}`,
      status.startsWith('INACCESSIBLE') ? 'enable its KMS key' : RESTORE,
    );
  const autoExpress = await stage.variable('VARVE_AUTO_EXPRESS');
  const capacity = capacityWarning(autoExpress, ProvisionedThroughput?.WriteCapacityUnits);
  if (capacity) return warning(capacity.detail, capacity.fix);
  const { ReadUnitsPerSecond: reads, WriteUnitsPerSecond: writes } = WarmThroughput;
  if (!reads || !writes) return notRun(`${TableName} is active, but reports no warm throughput`);
  const detail = `${TableName} is warm for ${reads} read and ${writes} write units a second`;
  if (reads >= WARM.reads && writes >= WARM.writes) return passed(detail);
  return warning(
    detail,
    `raise it to ${WARM.reads} and ${WARM.writes} with aws dynamodb update-table --warm-throughput`,
  );
}

/** A restore does not copy this setting, and enabling it can fail while the new table is only seconds old. */
async function backups({ account }: Stage, TableName: string): Promise<Outcome> {
  const found = await account.json<{
    ContinuousBackupsDescription?: {
      PointInTimeRecoveryDescription?: { PointInTimeRecoveryStatus?: string };
    };
  }>('dynamodb', 'DescribeContinuousBackups', { TableName });
  if (found === undefined) return notRun(`needs the table ${TableName}`);
  const recovery = found.ContinuousBackupsDescription?.PointInTimeRecoveryDescription;
  if (recovery?.PointInTimeRecoveryStatus === 'ENABLED')
    return passed(`${TableName} has point-in-time recovery`);
  return warning(
    `${TableName} has no point-in-time recovery, so it cannot be restored`,
    `run aws dynamodb update-continuous-backups --table-name ${TableName} --point-in-time-recovery-specification PointInTimeRecoveryEnabled=true --region ${account.region}`,
  );
}

async function layout(stage: Stage, name: string): Promise<Outcome> {
  const client = createLayoutClient(name, stage.account.config, createPrometheusMeter());
  try {
    const state = await client.read();
    const bucket = (await stage.variable('VARVE_BUCKET')) ?? stage.bucket;
    const pending = await client.pendingTakeOver(bucket);
    if (pending) return failed(pending.detail, pending.fix);
    const detail = describeLayout({ table: name, region: stage.account.region }, state);
    return needsUpgrade(state)
      ? failed('this version of Varve cannot serve the table yet', detail)
      : passed(detail);
  } catch (error) {
    if (isReplacedTable(error)) return failed(`${name} refuses requests`, error.message);
    if (asFields(asFields(error)['cause'])['name'] !== 'AccessDeniedException') throw error;
    return notRun('your credentials need dynamodb:GetItem and dynamodb:Query');
  } finally {
    client.close();
  }
}
