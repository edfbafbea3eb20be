/** Commands whose program is large, and is therefore loaded only when it runs. */
import process from 'node:process';
import { type Command, InvalidArgumentError } from 'commander';
import type { LocalOptions } from '../../../scripts/local/local.ts';
import { UsageError } from '../../core/usage-error.ts';
import { examples, flagsOf, notAFlag, repeated } from '../shared/arguments.ts';
import { Context } from '../shared/context.ts';
import { collecting } from '../shared/repeated-flags.ts';
import { serveCommand, withData, withStore } from '../shared/server-flags.ts';
import type { AuditOptions } from '../store/audit.ts';
import type { BackupOptions } from '../store/backup.ts';
import type { UpgradeOptions } from '../store/upgrade.ts';
import { REGION_HELP, regionFor } from './stage.ts';

const COPIES = [
  {
    direction: 'backup',
    about: 'copy a data folder, even while it is in use',
    example: 'backup backups/monday --data ./data',
  },
  {
    direction: 'restore',
    about: 'create a data folder from a backup',
    example: 'restore backups/monday --data ./restored',
  },
] as const;

export function addPrograms(program: Command, context: Context): void {
  addServe(program, context);
  addBackupAndRestore(program, context);
  addAudit(program, context);
  addLocal(program, context);
  addUpgrade(program, context);
  addSmoke(program, context);
}

function addServe(program: Command, context: Context): void {
  serveCommand(program).action(async (_, command: Command) => {
    refuseUrl(context, 'serve opens the store directly', '--data');
    warnOfToken(context, 'serve');
    const { runServer } = await import('../../server/server.ts');
    await runServer(flagsOf(command));
  });
}

function addBackupAndRestore(program: Command, context: Context): void {
  for (const { direction, about, example } of COPIES) {
    withData(program.command(`${direction} <backup-folder>`))
      .description(about)
      .addHelpText('after', '\nThe destination must be new or empty.')
      .addHelpText('after', examples(example))
      .action(async (backup: string, options: Pick<BackupOptions, 'data'>) => {
        refuseUrl(context, `${direction} opens the store directly`, '--data');
        if (backup === '') throw new UsageError('<backup-folder> must be a folder');
        const { runBackup } = await import('../store/backup.ts');
        const json = context.options.json === true;
        process.exitCode = await runBackup({ ...options, direction, backup, json });
      });
  }
}

function addAudit(program: Command, context: Context): void {
  withStore(program.command('audit'))
    .description('check a store for missing or corrupt data')
    .option('--region <name>', REGION_HELP)
    .option('--repair', 'first prepare a restored table or folder, which nothing else may be using')
    .option('--restore-point <time>', 'with --repair, bring back the S3 objects deleted since then')
    .option(
      '--take-over',
      'with --repair, wait until the old table is idle, and replace it or fail',
    )
    .option(
      '--replaces <table>',
      'take over the S3 objects from this table, which no longer serves',
      collecting((table: string, earlier?: string[]) => repeated(notAFlag(table), earlier)),
    )
    .option(
      '--skip-damaged',
      'accept the loss of damaged and missing messages, so that readers go on',
    )
    .option('--stream <name>', 'check only the messages of this stream or queue', notAFlag)
    .addHelpText(
      'after',
      '\nExits with 0 if the store is sound, 1 on findings, and 2 if the audit could not finish.',
    )
    .addHelpText(
      'after',
      examples('audit --data ./data', 'audit --data ./data --skip-damaged --stream orders'),
    )
    .action(async (options: AuditOptions) => {
      refuseUrl(context, 'audit opens the store directly', '--data');
      const { runAudit } = await import('../store/audit.ts');
      const { env } = context.host;
      const { store = env['VARVE_STORE'], table = env['VARVE_TABLE'] } = options;
      const region =
        store === 'aws' && (await regionFor(context, { ...options, stage: stageOfTable(table) }));
      const json = context.options.json === true;
      process.exitCode = await runAudit({ ...options, ...(region && { region }), json });
    });
}

