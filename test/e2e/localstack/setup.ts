/** Starts one LocalStack for the suite, and fails the run if it tried to download anything or to leave loopback. */
import process from 'node:process';
import { startLocalStack } from './localstack.ts';

export async function setup(): Promise<() => Promise<void>> {
  const localstack = await startLocalStack();
  process.env['AWS_ENDPOINT_URL'] = localstack.url;
  // For the tests of LocalStack's S3. Deployed stages use LocalStack's DynamoDB.
  process.env['AWS_ENDPOINT_URL_DYNAMODB'] = localstack.ministackUrl;
  return async () => {
    const refusals = localstack.refusals();
    await localstack.stop();
    if (refusals === '') return;
    // Vitest only logs an error of the teardown.
    process.exitCode = 1;
    throw new Error(`LocalStack tried to:\n${refusals}`);
  };
}
