/** Signed calls to AWS's control plane. Seven more SDK clients would be installed for a call or two each. */

import timers from 'node:timers/promises';
import { S3Client } from '@aws-sdk/client-s3';
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { isHttpUrl } from '../../cli/shared/address.ts';
import { signedFetch } from '../../client/aws.ts';
import { awsPartition } from '../../core/aws-partition.ts';
import { UsageError } from '../../core/usage-error.ts';
import { proxyConfig } from '../../stores/aws/sdk/proxy-config.ts';
import { asFields } from '../../wire/fields.ts';

const QUERY_VERSIONS = {
  cloudformation: '2010-05-15',
  iam: '2010-05-08',
  monitoring: '2010-08-01',
  sns: '2010-03-31',
  sts: '2011-06-15',
};
const JSON_TARGETS = {
  dynamodb: 'DynamoDB_20120810',
  events: 'AWSEvents',
  logs: 'Logs_20140328',
  ssm: 'AmazonSSM',
};
const IAM_HOSTS: Record<string, string> = { aws: 'iam', 'aws-us-gov': 'iam.us-gov' };
const ATTEMPTS_MAX = 4;
const ENTITIES: Record<string, string> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** The texts of the XML elements with this name. */
export type Elements = (name: string) => string[];

export class MissingPermission extends Error {}

/** Each call returns undefined if its resource does not exist. */
export class Account {
  readonly region: string;
  /** An emulator's URL. */
  readonly endpoint: string | undefined;
  /** For the SDK's clients and `signedFetch`. */
  readonly config: { region: string; credentials: ReturnType<typeof defaultProvider> };
  readonly s3: S3Client;

  constructor(region: string, env: NodeJS.ProcessEnv, given?: ReturnType<typeof defaultProvider>) {
    if (!/^[a-z]+(?:-[a-z]+)+-[0-9]+$/.test(region))
      throw new UsageError('--region must be an AWS region, such as eu-west-1');
    const endpoint = env['AWS_ENDPOINT_URL']?.replace(/\/+$/, '') || undefined;
    if (endpoint && !isHttpUrl(endpoint))
      throw new UsageError('AWS_ENDPOINT_URL must be a URL such as http://127.0.0.1:4566');
    this.region = region;
    this.endpoint = endpoint;
    const proxy = proxyConfig(env);
    const credentials = given ?? proxy.credentials ?? defaultProvider();
    this.config = { ...proxy, region, credentials, ...(endpoint && { endpoint }) };
    this.s3 = new S3Client({ ...this.config, forcePathStyle: endpoint !== undefined });
  }

  async id(): Promise<string> {
    const id = (await this.query('sts', 'GetCallerIdentity'))?.('Account')[0];
    if (id === undefined) throw new Error('STS named no account; check AWS_ENDPOINT_URL');
    return id;
  }

  async lambda<Result>(action: string, path: string): Promise<Result | undefined> {
    const text = await this.#send(`lambda:${action}`, path, {});
    return text && JSON.parse(text);
  }

  /** Waits for the function's result. If the function fails, the result describes its error. */
  async invoke(name: string, event: object): Promise<unknown> {
    const path = `/2015-03-31/functions/${encodeURIComponent(name)}/invocations`;
    const request = { method: 'POST', body: JSON.stringify(event) };
    const text = await this.#send('lambda:InvokeFunction', path, request);
    return text && JSON.parse(text);
  }

  async apiGateway<Result>(path: string): Promise<Result | undefined> {
    const text = await this.#send('apigateway:GET', path, {});
    return text && JSON.parse(text);
  }

  async json<Result>(
    service: keyof typeof JSON_TARGETS,
    action: string,
    input: object,
  ): Promise<Result | undefined> {
    const headers = {
      'content-type': `application/x-amz-json-${service === 'dynamodb' ? '1.0' : '1.1'}`,
      'x-amz-target': `${JSON_TARGETS[service]}.${action}`,
    };
    const request = { method: 'POST', headers, body: JSON.stringify(input) };
    const text = await this.#send(`${service}:${action}`, '/', request);
    return text && JSON.parse(text);
  }

  async query(
    service: keyof typeof QUERY_VERSIONS,
    Action: string,
    input: Record<string, string> = {},
  ): Promise<Elements | undefined> {
    const body = new URLSearchParams({ Action, Version: QUERY_VERSIONS[service], ...input });
    const text = await this.#send(`${service}:${Action}`, '/', { method: 'POST', body });
    return text === undefined ? undefined : elementsOf(text);
  }

  async #send(action: string, path: string, init: RequestInit): Promise<string | undefined> {
    const [service = ''] = action.split(':');
    const { origin, region } = serviceAddress(service, this.region);
    const url = (this.endpoint ?? origin) + path;
    const send = signedFetch({ ...this.config, service, region });
    for (let attempt = 1; ; attempt++) {
      const response = await send(url, { ...init, signal: AbortSignal.timeout(15_000) }).catch(
        (cause) => {
          if (cause.code === 'signing_failed') throw cause;
          // Retried like a server error, because a deployment is polled for minutes.
          if (attempt < ATTEMPTS_MAX) return new Response('', { status: 503 });
          const reason = cause.cause?.message || cause.message;
          throw new Error(`cannot reach ${new URL(url).host}: ${reason}`, { cause });
        },
      );
      const text = await response.text();
      if (response.ok) return text;
      const reason = reasonOf(response, text);
      if (/AccessDenied|AuthorizationError/.test(reason))
        throw new MissingPermission(
          `your credentials need ${action.replace('monitoring', 'cloudwatch')}`,
        );
      if (/NotFound|NoSuchEntity|^ValidationError.*does not exist/.test(reason)) return undefined;
      const isTransient = response.status >= 429 || reason.includes('Throttl');
      if (!isTransient || attempt === ATTEMPTS_MAX)
        throw new Error(`${action} failed with ${reason}`);
      await timers.setTimeout(200 * 2 ** attempt);
    }
  }
}

export function serviceAddress(
  service: string,
  region: string,
): { origin: string; region: string } {
  const { name, domain, home } = awsPartition(region);
  if (service !== 'iam') return { origin: `https://${service}.${region}.${domain}`, region };
  return { origin: `https://${IAM_HOSTS[name] ?? `iam.${home}`}.${domain}`, region: home };
}

function reasonOf({ headers, status }: Response, text: string): string {
  const xml = elementsOf(text);
  const { __type, message, Message } = asFields(text.startsWith('{') ? JSON.parse(text) : {});
  const code = __type ?? xml('Code')[0] ?? headers.get('x-amzn-errortype') ?? status;
  return `${code}: ${message ?? Message ?? xml('Message')[0] ?? 'no message'}`;
}

function elementsOf(xml: string): Elements {
  return (name) =>
    [...xml.matchAll(new RegExp(`<${name}>([^<]*)<`, 'g'))].map(([, text = '']) =>
      text.replace(/&(#?)(\w+);/g, (all, isCode, entity) =>
        isCode ? String.fromCodePoint(Number(`0${entity}`)) : (ENTITIES[entity] ?? all),
      ),
    );
}
