/** Makes the command line of `osls` take flags, ask and refuse as that of `varve deploy` does (SPEC DR18, DR19). */

import process from 'node:process';
import { printable } from '../core/quote.ts';
import { UsageError } from '../core/usage-error.ts';
import { confirm } from '../system/confirm.ts';
import { type Deployment, resolveDeployment } from './deployment.ts';
import type { Operator } from './stage/confirm-deployment.ts';

interface Resolver {
  resolveVariable(variable: string): Promise<unknown>;
}

const stages = { type: 'string', usage: 'A file with your own stage settings' };
const yes = { type: 'boolean', shortcut: 'y', usage: 'Remove settings without asking' };

const READING = { options: { stages } };
const CHANGING = { options: { stages, yes } };

/** The plugin's additions to the commands of osls. The refused ones take the flags too, so that they get to say why. */
export const OSLS_FLAGS = {
  print: READING,
  package: READING,
  info: READING,
  logs: READING,
  metrics: READING,
  invoke: READING,
  deploy: { ...CHANGING, commands: { function: CHANGING } },
  rollback: { ...CHANGING, commands: { function: CHANGING } },
  remove: CHANGING,
};

const GOING_BACK =
  'to go back, run varve deploy of the earlier version, or with the earlier settings';

/** The commands that would change a stage without the checks of a deployment, each with the way to do it. */
const UNGUARDED: Readonly<Record<string, string>> = {
  'deploy --package':
    'run osls deploy without --package, or use varve template with your own tools',
  'deploy function': 'run osls deploy, which updates every function that has changed',
  rollback: GOING_BACK,
  'rollback function': GOING_BACK,
  remove: 'run npx varve remove with the same --stage and --region, which keeps the data',
};

const { stdin: input, stderr: output } = process;

export const OSLS_OPERATOR: Operator = {
  warn: (line) => output.write(`varve: ${printable(line)}\n`),
  ask: input.isTTY && output.isTTY ? (question) => confirm(question, { input, output }) : undefined,
};

export function refuseUnguarded(command: string, options: { readonly package?: string }): void {
  const name = options.package ? `${command} --package` : command;
  const way = UNGUARDED[name];
  if (way)
    throw new UsageError(`osls ${name} would skip the checks that protect the stage; ${way}`);
}

/** osls asks once for each variable that names the file, but a stages file can be a pipe. */
let resolved: Promise<Deployment> | undefined;

export async function deploymentOfFlags({ resolveVariable }: Resolver): Promise<Deployment> {
  // Unlike the `options` of a resolver, a variable waits until the plugin has declared its flags.
  const flag = async <Value = string>(name: string): Promise<Value | undefined> =>
    ((await resolveVariable(`opt:${name}, null`)) as Value | null) ?? undefined;
  const stage = String(await resolveVariable('sls:stage'));
  const options = { stage, region: await flag('region'), stages: await flag('stages') };
  const params = await flag<(string | null)[]>('param');
  const profile = await flag('aws-profile');
  const env = { ...process.env, ...(profile && { AWS_PROFILE: profile }) };
  resolved ??= exitOnRefusal(() =>
    resolveDeployment({ ...options, param: parseParams(params ?? []) }, env),
  );
  return await resolved;
}

function parseParams(params: readonly (string | null)[]): Record<string, string> {
  const values = new Map<string, string>();
  for (const text of params) {
    const [, name, value = ''] = /^([^=]+)=(.*)$/s.exec(text ?? '') ?? [];
    if (name === undefined) throw new UsageError('--param must be name=value');
    if (values.has(name)) throw new UsageError(`--param ${name} is given twice; keep one`);
    values.set(name, value);
  }
  return Object.fromEntries(values);
}

/** For checks that precede every change. osls would print the refusal with a stack trace, and exit with 1. */
export async function exitOnRefusal<Result>(check: () => Promise<Result>): Promise<Result> {
  try {
    return await check();
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    OSLS_OPERATOR.warn(error.message);
    process.exit(2);
  }
}
