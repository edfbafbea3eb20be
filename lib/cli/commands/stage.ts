/** `varve doctor`, `varve qualify` and `varve remove`. They load the AWS SDK only when they run. */
import { randomBytes } from 'node:crypto';
import type { Command } from 'commander';
import { UsageError } from '../../core/usage-error.ts';
import {
  checkStageName,
  describeFinding,
  type Finding,
  Stage,
  tally,
} from '../../deploy/stage/stage.ts';
import type { QualifyOptions } from '../qualify/qualify.ts';
import { examples, pairs, withYes } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';

interface StageOptions {
  readonly stage: string;
  readonly region?: string | undefined;
  readonly yes?: boolean;
}

export const REGION_HELP = 'AWS region (default: AWS_REGION, AWS_DEFAULT_REGION, or the profile)';
const STAGE_COMMANDS =
  'status console publish read tail copy archive trace streams super-streams consumers groups queues push exchanges delayed schedules policies export apply'.split(
    ' ',
  );

export function addStage(program: Command, context: Context): void {
  program
    .command('doctor')
    .description('examine a stage and its AWS account, without changing them')
    .option('--stage <name>', 'the stage', 'dev')
    .option('--region <name>', REGION_HELP)
    .addHelpText('after', examples('doctor --stage prod --region eu-west-1'))
    .action(async (options: StageOptions) => doctor(context, await openStage(context, options)));
  withYes(program.command('qualify'))
    .description('deploy a disposable stage to your AWS account, test it, and remove it')
    .option('--region <name>', REGION_HELP)
    .option('--stages <file>', 'your own stage settings')
    .option('--like <stage>', 'the stage whose settings to copy')
    .option('--param <name=value>', 'a stage setting; repeatable', pairs)
    .option('--long', "also try a five-minute call and a runner's handover")
    .option('--out <file>', 'where to write the report')
    .option('--remove <stack>', 'only remove what a killed run left')
    .addHelpText(
      'after',
      examples('qualify --region eu-west-1', 'qualify --stages stages.yml --like prod --long'),
    )
    .action((options) => qualify(context, options));
  withYes(program.command('remove'))
    .description('remove a stage from your AWS account, and keep its bucket and table')
    .requiredOption('--stage <name>', 'the stage')
    .option('--region <name>', REGION_HELP)
    .addHelpText('after', examples('remove --stage prod --region eu-west-1'))
    .action((options: StageOptions) => remove(context, options));
}

/** Lets the commands that call the API find its URL by the name of a stage. */
export function addStageLookup(program: Command, context: Context): void {
  const takesStage = (command: Command) => STAGE_COMMANDS.includes(command.name());
  for (const command of program.commands.filter(takesStage))
    command
      .option('--stage <name>', 'a stage in your AWS account, instead of --url')
      .option('--region <name>', REGION_HELP);
  // The program's hooks run before a command's own, which can already call the API.
  program.hook('preAction', async (_, running) => {
    let command = running;
    while (command.parent?.parent) command = command.parent;
    if (takesStage(command)) await useStage(program, command, context);
  });
}

async function useStage(program: Command, command: Command, context: Context): Promise<void> {
  const { stage: name, region } = command.opts();
  // The commands pass their own options on to the API.
  for (const key of ['stage', 'region']) delete command.opts()[key];
  if (name === undefined && region !== undefined) throw new UsageError('--region needs --stage');
  if (name === undefined) return;
  const stage = await openStage(context, { stage: name, region });
  const found = await stage.url();
  if (found === undefined)
    throw new Error(
      `${stage.name} has no URL in ${stage.account.region}; check --stage and --region`,
    );
  program.setOptionValue('url', found.url);
  context.stage = { name, region: stage.account.region };
  // The host name of an emulator does not show that it needs a signature.
  if (found.isSigned && !context.token) program.setOptionValue('sign', 'lambda');
}

async function openStage(context: Context, options: StageOptions): Promise<Stage> {
  if (context.options.url) throw new UsageError('use --stage and --region instead of --url');
  const region = await regionFor(context, options);
  checkStageName(options.stage, region);
  return await stageIn(context, options.stage, region);
}

/** The AWS SDK is slow to load. */
export async function regionFor(
  context: Context,
  options: { readonly region?: string | undefined; readonly stage?: string | undefined },
): Promise<string> {
  const { chooseRegion } = await import('../../deploy/stage/choose-region.ts');
  return await chooseRegion(context.host.env, options);
}

export async function stageIn(context: Context, name: string, region: string): Promise<Stage> {
  const { Account } = await import('../../deploy/stage/account.ts');
  const account = new Account(region, context.host.env);
  return new Stage(account, await account.id(), name);
}

async function* examine(stage: Stage, token: string | undefined): AsyncGenerator<Finding> {
  const { accountChecks } = await import('../../deploy/stage/account-checks.ts');
  const { wiringChecks } = await import('../../deploy/stage/wiring-checks.ts');
  if (yield* accountChecks(stage)) yield* wiringChecks(stage, token);
}

async function doctor(context: Context, stage: Stage): Promise<void> {
  const checks: Finding[] = [];
  for await (const finding of examine(stage, context.token)) {
    checks.push(finding);
    if (!context.options.json) await context.write(describeFinding(finding));
  }
  const { counts, summary } = tally(checks);
  const { passed, failed } = counts;
  await context.print({ ...counts, checks }, summary);
  if (failed > 0) throw new Error(`${stage.name} failed ${failed} of ${checks.length} checks`);
  if (passed === 0)
    throw new Error(
      'no check passed; see "Permissions of doctor" in docs/reference/stage-checks.md',
    );
}

function requireConsent({ host }: Context, yes: boolean | undefined, verb: string): void {
  if (!yes && !(host.stdin.isTTY && host.stderr.isTTY))
    throw new UsageError(`there is no terminal to ask on; add --yes to ${verb} the stage`);
}

async function qualify(
  context: Context,
  options: QualifyOptions & { readonly region?: string; readonly remove?: string },
): Promise<void> {
  const { yes, remove: left } = options;
  const name = left?.replace(/^varve-/, '') ?? `qualify-${randomBytes(5).toString('hex')}`;
  if (!/^qualify-[0-9a-f]{10}$/.test(name))
    throw new UsageError(
      '--remove takes a stack that qualify created, such as varve-qualify-0a1b2c3d4e',
    );
  requireConsent(context, yes, left ? 'remove' : 'create');
  const stage = await openStage(context, { stage: name, region: options.region });
  const { region } = stage.account;
  if (!left) return (await import('../qualify/qualify.ts')).qualify(context, stage, options);
  await context.ask(`Remove ${stage.name} in ${region} with its data?`, yes);
  await (await import('../qualify/disposable-stage.ts')).deleteStage(stage);
  await context.print({ removed: stage.name }, `${region} has nothing left of ${stage.name}`);
}

async function remove(context: Context, options: StageOptions): Promise<void> {
  requireConsent(context, options.yes, 'remove');
  const stage = await openStage(context, options);
  const { name, bucket, accountId } = stage;
  const { removeStage } = await import('../../deploy/stage/remove-stage.ts');
  await removeStage(stage, async (warning) => {
    if (warning) context.warn(warning);
    await context.ask(
      `Remove ${name} with its functions, URL and logs from account ${accountId} in ${stage.account.region}? Its data stays.`,
      options.yes,
    );
    context.warn(`removing ${name}, which can take some minutes`);
  });
  await context.print(
    { removed: name, bucket, table: name },
    `removed ${name}; any data stays in the bucket ${bucket} and the table ${name}`,
  );
}
