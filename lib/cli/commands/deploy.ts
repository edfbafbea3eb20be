/** `varve deploy`: runs osls on a temporary copy of the stack, since the package may be read-only. */
import { execFileSync, spawn } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import type { Command } from 'commander';
import { examples, pairs } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { osls, supervise } from '../shared/tools.ts';

/** The clone, or the package's build folder, which has the same layout. */
const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const PLUGIN = new URL('../../deploy-plugin.ts', import.meta.url);
const STAGES = 'infra/stages.yml';

interface DeployOptions {
  readonly stage: string;
  readonly region: string;
  readonly param?: Record<string, string>;
  readonly stages?: string;
  readonly printStages?: boolean;
  readonly package?: string;
}

export function addDeploy(program: Command, context: Context): void {
  program
    .command('deploy')
    .description('deploy the serverless stack to your AWS account, then upgrade its table')
    .option('--stage <name>', 'the stack is named varve-<stage>', 'dev')
    .option('--region <name>', 'AWS region', 'us-east-1')
    .option('--param <name=value>', 'a stack parameter; repeatable', pairs)
    .option('--stages <file>', 'your own stage settings')
    .option('--print-stages', 'print the default stage settings and exit')
    .option('--package <dir>', 'write the template and function archives without deploying')
    .addHelpText(
      'after',
      examples(
        'deploy --stage prod --region eu-west-1',
        'deploy --stage prod --param upgrade=false',
        'deploy --print-stages > stages.yml',
        'deploy --stage prod --stages stages.yml',
      ),
    )
    .action((options: DeployOptions) =>
      options.printStages ? context.write(readFileSync(join(ROOT, STAGES))) : deploy(options),
    );
}

async function deploy({
  stage,
  region,
  param = {},
  stages,
  package: output,
}: DeployOptions): Promise<void> {
  const builder = join(ROOT, 'scripts/build-functions.ts');
  if (existsSync(builder)) execFileSync(process.execPath, [builder]);
  const cwd = mkdtempSync(join(tmpdir(), 'varve-deploy-'));
  try {
    for (const name of ['serverless.yml', 'infra', 'dist'])
      cpSync(join(ROOT, name), join(cwd, name), { recursive: true });
    const plugin = `export { DeployPlugin as default } from ${JSON.stringify(PLUGIN)};\n`;
    writeFileSync(join(cwd, 'infra/plugin.mjs'), plugin);
    if (stages) cpSync(stages, join(cwd, STAGES), { dereference: true });
    const params = Object.entries(param).map(([name, value]) => `--param=${name}=${value}`);
    const args = [
      await osls(),
      output ? 'package' : 'deploy',
      `--stage=${stage}`,
      `--region=${region}`,
      ...params,
    ];
    const env = { SLS_TELEMETRY_DISABLED: '1', SLS_NOTIFICATIONS_MODE: 'off', ...process.env };
    await supervise(spawn(process.execPath, args, { cwd, env, stdio: 'inherit' }));
    // Copied afterwards, because osls would empty the folder first.
    if (output && process.exitCode === 0)
      cpSync(join(cwd, '.serverless'), resolve(output), { recursive: true });
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
