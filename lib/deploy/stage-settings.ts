/** The settings of a stage, and their parser. Commands, CDK and the functions all use it (SPEC DR14). */

import { MEMORY_MB_MAX, MEMORY_MB_MIN } from '../core/function-memory.ts';
import { AUTO_EXPRESS_VALUES } from '../core/log/auto-express-setting.ts';
import { INVOCATIONS_DEFAULT } from '../core/push/invocations.ts';
import { quote } from '../core/quote.ts';
import { PUSH_LIST_FORMS, type PushSetting } from '../protocols/http/push/allowed-targets.ts';
import {
  type AccessConfig,
  AccessConfigError,
  openVerifier,
  parseAccessConfig,
  parseOrigins,
} from '../server/config/access-config.ts';
import { createSystemClock } from '../system/system-clock.ts';

/** A setting that the user can correct. */
export class SettingError extends Error {}

interface Setting<Value> {
  readonly default: Value;
  /** Completes "must be". */
  readonly expected: string;
  /** Undefined if the text is invalid. */
  readonly parse: (text: string) => Value | undefined;
  /** The same rule for CloudFormation, which checks the values that override a template's defaults. */
  readonly constraints?: Readonly<Record<string, unknown>>;
  /** Set if the setting is a parameter of the template. */
  readonly description?: string;
}

function oneOf<Value>(byDefault: Value, values: readonly Value[]): Setting<Value> {
  return {
    default: byDefault,
    expected: `${values.slice(0, -1).join(', ')} or ${values.at(-1)}`,
    parse: (text) => values.find((value) => String(value) === text),
    constraints: { AllowedValues: values.map(String) },
  };
}

function toggle(byDefault: boolean): Setting<boolean> {
  return oneOf(byDefault, [true, false]);
}

function count(byDefault: number, min: number, max?: number): Setting<number> {
  const isInRange = (value: number): boolean => value >= min && value <= (max ?? value);
  return {
    default: byDefault,
    expected: `a whole number ${max === undefined ? `of at least ${min}` : `from ${min} to ${max}`}`,
    parse: (text) => (/^[0-9]+$/.test(text) && isInRange(Number(text)) ? Number(text) : undefined),
    constraints: { MinValue: min, MaxValue: max },
  };
}

function matching(byDefault: string, pattern: string, expected: string): Setting<string> {
  return {
    default: byDefault,
    expected,
    parse: (text) => (new RegExp(`^(?:${pattern})$`).test(text) ? text : undefined),
    constraints: { AllowedPattern: pattern },
  };
}

/** `seconds` and `milliseconds` are patterns of the numbers that are allowed with each unit. */
function durationPattern(seconds: string, milliseconds: string): string {
  return `0|(${seconds}) ?(s|secs?|seconds?)|(${milliseconds}) ?(ms|milliseconds?)`;
}

/** The value has commas without spaces, because CloudFormation splits it at those. */
function list(
  expected: string,
  isValid: (entry: string) => boolean,
  lengthMax = Number.POSITIVE_INFINITY,
): Setting<string> {
  return {
    default: '',
    expected,
    parse(text) {
      const entries = text.split(/[,\s]+/).filter(Boolean);
      return entries.length <= lengthMax && entries.every(isValid) ? entries.join() : undefined;
    },
  };
}

function pushList(setting: PushSetting): Setting<string> {
  const { expected, isValid, pattern } = PUSH_LIST_FORMS[setting];
  const constraints = { AllowedPattern: `(${pattern}(,${pattern})*)?` };
  return { ...list(expected, isValid), constraints };
}

function parameter<Value>(description: string, setting: Setting<Value>): Setting<Value> {
  return { ...setting, description };
}

const TEXT: Setting<string> = { default: '', expected: 'text', parse: (text) => text };

/** The periods that CloudWatch Logs accepts. */
const LOG_DAYS = [
  1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922, 3288,
  3653,
];

/** They apply with `url_authorizer: jwt`, and are checked together, by the parser of their variables. */
const TOKEN_SETTINGS = {
  jwt_issuer: TEXT,
  jwt_audience: TEXT,
  jwks_url: TEXT,
  jwks: TEXT,
  jwt_audience_claim: TEXT,
  jwt_algorithms: TEXT,
  jwt_clock_tolerance: TEXT,
  resource_server_id: TEXT,
  scope_prefix: TEXT,
  no_scope_prefix: TEXT,
  additional_scopes_keys: TEXT,
  cors_origins: TEXT,
  vhost: TEXT,
};

