/** Accepts options in the HTTP API's spelling, and refuses those that would be ignored or misread. */
import { asFields } from '../../wire/fields.ts';
import { type ClientError, invalid } from './client-error.ts';
import { isContextField } from './handler-context.ts';
import { withWholeTimes } from './whole-times.ts';

export type Warn = (message: string, error?: unknown) => void;

export const warnOnConsole: Warn = (message, error) => {
  // biome-ignore lint/suspicious/noConsole: the only log that every runtime has.
  console.warn('varve: %s', message, ...(error === undefined ? [] : [error]));
};

/** Bounds memory and noise if a program passes data where options belong. */
const WARNINGS_MAX = 100;
const warned = new WeakMap<Warn, Set<string>>();

/** Messages with the same `cause` count as one. */
export function warnOnce(warn: Warn, message: string, cause = message): void {
  const causes = warned.get(warn) ?? new Set();
  if (causes.has(cause) || causes.size >= WARNINGS_MAX) return;
  warned.set(warn, causes.add(cause));
  warn(message);
}

/** The paths inside the filter of a read, a group, or a group's definition. */
const IN_FILTER = /^(?:definitions\.)?(?:groups\.\d+\.)?filter\./;

/**
 * JSON turns `Infinity` and `NaN` into null, which the service takes for a default or for no limit. It also loses
 * `undefined`, which changes the meaning of a filter (SPEC F12).
 */
export function requireJsonSafe(fields: object): void {
  const paths = new Map([[fields, '']]);
  for (const [parent, path] of paths) {
    for (const [name, value] of Object.entries(asFields(parent))) {
      const field = path + name;
      if (typeof value === 'object' && value !== null && !paths.has(value))
        paths.set(value, `${field}.`);
      if (value === undefined && IN_FILTER.test(path)) throw undefinedSelector(field);
      if (typeof value === 'number' && !Number.isFinite(value))
        throw invalid(field, `${field} is ${value}; pass a finite number, or leave it out`);
    }
  }
}

function undefinedSelector(field: string, value?: null): ClientError {
  return invalid(
    field,
    `${field} is ${value}, which would select unintended messages; pass a value, or leave it out`,
  );
}

/** A missing tenant must not select every tenant's messages. */
function requireDefinedKey(options: object): void {
  const key: unknown = Reflect.get(options, 'key');
  if (key === null || (key === undefined && Object.hasOwn(options, 'key')))
    throw undefinedSelector('key', key);
}

/** Options that are encoded as JSON apart from a request's settings. */
const JSON_OPTIONS = new Set(['filter', 'headers', 'properties']);

/** `Infinity` is meaningful for an option that the client evaluates itself, such as `attempts`. */
export function checkNumbers(name: string, value: unknown): void {
  if (Number.isNaN(value) || JSON_OPTIONS.has(name)) requireJsonSafe({ [name]: value });
}

/** Input that the service accepted, but that probably does not do what the caller meant (SPEC IN20). */
export interface Warning {
  readonly code: string;
  readonly field: string;
  readonly message: string;
}

export function warningsOf(response: unknown): readonly Warning[] {
  const { warnings }: { warnings?: unknown } = asFields(response);
  return Array.isArray(warnings) ? warnings.filter(Boolean) : [];
}

/** The warnings of a read whose format has no field for them. */
export function headerWarnings(headers: Headers): readonly Warning[] {
  try {
    return warningsOf({ warnings: JSON.parse(headers.get('varve-warnings') ?? '[]') });
  } catch {
    return [];
  }
}

/** JavaScript callers have no type check. */
export function requireObject<Value>(value: Value, field: string, example: string): Value {
  if (typeof value === 'object' && value !== null) return value;
  throw invalid(field, `${field} must be an object, as in ${example}`);
}

/** A default parameter replaces only undefined. */
export function rejectNull<Options>(options: Options): Options {
  if (options !== null) return options;
  throw invalid('options', 'options must be an object or omitted, not null');
}

type Normalize = <Options extends object>(options: Options) => Options;

/** `names` is space-separated. `name=alias` adds an HTTP name that is not simply its snake case. */
function spellingsOf(names: string): ReadonlyMap<string, string> {
  const spellings = new Map<string, string>();
  for (const entry of names.split(' ')) {
    const [name = '', alias = name] = entry.split('=');
    for (const spelling of [name, snakeCase(name), alias]) spellings.set(spelling, name);
  }
  return spellings;
}

function requireKnown(
  subject: string,
  spellings: ReadonlyMap<string, string>,
  options: object,
): void {
  for (const [key, value] of Object.entries(asFields(options))) {
    const isUnknown = !spellings.has(key) && value !== undefined;
    if (!isUnknown || isContextField(options, key)) continue;
    const valid = [...new Set(spellings.values())].join(', ');
    throw invalid(key, `unknown ${subject} option ${JSON.stringify(key)}; valid options: ${valid}`);
  }
}

