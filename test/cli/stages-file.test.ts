/** Every setting of a stage is applied, or refused before anything is deployed. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { App, Stack } from 'aws-cdk-lib';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { parseFunctionSettings } from '../../functions/settings.ts';
import { Varve } from '../../lib/deploy/cdk/varve.ts';
import {
  DEFAULT_SETTINGS,
  SETTING_NAMES,
  SETTINGS,
  TOKEN_SETTING_NAMES,
} from '../../lib/deploy/stage-settings.ts';
import { settingsOf } from '../../lib/deploy/stages-file.ts';
import { runCli } from '../support/cli.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { ACCOUNT, fakeStage, shell, xml } from './fake-account.ts';

const RELEASED = join(import.meta.dirname, 'stages-0.11.0.yml');
const KEY = `arn:aws:kms:eu-west-1:${ACCOUNT}:key/1234abcd`;

function fileWith(content: string | Uint8Array, name = 'stages.yml'): string {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  writeFileSync(join(folder.path, name), content);
  return join(folder.path, name);
}

const TOKENS = 'prod:\n  url_authorizer: jwt\n  jwt_issuer: https://id.example\n  jwt_audience: ';

const MISTAKES = [
  [`prod:\n  kms-key: ${KEY}`, 'line 2: kms-key is no stage setting'],
  ['prod: {}\nother:\n  memoryMb: 2048', 'line 3: memoryMb is no stage setting'],
  [`production:\n  kms_key: ${KEY}`, 'only for production; correct the name, or add "prod: {}"'],
  [`prod:\nkms_key: ${KEY}`, 'line 1: prod must be a stage with its settings indented'],
  [`prod: {}\nkms_key: ${KEY}`, 'line 2: kms_key must be a stage'],
  ['prod: {}\nprod: {}', 'line 2: Map keys must be unique'],
  ['prod', 'line 1: expected a section for each stage'],
  ['prod:\n  kms_key:', 'line 2: kms_key needs a value'],
  ['prod:\n  tls_only: yes', 'line 2: tls_only must be true or false, not "yes"'],
  ['prod:\n  http_api: true', 'line 2: http_api must be enabled or disabled'],
  ['prod:\n  deletion_policy: retain', 'line 2: deletion_policy must be Retain or Delete'],
  ['prod:\n  function_wait_max: 30s', 'line 2: function_wait_max must be at most 20s'],
  ['prod:\n  function_follow_max: 60s', 'line 2: function_follow_max must be at most 55s'],
  ['prod:\n  log_days: 10', 'line 2: log_days must be 1, 3, 5, 7, 14,'],
  ['prod:\n  kms_key: alias/varve', 'line 2: kms_key must be up to 10 key ARNs'],
  ['prod:\n  push_allow: 10.0.0.0/33', 'line 2: push_allow must be CIDR ranges'],
  ['prod:\n  push_functions: billing', 'line 2: push_functions must be function ARNs'],
  ['prod:\n  backlog_metrics: true', 'line 2: backlog_metrics must be names or prefixes'],
  ['prod:\n  vpc_subnets: [subnet-0a1b2c3d]', 'set both vpc_subnets and vpc_security_groups'],
  ['prod:\n  table_read_units: 5', 'set table_read_units and table_write_units both'],
  ['prod:\n  jwt_issuer: https://id.example', 'jwt_issuer needs url_authorizer: jwt'],
  ['prod:\n  url_authorizer: jwt', 'needs jwt_issuer and jwt_audience'],
  ['prod: { url_authorizer: jwt, jwt_issuer: id, jwt_audience: v }', 'jwt_issuer must be an https'],
  [`${TOKENS}v\n  jwks_url: jwks.json`, 'jwks_url must be a URL'],
];

test.for(MISTAKES)('DR14: deploy, template and qualify refuse %j', async ([content, reason]) => {
  fakeStage((action) => (action === 'GetCallerIdentity' ? xml({ Account: ACCOUNT }) : undefined));
  const [stages, env] = [fileWith(content), shell({ AWS_REGION: 'eu-west-1' })];

  for (const command of ['deploy --stage', 'template --stage', 'qualify --yes --like'])
    expect(await runCli(`${command} prod --stages ${stages}`, { env })).toMatchObject({
      code: 2,
      err: expect.stringContaining(reason),
    });
});

test('DR14: a stages file that does not exist is named with its flag', async () => {
  expect(await runCli('template --stages missing.yml')).toMatchObject({
    code: 2,
    err: expect.stringContaining('--stages missing.yml: there is no such file'),
  });
});

test.for([
  ['jwks.json', 'jwks: the key set is not valid JSON'],
  ['{"keys":[{"kid":"a","kty":"oct"}]}', 'check it and jwt_algorithms'],
])('DR14: deploy and template refuse the keys %s', async ([keys, reason]) => {
  const stages = fileWith(`${TOKENS}v\n  jwks: '${keys}'`);

  for (const command of ['deploy', 'template'])
    expect(
      await runCli(`${command} --stage prod --stages ${stages}`, { env: shell() }),
    ).toMatchObject({
      code: 2,
      err: expect.stringContaining(reason),
    });
});

test.for([
  ['memory=1', '--param memory is no stage setting'],
  ['push_invocations=0', '--param push_invocations must be a whole number from 1 to 9999'],
])('DR14: --param %s is refused', async ([param, reason]) => {
  expect(await runCli(`deploy --param ${param}`, { env: shell() })).toMatchObject({
    code: 2,
    err: expect.stringContaining(reason),
  });
});

test('DR14: a file needs only what differs, and --param overrides any setting', () => {
  const stages = fileWith(`
default: { memory_mb: 2048, log_days: 7 }
preview: &shared { push_hosts: [a.example, b.example] }
prod: { <<: *shared, log_days: 90, schedules: false }`);

  expect(settingsOf({ stage: 'prod', stages, param: { schedules: 'true' } })).toEqual({
    ...DEFAULT_SETTINGS,
    memory_mb: 2048,
    log_days: 90,
    push_hosts: 'a.example,b.example',
  });
});

test.for(['284765319847261953', '0123', '12e3', '1.10'])(
  'DR14: the text %s is not read as a number',
  (audience) => {
    const stages = fileWith(TOKENS + audience);

    expect(settingsOf({ stage: 'prod', stages }).jwt_audience).toBe(audience);
  },
);

test('DR14: a file that PowerShell saved as UTF-16 is read', () => {
  const stages = fileWith(Buffer.from(`\ufeffprod:\r\n  kms_key: ${KEY}\r\n`, 'utf16le'));

  expect(settingsOf({ stage: 'prod', stages }).kms_key).toBe(KEY);
});

test.for(['prod', 'local'])('DR14: the file that 0.11.0 printed gives %s its settings', (stage) => {
  const sections = parse(readFileSync(RELEASED, 'utf8'));

  expect(settingsOf({ stage, stages: RELEASED })).toEqual({
    ...DEFAULT_SETTINGS,
    ...sections.default,
    ...sections[stage],
  });
});

test.for(['prod', 'local'])('DR14: the printed file changes nothing for %s', async (stage) => {
  const stages = fileWith((await runCli('deploy --print-stages')).out);

  expect(settingsOf({ stage, stages })).toEqual(settingsOf({ stage }));
});

test.for([
  ['function_wait_max', 'waitMsMax', 20],
  ['function_follow_max', 'followMsMax', 55],
] as const)(
  'DR14: a template and the functions have the same limit of %s',
  ([name, field, max]) => {
    const pattern = new RegExp(`^(?:${SETTINGS[name].constraints?.['AllowedPattern']})$`);
    const start = (value: string) =>
      parseFunctionSettings({
        VARVE_BUCKET: 'b',
        VARVE_TABLE: 't',
        AWS_REGION: 'eu-west-1',
        [`VARVE_${name.toUpperCase()}`]: value,
      });
    const upTo = (last: number) => Array.from({ length: last + 1 }, (_, value) => value);

    expect(upTo(99).filter((seconds) => pattern.test(`${seconds}s`))).toEqual(upTo(max));
    expect(upTo(99_999).filter((ms) => pattern.test(`${ms}ms`))).toEqual(upTo(max * 1_000));
    expect(start(`${max}s`)[field]).toBe(max * 1_000);
    expect(() => start(`${max + 1}s`)).toThrow(`at most ${max}s`);
  },
);

test.for([
  ['FunctionWaitMax', '30s', 'parameters.FunctionWaitMax must be at most 20s'],
  ['LogDays', 10, 'parameters.LogDays must be 1, 3, 5, 7, 14,'],
] as const)('DR14: CDK refuses %s of %s', ([name, value, reason]) => {
  const file = fileWith(JSON.stringify({ Parameters: { [name]: {} } }), 'template.json');
  const props = { stage: 'prod', template: join(file, '..'), parameters: { [name]: value } };

  expect(() => new Varve(new Stack(new App(), 'shop'), 'Varve', props)).toThrow(reason);
});

test('the reference names every setting', () => {
  const reference = readFileSync('docs/reference/stage-settings.md', 'utf8');

  expect(SETTING_NAMES.filter((name) => !reference.includes(`\`${name}\``))).toEqual(
    // The guide derives their names from the server's variables.
    TOKEN_SETTING_NAMES,
  );
});