const TABLE = {
  memory_mb: parameter(
    'Memory of the API function',
    count(1024, MEMORY_MB_MIN.memory_mb, MEMORY_MB_MAX),
  ),
  // One whole core, because CPU time limits packing.
  maintain_memory_mb: parameter(
    'Memory of maintain and assist',
    count(1769, MEMORY_MB_MIN.maintain_memory_mb, MEMORY_MB_MAX),
  ),
  function_wait_max: parameter(
    'Longest long poll, at most 20s',
    matching(
      '5s',
      durationPattern('1?[0-9]|20', '1?[0-9]{1,4}|20000'),
      'at most 20s, in whole s or ms',
    ),
  ),
  // Many proxies close connections that last longer.
  function_follow_max: parameter(
    'Longest event stream, at most 55s',
    matching(
      '55s',
      durationPattern('[1-4]?[0-9]|5[0-5]', '[1-4]?[0-9]{1,4}|5[0-4][0-9]{3}|55000'),
      'at most 55s, in whole s or ms',
    ),
  ),
  http_api: oneOf('disabled', ['enabled', 'disabled']),
  scoped_api: oneOf('disabled', ['enabled', 'disabled']),
  dashboard: oneOf<boolean | string>(false, [true, false, 'enabled', 'disabled']),
  log_days: parameter('Log retention', oneOf(30, LOG_DAYS)),
  deletion_policy: oneOf('Retain', ['Retain', 'Delete']),
  deletion_protection: parameter('Deletion protection of the table', toggle(true)),
  undelete_days: parameter('How long deleted objects can be restored', count(35, 0)),
  tls_only: parameter('The bucket rejects requests without TLS', toggle(true)),
  schedules: toggle(true),
  insecure: parameter('The API accepts unsigned requests; for emulators only', toggle(false)),
  handler: parameter(
    'Handler of the API',
    oneOf('dist/api.handler', ['dist/api.handler', 'dist/api.buffered']),
  ),
  invoke_mode: parameter(
    'Must suit the handler',
    oneOf('RESPONSE_STREAM', ['RESPONSE_STREAM', 'BUFFERED']),
  ),
  // The older name is only a label, for an emulator that refuses the newer one and still runs Node 26.
  runtime: oneOf('nodejs26.x', ['nodejs26.x', 'nodejs24.x']),
  url_authorizer: oneOf('aws_iam', ['aws_iam', 'jwt']),
  serving_table: parameter("A restored table to use instead of the stage's own", TEXT),
  push_functions: parameter(
    'ARN patterns of the functions that push may call, separated by commas',
    pushList('functions'),
  ),
  push_allow: parameter(
    'Private CIDR ranges that push may call, separated by commas',
    pushList('allow'),
  ),
  push_hosts: parameter(
    'The only hosts that push may call, separated by commas',
    pushList('hosts'),
  ),
  push_invocations: parameter(
    'Limits push and assist; use 2 with a Lambda quota of 10',
    // CloudFormation accepts a fraction as a number, and the functions would not start.
    {
      ...count(INVOCATIONS_DEFAULT, 1, 9999),
      constraints: { Type: 'String', AllowedPattern: '[1-9][0-9]{0,3}' },
    },
  ),
  push_memory_mb: parameter(
    'Memory of push',
    count(512, MEMORY_MB_MIN.push_memory_mb, MEMORY_MB_MAX),
  ),
  auto_express: parameter(
    'Active queues use the table; all adds streams, and needs more write units',
    oneOf(true, AUTO_EXPRESS_VALUES),
  ),
  table_read_units: parameter('Set together with TableWriteUnits', count(0, 0)),
  table_write_units: parameter('Provisioned capacity, or 0 for on demand', count(0, 0)),
  push_backlog_seconds: parameter(
    'Age of an unpushed message that raises an alarm',
    count(900, 60),
  ),
  backlog_metrics: parameter(
    'Streams and queues with CloudWatch metrics, such as orders,jobs-* or *',
    // A boolean would silently match nothing.
    matching(
      '',
      '(?!(true|false)$)[^*,]*[*]?(,[^*,]*[*]?)*',
      "names or prefixes, such as 'orders,jobs-*', or '*' for all",
    ),
  ),
  vpc_subnets: list(
    'up to 16 subnet ids, such as subnet-0a1b2c3d',
    (id) => /^subnet-[0-9a-f]{8,17}$/.test(id),
    16,
  ),
  vpc_security_groups: list(
    'up to 5 group ids, such as sg-0a1b2c3d',
    (id) => /^sg-[0-9a-f]{8,17}$/.test(id),
    5,
  ),
  // An alias cannot be the resource of an IAM statement.
  kms_key: list(
    'up to 10 key ARNs (no aliases)',
    (arn) => /^arn:aws[a-z-]*:kms:[a-z0-9-]+:\d{12}:key\/[\w-]+$/.test(arn),
    10,
  ),
  permissions_boundary: list(
    'one policy ARN',
    (arn) => /^arn:aws[a-z-]*:iam::(?:\d{12}|aws):policy\/\S+$/.test(arn),
    1,
  ),
  upgrade: toggle(true),
  check_layout: toggle(true),
  ...TOKEN_SETTINGS,
};

