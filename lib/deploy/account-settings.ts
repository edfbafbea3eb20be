/**
 * Applies the stage settings for log retention, a VPC, a KMS key and a permissions boundary to a packaged template.
 * Resources are selected by type, so that optional functions are covered too.
 */

import type { StageSettings } from './stage-settings.ts';

type Fields = Record<string, unknown>;
export type Resources = Record<string, { readonly Type: string; readonly Properties: Fields }>;

const NETWORK_ACCESS = {
  Effect: 'Allow',
  Action: [
    'ec2:AssignPrivateIpAddresses',
    'ec2:CreateNetworkInterface',
    'ec2:DeleteNetworkInterface',
    'ec2:DescribeNetworkInterfaces',
    'ec2:DescribeSubnets',
    'ec2:UnassignPrivateIpAddresses',
  ],
  Resource: '*',
};

const entriesOf = (list: string): string[] => (list ? list.split(',') : []);

export function applyAccountSettings(resources: Resources, settings: StageSettings): void {
  const SubnetIds = entriesOf(settings.vpc_subnets);
  const SecurityGroupIds = entriesOf(settings.vpc_security_groups);
  const keys = entriesOf(settings.kms_key);
  const set = (type: string, fields: Fields) => {
    for (const [id, { Type, Properties }] of Object.entries(resources))
      if (Type === `AWS::${type}` && id !== 'ServerlessDeploymentBucket')
        Object.assign(Properties, structuredClone(fields));
  };
  // osls's own option refuses 1,096 days, which CloudWatch accepts.
  set('Logs::LogGroup', { RetentionInDays: settings.log_days });
  const Statement: Fields[] = [];
  const [key] = keys;
  const { permissions_boundary: PermissionsBoundary } = settings;
  if (PermissionsBoundary) set('IAM::Role', { PermissionsBoundary });
  if (SubnetIds.length > 0) {
    set('Lambda::Function', { VpcConfig: { SubnetIds, SecurityGroupIds } });
    Statement.push(NETWORK_ACCESS);
  }
  if (key) {
    const ServerSideEncryptionByDefault = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: key };
    // Without a bucket key, every object that is written or read is a billed request to KMS.
    const rule = { BucketKeyEnabled: true, ServerSideEncryptionByDefault };
    set('S3::Bucket', { BucketEncryption: { ServerSideEncryptionConfiguration: [rule] } });
    set('DynamoDB::Table', {
      SSESpecification: { SSEEnabled: true, SSEType: 'KMS', KMSMasterKeyId: key },
    });
    Statement.push({
      Effect: 'Allow',
      Action: ['kms:Decrypt', 'kms:GenerateDataKey'],
      Resource: keys,
      Condition: { StringLike: { 'kms:ViaService': ['s3.*', 'dynamodb.*'] } },
    });
  }
  if (Statement.length === 0) return;
  const Properties = { PolicyDocument: { Version: '2012-10-17', Statement } };
  resources['AccountPolicy'] = { Type: 'AWS::IAM::ManagedPolicy', Properties };
  set('IAM::Role', { ManagedPolicyArns: [{ Ref: 'AccountPolicy' }] });
}
