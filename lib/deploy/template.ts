/**
 * Generates a standalone CloudFormation template from serverless.yml. osls packages a stage whose name and settings
 * are placeholders, which then become references to parameters. A setting that adds or removes resources cannot be
 * a placeholder, and is fixed when the template is written.
 */

import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { isHttpUrl } from '../cli/shared/address.ts';
import { deployedUrlOnEmulator } from '../core/emulator-url.ts';
import { UsageError } from '../core/usage-error.ts';
import { VERSION } from '../core/version.ts';
import { osls } from '../system/tools.ts';
import { asFields } from '../wire/fields.ts';
import { OSLS_QUIET, withStack } from './stack.ts';
import {
  DEFAULT_SETTINGS,
  EMULATOR_SETTINGS,
  parameterName,
  SETTING_NAMES,
  SETTINGS,
  type SettingName,
  type StageSettings,
} from './stage-settings.ts';

export interface TemplateOptions {
  readonly out: string;
  readonly stage: string;
  readonly param?: Readonly<Record<string, string>> | undefined;
  /** An emulator's URL. */
  readonly emulator?: string;
}

type Fields = Record<string, unknown>;

interface Template {
  readonly Conditions: Fields;
  readonly Resources: Record<string, { readonly Type: string; readonly Properties: Fields }>;
  readonly Outputs: Record<string, { readonly Value: unknown }>;
}

const text = (Description: string, more?: Fields) => ({ Type: 'String', Description, ...more });

const PARAMETERS = SETTING_NAMES.filter((name) => SETTINGS[name].description !== undefined);
/** Every deployment of a template sets the protection itself, in two steps. */
const EMULATED = SETTING_NAMES.filter(
  (name) => name in EMULATOR_SETTINGS && name !== 'deletion_protection',
);

const NO_CAPACITY = ['TableReadUnits', 'TableWriteUnits'].map((Ref) => ({
  'Fn::Equals': [{ Ref }, '0'],
}));
/** Stops a deployment before it changes a resource. */
const RULES = {
  Capacity: {
    RuleCondition: { 'Fn::Or': NO_CAPACITY },
    Assertions: [
      {
        Assert: { 'Fn::And': NO_CAPACITY },
        AssertDescription: 'Set TableReadUnits and TableWriteUnits both above 0, or both to 0',
      },
    ],
  },
};

/** Short enough for the bucket's name in every region. */
const STAGE = '[a-z0-9]([a-z0-9-]{0,26}[a-z0-9])?';
const PLACEHOLDER = /xx([A-Z][A-Za-z]+)xx/g;
/** osls accepts only valid values for these, so they are recognized by their property as well. */
const TYPED: Record<string, readonly [property: string, value: unknown]> = {
  memory_mb: ['MemorySize', 10_239],
  push_memory_mb: ['MemorySize', 10_238],
  maintain_memory_mb: ['MemorySize', 10_237],
  log_days: ['RetentionInDays', 3_653],
  invoke_mode: ['InvokeMode', 'RESPONSE_STREAM'],
};

/** Returns the paths of the files. */
export async function writeTemplate(
  settings: StageSettings,
  { out, stage, param = {}, emulator }: TemplateOptions,
): Promise<string[]> {
  if (!new RegExp(`^${STAGE}$`).test(stage))
    throw new UsageError('--stage must be at most 28 lower-case letters, digits and inner hyphens');
  if (emulator !== undefined && !isHttpUrl(emulator))
    throw new UsageError("--emulator must be the emulator's URL, such as http://127.0.0.1:4566");
  const isLocal = stage === 'local';
  // Not the defaults of parameters, which a stack would keep when a template for AWS replaces this one.
  const fixed = emulator || isLocal ? EMULATED.filter((name) => !(name in param)) : [];
  const fixedIn = (source: Partial<StageSettings>): Partial<StageSettings> =>
    Object.fromEntries(fixed.map((name) => [name, source[name]]));
  const defaults = { ...settings, ...(isLocal && fixedIn(DEFAULT_SETTINGS)) };
  const variable = PARAMETERS.filter((name) => !fixed.includes(name));
  const placeholders = variable.map((name) => [
    name,
    TYPED[name]?.[1] ?? `xx${parameterName(name)}xx`,
  ]);
  const packed = {
    ...settings,
    ...(emulator && fixedIn(EMULATOR_SETTINGS)),
    ...Object.fromEntries(placeholders),
  };
  // osls needs a region, but leaves no trace of it in the template.
  return await withStack({ region: 'us-east-1', settings: packed, stated: {} }, async (folder) => {
    const packaged = await packageStack(folder, variable);
    if (emulator) openOnEmulator(packaged, emulator);
    const files = new Map<string, Buffer | string>();
    const template = standalone(packaged, (key) => {
      const bytes = readFileSync(join(folder, '.serverless', basename(key)));
      // CloudFormation updates a function only if the key changes.
      const hash = createHash('sha256').update(bytes).digest('hex').slice(0, 16);
      const name = `${basename(key, '.zip')}-${hash}.zip`;
      files.set(name, bytes);
      return name;
    });
    const head = {
      AWSTemplateFormatVersion: '2010-09-09',
      Description: `Varve ${VERSION}`,
      Parameters: parametersOf(stage, defaults),
      Rules: RULES,
    };
    // Not indented, so that most templates fit the 51,200 bytes that can be passed inline.
    files.set('template.json', `${JSON.stringify({ ...head, ...template })}\n`);
    mkdirSync(out, { recursive: true });
    for (const [name, content] of files) writeFileSync(join(out, name), content);
    return [...files.keys()].map((name) => join(out, name));
  });
}