function addLocal(program: Command, context: Context): void {
  program
    .command('local')
    .description('run the serverless stack on an AWS emulator')
    .option('--port <number>', 'port of the API, or 0 for a free one', port, 4600)
    .option(
      '--emulator-port <number>',
      'port of the emulator, or 0 for a free one (default: 4566)',
      port,
    )
    .addHelpText(
      'after',
      `
Deploys the functions to an AWS emulator, and serves them on 127.0.0.1 until Ctrl-C. You can deploy
your own functions to the same emulator. It needs Python 3.14 or newer, and keeps its data in memory.
With AWS_ENDPOINT_URL it uses that running emulator instead of starting one.`,
    )
    .addHelpText('after', examples('local', 'local --port 4700 --emulator-port 4766'))
    .action(async (options: LocalOptions) => {
      refuseUrl(context, 'local starts a service', '--port');
      if (options.emulatorPort !== undefined && context.host.env['AWS_ENDPOINT_URL'])
        throw new UsageError(
          '--emulator-port starts an emulator; omit it, or unset AWS_ENDPOINT_URL',
        );
      warnOfToken(context, 'local');
      const { runLocal } = await import('../../../scripts/local/local.ts');
      // The loaded bundle keeps connections open.
      process.exit(await runLocal(options));
    });
}

function port(text: string): number {
  if (/^[0-9]+$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw new InvalidArgumentError('Expected a number from 0 to 65535.');
}

function addUpgrade(program: Command, context: Context): void {
  program
    .command('upgrade')
    .description('raise a DynamoDB table to the layout of this version')
    .option('--table <name>', 'DynamoDB table, varve-STAGE for a stage (VARVE_TABLE)')
    .option('--region <name>', REGION_HELP)
    .option('--status', 'only report the layout')
    .addHelpText(
      'after',
      `
If --status shows an older layout, run it ten minutes before you deploy this version. It cannot be
undone: versions that lack the new layout stop within five minutes, and --status names them.
A data folder does not need it.`,
    )
    .addHelpText(
      'after',
      examples(
        'upgrade --table varve-prod --region eu-west-1 --status',
        'upgrade --table varve-prod --region eu-west-1',
      ),
    )
    .action(async (options: Partial<UpgradeOptions>) => {
      refuseUrl(context, 'upgrade opens the table directly', '--table');
      const { env } = context.host;
      const { table = env['VARVE_TABLE'] } = options;
      if (!table)
        throw new UsageError(
          '--table is required: the DynamoDB table, such as varve-prod. A data folder is upgraded when the server starts',
        );
      const region = await regionFor(context, { ...options, stage: stageOfTable(table) });
      const { runUpgrade } = await import('../store/upgrade.ts');
      const json = context.options.json === true;
      process.exitCode = await runUpgrade({ ...options, table, region, json });
    });
}

/** A stage's own table is `varve-STAGE`, and a restored one has a suffix after a dot. */
function stageOfTable(table: string | undefined): string | undefined {
  return /^varve-([^.]+)/.exec(table ?? '')?.[1];
}

function addSmoke(program: Command, context: Context): void {
  program
    .command('smoke [url]')
    .description('check a running service end to end')
    .option('--timeout <seconds>', 'limit for each check', seconds, 30)
    .addHelpText(
      'after',
      '\nExits with 0 if no check failed, 1 if one did, and 2 if the run or its cleanup could not finish.',
    )
    .addHelpText('after', examples('smoke', 'smoke https://abc.lambda-url.eu-west-1.on.aws'))
    .action(async (url: string | undefined, { timeout }: { readonly timeout: number }) => {
      const { host, options } = context;
      if (url !== undefined && options.url !== undefined)
        throw new UsageError('pass the URL either as the argument or with --url');
      const { address, token } =
        url === undefined ? context : new Context(host, { ...options, url });
      const { runSmoke } = await import('../smoke/smoke.ts');
      const code = await runSmoke({
        address: { ...address, ...(token && { token }) },
        timeoutSeconds: timeout,
        json: options.json === true,
      });
      // A check that timed out may still have a request open.
      process.exit(code);
    });
}

function seconds(text: string): number {
  const value = Number(text.replace(/s$/, ''));
  if (value > 0 && value <= 3_600) return value;
  throw new InvalidArgumentError('Expected a number of seconds, above 0 and at most 3600.');
}

function refuseUrl(context: Context, reason: string, flag: string): void {
  if (context.options.url) throw new UsageError(`${reason}; use ${flag} instead of --url`);
}

function warnOfToken(context: Context, command: string): void {
  if (context.options.token === undefined) return;
  context.warn(
    `warning: ${command} ignores --token, which is for clients and protects nothing here; to require a login, see varve users --help or varve token --help`,
  );
}
