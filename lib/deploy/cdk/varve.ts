/** `varve/cdk`: adds the template of `varve template` to a CDK stack, and applies definitions when it is deployed. */

import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  Annotations,
  AspectPriority,
  Aspects,
  Lazy,
  RemovalPolicy,
  Stack,
  Token,
} from 'aws-cdk-lib';
import type { CfnTable } from 'aws-cdk-lib/aws-dynamodb';
import { type CfnManagedPolicy, type CfnRole, PolicyStatement } from 'aws-cdk-lib/aws-iam';
import { CfnFunction } from 'aws-cdk-lib/aws-lambda';
import { Asset, type AssetProps } from 'aws-cdk-lib/aws-s3-assets';
import type { CfnInclude } from 'aws-cdk-lib/cloudformation-include';
import type { Construct } from 'constructs';
import { deployedUrlOnEmulator } from '../../core/emulator-url.ts';
import { capacityWarning } from '../../core/log/auto-express-setting.ts';
import { VERSION } from '../../core/version.ts';
import { LAYOUT_KEY } from '../../stores/aws/shared/table-layout.ts';
import { asFields } from '../../wire/fields.ts';
import {
  checkCombination,
  DEFAULT_SETTINGS,
  EMULATOR_SETTINGS,
  parameterName,
  parseSetting,
  SETTING_NAMES,
} from '../stage-settings.ts';
import { type AcceptLossProps, addAcceptedLoss } from './accept-loss-property.ts';
import { findAdaptedAlone, removeAssist, WatchedInclude } from './assist.ts';
import type { Fields } from './definitions.ts';
import { suppressWildcards } from './nag-suppressions.ts';
import { allow, built, functionArn, note, type StageProps, VarveStage } from './stage.ts';

export type { AcceptLoss, Definitions, Fields, PushSettings } from './definitions.ts';
export type { ConnectOptions, PushSource, StageProps, VarveStage } from './stage.ts';

export interface VarveProps extends StageProps, AcceptLossProps {
  /** Parameters of the template, such as `{ MemoryMb: 2048 }`. */
  readonly parameters?: { readonly [name: string]: string | number | boolean };
  /** A folder that `varve template` wrote, for the settings that are not parameters. */
  readonly template?: string;
  /** An emulator's URL, such as `http://127.0.0.1:4566`. Selects the settings of the stage `local`. */
  readonly emulator?: string | undefined;
  /**
   * Whether the stage has the function `assist`, which shares a backlog of `maintain` and `deliver`. By default it does,
   * unless the application adapts those through `resources`, and not `assist`.
   */
  readonly assist?: boolean | undefined;
}

interface Parameter {
  readonly Type: string;
  readonly Default?: string;
  readonly AllowedPattern?: string;
}

interface Template {
  readonly Conditions: Fields;
  readonly Outputs: Fields;
  readonly Parameters: Record<string, Parameter>;
  readonly Resources: Record<string, { readonly Type: string; readonly Properties: Fields }>;
}

const SET_BY_CONSTRUCT = ['Stage', 'CodeBucket', 'CodePrefix', 'PushFunctions'];

/** The rules of cdk-nag that do not apply to the template. */
const ACKNOWLEDGED = {
  IAM5: "Wildcards cover the stage's own objects, restored tables, log streams and role parameters, whose names are not known in advance.",
  S1: 'Access logs would add a record for every batch of messages. The bucket is private, and the API authorizes its readers.',
  SNS3: 'Only CloudWatch publishes to the topic, and its alarms contain no message data.',
};

export class Varve extends VarveStage {
  /** The template's resources by their ids, such as `Table` and `AlarmTopic`. */
  readonly resources: CfnInclude;
  readonly #template: Template;

  /** Uses a stage that another application deploys in the same account and region. */
  static override attach(scope: Construct, props: StageProps & AcceptLossProps): VarveStage {
    const attached = VarveStage.attach(scope, props);
    addAcceptedLoss(attached, props);
    return attached;
  }

