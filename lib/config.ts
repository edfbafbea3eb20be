/** Parses and validates the server's settings. A flag overrides its environment variable. */

import * as z from 'zod';
import type { AccessConfig } from './access-config.ts';
import { AccessConfigError, parseAccessConfig } from './access-config.ts';
import {
  parseLinger,
  parseMaintainEvery,
  parseStore,
  type SettingSource,
  type StoreConfig,
} from './store-config.ts';

export interface ServerConfig {
  readonly port: number;
  /** AMQP is off unless this is set (SPEC AM1). */
  readonly amqpPort?: number;
  readonly host: string;
  readonly store: StoreConfig;
  /** How long the first publish waits for others to share its commit (SPEC P1). */
  readonly lingerMs: number;
  /** Interval between maintenance runs: retention by age, packing and removal (SPEC T5). */
  readonly maintainEveryMs: number;
  /** Allows non-loopback addresses and any Host or Origin (SPEC A6). */
  readonly insecure: boolean;
  /** Allowed browser origins, or a single `*` (SPEC A6). */
  readonly corsOrigins: readonly string[];
  readonly access?: AccessConfig;
  /** Paths of PEM files. */
  readonly tls?: { readonly cert: string; readonly key: string };
  /** Requests per second per client (SPEC A10). */
  readonly rateLimit?: number;
}

const PORT_DEFAULT = '4600';
const HOST_DEFAULT = '127.0.0.1';
const LOOPBACK = new Set(['127.0.0.1', '::1', 'localhost']);

const portSchema = z
  .string()
  .regex(/^[0-9]{1,5}$/, 'must be a number from 0 to 65535 (0 takes a free one)')
  .transform(Number)
  .refine((port) => port <= 65_535, 'must be a number from 0 to 65535 (0 takes a free one)');

const schema = z.object({
  port: portSchema,
  'amqp-port': portSchema.optional(),
  host: z.string().min(1, 'must be an address to listen on'),
  insecure: z.boolean(),
});

/** Returns an error message, with a suggested correction, if `text` is not an origin. */
function originError(text: string): string | undefined {
  if (text === '*') return undefined;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const isWeb = url !== undefined && /^https?:$/.test(url.protocol);
  if (isWeb && url.origin === text) return undefined;
  const hint = isWeb ? url.origin : 'https://app.example';
  return `${JSON.stringify(text)} is not an origin; use only the scheme, host and port, as in ${hint}`;
}

type ParsedOrigins =
  | { readonly kind: 'ok'; readonly origins: readonly string[] }
  | { readonly kind: 'reject'; readonly reason: string };

function parseOrigins({ flags, environment }: SettingSource): ParsedOrigins {
  const specified = flags['cors-origin'] ?? (environment['VARVE_CORS_ORIGINS'] || []);
  const origins = [specified].flat().flatMap((list) =>
    String(list)
      .split(',')
      .map((part) => part.trim()),
  );
  const reason = origins.map(originError).find((failure) => failure !== undefined);
  if (reason !== undefined) return { kind: 'reject', reason: `--cors-origin ${reason}` };
  if (!origins.includes('*')) return { kind: 'ok', origins };
  if (origins.length > 1) {
    return { kind: 'reject', reason: '--cors-origin * cannot be combined with other origins' };
  }
  if (flags['insecure'] === true || parseAccessConfig(environment)) return { kind: 'ok', origins };
  return {
    kind: 'reject',
    reason:
      '--cors-origin * would let every web page read and change the log; list the origins, or add --insecure to allow this',
  };
}

export type ParsedConfig =
  | { readonly kind: 'ok'; readonly config: ServerConfig }
  | { readonly kind: 'reject'; readonly reason: string };

export function parseConfig(source: SettingSource): ParsedConfig {
  const { flags, environment } = source;
  const result = schema.safeParse({
    port: flags['port'] ?? environment['VARVE_PORT'] ?? PORT_DEFAULT,
    'amqp-port': flags['amqp-port'] ?? (environment['VARVE_AMQP_PORT'] || undefined),
    host: flags['host'] ?? environment['VARVE_HOST'] ?? HOST_DEFAULT,
    insecure: flags['insecure'] ?? false,
  });
  if (!result.success) {
    const issue = result.error.issues[0];
    return { kind: 'reject', reason: `--${issue?.path.join('.')} ${issue?.message}` };
  }
  const { port, host, insecure, 'amqp-port': amqpPort } = result.data;
  const security = parseSecurity(source);
  if (security.kind === 'reject') return security;
  if (!insecure && !security.config.access && !LOOPBACK.has(host)) {
    return {
      kind: 'reject',
      reason: `--host ${host} would serve a log without authentication beyond this machine; use 127.0.0.1, configure tokens with VARVE_JWT_ISSUER, or add --insecure to allow this`,
    };
  }
  const parts = parseOptions(source);
  return parts.kind === 'reject'
    ? parts
    : {
        kind: 'ok',
        config: {
          port,
          host,
          insecure,
          ...(amqpPort !== undefined && { amqpPort }),
          ...security.config,
          ...parts.config,
        },
      };
}

type ParsedOptions = Pick<ServerConfig, 'corsOrigins' | 'store' | 'lingerMs' | 'maintainEveryMs'>;

function parseOptions(
  source: SettingSource,
):
  | { readonly kind: 'ok'; readonly config: ParsedOptions }
  | { readonly kind: 'reject'; reason: string } {
  const parsed = parseOrigins(source);
  if (parsed.kind === 'reject') return parsed;
  const stored = parseStore(source);
  if (stored.kind === 'reject') return stored;
  const linger = parseLinger(source, stored.store.kind);
  if (linger.kind === 'reject') return linger;

  const maintain = parseMaintainEvery(source, stored.store.kind);
  if (maintain.kind === 'reject') return maintain;

  const { origins: corsOrigins } = parsed;
  const times = { lingerMs: linger.ms, maintainEveryMs: maintain.ms };
  return { kind: 'ok', config: { corsOrigins, store: stored.store, ...times } };
}

function parseSecurity({
  flags,
  environment,
}: SettingSource):
  | { readonly kind: 'ok'; readonly config: Pick<ServerConfig, 'access' | 'tls' | 'rateLimit'> }
  | { readonly kind: 'reject'; readonly reason: string } {
  const cert = flags['tls-cert'] ?? environment['VARVE_TLS_CERT'];
  const key = flags['tls-key'] ?? environment['VARVE_TLS_KEY'];
  if (!cert !== !key)
    return { kind: 'reject', reason: '--tls-cert and --tls-key must be used together' };
  const rate = flags['rate-limit'] ?? environment['VARVE_RATE_LIMIT'];
  if (rate && !/^[1-9][0-9]{0,8}$/.test(String(rate))) {
    return {
      kind: 'reject',
      reason: '--rate-limit must be a positive integer of requests per second',
    };
  }
  try {
    const access = parseAccessConfig(environment);
    return {
      kind: 'ok',
      config: {
        ...(access && { access }),
        ...(cert && { tls: { cert: String(cert), key: String(key) } }),
        ...(rate && { rateLimit: Number(rate) }),
      },
    };
  } catch (error) {
    if (error instanceof AccessConfigError) return { kind: 'reject', reason: error.message };
    throw error;
  }
}
