/** Serves DynamoDB from ministack and every other service from LocalStack. */
import process from 'node:process';
import { startEmulator } from '../../../scripts/local/emulator.ts';
import { startLocalStack } from './localstack.ts';

export async function setup(): Promise<() => Promise<void>> {
  const localstack = await startLocalStack();
  const emulator = await startEmulator().catch(async (error) => {
    await localstack.stop();
    throw error;
  });
  process.env['AWS_ENDPOINT_URL'] = localstack.url;
  process.env['AWS_ENDPOINT_URL_DYNAMODB'] = emulator.url;
  return async () => void (await Promise.all([localstack.stop(), emulator.stop()]));
}