  constructor(scope: Construct, id: string, props: VarveProps) {
    super(scope, id, props);
    const { template: folder = built('template'), emulator } = props;
    this.#template = JSON.parse(readFileSync(join(folder, 'template.json'), 'utf8'));
    const parameters = parametersOf(this.#template, props);
    const resources = include(this, this.#template, parameters);
    this.resources = resources;
    this.#warnOfCapacity(parameters);
    this.#configureFunctions(props.template);
    this.acknowledge(this.resources, ACKNOWLEDGED);
    suppressWildcards(resources);
    if (emulator) this.#adaptToEmulator(emulator);
    const url = this.#template.Resources['ApiLambdaFunctionUrl'];
    if (props.definitions && url?.Properties['AuthType'] !== 'AWS_IAM')
      throw new Error('definitions need url_authorizer aws_iam; with tokens, use varve apply');
    this.#applyDefinitions(parameters);
    addAcceptedLoss(this, props);
    this.#chooseAssist(resources, props);
    if (emulator) this.#labelRuntimes();
    else this.noteFirstDeployment();
  }

  protected override output(name: string): string {
    if (name === 'PushRoleName') return this.resources.getResource('PushRole').ref;
    if (this.#template.Outputs[name]) return Token.asString(this.resources.getOutput(name).value);
    throw new Error('scopes need a template written with --param scoped_api=enabled');
  }

  protected override clientStatements(): PolicyStatement[] {
    const { policyDocument } = this.resources.getResource('ClientPolicy') as CfnManagedPolicy;
    // The statement for the HTTP API is AWS::NoValue without one.
    return policyDocument.Statement.filter((one: Fields) => one['Action']).map((one: Fields) =>
      PolicyStatement.fromJson({ ...one, Resource: Token.asString(one['Resource']) }),
    );
  }

  #adaptToEmulator(emulator: string): void {
    for (const name of ['Url', 'ScopedUrl']) {
      if (!this.#template.Outputs[name]) continue;
      this.resources.getOutput(name).value = deployedUrlOnEmulator(emulator, this.output(name));
    }
    for (const [name, { Type }] of Object.entries(this.#template.Resources)) {
      // `connect()` signs only for AWS hosts. On AWS, such a URL stays closed, because no policy makes it public.
      if (Type === 'AWS::Lambda::Url')
        this.resources.getResource(name).addPropertyOverride('AuthType', 'NONE');
    }
    for (const name of ['Bucket', 'Table'])
      this.resources.getResource(name).applyRemovalPolicy(RemovalPolicy.DESTROY);
  }

  /** Also that of the function that applies definitions. */
  #labelRuntimes(): void {
    for (const child of this.node.findAll())
      if (child instanceof CfnFunction)
        child.addPropertyOverride('Runtime', EMULATOR_SETTINGS.runtime);
  }

  /** It may fail `cdk synth --strict`, because no earlier release accepted these parameters (SPEC CDK4). */
  #warnOfCapacity({ AutoExpress, TableWriteUnits }: Fields): void {
    const warning = capacityWarning(AutoExpress, TableWriteUnits);
    if (warning)
      Annotations.of(this).addWarningV2('varve:capacity', `${warning.detail}; ${warning.fix}`);
  }

  /** At synthesis, when the application has made its changes. */
  #chooseAssist(resources: WatchedInclude, { assist }: VarveProps): void {
    const hasAssist = () => resources.node.tryFindChild('AssistLambdaFunction') !== undefined;
    if (assist !== undefined && typeof assist !== 'boolean')
      throw new Error(`assist must be true or false, not ${JSON.stringify(assist)}`);
    const remove = () => removeAssist(resources, this.node.findChild('Definitions'));
    if (assist === false) remove();
    if (assist !== undefined) return;

    resources.startWatching();
    const visit = (visited: Construct) => {
      const adapted = visited === resources && hasAssist() && findAdaptedAlone(resources);
      if (!adapted) return;
      remove();
      note(
        this,
        'assist',
        `This stage has no assist function to share a backlog, because the application uses ${adapted} and nothing of assist; make any change that AssistLambdaFunction, AssistRole and AssistLogGroup also need, and set assist: true`,
      );
    };
    Aspects.of(resources).add({ visit }, { priority: AspectPriority.MUTATING });
  }

  #configureFunctions(folder: string | undefined): void {
    // IAM alone limits the targets. Listing them here would be a dependency cycle if one also publishes.
    const anyFunction = functionArn(this, { account: '*', resourceName: '*' });
    for (const [id, { Type, Properties }] of Object.entries(this.#template.Resources)) {
      if (Type !== 'AWS::Lambda::Function') continue;
      const resource = this.resources.getResource(id) as CfnFunction;
      const source = folder ? archiveIn(folder, id, Properties['Code']) : bundleOf(resource);
      const asset = new Asset(this, `${id}Code`, source);
      resource.code = { s3Bucket: asset.s3BucketName, s3Key: asset.s3ObjectKey };
      resource.addPropertyOverride('Environment.Variables.VARVE_PUSH_FUNCTIONS', anyFunction);
    }
  }

  /** The custom resource protects the table, because a rollback could not delete one that was created protected. */
  #applyDefinitions({ ServingTable }: Fields): void {
    const table = this.resources.getResource('Table') as CfnTable;
    const resolve = (value: unknown) => Stack.of(this).resolve(value);
    table.addPropertyDeletionOverride('DeletionProtectionEnabled');
    // At synthesis, because the application can change the table through `resources`.
    const produce = () => {
      const rendered = resolve((table as Renderable)._toCloudFormation()).Resources;
      const { Properties } = rendered[resolve(table.logicalId)];
      const isOn = resolve(Properties.DeletionProtectionEnabled ?? table.deletionProtectionEnabled);
      // An update of the table may reset the protection, so it must also update the custom resource.
      const state = JSON.stringify([Properties, resolve(Stack.of(this).tags.renderTags())]);
      const Revision = createHash('sha256').update(state).digest('hex');
      return { Name: table.ref, Protected: typeof isOn === 'object' ? isOn : `${isOn}`, Revision };
    };
    const Table = Lazy.uncachedAny({ produce });
    const Serving = { Table: String(ServingTable || table.ref), Version: VERSION };
    const { apply, resource } = this.applyDefinitions({ Table, Serving });
    // `attrArn` would fail every deployment once the table is deleted.
    const arnOf = (resourceName: string): string =>
      Stack.of(this).formatArn({ service: 'dynamodb', resource: 'table', resourceName });
    apply.addToRolePolicy(
      allow(['dynamodb:DescribeTable', 'dynamodb:UpdateTable'], arnOf(table.ref)),
    );
    const readLayout = allow(['dynamodb:GetItem'], arnOf(Serving.Table));
    readLayout.addCondition('ForAllValues:StringEquals', {
      'dynamodb:LeadingKeys': [LAYOUT_KEY.k],
    });
    apply.addToRolePolicy(readLayout);
    const visit = () => {
      const { kmsMasterKeyId: key } = asFields(table.sseSpecification);
      // A policy needs the key's ARN, but a table also takes an id or an alias.
      const isArn = /:key\/|"Arn"/.test(JSON.stringify(resolve(key)));
      const decrypt = allow(['kms:Decrypt'], isArn ? (key as string) : '*');
      decrypt.addCondition('StringLike', { 'kms:ViaService': 'dynamodb.*' });
      if (key) apply.addToRolePolicy(decrypt);
    };
    Aspects.of(table).add({ visit }, { priority: AspectPriority.MUTATING });
    const { permissionsBoundary } = this.resources.getResource('PushRole') as CfnRole;
    if (typeof resolve(permissionsBoundary) === 'string')
      Object.assign(asFields(apply.role?.node.defaultChild), { permissionsBoundary });
    for (const [id, { Type }] of Object.entries(this.#template.Resources)) {
      if (Type.startsWith('AWS::Lambda::'))
        resource.node.addDependency(this.resources.getResource(id));
    }
  }
}

function archiveIn(folder: string, id: string, code: unknown): AssetProps {
  const archives = readdirSync(folder).filter((name) => name.endsWith('.zip'));
  const archive = archives.find((name) => JSON.stringify(code).includes(name));
  if (archive !== undefined) return { path: join(folder, archive) };
  throw new Error(`${folder} lacks the archive of ${id}; run varve template again`);
}

/** The package's own template has no archives, so CDK packs the files that serverless.yml names for the function. */
function bundleOf({ handler = '' }: CfnFunction): AssetProps {
  const [bundle] = handler.split('.');
  const files = [`${bundle}.js`, `${bundle}.cjs`, 'dist/NOTICES.txt', 'dist/late/*.cjs'];
  const included = ['dist', 'dist/late', ...files];
  return { path: built(''), exclude: ['**', ...included.map((path) => `!${path}`)] };
}

/** Every parameter gets a value, so none of them becomes a parameter of the user's stack. */
function parametersOf({ Parameters }: Template, { stage, parameters = {}, emulator }: VarveProps) {
  const settable = Object.keys(Parameters).filter((name) => !SET_BY_CONSTRUCT.includes(name));
  const unknown = Object.keys(parameters).find((name) => !settable.includes(name));
  if (unknown) throw new Error(`parameters.${unknown} is not one of ${settable.join(', ')}`);
  const stagePattern = Parameters['Stage']?.AllowedPattern ?? '.*';
  if (!new RegExp(`^(?:${stagePattern})$`).test(stage))
    throw new Error(`stage must match ${stagePattern}, not ${JSON.stringify(stage)}`);
  const given: Fields = { ...parameters, Stage: stage, CodeBucket: '', PushFunctions: '' };
  const labelOf = (setting: string): string => `parameters.${parameterName(setting)}`;
  const settings = { ...DEFAULT_SETTINGS };
  const values: Record<string, unknown> = {};
  // CloudFormation never sees these parameters, so it applies neither their constraints nor the template's rule.
  for (const [name, { Type, Default }] of Object.entries(Parameters)) {
    const setting = SETTING_NAMES.find((one) => parameterName(one) === name);
    const ofEmulator = emulator && setting ? EMULATOR_SETTINGS[setting] : undefined;
    const text = String(given[name] ?? ofEmulator ?? Default);
    const value = setting ? parseSetting(setting, text, labelOf(setting)) : text;
    if (setting) Object.assign(settings, { [setting]: value });
    values[name] = Type === 'Number' ? value : String(value);
  }
  checkCombination(settings, labelOf);
  return values;
}

/** CDK has no public way to get a resource's properties with its overrides. */
type Renderable = CfnTable & { _toCloudFormation(): unknown };

/** The functions that the template's conditions use. */
interface ConditionNode {
  readonly Ref?: string;
  readonly 'Fn::Sub'?: string;
  readonly 'Fn::Not'?: readonly unknown[];
  readonly 'Fn::Equals'?: readonly unknown[];
  readonly 'Fn::And'?: readonly unknown[];
}

/** Decides the conditions first, because CDK warns about constant ones, which fails `cdk synth --strict`. */
function include(
  scope: Construct,
  { Conditions, Parameters, Resources, Outputs }: Template,
  parameters: Fields,
): WatchedInclude {
  const evaluate = (node: unknown): unknown => {
    const {
      Ref,
      'Fn::Sub': text,
      'Fn::Not': not,
      'Fn::Equals': equals,
    }: ConditionNode = asFields(node);
    const { 'Fn::And': all }: ConditionNode = asFields(node);
    if (all) return all.every(evaluate);
    if (not) return !evaluate(not[0]);
    if (equals) return evaluate(equals[0]) === evaluate(equals[1]);
    if (text)
      return text.replace(/\$\{(\w+)\}/g, (_: string, name: string) => String(parameters[name]));
    if (!Ref && typeof node === 'object')
      throw new Error(`the template has an unsupported condition: ${JSON.stringify(node)}`);
    return String(Ref ? parameters[Ref] : node);
  };
  const decided = JSON.stringify(
    { Parameters, Resources, Outputs },
    function decide(key, value): unknown {
      const [name, ...branches] = value?.['Fn::If'] ?? [];
      if (name) return decide(key, branches[evaluate(Conditions[name]) ? 0 : 1]);
      if (typeof value?.Condition !== 'string') return value;
      return evaluate(Conditions[value.Condition]) ? { ...value, Condition: undefined } : undefined;
    },
  );
  const folder = mkdtempSync(join(tmpdir(), 'varve-cdk-'));
  try {
    const templateFile = join(folder, 'template.json');
    writeFileSync(templateFile, decided);
    return new WatchedInclude(scope, 'Stack', {
      templateFile,
      parameters,
      preserveLogicalIds: false,
    });
  } finally {
    rmSync(folder, { recursive: true });
  }
}
