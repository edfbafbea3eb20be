import { S3Client } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { SigningHash } from '../../../lib/stores/aws/sdk/signing-hash.ts';

const { sha256: SdkHash } = new S3Client({ region: 'us-east-1' }).config;
const BYTES = Uint8Array.from({ length: 64 }, (_, at) => at);
const SECRETS = [undefined, 'sécret', BYTES.subarray(0, 32), BYTES.subarray(32), BYTES.buffer];

async function digest(Hash, secret): Promise<string> {
  const hash = new Hash(secret);
  hash.update('téxt');
  hash.update(BYTES.subarray(3, 9));
  return Buffer.from(await hash.digest()).toString('hex');
}

test("digests equal the SDK's, with new keys and with reused ones", async () => {
  for (const secret of [...SECRETS, ...SECRETS])
    expect(await digest(SigningHash, secret)).toBe(await digest(SdkHash, secret));
});
