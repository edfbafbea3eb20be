/** The trial of a role with scopes, and the resources that it adds to the disposable stage. */
import { signedFetch } from '../../client/aws.ts';
import { MissingPermission, serviceAddress } from '../../deploy/stage/account.ts';
import type { Stage } from '../../deploy/stage/stage.ts';
import { expectEqual, Skipped } from '../smoke/checks.ts';
import { StatusError, Target } from '../smoke/target.ts';
import { retryingThrottles, type Trial, type TrialContext } from './trial.ts';

/** The role may publish to this stream, and do nothing else. */
const GRANTED_STREAM = 'granted';

/** A VPC or a boundary that was set up without scopes may block Systems Manager, so such a stage keeps its setting. */
export function scopedApiFor(settings: Record<string, unknown>): string {
  const isRestricted = ['vpc_subnets', 'permissions_boundary'].some(
    (name) => String(settings[name] ?? '') !== '',
  );
  return isRestricted ? String(settings['scoped_api']) : 'enabled';
}

/** The policy is inline, as in the stage's own roles, so that creating the role needs no further permission. */
export function scopedRole(
  stage: Stage,
  {
    PolicyDocument,
    PermissionsBoundary,
  }: { PolicyDocument: unknown; PermissionsBoundary: unknown },
): object {
  const Principal = { AWS: stage.iamArn('root') };
  const Statement = [{ Effect: 'Allow', Principal, Action: 'sts:AssumeRole' }];
  return {
    Type: 'AWS::IAM::Role',
    Properties: {
      AssumeRolePolicyDocument: { Version: '2012-10-17', Statement },
      Policies: [{ PolicyName: 'scoped-client', PolicyDocument }],
      PermissionsBoundary,
    },
  };
}

function parameterOf(stage: Stage, role: string): string {
  return `/varve/${stage.name.slice('varve-'.length)}/roles/${stage.accountId}/${role}`;
}

/** Outside the stack, where a missing permission would fail the whole deployment. */
async function putScopes({ stage, signal }: TrialContext, role: string): Promise<void> {
  const Name = parameterOf(stage, role);
  // Proves that the removal will be allowed to delete it.
  await stage.account.json('ssm', 'DeleteParameter', { Name });
  signal.throwIfAborted();
  const Value = `write:*/${GRANTED_STREAM}`;
  await stage.account.json('ssm', 'PutParameter', { Name, Type: 'String', Value, Overwrite: true });
}

/** Call it while the stack exists, because the parameter is named after its role. */
export async function deleteScopes(stage: Stage): Promise<void> {
  try {
    const role = await stage.physicalId('CallerRole');
    if (role)
      await stage.account.json('ssm', 'DeleteParameter', { Name: parameterOf(stage, role) });
  } catch (error) {
    // Without these permissions, the trial has stored nothing.
    if (!(error instanceof MissingPermission)) throw error;
  }
}

export const SCOPED_ROLE: Trial = {
  name: 'scoped role',
  hint: "see the report's errors; scoped needs a route to Systems Manager, and a permissions boundary must allow ssm:GetParameter and lambda:InvokeFunctionUrl",
  async run(context) {
    const { stage, target, stream } = context;
    const found = await stage.url('scoped');
    if (found === undefined) throw new Skipped('needs --param scoped_api=enabled');
    const role = await stage.physicalId('CallerRole');
    if (role === undefined) throw new Error('the stack has no CallerRole');
    const send = await fetchAsRole(context, role);
    await putScopes(context, role);
    const scoped = new Target(
      { url: found.url.replace(/\/$/, ''), service: 'lambda' },
      'scoped',
      send,
    );
    const main = new Target(target.address, 'main', send);
    const granted = `streams/${GRANTED_STREAM}`;
    const batch = { messages: [{ text: 'scoped' }] };
    await target.json(`PUT ${granted}`);
    await scoped.json(`POST ${granted}/messages`, batch);
    if (context.isEmulated) throw new Skipped('an emulator does not name the caller');
    await expectDenied('publish to another stream', scoped.json(`POST ${stream}/messages`, batch));
    await expectDenied('read without a scope', scoped.json(`GET ${granted}/messages`));
    await expectDenied('call the main URL', main.json('GET streams'));
    // The event of a direct invocation could name any role. A dry run checks only the permission.
    const { endpoint, region } = stage.account;
    const lambda = endpoint ?? serviceAddress('lambda', region).origin;
    const response = await send(`${lambda}/2015-03-31/functions/${stage.name}-scoped/invocations`, {
      method: 'POST',
      headers: { 'x-amz-invocation-type': 'DryRun' },
    });
    await response.arrayBuffer();
    expectEqual('status of a direct invocation', response.status, 403);
  },
};

async function fetchAsRole({ stage, signal }: TrialContext, role: string): Promise<typeof fetch> {
  const { account } = stage;
  const session = await account.query('sts', 'AssumeRole', {
    RoleArn: stage.iamArn(`role/${role}`),
    RoleSessionName: 'varve-qualify',
  });
  const field = (name: string): string => {
    const value = session?.(name)[0];
    if (value === undefined) throw new Error(`STS returned no ${name}`);
    return value.trim();
  };
  const credentials = {
    accessKeyId: field('AccessKeyId'),
    secretAccessKey: field('SecretAccessKey'),
    sessionToken: field('SessionToken'),
  };
  return retryingThrottles(
    signedFetch({ region: account.region, service: 'lambda', credentials }),
    signal,
  );
}

async function expectDenied(action: string, request: Promise<unknown>): Promise<void> {
  try {
    await request;
  } catch (error) {
    if (error instanceof StatusError && error.status === 403) return;
    throw error;
  }
  throw new Error(`the role was allowed to ${action}`);
}
