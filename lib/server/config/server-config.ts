/** Parses and validates the server's settings. A flag overrides its environment variable. */

import * as z from 'zod';
import { DIALECTS, type Dialect } from '../../core/amqp/dialect.ts';
import {
  LARGE_BODY_BYTES_MAX,
  MESSAGE_BYTES_MAX,
  RABBITMQ_BODY_BYTES_MAX,
} from '../../core/log/limits.ts';
import { parseDuration } from '../../core/values/duration.ts';
import type { AccessConfig, UsersConfig } from './access-config.ts';
import { AccessConfigError, parseAccessConfig, parseOrigins, vhostOf } from './access-config.ts';
import { type PushConfig, parsePushConfig } from './push-config.ts';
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
  readonly amqpDialect?: Dialect;
  /** Raises the size limit of AMQP messages to queues (SPEC AM19). */
  readonly amqpBodyBytesMax?: number;
  /** MQTT is off unless this is set (SPEC MT1). */
  readonly mqttPort?: number;
  readonly mqttExpiryMs?: number;
  /** The stream protocol is off unless this is set (SPEC RS1). */
  readonly streamPort?: number;
  readonly streamAddress?: { readonly host: string; readonly port: number | undefined };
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
  readonly users?: UsersConfig;
  /** This deployment's name in scopes, and an AMQP vhost besides `/`. */
  readonly vhost: string;
  /** Paths of PEM files. */
  readonly tls?: { readonly cert: string; readonly key: string };
  /** Requests per second per client (SPEC A10). */
  readonly rateLimit?: number;
  readonly push: PushConfig;
}

const PORT_DEFAULT = '4600';
const HOST_DEFAULT = '127.0.0.1';
const LOOPBACK = new Set(['127.0.0.1', '::1', 'localhost']);

const portSchema = z
  .string()
  .regex(/^[0-9]{1,5}$/, 'must be a number from 0 to 65535 (0 takes a free one)')
  .transform(Number)
  .refine((port) => port <= 65_535, 'must be a number from 0 to 65535 (0 takes a free one)');

const SIZE_SYNTAX = /^([0-9]{1,9}) ?(?:([km])i?)?b?$/i;
const SIZE_RULE = 'must be from 1MiB to 32MiB, such as 16MiB or 16777216';

const messageSizeSchema = z
  .string()
  .transform((text) => {
    const [, count, unit = ''] = SIZE_SYNTAX.exec(text) ?? [];
    return Number(count) * 1024 ** ['', 'k', 'm'].indexOf(unit.toLowerCase());
  })
  .refine((bytes) => bytes >= MESSAGE_BYTES_MAX && bytes <= LARGE_BODY_BYTES_MAX, SIZE_RULE);

const expirySchema = z
  .string()
  .transform((text) => {
    const parsed = parseDuration(text);
    return parsed.kind === 'ok' ? parsed.ms : 0;
  })
  .refine((ms) => ms >= 1_000, 'must be a duration of at least 1s, such as 12h or 7D');

const ADDRESS_SYNTAX = /^(?:([\w.-]{1,253})|\[([0-9a-f:.]{2,45})\])(?::([1-9][0-9]{0,4}))?$/i;

const addressSchema = z
  .string()
  .transform((text) => {
    const [, name, ipv6, port] = ADDRESS_SYNTAX.exec(text) ?? [];
    return { host: name ?? ipv6 ?? '', port: port === undefined ? undefined : Number(port) };
  })
  .refine(
    ({ host, port = 0 }) => host !== '' && port <= 65_535,
    'must be HOST or HOST:PORT, such as events.example.com:5552 or [::1]:5552',
  );

const schema = z.object({
  port: portSchema,
  'amqp-port': portSchema.optional(),
  'amqp-dialect': z.enum(DIALECTS, `must be ${DIALECTS.join(' or ')}`).optional(),
  'amqp-max-message-size': messageSizeSchema.optional(),
  'mqtt-port': portSchema.optional(),
  'mqtt-session-expiry': expirySchema.optional(),
  'stream-port': portSchema.optional(),
  'stream-advertise': addressSchema.optional(),
  host: z.string().min(1, 'must be an address to listen on'),
  insecure: z.boolean(),
});

export type ParsedConfig =
  | { readonly kind: 'ok'; readonly config: ServerConfig }
  | { readonly kind: 'reject'; readonly reason: string };

