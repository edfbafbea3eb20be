/** Deletes a stack that `varve deploy` created, provided that CloudFormation will keep its data. */
import timers from 'node:timers/promises';
import { type Account, MissingPermission } from './account.ts';
import { emptyBucket } from './empty-bucket.ts';
import { CODE_BUCKET, type Stage } from './stage.ts';

const CLIENT_POLICIES = ['ClientPolicy', 'ScopedClientPolicy'];

/** Changes nothing before `confirm` resolves. That gets a warning if a check could not run. */
export async function removeStage(
  stage: Stage,
  confirm: (warning?: string) => Promise<void>,
): Promise<void> {
  const { account, name } = stage;
  const stack = await stage.stack('DescribeStacks');
  const elsewhere = 'remove a stage from CDK, SAM or Terraform with that tool';
  if (stack === undefined)
    throw new Error(
      `${account.region} has no stack ${name}; check --stage and --region, and ${elsewhere}`,
    );
  if (stack('EnableTerminationProtection')[0] === 'true')
    throw new Error(`${name} has termination protection; turn it off in CloudFormation first`);
  if (stack('StackStatus')[0]?.match(/^(?!DELETE).*IN_PROGRESS$/))
    throw new Error(`${name} is being deployed; wait until that has finished`);
  const { Resources } = await stage.template();
  // Every Serverless service has the code bucket. After a failed first deployment, a stage has nothing else.
  const isBare = Object.keys(Resources).every((id) => id.startsWith(CODE_BUCKET));
  if (!Resources[CODE_BUCKET] || !(isBare || (Resources['Bucket'] && Resources['Table'])))
    throw new Error(`varve deploy did not create ${name}; ${elsewhere}`);
  if (
    [Resources['Bucket'], Resources['Table']].some(
      (data) => data && !data.DeletionPolicy?.startsWith('Retain'),
    )
  )
    throw new Error(
      `removing ${name} would delete its data; deploy it with deletion_policy: Retain first, or empty its buckets and delete the stack in CloudFormation`,
    );
  const policyIds = CLIENT_POLICIES.filter((id) => Resources[id]);
  const warning = await requireDetached(stage, policyIds).catch((error: unknown) => {
    if (!(error instanceof MissingPermission)) throw error;
    return `could not check who holds the client policies of ${name}, because ${error.message}. If one is still attached, the removal stops after deleting the URL; then detach it, and run varve remove again`;
  });
  await confirm(warning);

  const bucket = await stage.physicalId(CODE_BUCKET);
  const attempt = () => stage.stack('DeleteStack').then(() => settledStatus(stage));
  // The code goes last: if the deletion is denied or an output is imported, the stack needs it for a rollback.
  let status = await attempt();
  if (status === 'DELETE_FAILED' && bucket)
    status = await emptyBucket(account.s3, { Bucket: bucket }, 'unversioned').then(attempt);
  if (status === 'DELETE_COMPLETE') return;
  const [reason = 'see its events'] =
    (await stage.stack('DescribeStacks'))?.('StackStatusReason') ?? [];
  throw new Error(`${name} is ${status}: ${reason}; fix that, and run varve remove again`);
}

/** IAM refuses to delete an attached policy, and by then CloudFormation would have deleted the stage's URL. */
async function requireDetached(stage: Stage, policyIds: readonly string[]): Promise<undefined> {
  const attachments: string[] = [];
  for (const id of policyIds) {
    const arn = await stage.physicalId(id);
    const holders = arn ? await holdersOf(stage.account, arn) : [];
    if (holders.length > 0) attachments.push(`${arn} is attached to ${holders.join(', ')}`);
  }
  if (attachments.length > 0)
    throw new Error(
      `${stage.name} is in use, so nothing was removed: ${attachments.join('; ')}. Detach each policy in the stack that attached it, or with aws iam detach-role-policy, detach-user-policy or detach-group-policy`,
    );
}

/** Includes those that have the policy as their permissions boundary. */
async function holdersOf(account: Account, PolicyArn: string): Promise<string[]> {
  const holders: string[] = [];
  let marker: string | undefined;
  do {
    const input = { PolicyArn, ...(marker && { Marker: marker }) };
    const page = await account.query('iam', 'ListEntitiesForPolicy', input);
    // An earlier removal can have failed after deleting the policy.
    if (page === undefined) break;
    for (const kind of ['Role', 'User', 'Group'])
      holders.push(...page(`${kind}Name`).map((name) => `${kind.toLowerCase()} ${name}`));
    marker = page('Marker')[0];
  } while (marker);
  return holders;
}

/** Waits until no operation on the stack is in progress. */
export async function settledStatus(stage: Stage, signal?: AbortSignal): Promise<string> {
  for (;;) {
    await timers.setTimeout(1_000, undefined, { signal });
    const status = (await stage.stack('DescribeStacks'))?.('StackStatus')[0] ?? 'DELETE_COMPLETE';
    if (!status.endsWith('IN_PROGRESS')) return status;
  }
}
