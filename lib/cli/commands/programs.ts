/** Commands that pass their arguments on to a program with its own parser. */
import { spawn } from 'node:child_process';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import type { Command } from 'commander';
import {
  AUDIT_USAGE,
  BACKUP_USAGE,
  LOCAL_USAGE,
  SERVER_USAGE,
  UPGRADE_USAGE,
} from '../../config/flags.ts';
import { UsageError } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { HAS_NODE_24, node24, supervise } from '../shared/tools.ts';

/** These open a store, so they need Node 24. Their help does not. */
const STORE_PROGRAMS = [
  { name: 'serve', about: 'run the server', file: '../../server.ts', usage: SERVER_USAGE },
  {
    name: 'backup',
    about: 'copy a data folder, even while it is in use',
    file: '../../backup.ts',
    usage: BACKUP_USAGE,
  },
  {
    name: 'restore',
    about: 'create a data folder from a backup',
    file: '../../backup.ts',
    usage: BACKUP_USAGE,
  },
  {
    name: 'audit',
    about: 'check a store for missing or corrupt data',
    file: '../../audit.ts',
    usage: AUDIT_USAGE,
  },
];

export function addPrograms(program: Command, context: Context): void {
  const { options } = context;
  const add = (name: string, about: string) =>
    program.command(name).description(about).allowUnknownOption().allowExcessArguments();
  const json = () => (options.json ? ['--json'] : []);

  for (const { name, about, file, usage } of STORE_PROGRAMS) {
    add(name, about)
      .configureHelp({ formatHelp: () => usage })
      .action(async (_, command: Command) => {
        if (options.url)
          throw new UsageError(`${name} opens the store directly; use --data instead of --url`);
        if (name === 'serve') warnOfToken(context, name);
        const args = [...(usage === BACKUP_USAGE ? [name] : []), ...json(), ...command.args];
        await (HAS_NODE_24 ? runHere(file, args) : runOnNode24(file, args));
      });
  }

  add('local', 'run the serverless stack on an AWS emulator')
    .configureHelp({ formatHelp: () => LOCAL_USAGE })
    .action((_, { args }: Command) => {
      if (options.url) throw new UsageError('local starts a service; use --port instead of --url');
      warnOfToken(context, 'local');
      return (HAS_NODE_24 ? runHere : runOnNode24)('../../../scripts/local/local.ts', args);
    });

  add('upgrade', 'raise a DynamoDB table to the layout of this version')
    .configureHelp({ formatHelp: () => UPGRADE_USAGE })
    .action((_, { args }: Command) => {
      if (options.url)
        throw new UsageError('upgrade opens the table directly; use --table instead of --url');
      return runHere('../../upgrade.ts', [...json(), ...args]);
    });

  add('cost', 'estimate the monthly AWS bill of a workload')
    .helpOption(false)
    .action((_, { args }: Command) => runHere('../../programs/cost/cost.ts', [...json(), ...args]));

  add('smoke', 'check a running service end to end')
    .helpOption(false)
    .action((_, { args }: Command) => {
      const { url, service, login } = context.address;
      const sign = options.sign ?? process.env['VARVE_SIGN'];
      process.env['VARVE_URL'] = url;
      if (login)
        Object.assign(process.env, {
          VARVE_USERNAME: login.username,
          VARVE_PASSWORD: login.password,
        });
      if (context.token) process.env['VARVE_TOKEN'] = context.token;
      return runHere('../../programs/smoke/smoke.ts', [
        ...json(),
        ...(sign ? [`--sign=${service}`] : []),
        ...args,
      ]);
    });
}

function warnOfToken(context: Context, command: string): void {
  if (context.options.token === undefined) return;
  context.warn(
    `warning: ${command} ignores --token, which is for clients and protects nothing here; to require a login, see varve users --help or varve token --help`,
  );
}

async function runHere(file: string, args: readonly string[]): Promise<void> {
  process.argv = [...process.argv.slice(0, 2), ...args];
  await import(file);
}

async function runOnNode24(file: string, args: readonly string[]): Promise<void> {
  const entry = fileURLToPath(new URL(file, import.meta.url));
  const env = { ...process.env, VARVE_SUPERVISED: '1' };
  await supervise(spawn(await node24(), [entry, ...args], { env, stdio: [0, 1, 2, 'ipc'] }));
}