export function parseConfig(source: SettingSource): ParsedConfig {
  const { flags, environment } = source;
  const optional = (flag: string) =>
    flags[flag] ?? (environment[`VARVE_${flag.toUpperCase().replaceAll('-', '_')}`] || undefined);
  const result = schema.safeParse({
    port: flags['port'] ?? environment['VARVE_PORT'] ?? PORT_DEFAULT,
    'amqp-port': optional('amqp-port'),
    'amqp-dialect': optional('amqp-dialect'),
    'amqp-max-message-size': optional('amqp-max-message-size'),
    'mqtt-port': optional('mqtt-port'),
    'mqtt-session-expiry': optional('mqtt-session-expiry'),
    'stream-port': optional('stream-port'),
    'stream-advertise': optional('stream-advertise'),
    host: flags['host'] ?? environment['VARVE_HOST'] ?? HOST_DEFAULT,
    insecure: flags['insecure'] ?? false,
  });
  if (!result.success) {
    const issue = result.error.issues[0];
    return { kind: 'reject', reason: `--${issue?.path.join('.')} ${issue?.message}` };
  }
  const { port, host, insecure } = result.data;
  const security = parseSecurity(source);
  if (security.kind === 'reject') return security;
  const isOpen = !security.config.access && !security.config.users;
  if (!insecure && isOpen && !LOOPBACK.has(host)) {
    return {
      kind: 'reject',
      reason: `--host ${host} would serve a log without authentication beyond this machine; use 127.0.0.1, configure --users or VARVE_JWT_ISSUER, or add --insecure to allow this`,
    };
  }
  // Only local programs can set a target then, and they reach loopback themselves (SPEC PU4).
  const allowsLoopback = isOpen && LOOPBACK.has(host);
  const push = parsePushConfig(source, { runsOn: 'server', allowsLoopback });
  if (push.kind === 'reject') return push;
  const parts = parseOptions(source);
  return parts.kind === 'reject'
    ? parts
    : {
        kind: 'ok',
        config: {
          port,
          host,
          insecure,
          ...gatewaySettings(result.data),
          ...security.config,
          ...parts.config,
          push: push.config,
        },
      };
}

function gatewaySettings({
  'mqtt-port': mqttPort,
  'mqtt-session-expiry': mqttExpiryMs,
  'stream-port': streamPort,
  'stream-advertise': streamAddress,
  'amqp-port': amqpPort,
  'amqp-dialect': amqpDialect,
  'amqp-max-message-size': size = amqpDialect === 'rabbitmq' ? RABBITMQ_BODY_BYTES_MAX : undefined,
}: z.infer<typeof schema>): Partial<ServerConfig> {
  return {
    ...(amqpPort !== undefined && { amqpPort }),
    ...(amqpDialect && { amqpDialect }),
    ...(size && { amqpBodyBytesMax: size }),
    ...(mqttPort !== undefined && { mqttPort }),
    ...(mqttExpiryMs && { mqttExpiryMs }),
    ...(streamPort !== undefined && { streamPort }),
    ...(streamAddress && { streamAddress }),
  };
}

type ParsedOptions = Pick<ServerConfig, 'store' | 'lingerMs' | 'maintainEveryMs'>;

function parseOptions(
  source: SettingSource,
):
  | { readonly kind: 'ok'; readonly config: ParsedOptions }
  | { readonly kind: 'reject'; reason: string } {
  const stored = parseStore(source);
  if (stored.kind === 'reject') return stored;
  const linger = parseLinger(source, stored.store.kind);
  if (linger.kind === 'reject') return linger;

  const maintain = parseMaintainEvery(source, stored.store.kind);
  if (maintain.kind === 'reject') return maintain;

  const times = { lingerMs: linger.ms, maintainEveryMs: maintain.ms };
  return { kind: 'ok', config: { store: stored.store, ...times } };
}

type AccessSettings = Pick<ServerConfig, 'access' | 'users' | 'vhost' | 'corsOrigins'>;

function parseSecurity(source: SettingSource):
  | {
      readonly kind: 'ok';
      readonly config: AccessSettings & Pick<ServerConfig, 'tls' | 'rateLimit'>;
    }
  | { readonly kind: 'reject'; readonly reason: string } {
  const { flags, environment } = source;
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
    return {
      kind: 'ok',
      config: {
        ...parseAccess(source),
        ...(cert && { tls: { cert: String(cert), key: String(key) } }),
        ...(rate && { rateLimit: Number(rate) }),
      },
    };
  } catch (error) {
    if (error instanceof AccessConfigError) return { kind: 'reject', reason: error.message };
    throw error;
  }
}

function parseAccess({ flags, environment }: SettingSource): AccessSettings {
  const [access, vhost] = [parseAccessConfig(environment), vhostOf(environment)];
  const users = flags['users'] ?? (environment['VARVE_USERS'] || undefined);
  if (users === '') throw new AccessConfigError('--users must be the path of a users file');
  const lists = flags['cors-origin'] ?? (environment['VARVE_CORS_ORIGINS'] || []);
  const corsOrigins = parseOrigins([lists].flat().map(String), '--cors-origin');
  if (corsOrigins.includes('*') && flags['insecure'] !== true && !access) {
    throw new AccessConfigError(
      users
        ? '--cors-origin * does not apply to requests with a password; list the origins'
        : '--cors-origin * would let every web page read and change the log; list the origins, or add --insecure to allow this',
    );
  }
  return {
    vhost,
    corsOrigins,
    ...(access && { access }),
    ...(users && { users: { path: String(users), vhost } }),
  };
}