export type SettingName = keyof typeof TABLE;
export type StageSettings = { readonly [Name in SettingName]: (typeof TABLE)[Name]['default'] };

export const SETTINGS: { readonly [Name in SettingName]: Setting<StageSettings[Name]> } = TABLE;
export const SETTING_NAMES = Object.keys(TABLE) as SettingName[];
export const TOKEN_SETTING_NAMES = Object.keys(TOKEN_SETTINGS) as (keyof typeof TOKEN_SETTINGS)[];

export const DEFAULT_SETTINGS = Object.fromEntries(
  SETTING_NAMES.map((name) => [name, SETTINGS[name].default]),
) as StageSettings;

/** For a LocalStack-compatible emulator, which cannot stream responses. */
export const EMULATOR_SETTINGS: Partial<StageSettings> = {
  memory_mb: 512,
  log_days: 1,
  deletion_policy: 'Delete',
  deletion_protection: false,
  undelete_days: 0,
  tls_only: false,
  insecure: true,
  handler: 'dist/api.buffered',
  invoke_mode: 'BUFFERED',
  runtime: 'nodejs24.x',
  push_functions: 'arn:aws:lambda:*:*:function:*',
  push_allow: '127.0.0.0/8,::1',
};

/** The setting's name in a template and in CDK. */
export function parameterName(setting: string): string {
  return setting.replace(/(?:^|_)([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

/** The setting's name in the environment of a function. */
export function variableName(setting: SettingName): string {
  return `VARVE_${setting.toUpperCase()}`;
}

/** `label` is the setting as the user wrote it. */
export function parseSetting<Name extends SettingName>(
  name: Name,
  text: string,
  label: string,
): StageSettings[Name] {
  const { parse, expected } = SETTINGS[name];
  const value = parse(text);
  if (value !== undefined) return value;
  throw new SettingError(`${label} must be ${expected}, not ${quote(text)}`);
}

/** Checks the settings that depend on each other. */
export function checkCombination(
  settings: StageSettings,
  labelOf: (name: SettingName) => string = String,
): void {
  if (!settings.table_read_units !== !settings.table_write_units)
    throw new SettingError(
      `set ${labelOf('table_read_units')} and ${labelOf('table_write_units')} both above 0, or both to 0`,
    );
  if (!settings.vpc_subnets !== !settings.vpc_security_groups)
    throw new SettingError('set both vpc_subnets and vpc_security_groups, or neither');
  const unused = TOKEN_SETTING_NAMES.find((name) => settings[name] !== '');
  if (settings.url_authorizer === 'jwt') checkTokenSettings(settings);
  else if (unused) throw new SettingError(`${unused} needs url_authorizer: jwt`);
}

function checkTokenSettings(settings: StageSettings): void {
  try {
    const access = accessOf(settings);
    if (access === undefined)
      throw new SettingError('url_authorizer: jwt needs jwt_issuer and jwt_audience');
    if (access.keys.kind === 'file')
      throw new SettingError(
        "jwks_url must be a URL, because a function has none of your files; put the file's contents in jwks",
      );
    if (settings.cors_origins) parseOrigins([settings.cors_origins], 'cors_origins');
  } catch (cause) {
    throw asSettingError(cause);
  }
}

/** Opens the keys in `jwks` as a function does when it starts. */
export async function checkInlineKeys(settings: StageSettings): Promise<void> {
  const access = accessOf(settings);
  if (access?.keys.kind !== 'inline') return;
  const telemetry = { error() {}, warn() {} };
  await openVerifier(access, { clock: createSystemClock(), telemetry }).catch((cause: unknown) => {
    throw asSettingError(cause);
  });
}

function accessOf(settings: StageSettings): AccessConfig | undefined {
  const variables = TOKEN_SETTING_NAMES.map((name) => [variableName(name), settings[name]]);
  return parseAccessConfig(Object.fromEntries(variables));
}

/** Names settings instead of their variables. */
function asSettingError(cause: unknown): unknown {
  if (!(cause instanceof AccessConfigError)) return cause;
  const reason = cause.message.replace(/VARVE_(\w+)/g, (_, name: string) => name.toLowerCase());
  return new SettingError(reason, { cause });
}
