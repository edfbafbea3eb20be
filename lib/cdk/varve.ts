/** `varve/cdk`: adds the template of `varve template` to a CDK stack, and applies definitions when it is deployed. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  Annotations,
  ArnFormat,
  CustomResource,
  Duration,
  Fn,
  Lazy,
  RemovalPolicy,
  Stack,
  Token,
} from 'aws-cdk-lib';
import { type IGrantable, Policy, PolicyStatement, Role } from 'aws-cdk-lib/aws-iam';
import {
  type CfnFunction,
  Code,
  type IFunction,
  Function as LambdaFunction,
  Runtime,
  RuntimeFamily,
} from 'aws-cdk-lib/aws-lambda';
import { Asset } from 'aws-cdk-lib/aws-s3-assets';
import { CfnInclude } from 'aws-cdk-lib/cloudformation-include';
import { Construct } from 'constructs';
import { parse } from 'yaml';

/** Fields as in the HTTP API, in snake_case. */
export type Fields = { readonly [field: string]: unknown };

export interface VarveProps {
  /** Resources are named `varve-<stage>`. Changing it starts an empty store. */
  readonly stage: string;
  /** The document of `varve apply`: `streams`, `queues`, `groups`, `exchanges` and so on. */
  readonly definitions?: { readonly [section: string]: readonly Fields[] };
  /** Parameters of the template, such as `{ MemoryMb: 2048 }`. */
  readonly parameters?: { readonly [name: string]: string | number | boolean };
  /** A folder that `varve template` wrote, for the settings that are not parameters. */
  readonly template?: string;
  /** An emulator's URL, such as `http://127.0.0.1:4566`. Selects the settings of the stage `local`. */
  readonly emulator?: string | undefined;
}

export type PushSource =
  | { readonly stream: string; readonly group: string }
  | { readonly superStream: string; readonly group: string }
  | { readonly queue: string };

interface Parameter {
  readonly Type: string;
  readonly Default?: string;
  readonly AllowedPattern?: string;
  readonly AllowedValues?: readonly string[];
}

interface Template {
  readonly Conditions: Fields;
  readonly Outputs: Fields;
  readonly Parameters: Record<string, Parameter>;
  readonly Resources: Record<string, { readonly Type: string; readonly Properties: Fields }>;
}

/** In the package's build folder. */
const built = (path: string) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const SET_BY_CONSTRUCT = ['Stage', 'CodeBucket', 'CodePrefix', 'PushFunctions'];

export class Varve extends Construct {
  /** The Function URL. */
  readonly url: string;
  /** The template's resources by their ids, such as `Table` and `AlarmTopic`. */
  readonly resources: CfnInclude;
  readonly #template: Template;
  readonly #definitions: Record<string, Record<string, unknown>[]>;
  #pushPolicy: Policy | undefined;

