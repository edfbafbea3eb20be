/** Grants, definitions and push targets for a deployed or attached stage. */

import { fileURLToPath } from 'node:url';
import {
  Annotations,
  ArnFormat,
  AspectPriority,
  Aspects,
  CustomResource,
  Duration,
  Fn,
  Lazy,
  Names,
  Stack,
  Token,
  Validations,
} from 'aws-cdk-lib';
import { type IGrantable, type IRole, Policy, PolicyStatement, Role } from 'aws-cdk-lib/aws-iam';
import {
  Code,
  type IFunction,
  Function as LambdaFunction,
  Runtime,
  RuntimeFamily,
} from 'aws-cdk-lib/aws-lambda';
import { CfnParameter } from 'aws-cdk-lib/aws-ssm';
import { Construct } from 'constructs';
import { requireJsonSafe } from '../../client/shared/options.ts';
import { parseScope } from '../../core/access/permission.ts';
import { quotaAdvice } from '../../core/push/invocations.ts';
import { PUSH_FIELDS, TIMEOUT_MS_MAX } from '../../core/push/parse-target.ts';
import { parseDuration } from '../../core/values/duration.ts';
import { DEFAULT_SETTINGS } from '../stage-settings.ts';
import type { Derived } from './changed-definitions.ts';
import {
  type Definitions,
  definitionErrors,
  type Fields,
  nameOf,
  type PushSettings,
  type Sections,
} from './definitions.ts';
import { accountProblem, importedUrl, parameterProblem } from './other-accounts.ts';
import { settingNotes } from './setting-notes.ts';
import { unknownNameNotes } from './unknown-names.ts';

export interface StageProps {
  /** Resources are named `varve-<stage>`. Changing it starts an empty store. */
  readonly stage: string;
  /** The document of `varve apply`. Add `satisfies Definitions` to have the compiler check it. */
  readonly definitions?: (Definitions & Sections) | Sections;
}

export type PushSource =
  | { readonly stream: string; readonly group: string }
  | { readonly superStream: string; readonly group: string }
  | { readonly queue: string };

export interface ConnectOptions {
  /** The variable that gets the URL, `VARVE_URL` by default. */
  readonly variable?: string;
}

type OneOrMore = string | readonly string[];
type Entry = Record<string, unknown>;

/** In the package's build folder. */
export const built = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
/** A function's timeout does not include its cold start. */
const COLD_START_MS = 10_000;
/** The stage that each variable of a function points to. */
const connections = new WeakMap<object, Map<string, string>>();

export class VarveStage extends Construct {
  readonly #stage: string;
  readonly #definitions: Record<string, Entry[]> = {};
  readonly #targets: { section: string; key: Fields; entry: Entry; target: IFunction }[] = [];
  readonly #derived: Record<keyof Derived, Fields[]> = { timeouts: [], movedTargets: [] };
  /** The stacks that have a grant, and so depend on this one. */
  readonly #callers = new Set<Stack>();
  readonly #grantedNames = new Set<string>();
  readonly #callerAccounts = new Set<string>();
  #pushPolicy: Policy | undefined;

  /** Uses a stage that another application deploys in the same account and region. */
  static attach(scope: Construct, { stage, definitions = {} }: StageProps): VarveStage {
    if (!/^[a-zA-Z0-9-]+$/.test(stage ?? ''))
      throw new Error(
        `stage must have only letters, digits and hyphens, not ${JSON.stringify(stage)}`,
      );
    // The id is fixed, because a renamed resource would delete the targets that its successor has just set.
    const [stack, id] = [Stack.of(scope), `VarveStage-${stage}`];
    let attached = stack.node.tryFindChild(id) as VarveStage | undefined;
    if (attached === undefined) {
      attached = new VarveStage(stack, id, { stage });
      attached.applyDefinitions({ Attached: 'true' });
    }
    attached.#define(definitions);
    return attached;
  }

