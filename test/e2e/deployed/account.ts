/** IAM users in the emulated account. */
import {
  AttachUserPolicyCommand,
  CreateAccessKeyCommand,
  CreateUserCommand,
  IAMClient,
} from '@aws-sdk/client-iam';
import { ownerOf } from '../../../scripts/local/deploy.ts';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/** Creates a user with only these policies. */
export async function createUser(
  endpoint: string,
  name: string,
  policyArns: readonly string[],
): Promise<Credentials> {
  const iam = new IAMClient(ownerOf(endpoint));
  await iam.send(new CreateUserCommand({ UserName: name }));
  for (const PolicyArn of policyArns) {
    await iam.send(new AttachUserPolicyCommand({ UserName: name, PolicyArn }));
  }
  const { AccessKey } = await iam.send(new CreateAccessKeyCommand({ UserName: name }));
  const { AccessKeyId: accessKeyId = '', SecretAccessKey: secretAccessKey = '' } = AccessKey ?? {};
  return { accessKeyId, secretAccessKey };
}
