import { expect, test } from 'vitest';
import { describeAwsStore, parseEndpoints } from '../../lib/server/config/service-config.ts';
import { createAwsClients } from '../../lib/stores/aws/sdk/aws-clients.ts';

const ENVIRONMENT = {
  AWS_ENDPOINT_URL: 'http://localhost:1',
  AWS_ENDPOINT_URL_DYNAMODB: 'http://localhost:2',
  VARVE_DYNAMODB_REGION: 'table-region',
  VARVE_DYNAMODB_ACCESS_KEY_ID: 'table',
  VARVE_DYNAMODB_SECRET_ACCESS_KEY: 'secret',
};
const SHARED = { region: 'eu-west-1', credentials: { accessKeyId: 'all', secretAccessKey: 'x' } };

async function clientsOf(environment) {
  const clients = createAwsClients(
    { ...SHARED, ...parseEndpoints(environment) },
    { nowMs: () => 0 },
  );
  const describe = async ({ config }) => [
    (await config.endpoint?.())?.port,
    await config.region(),
    (await config.credentials()).accessKeyId,
    config.forcePathStyle,
  ];
  return { s3: await describe(clients.s3()), dynamodb: await describe(clients.dynamodb()) };
}

test('a service’s own endpoint, region and credentials win', async () => {
  expect(await clientsOf(ENVIRONMENT)).toEqual({
    s3: [1, 'eu-west-1', 'all', true],
    dynamodb: [2, 'table-region', 'table', undefined],
  });
  expect(
    describeAwsStore({ ...SHARED, ...parseEndpoints(ENVIRONMENT), bucket: 'b', table: 't' }),
  ).toBe('bucket b of http://localhost:1 and table t of http://localhost:2');
});

test.each([
  [{ AWS_ENDPOINT_URL_S3: 'http://localhost:3' }, true],
  [{ AWS_ENDPOINT_URL_DYNAMODB: 'http://localhost:2' }, false],
  [{ ...ENVIRONMENT, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'true' }, false],
])('only a custom S3 endpoint uses path style: %j', async (environment, isByPath) => {
  expect((await clientsOf(environment)).s3.at(-1)).toBe(isByPath);
});

test.each([
  [{ AWS_ENDPOINT_URL_S3: 'localhost:9000' }, 'AWS_ENDPOINT_URL_S3 is not a URL'],
  [{ VARVE_S3_ACCESS_KEY_ID: 'a' }, 'VARVE_S3_SECRET_ACCESS_KEY must be set together'],
])('%j is rejected', (environment, reason) => {
  expect(parseEndpoints(environment)).toContain(reason);
});