/** As the CDK construct does for its `emulator`. */
function openOnEmulator({ Resources, Outputs }: Template, endpoint: string): void {
  // Clients sign only for AWS hosts. On AWS, such a URL stays closed, because no policy makes it public.
  for (const { Type, Properties } of Object.values(Resources))
    if (Type === 'AWS::Lambda::Url') Properties['AuthType'] = 'NONE';
  for (const [name, { Value }] of Object.entries(Outputs))
    if (/^(?:Scoped)?Url$|FunctionUrl$/.test(name))
      Outputs[name] = { Value: deployedUrlOnEmulator(endpoint, Value) };
}

async function packageStack(cwd: string, parameters: readonly SettingName[]): Promise<Template> {
  const args = [await osls(), 'package', '--stage=xxStagexx'];
  await promisify(execFile)(process.execPath, args, {
    cwd,
    env: { ...process.env, ...OSLS_QUIET },
  }).catch((cause) => {
    throw new Error(`osls could not package the stage: ${cause.stdout || cause.stderr}`.trim(), {
      cause,
    });
  });
  const file = join(cwd, '.serverless/cloudformation-template-update-stack.json');
  return JSON.parse(readFileSync(file, 'utf8'), (key, value) =>
    withReferences(key, value, parameters),
  );
}

/** A reviver, so it sees a value before the object that holds it. */
function withReferences(key: string, value: unknown, parameters: readonly SettingName[]): unknown {
  const typed = parameters.find((name) => TYPED[name]?.[0] === key && TYPED[name][1] === value);
  if (typed !== undefined) return { Ref: parameterName(typed) };
  if (key === 'Fn::Sub' && Array.isArray(value))
    return [value[0]['Fn::Sub'] ?? value[0], ...value.slice(1)];
  if (typeof value !== 'string') return value;
  const substituted = value.replace(PLACEHOLDER, (_, name) => `\${${name}}`);
  if (substituted === value || key === 'Fn::Sub') return substituted;
  const [, whole] = /^\$\{(\w+)\}$/.exec(substituted) ?? [];
  return whole === undefined ? { 'Fn::Sub': substituted } : { Ref: whole };
}

/** Replaces the deployment bucket of osls by the code parameters, and exports every output. */
function standalone(packaged: Template, archiveName: (key: string) => string): Template {
  const own = <Value>(section: Record<string, Value>) =>
    Object.entries(section).filter(([name]) => !name.startsWith('ServerlessDeployment'));
  const resources = own(packaged.Resources);
  for (const [, { Type, Properties }] of resources) {
    if (Type !== 'AWS::Lambda::Function') continue;
    const { S3Key: built } = asFields(Properties['Code']);
    const name = archiveName(String(asFields(built)['Fn::Sub']));
    const S3Key = { 'Fn::Sub': `\${CodePrefix}${name}` };
    Properties['Code'] = { S3Bucket: { Ref: 'CodeBucket' }, S3Key };
  }
  const outputs = own(packaged.Outputs)
    // It repeats `Url`.
    .filter(([name]) => name !== 'ApiLambdaFunctionUrl')
    .map(([name, { Value }]) => [
      name,
      { Value, Export: { Name: { 'Fn::Sub': `varve-\${Stage}-${name}` } } },
    ]);
  return {
    Conditions: packaged.Conditions,
    Resources: Object.fromEntries(resources),
    Outputs: Object.fromEntries(outputs),
  };
}

function parametersOf(stage: string, settings: StageSettings): Fields {
  const ofSettings = PARAMETERS.map((name) => {
    const { description: Description, constraints, default: byDefault } = SETTINGS[name];
    const Type = typeof byDefault === 'number' ? 'Number' : 'String';
    const Default = String(settings[name]);
    return [parameterName(name), { Type, Description, ...constraints, Default }];
  });
  return {
    Stage: text('Resources are named varve-STAGE. Changing it starts an empty store', {
      AllowedPattern: STAGE,
      Default: stage,
    }),
    CodeBucket: text('The bucket that has the archives, in the same region'),
    CodePrefix: text('The start of their keys', { Default: 'varve/' }),
    ...Object.fromEntries(ofSettings),
  };
}