  protected constructor(scope: Construct, id: string, { stage, definitions = {} }: StageProps) {
    super(scope, id);
    this.#stage = stage;
    this.#define(definitions);
    this.node.addValidation({
      validate: () => definitionErrors(this.#definitions, Token.isUnresolved),
    });
    // At synthesis, so that the order of `push` and the grants does not matter.
    Aspects.of(this).add(
      { visit: () => this.#placeTargets() },
      { priority: AspectPriority.MUTATING },
    );
    const visit = (node: Construct) => {
      if (node !== this) return;
      this.#noteSettings();
      this.#noteUnknownNames();
      this.#noteOtherAccounts();
      requireJsonSafe({ definitions: this.#definitions });
    };
    Aspects.of(this).add({ visit }, { priority: AspectPriority.READONLY });
    this.acknowledge(this, { L1: 'Varve pins the Node.js version that it is tested on.' });
  }

  /** The Function URL. */
  get url(): string {
    return this.output('Url');
  }

  /** The Function URL for roles that have scopes. */
  get scopedUrl(): string {
    return this.output('ScopedUrl');
  }

  /** Lets the function call the whole API, and sets its `VARVE_URL`. */
  connect(client: LambdaFunction, options: ConnectOptions | undefined): void;
  /** This signature can be passed to `forEach`. */
  connect(client: LambdaFunction): void;
  connect(client: LambdaFunction, options: ConnectOptions = {}): void {
    this.#allowApi(client);
    this.#setUrl(client, 'Url', options);
  }

  /** Lets a role or user call the whole API, and look up its URL as `--stage` does. */
  grant(grantee: IGrantable): void {
    this.#allowApi(grantee);
    const api = functionArn(this, { resourceName: `varve-${this.#stage}-api` });
    grantee.grantPrincipal.addToPrincipalPolicy(allow(['lambda:GetFunctionUrlConfig'], api));
  }

  #allowApi({ grantPrincipal }: IGrantable): void {
    if (Construct.isConstruct(grantPrincipal)) this.#callers.add(rootStack(grantPrincipal));
    if (grantPrincipal.principalAccount) this.#callerAccounts.add(grantPrincipal.principalAccount);
    for (const statement of this.clientStatements()) grantPrincipal.addToPrincipalPolicy(statement);
  }

  /** Lets a function or role publish to these streams, queues or exchanges. `*` is a wildcard. */
  grantPublish(grantee: IGrantable, names: OneOrMore, options?: ConnectOptions): void {
    for (const name of [names].flat()) this.#grantedNames.add(name);
    this.grantScopes(grantee, scopesOn('write', names), options);
  }

  /** Lets a function or role read, receive and settle the messages of these streams or queues. */
  grantConsume(grantee: IGrantable, names: OneOrMore, options?: ConnectOptions): void {
    for (const name of [names].flat()) this.#grantedNames.add(name);
    this.grantScopes(grantee, scopesOn('read', names), options);
  }

  /** Lets a function or role read and follow these streams or super streams, and change nothing. */
  grantView(grantee: IGrantable, names: OneOrMore, options?: ConnectOptions): void {
    for (const name of [names].flat()) this.#grantedNames.add(name);
    this.grantScopes(grantee, scopesOn('view', names), options);
  }

  /** Lets a role call `scopedUrl` with these scopes. A function also gets that URL in `VARVE_URL`. */
  grantScopes(grantee: IGrantable, scopes: OneOrMore, options: ConnectOptions = {}): void {
    const role = grantee.grantPrincipal as IRole;
    if (role.roleName === undefined)
      throw new Error('scopes need a role, or a function that has one');
    const added = [scopes].flat().join(' ').trim().split(/\s+/);
    const wrong = added.find((scope) => !Token.isUnresolved(scope) && !parseScope(scope));
    if (wrong !== undefined)
      throw new Error(`${JSON.stringify(wrong)} is not a scope such as write:*/orders`);
    this.output('ScopedUrl');
    this.#callers.add(rootStack(role));
    this.#callerAccounts.add(role.env.account);
    // Below the role, so that it is in the role's stack and exists before the role's functions.
    const id = `VarveScopes-${this.#stage}`;
    let mapping = role.node.tryFindChild(id) as CfnParameter | undefined;
    if (mapping === undefined) {
      const name = `/varve/${this.#stage}/roles/${role.env.account}/${role.roleName}`;
      mapping = new CfnParameter(role, id, { name, type: 'String', value: '' });
      const problem = parameterProblem(Stack.of(this), role);
      if (problem) note(mapping, 'other-account', problem);
      for (const statement of this.#urlStatements('scoped')) role.addToPrincipalPolicy(statement);
    }
    mapping.value = [...new Set([...mapping.value.split(' '), ...added])].join(' ').trim();
    if ('addEnvironment' in grantee) this.#setUrl(grantee as LambdaFunction, 'ScopedUrl', options);
  }

  /** Makes Varve call the function with the messages of a group or queue in `definitions`. */
  push(source: PushSource, target: IFunction, settings: PushSettings | Fields = {}): void {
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
    if (section === 'groups' && entry['start'] === undefined)
      note(
        this,
        'start',
        `${name} has no start, so as a new group it gets the stream's whole history; set start to first, next or group:OLD_NAME`,
      );
    const timeout = timeoutFor(target, settings.timeout);
    entry['push'] = { ...settings, ...(timeout && { timeout }), function: target.functionArn };
    if (!settings.timeout) this.#derived.timeouts.push(key);
    this.#targets.push({ section, key, entry, target });
  }

  protected output(name: string): string {
    return Fn.importValue(`varve-${this.#stage}-${name}`);
  }

  protected clientStatements(): PolicyStatement[] {
    return this.#urlStatements('api');
  }

  /** States why a rule of cdk-nag does not apply. */
  protected acknowledge(scope: Construct, reasons: Record<string, string>): void {
    for (const [rule, reason] of Object.entries(reasons))
      Validations.of(scope).acknowledge({ id: `AwsSolutions-${rule}`, reason });
  }

  /** Synthesis can see neither the account's quota nor whether the stage exists. */
  protected noteFirstDeployment(): void {
    note(
      this,
      'first-deployment',
      `Before the first deployment: ${quotaAdvice('parameters.PushInvocations')}. If that deployment cannot roll back, varve doctor --stage ${this.#stage} --region REGION lists what to remove`,
    );
  }

  /** Also without definitions, so that removing the last target is an update. */
  protected applyDefinitions(properties: Fields): {
    apply: LambdaFunction;
    resource: CustomResource;
  } {
    const stack = Stack.of(this);
    const apply = new LambdaFunction(this, 'ApplyDefinitions', {
      description: "Applies Varve's definitions during a deployment",
      runtime: new Runtime(DEFAULT_SETTINGS.runtime, RuntimeFamily.NODEJS),
      code: Code.fromAsset(built('cdk')),
      handler: 'apply-definitions.handler',
      memorySize: 512,
      timeout: Duration.minutes(15),
      environment: { VARVE_AWS_DOMAIN: `${stack.region}.${stack.urlSuffix}` },
      initialPolicy: [allow(['cloudformation:DescribeStacks'], stack.stackId)],
    });
    this.connect(apply);
    this.acknowledge(apply, {
      IAM4: 'AWSLambdaBasicExecutionRole only writes logs, to a group with a generated name.',
      IAM5: "The only wildcard covers the routes of the stage's optional HTTP API.",
    });
    // A string, because CloudFormation would turn numbers and booleans into strings.
    const json = (value: object) =>
      Lazy.uncachedString({ produce: () => stack.toJsonString(value) });
    const resource = new CustomResource(this, 'Definitions', {
      resourceType: 'Custom::VarveDefinitions',
      serviceToken: apply.functionArn,
      serviceTimeout: Duration.minutes(20),
      properties: {
        ...properties,
        Document: json(this.#definitions),
        Derived: json(this.#derived),
      },
    });
    return { apply, resource };
  }

  #define(definitions: Definitions | Sections): void {
    for (const [section, all = []] of Object.entries(definitions)) {
      if (!Array.isArray(all)) throw new Error(`definitions.${section} must be an array`);
      this.#definitions[section] = [
        ...(this.#definitions[section] ?? []),
        ...all.map((one) => ({ ...one })),
      ];
    }
  }

  /** Without the condition, a caller could invoke the function with an event that names another role. */
  #urlStatements(name: string): PolicyStatement[] {
    const arn = functionArn(this, { resourceName: `varve-${this.#stage}-${name}` });
    const invoke = allow(['lambda:InvokeFunction'], arn);
    invoke.addCondition('Bool', { 'lambda:InvokedViaFunctionUrl': 'true' });
    return [allow(['lambda:InvokeFunctionUrl'], arn), invoke];
  }

  #setUrl(
    client: LambdaFunction,
    output: string,
    { variable = 'VARVE_URL' }: ConnectOptions,
  ): void {
    const stages = connections.get(client) ?? new Map<string, string>();
    const before = stages.get(variable);
    // A grant does not narrow what `connect` has allowed.
    if (before === this.#stage && output !== 'Url') return;
    if (before !== undefined && before !== this.#stage)
      note(
        client,
        'variable',
        `${variable} now points to the stage ${this.#stage} instead of ${before}; pass { variable } for one of them`,
      );
    connections.set(client, stages.set(variable, this.#stage));
    const url = this.output(output);
    const isAttached = this.constructor === VarveStage;
    client.addEnvironment(variable, isAttached ? importedUrl(Stack.of(this), client, url) : url);
  }

  #noteOtherAccounts(): void {
    for (const account of this.#callerAccounts) {
      const problem = accountProblem(Stack.of(this), account);
      if (problem) note(this, 'other-account', problem);
    }
  }

  #noteSettings(): void {
    // The stack that declares the entry of a moved target checks its other settings.
    const moved = new Map(this.#derived.movedTargets.map((key) => [nameOf(key), key]));
    const withoutCopy = (entry: Entry): Fields => {
      const key = entry['push'] ? moved.get(nameOf(entry)) : undefined;
      return key ? { ...key, push: entry['push'] } : entry;
    };
    const sections = Object.fromEntries(
      Object.entries(this.#definitions).map(([name, all]) => [name, all.map(withoutCopy)]),
    );
    for (const message of settingNotes(sections, Token.isUnresolved))
      note(this, 'setting', message);
  }

  #noteUnknownNames(): void {
    // An attached stage uses what another application declares.
    if (this.constructor === VarveStage) return;
    for (const message of unknownNameNotes(
      this.#definitions,
      this.#grantedNames,
      Token.isUnresolved,
    ))
      note(this, 'unknown-name', message);
  }

  /** A stack that depends on this one sets its own targets, because a reference to them would be a cycle. */
  #placeTargets(): void {
    const own = rootStack(this);
    for (const { section, key, entry, target } of this.#targets.splice(0)) {
      const other = rootStack(target);
      const isDependent = this.#callers.has(other) || other.dependencies.includes(own);
      const isReference =
        other.environment === own.environment && Token.isUnresolved(target.functionName);
      if (other === own || !isDependent || !isReference) {
        this.#allowPush(target);
        continue;
      }
      const definitions = { [section]: [entry] };
      const attached = VarveStage.attach(target, { stage: this.#stage, definitions });
      attached.#allowPush(target);
      attached.#derived.movedTargets.push(key);
      if (this.#derived.timeouts.includes(key)) attached.#derived.timeouts.push(key);
      entry['push'] = undefined;
      other.addStackDependency(own);
    }
  }

  #allowPush({ functionArn: arn }: IFunction): void {
    if (this.#pushPolicy === undefined) {
      const roles = [Role.fromRoleName(this, 'PushRole', this.output('PushRoleName'))];
      // The default name would be the same in every attached stack.
      const isAttached = this.constructor === VarveStage;
      const name = isAttached && { policyName: Names.uniqueResourceName(this, { maxLength: 128 }) };
      this.#pushPolicy = new Policy(this, 'PushTargets', { roles, ...name });
      this.node.findChild('Definitions').node.addDependency(this.#pushPolicy);
    }
    this.#pushPolicy.addStatements(allow(['lambda:InvokeFunction'], arn));
  }
}

export function allow(actions: string[], resource: string): PolicyStatement {
  return new PolicyStatement({ actions, resources: [resource] });
}

export function functionArn(
  scope: Construct,
  parts: { resourceName: string; account?: string },
): string {
  const arnFormat = ArnFormat.COLON_RESOURCE_NAME;
  return Stack.of(scope).formatArn({
    service: 'lambda',
    resource: 'function',
    arnFormat,
    ...parts,
  });
}

/** Never a warning: that would fail the `cdk synth --strict` of a stack that a release accepted (SPEC CDK4). */
export function note(
  scope: Construct,
  id:
    | 'assist'
    | 'dead-letters'
    | 'first-deployment'
    | 'other-account'
    | 'setting'
    | 'start'
    | 'timeout'
    | 'unknown-name'
    | 'unknown-timeout'
    | 'variable',
  message: string,
): void {
  Annotations.of(scope).addInfoV2(`varve:${id}`, message);
}

function rootStack(scope: Construct): Stack {
  const stack = Stack.of(scope);
  return stack.nestedStackParent ? rootStack(stack.nestedStackParent) : stack;
}

function scopesOn(grant: string, names: OneOrMore): string[] {
  return [names]
    .flat()
    .map((name) => `${grant}:*/${name.replace(/[\s/+%]|\{\{/g, encodeURIComponent)}`);
}

/** Returns a timeout if the default is too short. A call that times out is repeated while the function still runs. */
function timeoutFor(target: IFunction, given: unknown): string | undefined {
  const noteRepeats = (problem: string) =>
    note(target, 'timeout', `Varve may repeat a call that is still running: ${problem}`);
  // An alias or a version has its function in `lambda`.
  const { lambda = target } = target as IFunction & { readonly lambda?: IFunction };
  const resource = lambda.node.defaultChild as { readonly timeout?: number } | undefined;
  const seconds = resource && (resource.timeout ?? 3);
  if (seconds === undefined || Token.isUnresolved(seconds)) {
    if (!given)
      note(
        target,
        'unknown-timeout',
        "Varve cannot see this function's timeout; if it is over 30s, pass a longer timeout to push",
      );
    return undefined;
  }
  const parsed = parseDuration(typeof given === 'number' ? given : String(given));
  if (seconds * 1_000 > TIMEOUT_MS_MAX)
    noteRepeats(`lower the function's timeout from ${seconds}s to a target's limit of 5m`);
  else if (parsed.kind !== 'reject' && parsed.ms < seconds * 1_000)
    noteRepeats(`raise the target's timeout from ${given} to more than the function's ${seconds}s`);
  const ms = Math.min(seconds * 1_000 + COLD_START_MS, TIMEOUT_MS_MAX);
  return !given && ms > PUSH_FIELDS.timeout.default ? `${ms / 1_000}s` : undefined;
}
