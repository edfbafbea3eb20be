import { awsStoreUnderTest } from '../../contract/aws-under-test.ts';
import { describeStoreContract } from '../../contract/store-contract.ts';
import { createAwsStore } from '../../support/aws/aws-store.ts';

describeStoreContract('LocalStack’s S3', async () => {
  const resources = await createAwsStore();
  const { table, objects } = resources.connect();
  return awsStoreUnderTest({ table, objects, close: () => resources.drop() });
});