  constructor(scope: Construct, id: string, props: VarveProps) {
    super(scope, id);
    const { template: folder = built('template'), definitions = {}, emulator } = props;
    this.#template = JSON.parse(readFileSync(join(folder, 'template.json'), 'utf8'));
    this.#definitions = Object.fromEntries(
      Object.entries(definitions).map(([section, all]) => [
        section,
        all.map((one) => ({ ...one })),
      ]),
    );
    this.resources = include(this, this.#template, parametersOf(this.#template, props));
    this.#configureFunctions(folder);
    const url = this.resources.getResource('ApiLambdaFunctionUrl').getAtt('FunctionUrl').toString();
    // AWS host names do not lead to an emulator, which takes their first label in the path.
    const label = Fn.select(0, Fn.split('.', Fn.select(2, Fn.split('/', url))));
    this.url = emulator ? `${emulator.replace(/\/$/, '')}/_aws/lambda-url/${label}` : url;
    this.resources.getOutput('Url').value = this.url;
    for (const name of emulator ? ['Bucket', 'Table'] : [])
      this.resources.getResource(name).applyRemovalPolicy(RemovalPolicy.DESTROY);
    if (this.#template.Resources['ApiLambdaFunctionUrl']?.Properties['AuthType'] === 'AWS_IAM')
      this.#applyDefinitions();
    else if (props.definitions)
      throw new Error('definitions need url_authorizer aws_iam; with tokens, use varve apply');
  }

  /** Lets the function call the whole API, and sets its `VARVE_URL`. */
  connect(client: LambdaFunction): void {
    this.grant(client);
    client.addEnvironment('VARVE_URL', this.url);
  }

  /** Lets a role or user call the whole API. */
  grant({ grantPrincipal }: IGrantable): void {
    const { policyDocument } = Object(this.resources.getResource('ClientPolicy'));
    for (const statement of policyDocument.Statement) {
      // The statement for the HTTP API is AWS::NoValue without one.
      if (statement.Action === undefined) continue;
      const Resource = Token.asString(statement.Resource);
      grantPrincipal.addToPrincipalPolicy(PolicyStatement.fromJson({ ...statement, Resource }));
    }
  }

  /** Makes Varve call the function with the messages of a group or queue in `definitions`. */
  push(source: PushSource, target: IFunction, settings: Fields = {}): void {
    const [section, key]: [string, Fields] =
      'queue' in source
        ? ['queues', { name: source.queue }]
        : [
            'groups',
            {
              name: source.group,
              ...('stream' in source
                ? { stream: source.stream }
                : { super_stream: source.superStream }),
            },
          ];
    const entry = this.#definitions[section]?.find((one) =>
      Object.entries(key).every(([field, value]) => one[field] === value),
    );
    const name = JSON.stringify(key);
    if (entry === undefined) throw new Error(`add ${name} to definitions.${section} to push it`);
    if (entry['push'] !== undefined) throw new Error(`${name} already has a push target`);
    // Not a warning, which would fail the `cdk synth --strict` of existing stacks.
    if (section === 'groups' && entry['start'] === undefined)
      Annotations.of(this).addInfo(
        `${name} has no start, so as a new group it gets the stream's whole history; set start to first, next or group:OLD_NAME`,
      );
    entry['push'] = { ...settings, function: target.functionArn };
    this.#pushPolicy ??= this.#createPushPolicy();
    this.#pushPolicy.addStatements(
      new PolicyStatement({ actions: ['lambda:InvokeFunction'], resources: [target.functionArn] }),
    );
  }

  #createPushPolicy(): Policy {
    const role = Role.fromRoleName(this, 'PushRole', this.resources.getResource('PushRole').ref);
    const policy = new Policy(this, 'PushTargets', { roles: [role] });
    this.node.findChild('Definitions').node.addDependency(policy);
    return policy;
  }

  #configureFunctions(folder: string): void {
    const archives = readdirSync(folder).filter((name) => name.endsWith('.zip'));
    // IAM alone limits the targets. Listing them here would be a dependency cycle if one also publishes.
    const anyFunction = Stack.of(this).formatArn({
      service: 'lambda',
      account: '*',
      resource: 'function',
      resourceName: '*',
      arnFormat: ArnFormat.COLON_RESOURCE_NAME,
    });
    for (const [id, { Type, Properties }] of Object.entries(this.#template.Resources)) {
      if (Type !== 'AWS::Lambda::Function') continue;
      const archive = archives.find((name) => JSON.stringify(Properties['Code']).includes(name));
      if (archive === undefined)
        throw new Error(`${folder} lacks the archive of ${id}; run varve template again`);
      const asset = new Asset(this, `${id}Code`, { path: join(folder, archive) });
      const resource = this.resources.getResource(id) as CfnFunction;
      resource.code = { s3Bucket: asset.s3BucketName, s3Key: asset.s3ObjectKey };
      resource.addPropertyOverride('Environment.Variables.VARVE_PUSH_FUNCTIONS', anyFunction);
    }
  }

  /** Also without definitions, so that removing the last target is an update. */
  #applyDefinitions(): void {
    const apply = new LambdaFunction(this, 'ApplyDefinitions', {
      description: "Applies Varve's definitions during a deployment",
      runtime: new Runtime('nodejs24.x', RuntimeFamily.NODEJS),
      code: Code.fromAsset(built('cdk')),
      handler: 'apply-definitions.handler',
      memorySize: 512,
      timeout: Duration.minutes(15),
    });
    this.connect(apply);
    const document = Lazy.string({ produce: () => Stack.of(this).toJsonString(this.#definitions) });
    const resource = new CustomResource(this, 'Definitions', {
      resourceType: 'Custom::VarveDefinitions',
      serviceToken: apply.functionArn,
      // A string, because CloudFormation would turn numbers and booleans into strings.
      properties: { Document: document },
    });
    for (const [id, { Type }] of Object.entries(this.#template.Resources)) {
      if (Type.startsWith('AWS::Lambda::'))
        resource.node.addDependency(this.resources.getResource(id));
    }
  }
}

/** Every parameter gets a value, so none of them becomes a parameter of the user's stack. */
function parametersOf({ Parameters }: Template, { stage, parameters = {}, emulator }: VarveProps) {
  const settable = Object.keys(Parameters).filter((name) => !SET_BY_CONSTRUCT.includes(name));
  const unknown = Object.keys(parameters).find((name) => !settable.includes(name));
  if (unknown) throw new Error(`parameters.${unknown} is not one of ${settable.join(', ')}`);
  const local = emulator ? parse(readFileSync(built('infra/stages.yml'), 'utf8')).local : {};
  const fixed = { Stage: stage, CodeBucket: '', PushFunctions: '' };
  const given: Fields = { ...parameters, ...fixed };
  return Object.fromEntries(
    Object.entries(Parameters).map(([name, { AllowedPattern, AllowedValues, Type, Default }]) => {
      const setting = name.replace(/\B[A-Z]/g, '_$&').toLowerCase();
      const value = String(given[name] ?? local[setting] ?? Default);
      const pattern =
        AllowedPattern ?? AllowedValues?.join('|') ?? (Type === 'Number' ? '[0-9]+' : '.*');
      if (!new RegExp(`^(?:${pattern})$`).test(value)) {
        const field = name === 'Stage' ? 'stage' : `parameters.${name}`;
        throw new Error(`${field} must match ${pattern}, not ${JSON.stringify(value)}`);
      }
      return [name, Type === 'Number' ? Number(value) : value];
    }),
  );
}

/** Decides the conditions first, because CDK warns about constant ones, which fails `cdk synth --strict`. */
function include(
  scope: Construct,
  { Conditions, Parameters, Resources, Outputs }: Template,
  parameters: Fields,
): CfnInclude {
  const evaluate = (node: unknown): unknown => {
    const { Ref, 'Fn::Sub': text, 'Fn::Not': not, 'Fn::Equals': equals } = Object(node);
    if (not) return !evaluate(not[0]);
    if (equals) return evaluate(equals[0]) === evaluate(equals[1]);
    if (text) return text.replace(/\$\{(\w+)\}/g, (_: string, name: string) => parameters[name]);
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
    return new CfnInclude(scope, 'Stack', { templateFile, parameters, preserveLogicalIds: false });
  } finally {
    rmSync(folder, { recursive: true });
  }
}
