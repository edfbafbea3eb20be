/** Result types and cached lookups for the stage checks. */

import { awsPartition } from '../../core/aws-partition.ts';
import { urlOnEmulator } from '../../core/emulator-url.ts';
import { printable } from '../../core/quote.ts';
import { UsageError } from '../../core/usage-error.ts';
import { matches } from '../../protocols/http/push/allowed-targets.ts';
import type { Account, Elements } from './account.ts';

/** A statement of a function's own policy, as Lambda returns it. */
interface PolicyStatement {
  readonly Effect: string;
  readonly Action: string | readonly string[];
  readonly Principal: Readonly<Partial<Record<'Service' | 'AWS', string | readonly string[]>>>;
  readonly Condition?: { readonly ArnLike?: { readonly 'AWS:SourceArn'?: string } };
}

export type Outcome =
  | { readonly status: 'passed' | 'not_run'; readonly detail: string }
  | { readonly status: 'failed' | 'warning'; readonly detail: string; readonly fix: string };

export type Finding = Outcome & { readonly name: string };

export const passed = (detail: string): Outcome => ({ status: 'passed', detail });
export const notRun = (detail: string): Outcome => ({ status: 'not_run', detail });
export const failed = (detail: string, fix: string): Outcome => ({ status: 'failed', detail, fix });
export const warning = (detail: string, fix: string): Outcome => ({
  status: 'warning',
  detail,
  fix,
});

/** A check that throws has learnt nothing about the stage, so it counts as not run. */
export async function check(name: string, run: () => Promise<Outcome>): Promise<Finding> {
  return { name, ...(await run().catch((error: Error) => notRun(error.message))) };
}

export function describeFinding(finding: Finding): string {
  const { status, name, detail } = finding;
  const fix = 'fix' in finding ? `         fix: ${printable(finding.fix)}\n` : '';
  return `${status.replace('_', ' ').padEnd(9)}${printable(`${name}: ${detail}`)}\n${fix}`;
}

export function tally(findings: readonly Finding[]) {
  const counts = { passed: 0, failed: 0, warning: 0, not_run: 0 };
  for (const { status } of findings) counts[status]++;
  const summary = `${counts.passed} passed, ${counts.failed} failed, ${counts.warning} with a warning, ${counts.not_run} not run`;
  return { counts, summary };
}

/** Deploying again is not enough, because CloudFormation compares templates and not resources. */
export const REPAIR = 'see "Repairing what it finds" in docs/reference/stage-checks.md';
/** A stage of any release has these, and cannot work without them. */
export const REQUIRED_FUNCTIONS = ['api', 'deliver', 'maintain', 'push'] as const;
/** A stage of this version has these, unless CDK leaves out `assist`. */
export const FUNCTIONS = [...REQUIRED_FUNCTIONS, 'assist'] as const;
export const ASSIST_CALLERS = ['deliver', 'maintain'] as const;

/** Every stack of osls has this resource. */
export const CODE_BUCKET = 'ServerlessDeploymentBucket';

interface DeployedFunction {
  readonly Configuration: {
    readonly Role: string;
    readonly Timeout: number;
    readonly LastModified: string;
    readonly State?: string;
    readonly StateReason?: string;
    readonly Environment?: { readonly Variables?: Record<string, string> };
  };
  readonly Concurrency?: { readonly ReservedConcurrentExecutions?: number };
  readonly Tags?: Record<string, string>;
}

export interface DeployedTemplate {
  readonly Resources: Readonly<Record<string, { readonly DeletionPolicy?: string } | undefined>>;
  readonly Conditions?: unknown;
}

interface LogLine {
  readonly timestamp: number;
  readonly message: string;
}

/** The stage's name is part of its bucket's, which S3 limits to 63 characters. */
export function checkStageName(stage: string, region: string): void {
  const lengthMax = 63 - `varve--123456789012-${region}`.length;
  if (/^[a-z0-9-]+$/.test(stage) && stage.length <= lengthMax) return;
  throw new UsageError(
    `--stage must be at most ${lengthMax} lower-case letters, digits and hyphens in ${region}`,
  );
}

export class Stage {
  readonly account: Account;
  readonly accountId: string;
  /** `varve-STAGE`, with which the names of its resources start. */
  readonly name: string;
  readonly #functions = new Map<string, Promise<DeployedFunction | undefined>>();

  constructor(account: Account, accountId: string, stage: string) {
    this.account = account;
    this.accountId = accountId;
    this.name = `varve-${stage}`;
  }

  get bucket(): string {
    return `${this.name}-${this.accountId}-${this.account.region}`;
  }

  arn(service: string, resource: string): string {
    const { region } = this.account;
    return `arn:${awsPartition(region).name}:${service}:${region}:${this.accountId}:${resource}`;
  }

  iamArn(resource: string): string {
    return `arn:${awsPartition(this.account.region).name}:iam::${this.accountId}:${resource}`;
  }

  functionArn(name: string): string {
    return name.startsWith('arn:') ? name : this.arn('lambda', `function:${name}`);
  }

  find(name: string): Promise<DeployedFunction | undefined> {
    const path = `/2015-03-31/functions/${encodeURIComponent(name)}`;
    const found =
      this.#functions.get(name) ?? this.account.lambda<DeployedFunction>('GetFunction', path);
    this.#functions.set(name, found);
    return found;
  }

