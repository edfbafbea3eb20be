/** cdk-nag 2 reads suppressions from a resource's metadata, and ignores CDK's acknowledgements (SPEC CDK7). */
import { CfnResource } from 'aws-cdk-lib';
import type { IConstruct } from 'constructs';

const METADATA_KEY = 'cdk_nag';

/** An application's exact `appliesTo` list from before 0.7.0 has neither of these. */
const WILDCARDS = {
  id: 'AwsSolutions-IAM5',
  reason: 'The names of restored tables and of log streams are not known in advance.',
  applies_to: [
    { regex: String.raw`/^Resource::arn:.*:table\/<\w+>\.\*$/` },
    { regex: String.raw`/^Resource::arn:.*:log-group:\/aws\/lambda\/varve-.*-assist:\*$/` },
  ],
};

export function suppressionsOf(resource: IConstruct | undefined): readonly unknown[] {
  if (resource === undefined || !CfnResource.isCfnResource(resource)) return [];
  return resource.getMetadata(METADATA_KEY)?.rules_to_suppress ?? [];
}

/** cdk-nag adds the application's own suppressions to this one. */
export function suppressWildcards(resources: IConstruct): void {
  for (const child of resources.node.children) {
    if (CfnResource.isCfnResource(child) && child.cfnResourceType === 'AWS::IAM::Role')
      child.addMetadata(METADATA_KEY, { rules_to_suppress: [WILDCARDS] });
  }
}
