/** Store settings: a local folder, or an S3 bucket and a DynamoDB table. */
import { type AutoExpress, parseAutoExpress } from '../../core/log/auto-express-setting.ts';
import { parseDuration } from '../../core/values/duration.ts';
import { type Endpoints, parseEndpoints } from './service-config.ts';

export type StoreConfig =
  | {
      readonly kind: 'embedded';
      /** The data folder. */
      readonly data: string;
    }
  | (Endpoints & {
      readonly kind: 'aws';
      readonly bucket: string;
      readonly table: string;
      readonly region: string;
      /** Runs push runners in this Lambda function instead of the server. */
      readonly pushFunction?: string;
      readonly autoExpress?: AutoExpress;
      /** Creates the bucket and the table if they are missing. */
      readonly createStore?: boolean;
    });

export interface SettingSource {
  /** Arguments by name, without their dashes. */
  readonly flags: {
    readonly [name: string]: string | boolean | readonly (string | boolean)[] | undefined;
  };
  readonly environment: { readonly [name: string]: string | undefined };
}

interface Rejected {
  readonly kind: 'reject';
  readonly reason: string;
}

const DATA_DEFAULT = '.varve';
/** Lingering gains nothing over a local fsync, but a commit to S3 takes at least 65 ms. */
const LINGER_DEFAULT = { embedded: '0ms', aws: '20ms' };
/** An idle run is free locally. On AWS it is billed, and a scheduled function also runs maintenance. */
const MAINTAIN_EVERY_DEFAULT = { embedded: '10s', aws: '60s' };
const MAINTAIN_EVERY_MS_MIN = 100;
/** A longer linger would dominate publish latency. */
const LINGER_MS_MAX = 1_000;

export function parseStore(
  source: SettingSource,
): { readonly kind: 'ok'; readonly store: StoreConfig } | Rejected {
  const kind = setting(source, 'store') ?? 'embedded';
  if (kind === 'aws') return parseAws(source);
  if (kind !== 'embedded') return reject(`--store must be embedded or aws, not ${show(kind)}`);

  const data = setting(source, 'data') ?? DATA_DEFAULT;
  if (data === '') return reject('--data must be a folder');
  return { kind: 'ok', store: { kind, data } };
}

/** Whether a server with these settings needs a region and credentials. */
export function usesAws(source: SettingSource): boolean {
  const functions = source.flags['push-functions'] ?? source.environment['VARVE_PUSH_FUNCTIONS'];
  return setting(source, 'store') === 'aws' || Boolean(functions);
}

function parseAws(source: SettingSource) {
  const { AWS_REGION: region } = source.environment;
  const [bucket, table] = [setting(source, 'bucket'), setting(source, 'table')];
  if (!bucket) return reject('--store aws needs --bucket: the S3 bucket of the stage');
  if (!table) return reject('--store aws needs --table: the DynamoDB table of the stage');
  if (!region) return reject('--store aws needs AWS_REGION, or a profile with a region');
  const endpoints = parseEndpoints(source.environment);
  if (typeof endpoints === 'string') return reject(endpoints);
  const pushFunction = source.environment['VARVE_PUSH_FUNCTION'];
  const auto = parseAutoExpress(
    'VARVE_AUTO_EXPRESS',
    source.environment['VARVE_AUTO_EXPRESS'] || 'true',
  );
  if (auto.kind === 'reject') return auto;
  const optional = {
    ...endpoints,
    ...(auto.value !== true && { autoExpress: auto.value }),
    ...(pushFunction && { pushFunction }),
  };
  const store = { kind: 'aws' as const, bucket, table, region, ...optional };
  const createStore = source.flags['create-store'] === true;
  return { kind: 'ok' as const, store: { ...store, ...(createStore && { createStore }) } };
}

export function parseLinger(
  source: SettingSource,
  kind: StoreConfig['kind'],
): { readonly kind: 'ok'; readonly ms: number } | Rejected {
  const parsed = parseDuration(setting(source, 'linger') ?? LINGER_DEFAULT[kind]);
  if (parsed.kind === 'reject') return reject(`--linger: ${parsed.reason}`);
  if (parsed.ms <= LINGER_MS_MAX) return parsed;
  return reject(`--linger must be at most ${LINGER_MS_MAX}ms, not ${parsed.ms}ms`);
}

export function parseMaintainEvery(
  source: SettingSource,
  kind: StoreConfig['kind'],
): { readonly kind: 'ok'; readonly ms: number } | Rejected {
  const parsed = parseDuration(setting(source, 'maintain-every') ?? MAINTAIN_EVERY_DEFAULT[kind]);
  if (parsed.kind === 'reject') return reject(`--maintain-every: ${parsed.reason}`);
  if (parsed.ms >= MAINTAIN_EVERY_MS_MIN) return parsed;
  return reject(`--maintain-every must be at least ${MAINTAIN_EVERY_MS_MIN}ms, not ${parsed.ms}ms`);
}

/** A flag overrides its environment variable. */
function setting({ flags, environment }: SettingSource, name: string): string | undefined {
  const flag = flags[name];
  return typeof flag === 'string'
    ? flag
    : environment[`VARVE_${name.toUpperCase().replaceAll('-', '_')}`];
}

function show(text: string): string {
  return JSON.stringify(text);
}

function reject(reason: string): Rejected {
  return { kind: 'reject', reason };
}
