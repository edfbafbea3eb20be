/** Host names in each AWS partition, compared with the SDK's own endpoint rules. */
import { IAMClient } from '@aws-sdk/client-iam';
import { LambdaClient } from '@aws-sdk/client-lambda';
import { expect, test } from 'vitest';
import { parseAddress } from '../../lib/cli/shared/address.ts';
import { serviceAddress } from '../../lib/deploy/stage/account.ts';
import { createInvokeSigner } from '../../lib/stores/aws/sdk/invoke-function.ts';

const credentials = async () => ({ accessKeyId: 'test', secretAccessKey: 'test' });

test.each([
  'eu-west-1',
  'cn-northwest-1',
  'eusc-de-east-1',
  'us-gov-east-1',
  'us-iso-west-1',
  'us-isob-east-1',
  'eu-isoe-west-1',
  'us-isof-east-1',
])('the endpoints of %s are those of the SDK', async (region) => {
  const [lambda, iam] = [LambdaClient, IAMClient].map((Client) =>
    new Client({ region, credentials }).config.endpointProvider({
      Region: region,
      UseFIPS: false,
      UseDualStack: false,
    }),
  );
  const { url } = await createInvokeSigner({ region, credentials })({
    functionName: 'f',
    type: 'Event',
    body: '',
  });

  expect(url.origin).toBe(lambda.url.origin);
  expect(serviceAddress('lambda', region)).toEqual({ origin: lambda.url.origin, region });
  expect(serviceAddress('iam', region)).toEqual({
    origin: iam.url.origin,
    region: iam.properties.authSchemes[0].signingRegion,
  });
});

test('requests to the European Sovereign Cloud are signed', () => {
  expect(parseAddress('a.execute-api.eusc-de-east-1.amazonaws.eu').service).toBe('execute-api');
});
