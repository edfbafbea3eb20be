/** Exchange names, ids, types and settings. Exchanges and streams have separate namespaces (SPEC X1, X9, X10). */
import type { Dialect } from '../amqp/dialect.ts';
import { assert } from '../assert.ts';
import type { Deduplication } from '../log/deduplication.ts';
import { type ParsedName, parseName } from '../log/ids.ts';
import type { AppliedPolicy } from '../policies/applied-policy.ts';
import { quote } from '../quote.ts';

export type ExchangeName = string & { readonly brand: 'ExchangeName' };
/** Identifies one incarnation of a name: 128 bits as 32 lower-case hex digits. */
export type ExchangeId = string & { readonly brand: 'ExchangeId' };

/** The path name of the default exchange (SPEC X5), which is reserved (SPEC P9). */
export const DEFAULT_EXCHANGE = 'amq.default';

export const EXCHANGE_TYPES = [
  'direct',
  'fanout',
  'topic',
  'headers',
  'x-consistent-hash',
] as const;

export type ExchangeType = (typeof EXCHANGE_TYPES)[number];

/** The type of a delayed exchange, which routes according to `delayed_type` (SPEC L1). */
export const DELAYED_TYPE = 'x-delayed-message' as const;

export type HeadersMatch = 'all' | 'any';

export const HASH_PROPERTIES = ['message_id', 'correlation_id', 'timestamp'] as const;

export interface ExchangeSettings {
  readonly type: ExchangeType;
  /** Receives messages that match no binding. It need not exist (SPEC X3). */
  readonly alternateExchange?: ExchangeName;
  /** Takes messages from other exchanges only (SPEC X9). */
  readonly internal: boolean;
  /** Deletes the exchange when its last binding is removed (SPEC X9). */
  readonly autoDelete: boolean;
  /** Set on a delayed exchange. Records whether the type or the `delayed` flag declared it (SPEC L1). */
  readonly delayed?: 'type' | 'setting';
  /** The default `x-match` for the bindings of a headers exchange (SPEC X1). */
  readonly match?: HeadersMatch;
  /** The header that a consistent hash exchange hashes instead of the routing key (SPEC X1). */
  readonly hashOn?: string;
  /** The property that it hashes instead. */
  readonly hashProperty?: (typeof HASH_PROPERTIES)[number];
  /** A headers or consistent hash exchange with a dialect follows the brokers' rules (SPEC X12). */
  readonly dialect?: Dialect;
  /** A direct exchange also routes to the partitions of the super stream that has its name (SPEC SS7). */
  readonly routesToSuperStream?: true;
  /** Messages with a cached value are not routed again (SPEC M1). */
  readonly deduplication?: Deduplication;
  /** Set once a policy has applied, even if it no longer does. The fields above are then the effective values. */
  readonly policy?: AppliedPolicy;
  readonly declared?: ExchangeSettings;
}

/** Whether the brokers' rules differ from those of an exchange of this type without a dialect. */
export function takesDialect(type: ExchangeType): boolean {
  return type === 'headers' || type === 'x-consistent-hash';
}

export function withExchangePolicy(
  settings: ExchangeSettings,
  policy: AppliedPolicy | undefined,
): ExchangeSettings {
  if (policy === undefined) return settings;
  const { declared = settings } = settings;
  const alternateExchange = policy['alternate_exchange']?.value as ExchangeName | undefined;
  return {
    ...(alternateExchange && { alternateExchange }),
    ...(policy['delayed_message']?.value === true && { delayed: 'setting' }),
    ...declared,
    policy,
    declared,
  };
}

/** The scope outlives a policy, because messages that it delayed are still released (SPEC L9). */
export function hasDelayScope({ delayed, policy }: ExchangeSettings): boolean {
  return delayed !== undefined || policy !== undefined;
}

/** AMQP clients expect these to exist, so they are created on first use (SPEC AM6). */
export const STANDARD_EXCHANGES: ReadonlyMap<string, ExchangeType> = new Map([
  ['amq.direct', 'direct'],
  ['amq.fanout', 'fanout'],
  ['amq.topic', 'topic'],
  ['amq.headers', 'headers'],
  ['amq.match', 'headers'],
]);

export function parseExchangeName(text: string): ParsedName<ExchangeName> {
  if (STANDARD_EXCHANGES.has(text)) return { kind: 'ok', name: text as ExchangeName };
  const parsed = parseName(text);
  return parsed.kind === 'ok' ? { kind: 'ok', name: parsed.name as ExchangeName } : parsed;
}

/** For generated or stored ids, not client input. Throws AssertionFailed if the id is malformed. */
export function exchangeId(text: string): ExchangeId {
  assert(
    /^[0-9a-f]{32}$/.test(text),
    () => `an exchange id must be 32 lower-case hex digits, not ${quote(text)}`,
  );
  return text as ExchangeId;
}
