/** Runs after all other tests of the stage, because it removes the stage. */
import { CloudFormationClient, DescribeStacksCommand } from '@aws-sdk/client-cloudformation';
import { DynamoDBClient, ListTablesCommand } from '@aws-sdk/client-dynamodb';
import { IAMClient, ListPoliciesCommand, ListRolesCommand } from '@aws-sdk/client-iam';
import { LambdaClient, ListFunctionsCommand } from '@aws-sdk/client-lambda';
import { ListBucketsCommand, S3Client } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { ownerOf, removeStage, STACK } from '../../../scripts/local/deploy.ts';
import { FUNCTIONS, stageOfRun } from './stage.ts';

const { endpoint, bucket, table } = stageOfRun();
const owner = ownerOf(endpoint);

/** Lists the stage's existing resources. */
async function standing() {
  const functions = await new LambdaClient(owner).send(new ListFunctionsCommand({}));
  const buckets = await new S3Client({ ...owner, forcePathStyle: true }).send(
    new ListBucketsCommand({}),
  );
  const tables = await new DynamoDBClient(owner).send(new ListTablesCommand({}));
  const iam = new IAMClient(owner);
  const roles = await iam.send(new ListRolesCommand({}));
  const policies = await iam.send(new ListPoliciesCommand({ Scope: 'Local' }));
  const isOurs = (name = '') => name.startsWith(STACK);
  return {
    functions: (functions.Functions ?? []).map(({ FunctionName }) => FunctionName).filter(isOurs),
    buckets: (buckets.Buckets ?? []).map(({ Name }) => Name).filter(isOurs),
    tables: (tables.TableNames ?? []).filter(isOurs),
    roles: (roles.Roles ?? []).map(({ RoleName }) => RoleName).filter(isOurs),
    policies: (policies.Policies ?? []).map(({ PolicyName }) => PolicyName).filter(isOurs),
  };
}

test('removing the stage deletes all its resources', async () => {
  const before = await standing();
  expect(before).toMatchObject({
    functions: expect.arrayContaining(FUNCTIONS.map((name) => `${STACK}-${name}`)),
    buckets: expect.arrayContaining([bucket]),
    tables: [table],
    roles: { length: 5 },
  });

  await removeStage(endpoint);

  const nothing = Object.fromEntries(Object.keys(before).map((kind) => [kind, []]));
  expect(await standing()).toEqual(nothing);
  const stack = new CloudFormationClient(owner).send(
    new DescribeStacksCommand({ StackName: STACK }),
  );
  await expect(stack).rejects.toThrow(/does not exist/);
});