/** An `example` marks the object as required. */
function accepting(subject: string, names: string, example?: string): Normalize {
  const spellings = spellingsOf(names);
  return (options) => {
    let result = example ? requireObject(options, subject, example) : rejectNull(options);
    // The caller names the option that a name in place of the options lacks.
    if (typeof options !== 'object') return options;
    requireKnown(subject, spellings, options);
    for (const key of Object.keys(asFields(options))) {
      const name = spellings.get(key) ?? key;
      const value: unknown = Reflect.get(options, key);
      checkNumbers(key, value);
      if (name !== key && Reflect.get(options, name) === undefined)
        result = { ...result, [name]: converted(name, value) };
    }
    return result;
  };
}

/** For options whose `key` selects messages. */
function selecting(subject: string, names: string): Normalize {
  const accept = accepting(subject, names);
  return (options) => {
    requireDefinedKey(asFields(options));
    return accept(options);
  };
}

/** The API's `on_gap` is a word, and the client's is a callback. */
function converted(name: string, value: unknown): unknown {
  if (name !== 'onGap' || typeof value !== 'string') return value;
  return value === 'continue' ? () => {} : undefined;
}

const PAGES =
  'stream key filter match matchUnfiltered fromDefault onGap pageBytes=max_bytes signal';
const START = `${PAGES} from consumer commit generation track onFuture ifStreamId sourceId newest`;
const MEMBER = 'member max lease onLost onGap signal';
const BATCH =
  'publisher firstId=publishing_id epoch copied keepDuplicates skipThrough idempotencyKey keepFirst signal';

const NACK = 'delay retryAfter pauseKey terminal reason errorType';
const NACK_SPELLINGS = spellingsOf(NACK);

/** The values often come from a response, and an unusable one makes the nack a plain failure instead. */
export function requireKnownNack(options: object): void {
  requireKnown('Nack', NACK_SPELLINGS, options);
}

export const normalize = {
  connect: accepting(
    'connect',
    'url token username password headers fetch transport polling retry onRetry onWarning timeoutMs timer random',
  ),
  retry: accepting('retry', 'attempts firstMs maxMs'),
  polling: accepting('polling', 'mode maxIntervalMs'),
  publisher: accepting(
    'publisher',
    'stream superStream name=publisher epoch firstId=publishing_id fencingToken create keepFirst lingerMs maxBatch bufferBytes requestsInFlight schema',
  ),
  message: accepting(
    'message',
    'json text body base64 contentType key routingKey headers properties publishingId idempotencyKey delay delayMs deliverAt',
    "{ text: 'hello' } or { json: value }",
  ),
  routedBatch: accepting('publish', BATCH),
  exchangeBatch: accepting('publish', `${BATCH} mandatory`),
  streamBatch: accepting('publish', `${BATCH} expectedOffset fencingToken create`),
  read: selecting('read', `${START} limit until before`),
  follow: selecting('follow', START),
  consumer: accepting('consumer', 'stream name=consumer'),
  consume: selecting('consume', `${PAGES} name=consumer pageMessages=limit stopWhenIdle onFuture`),
  group: accepting('group', 'stream superStream name=group schema'),
  stream: accepting('stream', 'schema'),
  queue: accepting('queue', 'schema'),
  claims: accepting('claims', `${MEMBER} keepsOrder`),
  work: accepting('work', `${MEMBER} concurrency onFailure timeout stopAfter stopWhenIdle`),
  receive: accepting(
    'receive',
    'member max waitSeconds=wait lease requestId onGap signal keepsOrder',
  ),
  nack: accepting('nack', NACK),
  handler: accepting('handler', 'concurrency onFailure maxHops'),
  webhook: accepting('webhook', 'secret concurrency onFailure', '{ secret: process.env.SECRET }'),
};

/** Settings whose own fields are options. Other nested objects, such as filters, are user data. */
const NESTED = new Set(['deduplication']);

/** Converts names to the API's spelling. The server rejects names that it does not know. */
export function apiNames(options: object): { [name: string]: unknown } {
  return Object.fromEntries(
    Object.entries(rejectNull(options))
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => [
        snakeCase(name),
        NESTED.has(name) && typeof value === 'object' && value ? apiNames(value) : value,
      ]),
  );
}

/** Also converts times to whole milliseconds. */
export function apiFields(options: object): { [name: string]: unknown } {
  return Object.fromEntries(
    Object.entries(apiNames(options)).map(([name, value]) => [name, withWholeTimes(name, value)]),
  );
}

function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
