/** The AWS partition of a region, which determines its ARNs and host names. */

export interface AwsPartition {
  readonly name: string;
  readonly domain: string;
  /** The region of its global services, such as IAM. */
  readonly home: string;
}

const BY_PREFIX: Record<string, AwsPartition> = {
  'cn-': { name: 'aws-cn', domain: 'amazonaws.com.cn', home: 'cn-north-1' },
  'eusc-': { name: 'aws-eusc', domain: 'amazonaws.eu', home: 'eusc-de-east-1' },
  'us-gov-': { name: 'aws-us-gov', domain: 'amazonaws.com', home: 'us-gov-west-1' },
  'us-iso-': { name: 'aws-iso', domain: 'c2s.ic.gov', home: 'us-iso-east-1' },
  'us-isob-': { name: 'aws-iso-b', domain: 'sc2s.sgov.gov', home: 'us-isob-east-1' },
  'eu-isoe-': { name: 'aws-iso-e', domain: 'cloud.adc-e.uk', home: 'eu-isoe-west-1' },
  'us-isof-': { name: 'aws-iso-f', domain: 'csp.hci.ic.gov', home: 'us-isof-south-1' },
};

export function awsPartition(region: string): AwsPartition {
  const [, found] = Object.entries(BY_PREFIX).find(([prefix]) => region.startsWith(prefix)) ?? [];
  return found ?? { name: 'aws', domain: 'amazonaws.com', home: 'us-east-1' };
}
