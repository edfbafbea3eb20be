/** Settings of single AWS services, for a bucket and a table that different systems serve. */
import type { AwsService, AwsSettings, ServiceSettings } from '../../stores/aws/sdk/aws-clients.ts';

const SERVICES: readonly AwsService[] = ['s3', 'dynamodb', 'lambda'];

export type Endpoints = Pick<AwsSettings, 'endpoint' | 'services'>;

type Environment = { readonly [name: string]: string | undefined };

/** Follows the precedence of the AWS SDKs. Returns the reason if a variable is invalid. */
export function parseEndpoints(all: Environment): Endpoints | string {
  const isIgnored = all['AWS_IGNORE_CONFIGURED_ENDPOINT_URLS'] === 'true';
  const urls: Environment = isIgnored ? {} : all;
  const invalid = ['', ...SERVICES.map((name) => `_${name.toUpperCase()}`)]
    .map((suffix) => `AWS_ENDPOINT_URL${suffix}`)
    .find((name) => urls[name] && !URL.parse(urls[name])?.protocol.startsWith('http'));
  if (invalid !== undefined)
    return `${invalid} is not a URL: ${JSON.stringify(urls[invalid])}; start it with http:// or https://`;

  const services: { [Name in AwsService]?: ServiceSettings } = {};
  for (const name of SERVICES) {
    const endpoint = urls[`AWS_ENDPOINT_URL_${name.toUpperCase()}`];
    const identity = name === 'lambda' ? {} : parseIdentity(all, `VARVE_${name.toUpperCase()}`);
    if (typeof identity === 'string') return identity;
    const settings = { ...(endpoint && { endpoint }), ...identity };
    if (Object.keys(settings).length > 0) services[name] = settings;
  }
  const endpoint = urls['AWS_ENDPOINT_URL'];
  return { ...(endpoint && { endpoint }), ...(Object.keys(services).length > 0 && { services }) };
}

function parseIdentity(environment: Environment, prefix: string): ServiceSettings | string {
  const [region, accessKeyId, secretAccessKey] = [
    'REGION',
    'ACCESS_KEY_ID',
    'SECRET_ACCESS_KEY',
  ].map((name) => environment[`${prefix}_${name}`]);
  if (!accessKeyId !== !secretAccessKey)
    return `${prefix}_ACCESS_KEY_ID and ${prefix}_SECRET_ACCESS_KEY must be set together`;
  return {
    ...(region && { region }),
    ...(accessKeyId && secretAccessKey && { credentials: { accessKeyId, secretAccessKey } }),
  };
}

/** For the banner: the endpoints, or else the regions. */
export function describeAwsStore(
  store: AwsSettings & { readonly bucket: string; readonly table: string },
): string {
  const [ofBucket, ofTable] = [store.services?.s3, store.services?.dynamodb].map(
    (own) => own?.endpoint ?? store.endpoint ?? own?.region ?? store.region,
  );
  const bucket = ofBucket === ofTable ? store.bucket : `${store.bucket} of ${ofBucket}`;
  return `bucket ${bucket} and table ${store.table} of ${ofTable}`;
}
