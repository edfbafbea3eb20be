/** Creates the SDK clients and their connection pools, by default on first use, with retries disabled (see aws-call.ts). */

import { DynamoDBClient, type DynamoDBClientConfig } from '@aws-sdk/client-dynamodb';
import { S3Client } from '@aws-sdk/client-s3';
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import type { Clock } from '../../../ports/clock.ts';
import { type ConnectionPool, createConnectionPool } from './connection-pool.ts';
import { dateOfResponse } from './response-date.ts';
import { SigningHash } from './signing-hash.ts';

type RequestHandler = DynamoDBClient['config']['requestHandler'];

export type AwsService = 's3' | 'dynamodb' | 'lambda';

export interface ServiceSettings {
  readonly region?: string;
  /** An emulator, or another implementation of the service. Buckets are then addressed by path. */
  readonly endpoint?: string;
  /** Defaults to the SDK's provider chain. */
  readonly credentials?: NonNullable<DynamoDBClientConfig['credentials']>;
}

export interface AwsSettings extends ServiceSettings {
  readonly region: string;
  /** Overrides the other settings for one service. */
  readonly services?: { readonly [Name in AwsService]?: ServiceSettings };
  /** Creates both clients at once, without connecting. */
  readonly isEager?: boolean;
  /** Replaces the pool's direct connections, for a command behind a proxy. */
  readonly requestHandler?: ConnectionPool['agents'];
  /** Intercepts the clients' HTTP requests. */
  readonly wrapHandler?: (handler: RequestHandler) => RequestHandler;
}

export function settingsFor(settings: AwsSettings, service: AwsService): AwsSettings {
  return { ...settings, ...settings.services?.[service] };
}

export interface AwsClients {
  dynamodb(): DynamoDBClient;
  s3(): S3Client;
  /** The `Date` of DynamoDB's latest response, or 0. */
  tableTimeMs(): number;
  /** Those of the account, even if the table has its own. */
  credentials(): ReturnType<DynamoDBClient['config']['credentials']>;
  close(): void;
}

/** Connecting within a region takes milliseconds, so a slower attempt means a dead host. */
const CONNECT_MS_MAX = 1_000;

export function createAwsClients(settings: AwsSettings, clock: Pick<Clock, 'nowMs'>): AwsClients {
  let dynamodb: DynamoDBClient | undefined;
  let s3: S3Client | undefined;
  let tableTimeMs = 0;
  const dynamodbClient = () => {
    if (dynamodb !== undefined) return dynamodb;
    const pool = createConnectionPool(clock);
    const config = clientConfig(settingsFor(settings, 'dynamodb'), pool);
    dynamodb = wrapped(new DynamoDBClient(config), settings);
    dynamodb.middlewareStack.add(pool.middleware);
    dynamodb.middlewareStack.add((next) => async (args) => {
      const result = await next(args);
      tableTimeMs = dateOfResponse(result.response) || tableTimeMs;
      return result;
    });
    return dynamodb;
  };
  const clients: AwsClients = {
    dynamodb: dynamodbClient,
    tableTimeMs: () => tableTimeMs,
    credentials: settings.services?.dynamodb?.credentials
      ? defaultProvider()
      : () => dynamodbClient().config.credentials(),
    s3() {
      if (s3 !== undefined) return s3;
      const pool = createConnectionPool(clock);
      s3 = wrapped(new S3Client(s3Config(settingsFor(settings, 's3'), pool)), settings);
      s3.middlewareStack.add(pool.middleware);
      return s3;
    },
    close() {
      dynamodb?.destroy();
      s3?.destroy();
    },
  };
  if (settings.isEager) for (const create of [clients.dynamodb, clients.s3]) create();
  return clients;
}

function clientConfig(
  { region, endpoint, credentials, requestHandler }: AwsSettings,
  { agents }: ConnectionPool,
) {
  return {
    region,
    maxAttempts: 1,
    sha256: SigningHash,
    requestHandler: requestHandler ?? { connectionTimeout: CONNECT_MS_MAX, ...agents },
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(credentials === undefined ? {} : { credentials }),
  };
}

function s3Config(settings: AwsSettings, pool: ConnectionPool) {
  return {
    ...clientConfig(settings, pool),
    forcePathStyle: settings.endpoint !== undefined,
    // Puts request their CRC-32 explicitly. Reads need none: every stored block has its own.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // From 2 MiB the SDK would send `Expect: 100-continue` on a new connection for each put.
    expectContinueHeader: false,
  } as const;
}

function wrapped<Client extends { readonly config: { requestHandler: RequestHandler } }>(
  client: Client,
  { wrapHandler }: AwsSettings,
): Client {
  if (wrapHandler !== undefined) {
    client.config.requestHandler = wrapHandler(client.config.requestHandler);
  }
  return client;
}
