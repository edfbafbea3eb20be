/** `varve doctor` and `varve remove`. They load the AWS SDK only when they run. */
import type { Command } from 'commander';
import { printable } from '../../core/quote.ts';
import { examples, UsageError, withYes } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { type Finding, Stage } from '../stage/stage.ts';

interface StageOptions {
  readonly stage: string;
  readonly region: string;
  readonly yes?: boolean;
}

export function addStage(program: Command, context: Context): void {
  program
    .command('doctor')
    .description('examine a stage and its AWS account, without changing them')
    .option('--stage <name>', 'the stage', 'dev')
    .option('--region <name>', 'AWS region', 'us-east-1')
    .addHelpText('after', examples('doctor --stage prod --region eu-west-1'))
    .action(async (options: StageOptions) => doctor(context, await openStage(context, options)));
  withYes(program.command('remove'))
    .description('remove a stage from your AWS account, and keep its bucket and table')
    .requiredOption('--stage <name>', 'the stage')
    .option('--region <name>', 'AWS region', 'us-east-1')
    .addHelpText('after', examples('remove --stage prod --region eu-west-1'))
    .action((options: StageOptions) => remove(context, options));
}

async function openStage(context: Context, { stage, region }: StageOptions): Promise<Stage> {
  if (context.options.url) throw new UsageError('use --stage and --region instead of --url');
  if (!/^[a-z0-9-]{1,49}$/.test(stage))
    throw new UsageError('--stage must be a short name of lower-case letters, digits and hyphens');
  const { Account } = await import('../stage/account.ts');
  const account = new Account(region, context.host.env);
  return new Stage(account, await account.id(), stage);
}

async function* examine(stage: Stage, token: string | undefined): AsyncGenerator<Finding> {
  const { accountChecks } = await import('../stage/account-checks.ts');
  const { wiringChecks } = await import('../stage/wiring-checks.ts');
  if (yield* accountChecks(stage)) yield* wiringChecks(stage, token);
}

async function doctor(context: Context, stage: Stage): Promise<void> {
  const checks: Finding[] = [];
  const counts = { passed: 0, failed: 0, warning: 0, not_run: 0 };
  for await (const finding of examine(stage, context.token)) {
    const { status, name, detail } = finding;
    checks.push(finding);
    counts[status]++;
    if (context.options.json) continue;
    await context.write(
      `${status.replace('_', ' ').padEnd(9)}${printable(`${name}: ${detail}`)}\n`,
    );
    if ('fix' in finding) await context.write(`         fix: ${printable(finding.fix)}\n`);
  }
  const { passed, failed, warning, not_run } = counts;
  await context.print(
    { ...counts, checks },
    `${passed} passed, ${failed} failed, ${warning} with a warning, ${not_run} not run`,
  );
  if (failed > 0) throw new Error(`${stage.name} failed ${failed} of ${checks.length} checks`);
  if (passed === 0) throw new Error('no check passed; see "Permissions" in docs/doctor.md');
}

async function remove(context: Context, options: StageOptions): Promise<void> {
  const { stdin, stderr } = context.host;
  if (!options.yes && !(stdin.isTTY && stderr.isTTY))
    throw new UsageError('there is no terminal to ask on; add --yes to remove the stage');
  const stage = await openStage(context, options);
  const { name, bucket, accountId } = stage;
  const { removeStage } = await import('../stage/remove-stage.ts');
  await removeStage(stage, async () => {
    await context.confirm(
      `Remove ${name} with its functions, URL and logs from account ${accountId} in ${options.region}? Its data stays.`,
      options.yes,
    );
    context.warn(`removing ${name}, which can take some minutes`);
  });
  await context.print(
    { removed: name, bucket, table: name },
    `removed ${name}; any data stays in the bucket ${bucket} and the table ${name}`,
  );
}