  /** Clears the cache after a deployment. */
  forget(): void {
    this.#functions.clear();
  }

  stack(action: string, input: Record<string, string> = {}): Promise<Elements | undefined> {
    return this.account.query('cloudformation', action, { StackName: this.name, ...input });
  }

  /** Has no resources if the stack does not exist. */
  async template(): Promise<DeployedTemplate> {
    const [body = '{}'] = (await this.stack('GetTemplate'))?.('TemplateBody') ?? [];
    // Every command loads this module.
    const { parse } = await import('yaml');
    return { Resources: {}, ...parse(body, { logLevel: 'error' }) };
  }

  async physicalId(LogicalResourceId: string): Promise<string | undefined> {
    const resource = await this.stack('DescribeStackResource', { LogicalResourceId });
    return resource?.('PhysicalResourceId')[0];
  }

  /** Another tool's stack can have any name. After a failed rollback, only the bucket or the table leads to it. */
  async stackName(): Promise<string> {
    const api = await this.find(`${this.name}-api`).catch(() => undefined);
    if (api) return api.Tags?.['aws:cloudformation:stack-name'] ?? this.name;
    for (const PhysicalResourceId of [this.bucket, this.name]) {
      const resources = await this.account
        .query('cloudformation', 'DescribeStackResources', { PhysicalResourceId })
        .catch(() => undefined);
      const owner = resources?.('StackName')[0];
      if (owner) return owner;
    }
    return this.name;
  }

  /** The patterns of source ARNs for which the function's own policy lets the principal invoke it. */
  async allowedSources(name: string, principal: string): Promise<string[]> {
    const path = `/2015-03-31/functions/${encodeURIComponent(name)}/policy`;
    const found = await this.account.lambda<{ Policy: string }>('GetPolicy', path);
    const statements: readonly PolicyStatement[] =
      JSON.parse(found?.Policy ?? '{}').Statement ?? [];
    return statements
      .filter(
        ({ Effect, Action, Principal }) =>
          Effect === 'Allow' &&
          [Action].flat().some((action) => matches(action, 'lambda:InvokeFunction')) &&
          [Principal.Service, Principal.AWS].flat().includes(principal),
      )
      .map(({ Condition }) => Condition?.ArnLike?.['AWS:SourceArn'] ?? '*');
  }

  /** Asks IAM whether the role may take the action. Returns undefined if the role does not exist. */
  async simulate(role: string, action: string, resource: string): Promise<Elements | undefined> {
    const result = await this.account.query('iam', 'SimulatePrincipalPolicy', {
      PolicySourceArn: role,
      'ActionNames.member.1': action,
      'ResourceArns.member.1': resource,
    });
    // LocalStack expands no wildcards, and reports every miss as a Deny without a list of statements.
    const isBaseless =
      result?.('EvalDecision')[0] === 'explicitDeny' && result('MatchedStatements').length === 0;
    if (isBaseless && this.account.endpoint)
      throw new Error(`the emulator cannot evaluate the policies of ${role}`);
    return result;
  }

  async logged(name: string, filterPattern?: string, startTime?: number): Promise<LogLine[]> {
    const filter = { logGroupName: `/aws/lambda/${name}`, filterPattern, startTime };
    const lines: LogLine[] = [];
    let page: { events?: LogLine[]; nextToken?: string } | undefined;
    do {
      const input = { ...filter, nextToken: page?.nextToken };
      page = await this.account.json('logs', 'FilterLogEvents', input);
      lines.push(...(page?.events ?? []));
    } while (page?.nextToken);
    return lines;
  }

  async require(name: string): Promise<DeployedFunction> {
    const found = await this.find(name);
    if (found === undefined) throw new Error(`needs the function ${name}`);
    return found;
  }

  async variable(name: string): Promise<string | undefined> {
    const { Environment } = (await this.require(`${this.name}-api`)).Configuration;
    if (!Environment?.Variables) throw new Error(`cannot read the environment of ${this.name}-api`);
    return Environment.Variables[name];
  }

  /** False if CDK left it out. It asks the callers, because `assist` itself may have been deleted. */
  async usesAssist(): Promise<boolean> {
    for (const caller of ASSIST_CALLERS) {
      const found = await this.find(`${this.name}-${caller}`);
      const variables = found?.Configuration.Environment?.Variables;
      if (variables) return Boolean(variables['VARVE_ASSIST_FUNCTION']);
    }
    return (await this.find(`${this.name}-assist`)) !== undefined;
  }

  async url(
    name = 'api',
  ): Promise<{ readonly url: string; readonly isSigned: boolean } | undefined> {
    const { endpoint } = this.account;
    const found = await this.account.lambda<{ FunctionUrl: string; AuthType: string }>(
      'GetFunctionUrlConfig',
      `/2021-10-31/functions/${this.name}-${name}/url`,
    );
    if (found === undefined) return undefined;
    const url = endpoint ? urlOnEmulator(endpoint, found.FunctionUrl) : found.FunctionUrl;
    return { url, isSigned: found.AuthType === 'AWS_IAM' };
  }
}
